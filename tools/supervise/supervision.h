/*
 * supervision: what a supervisor and its workers share.
 *
 * The supervisor keeps /dev/fuse and this memory, and runs one worker at a time.  The first worker
 * mounts.  The others are executed with the same arguments, SUPERVISION_VARIABLE and the
 * descriptors below.  A worker sends a supervision_message for each event over its socket.
 *
 * Only a worker that serves can commit the open files, so a stop waits for one.  Later workers
 * start with the ending signals blocked.
 *
 * The supervisor is not replaced in an upgrade, so this protocol and the *head* of the memory stay
 * as they are in all releases.  The rest belongs to one build, and serves its crashes.  After a
 * planned restart, the supervisor has the old program write it out as a list (mount_state.h), from
 * which the next worker builds its own.  The list stays until a worker serves, so the old program
 * can return if the new one fails.  The supervisor of 0.5.0 has no list.
 *
 * Thread rule: the supervisor writes only while no worker runs.
 */
#ifndef VS_TOOLS_SUPERVISION_H
#define VS_TOOLS_SUPERVISION_H

#include "consensus/client/client.h"
#include "consensus/service/history.h"
#include "fs/fuse/inflight.h"
#include "fs/state/handle_table.h"
#include "tools/config/config.h"

#include <stddef.h>

#define SUPERVISION_VARIABLE "VERISTORE_WORKER"
#define SUPERVISION_PROGRAM "VERISTORE_PROGRAM" /* in every worker: what a restart executes */
#define SUPERVISION_VERSION (6u << 16 | HANDLE_TABLE_VERSION << 8 | INFLIGHT_VERSION)

enum {
	SUPERVISION_FD_DEVICE = 3,
	SUPERVISION_FD_MEMORY,
	SUPERVISION_FD_SOCKET,
	SUPERVISION_FD_LIST,
	SUPERVISION_FDS
};

/* The letters in the value of SUPERVISION_VARIABLE. */
#define SUPERVISION_WRITE_LIST "w" /* do only that */
#define SUPERVISION_HAS_LIST "l"   /* its descriptor is open; the file may be empty */
#define SUPERVISION_KILLED "k"     /* SIGKILL has ended the last worker */

enum supervision_event {
	SUPERVISION_SERVING = 'S',   /* carries /dev/fuse and the worker's program */
	SUPERVISION_WRITTEN = 'W',   /* the list is complete */
	SUPERVISION_ENDING = 'E',    /* the mount ends, so no worker is to follow */
	SUPERVISION_SIGNALLED = 'T', /* as SIGTERM to the supervisor */
};

struct supervision_message {
	char event, unused[3];
	uint32_t minor; /* with SUPERVISION_SERVING: of the mount's device */
};

/*
 * The supervisor gives each worker the first arguments, so the options of a reload wait here.  They
 * are on trial until a worker serves with them: after a crash, the last that have worked return.
 */
struct supervision_options {
	uint32_t working,
		proposed; /* 0: the arguments, and no proposal; else 1 + index in `text` */
	char text[2][CONFIG_GIVEN_MAX];
};

struct supervision {
	uint32_t version; /* of the rest: SUPERVISION_VERSION, or what built it from a list; or 0 */
	uint32_t restarts, crashes; /* ends of workers that were planned, and the others */
	uint32_t log;               /* enum log_target */
	/* Absolute, as the first worker found them. */
	char source[CONFIG_PATH_MAX], mountpoint[CONFIG_PATH_MAX], log_file[CONFIG_PATH_MAX + 31];
	_Atomic uint8_t tier_attachment; /* see tier.h */
	uint64_t session;
	_Atomic uint64_t mount_flags;         /* a remount changes them */
	uint64_t source_device, source_inode; /* of the data directory */
	/* The file that the last restart was to execute, or 0 once that serves; `crashes` by then.
	 */
	uint64_t tried_program, crashes_before;
	struct supervision_options options;
	struct history_mark history;
	struct client_memory client; /* a worker that fails to take over uses up numbers in it */

	/* The head ends here. */
	struct inflight inflight;
	struct handle_table handles;
};

#define SUPERVISION_HEAD_BYTES offsetof(struct supervision, inflight)
_Static_assert(offsetof(struct supervision, session) == 12336 &&
		       offsetof(struct supervision, history) == 28776 &&
		       offsetof(struct supervision, client) == 28856 &&
		       SUPERVISION_HEAD_BYTES == 37656,
	       "running mounts of earlier releases have this head");

#endif
