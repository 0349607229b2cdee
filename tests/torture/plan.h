/*
 * plan: the settings and the steps that a seed stands for.
 *
 * Every subsequence of a plan is a valid plan, because turns.h adds the calls that make the
 * answer unique.  Shrinking depends on that.
 */
#ifndef VS_TORTURE_PLAN_H
#define VS_TORTURE_PLAN_H

#include "tests/lib/syscalls.h"

#include <sys/types.h>

enum {
	MOUNTS = 3, /* two clients, then a member */
	CLIENTS = 2,
	MEMBER_MOUNT = 2,
	PROCESSES = 2 * MOUNTS, /* process p works on mount p % MOUNTS */
	PLAN_SLOTS = 2,         /* descriptors of a process that random steps use */
	SPARE_SLOT = PLAN_SLOTS,
	SLOTS,
	STEPS_MAX = 4096,
	FILE_NAMES = 5,
	ROOT_FILE_NAMES = 3, /* the first ones */
};

enum setting {
	SET_PIDNS = 1 << 0,
	SET_NOPTRACE = 1 << 1, /* nor file handles, as in a container */
	SET_CLOCKS = 1 << 2,
	SET_SIGNALS = 1 << 3,
	SET_TIER = 1 << 4,
	SET_KILL = 1 << 5,
	SET_RESTART = 1 << 6,
	SET_PAUSE = 1 << 7,
	SET_PARTITION = 1 << 8,
	SET_OUTAGE = 1 << 9,
	SET_EVICT = 1 << 10,
	SET_CRASH = 1 << 11,
	SET_SUPERVISE = 1 << 12,
	SET_PAGECACHE = 1 << 13,
	SET_JITTER = 1 << 14,
	SET_ABSENCE = 1 << 15,
	SET_RELAXED = 1 << 16,
	SET_FULL = 1 << 17,     /* ballast.h */
	SET_CONFINED = 1 << 18, /* the clients, to the volume that all work in */
	SET_VOLUME = SET_FULL | SET_CONFINED,
	SET_FAULTS = ((SET_SUPERVISE << 1) - SET_KILL) | SET_ABSENCE,
	SET_BURST_FAULTS = SET_FAULTS & ~(SET_OUTAGE | SET_EVICT),
};

enum kind {
	OPS_CREATE = 1 << 0,
	OPS_REPLACE = 1 << 1,
	OPS_APPEND = 1 << 2,
	OPS_RESIZE = 1 << 3,
	OPS_LOCK = 1 << 4,
	OPS_MAP = 1 << 5,
	OPS_ADVISE = 1 << 6,
	OPS_NAME = 1 << 7,
	OPS_OPATH = 1 << 8,
	OPS_CWD = 1 << 9,
	OPS_RACE = 1 << 10,
	OPS_DEADLOCK = 1 << 11,
	OPS_S3 = 1 << 12,
	OPS_SNAPSHOT = 1 << 13,
	OPS_EXTRACT = 1 << 14,
	OPS_BURST = 1 << 15,
};

/* Continues enum call. */
enum action {
	/* Calls on a slot. */
	A_POSIX_LOCK = CALLS,
	A_LOCK_AND_RELEASE, /* wait for a range, then release the whole file */
	A_READAHEAD,
	A_READ_AGAIN, /* the whole file, through /proc/self/fd */
	A_MMAP,
	A_LOAD,
	A_STORE,
	A_MSYNC,
	A_MUNMAP,
	/* Calls on a path, which leave nothing open. */
	A_READ_FILE,
	A_WRITE_FILE,
	A_INCREMENT, /* a counter, under a blocking lock */
	A_MTIME,
	A_CHDIR,
	A_GETCWD,
	A_SYNC_DIRECTORY,
	A_READ_TREE, /* as text, with a line for each name */
	A_REMOVE_TREE,
	/* Events (events.h). */
	E_DEADLOCK,
	E_S3_GET,
	E_S3_PUT,
	E_S3_DELETE,
	E_SNAPSHOT,
	E_TIER,
	E_FAULT, /* flags is one of SET_FAULTS */
	E_BURST, /* flags is one of SET_BURST_FAULTS, or 0 */
	E_HEAL,
	E_FILL,
	ACTIONS
};

struct step {
	int action; /* enum call or enum action */
	int process, slot, flags;
	const char *path, *target; /* static strings */
	enum { IN_ROOT, IN_CWD, IN_SNAPSHOT } base;
	bool race; /* one process on each mount makes the call at the same time */
	int64_t off;
	size_t len;
	uint64_t random; /* makes the data */
};

struct plan {
	uint32_t count;
	struct step step[STEPS_MAX];
};

/* In the order of the bits, ending with NULL. */
extern const char *const plan_setting_names[], *const plan_kind_names[];
extern const char *const plan_file_names[FILE_NAMES];

/* The subsets that a seed picks. */
uint32_t plan_settings(uint64_t seed);
uint32_t plan_kinds(uint64_t seed);
void plan_draw(struct plan *plan, uint64_t seed, uint32_t settings, uint32_t kinds, uint32_t count);

static inline bool step_on_slot(const struct step *s)
{
	return s->action < CALLS ? syscalls_on_fd((enum call)s->action) : s->action <= A_MUNMAP;
}

#endif
