/*
 * snapshot_scheduler: runs the snapshot schedules of the store and of its volumes.
 *
 * Each tick attends to the store, and to the next few volumes.  So idle volumes cost a bounded
 * amount each second, however many there are.
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_TOOLS_SNAPSHOT_SCHEDULER_H
#define VS_TOOLS_SNAPSHOT_SCHEDULER_H

#include "consensus/replica/replica.h"
#include "fs/fs.h"

/* Begins as zeros. */
struct snapshot_scheduler {
	bool is_missing;        /* a scheduled snapshot of the store */
	enum vs_err store_err;  /* of the last attempt at the store's schedule */
	enum vs_err volume_err; /* the first of the last whole round of the volumes */
	enum vs_err round_err;  /* the same for the round that is under way */
	uint64_t next_volume, failed_volume;
	uint64_t rest_ns, next_round_ns; /* the pause after this round; the end of the last one */
};

/* Unless `acts`, another node runs the schedules, and this one only follows their timers. */
void snapshot_scheduler_tick(struct snapshot_scheduler *s, struct replica *replica, struct fs *fs,
			     bool acts);
const char *snapshot_scheduler_error_text(enum vs_err err);

#endif
