/*
 * queue_plan: whether a transaction may be queued, and which delegations that needs.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_QUEUE_PLAN_H
#define VS_FS_QUEUE_PLAN_H

#include "fs/record/record.h"

#define PLAN_OBJECTS_MAX 16u
#define PLAN_TAKES_MAX 256u

enum plan_way {
	PLAN_SYNCHRONOUS, /* it is proposed after the queue */
	PLAN_BATCHED,     /* it waits, but may join the queued changes of its objects */
	PLAN_MAY_QUEUE,   /* it promises nothing (txn.lazy), but is not worth a delegation */
	PLAN_QUEUES,
};

struct plan {
	enum plan_way way;
	/* The objects that it names, unless it is synchronous. */
	uint32_t count;
	uint64_t id[PLAN_OBJECTS_MAX];
	bool is_new[PLAN_OBJECTS_MAX];
};

/* c may be NULL.  Does not block. */
void plan_make(struct fs *fs, const struct txn *t, const struct vfs_call *c, struct plan *out);

struct takes {
	uint32_t count;
	uint64_t id[PLAN_TAKES_MAX];
};

/*
 * The delegations that t should take, so that the changes after it can be queued: those of its
 * objects and new directories, after a removal those of the names that are listed next, and after
 * a change of attributes or a new link those of the forecast (traversal.h).
 */
void plan_takes(struct fs *fs, const struct txn *t, const struct plan *plan, struct takes *out);

#endif
