/*
 * fs_sim: a whole node in one thread: the file system of fs/ops/vfs.h on its
 * replica and store, on the simulated disk, used by several clients at once,
 * with faults, beside the reference model (fs_model.h).  From one seed always
 * the same run.
 *
 * Checked after every operation: its result; now and then the whole tree
 * (names, attributes, bytes), accounts and references (verify.h).  After every
 * crash:
 *   - P1: what close, fsync or a sync acknowledged is there;
 *   - P2: a file created or replaced is old or new as a whole;
 *   - P3: what is there is a state the file system went through, by the order
 *     of the log;
 *   - E3: after a failed write or sync nothing is acknowledged any more.
 * Always: P5: bytes read are right or the read fails; P7: deleting works on a
 * full disk, and everything once there is room again.  At the end, with all
 * files deleted, the store is empty: nothing leaked.
 *
 * A run is a number of operations; each draws from its own random stream, so
 * leaving some out changes little of the others: that is how a failing run is
 * made short.
 *
 * Thread rule: one owner.
 */
#ifndef VS_TESTS_FS_SIM_H
#define VS_TESTS_FS_SIM_H

#include "tests/sim/fs_model.h"

enum fs_sim_fault {
	FS_SIM_KILL = 1,     /* the process dies at some call of the disk */
	FS_SIM_POWER = 2,    /* the power goes: unsynced blocks kept, lost or torn */
	FS_SIM_READ = 4,     /* a read fails */
	FS_SIM_GARBLE = 8,   /* a read gives one wrong bit */
	FS_SIM_WRITE = 16,   /* a write or another change fails, maybe half done */
	FS_SIM_SYNC = 32,    /* a sync fails: what was written since is clean, not on disk */
	FS_SIM_SPACE = 64,   /* the disk is full for a while */
	FS_SIM_MEMORY = 128, /* an allocation fails (programs linked with alloc_fail) */
	FS_SIM_ROT = 256,    /* at the end: bits flip at rest */
	FS_SIM_HANG = 512,   /* a sync does not return for long, or never */
	FS_SIM_FAULTS = 1023,
};

struct fs_sim_options {
	uint64_t seed;
	uint32_t ops;
	uint32_t clients;      /* 0: drawn from the seed */
	uint32_t faults;       /* enum fs_sim_fault: those allowed; the seed draws from them */
	const uint8_t *skip;   /* ops bytes, or NULL: operations left out */
	bool trace;            /* print every operation */
	volatile uint64_t *at; /* NULL, or set to the operation under way */
};

struct fs_sim_result {
	bool ok;
	uint32_t at;   /* the operation that showed it */
	char why[300]; /* the broken promise or invariant first */
	char *last;    /* the last operations, one a line; freed by the caller */
	uint32_t crashes, refused;
};

/* False when something did not hold. */
bool fs_sim_run(const struct fs_sim_options *o, struct fs_sim_result *r);

/*
 * Runs with as many seeds from o->seed on, in a process of their own, until one
 * fails; *good: how many did not, *at: in which operation (both may be NULL).
 * quiet: print nothing.
 */
bool fs_sim_apart(const struct fs_sim_options *o, uint64_t seeds, bool quiet, uint64_t *good,
		  uint32_t *at);

/*
 * The same, and go on behind those that fail: each is made short and printed.
 * Ends after `most` failures; returns how many there were.  With VS_KEEP in
 * the environment nothing is made short.
 */
uint32_t fs_sim_seeds(const struct fs_sim_options *o, uint64_t seeds, uint32_t most);

/*
 * Leave out of a failing run what is not needed to make it fail: skip (ops
 * bytes) and *o are changed; returns how many operations are left.
 */
uint32_t fs_sim_shrink(struct fs_sim_options *o, uint8_t *skip);

#endif
