/*
 * process: what the daemon of a store (daemon.h) and that of a client have in common: the log,
 * the mount, the signals that end them, and the report of a failed start.
 *
 * A function that returns false has called process_cannot_start.
 *
 * Thread rule: the first thread, unless a function says otherwise.
 */
#ifndef VS_TOOLS_PROCESS_H
#define VS_TOOLS_PROCESS_H

#include "fs/fuse/mount.h"
#include "tools/daemon/mountpoint.h"

#include <pthread.h>
#include <stdatomic.h>

enum daemon_exit {
	DAEMON_OK = 0,
	DAEMON_CANNOT_START = 1,
	DAEMON_CANNOT_STOP = 2, /* the last commit failed; the log says why */
	DAEMON_DEVICE_FAILED = 3,
};

struct process {
	struct config config; /* with absolute paths */
	struct mountpoint place;
	struct given_paths given;
	struct fs *fs;              /* of the mount */
	struct mount *mount;        /* NULL: none */
	struct vs_cancel on_signal; /* cancels once process_is_to_end */
	atomic_bool ending;         /* the mount has ended, or the start has failed */
	struct env *env;            /* of the store; NULL: a client */
	/* Private. */
	atomic_bool signalled; /* the signal thread has taken a signal */
	pthread_t signal_thread;
	bool has_signal_thread, logging;
	void (*stopping)(void *arg);
	void *arg;
};

/* p is zeroed.  Also sets the umask, the limit of open files and the signals that are ignored. */
void process_init(struct process *p, const struct config *config);

/* A resumed worker cannot use a key or certificate.  Log that, and pause before the next attempt.
 */
void process_pause_for_keys(const char *why);
/* Report one sentence to the user and to the log.  Returns false.  Any thread. */
bool process_cannot_start(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* The fields of an fs_config that come from the options. */
struct fs_config process_fs_config(const struct process *p);

/* Fill in p->place and p->given. */
bool process_find_place(struct process *p);

/* Needs p->place.  Further calls do nothing. */
bool process_open_log(struct process *p);

/* Call before the first thread is created.  Until then a signal just ends the process. */
void process_block_signals(void);
/* Whether the daemon is to end, even if no thread has taken the signal yet.  Any thread. */
bool process_is_to_end(struct process *p);

/* Mount the directory root on p->place.  may_wait: requests can wait for the network. */
bool process_mount(struct process *p, struct fs *fs, uint64_t root, bool may_wait);

/*
 * Start the thread that calls stopping once, at a signal or an unmount, and then ends the mount.
 * Until then it records what the process lacks (lack.h).
 */
bool process_watch_signals(struct process *p, void (*stopping)(void *arg), void *arg);

/* Report readiness and serve until the unmount, or without a mount until a signal comes. */
enum daemon_exit process_serve(struct process *p);

/* The first step of a shutdown, also after a failed start.  Returns after stopping has. */
void process_stop(struct process *p);
/* The last step: log the result of the last commit and close the log.  Returns the exit status. */
enum daemon_exit process_finish(struct process *p, enum daemon_exit status, enum vs_err commit);
/* How long a stop that begins now should wait for a majority, at least. */
uint32_t process_stop_timeout_ms(const struct process *p);

#endif
