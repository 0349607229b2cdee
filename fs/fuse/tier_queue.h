/*
 * tier_queue: requests that wait for the bucket, so that they hold no mount thread.
 *
 * A request is first attempted without blocking: a read of evicted data starts its download, and
 * fails with VS_ERR_INTR.  A few such requests then get a thread that waits, the oldest first.  The
 * others are attempted without blocking again and again, so one whose data has arrived never waits
 * for those.
 *
 * Thread rule: thread-safe between new and free.
 */
#ifndef VS_FS_TIER_QUEUE_H
#define VS_FS_TIER_QUEUE_H

#include "fs/fuse/fuse_ops.h"

struct tier_queue_request {
	/* False: it is unanswered, which is allowed only in a non-blocking attempt. */
	bool (*attempt)(struct fuse_request *r, struct tier_queue_request *t);
	struct vfs_handle *handle; /* NULL: a file of a snapshot */
	uint64_t off;
	size_t size;
	struct fuse_file_info fi; /* of a write, whose data ends the request's bytes */
	uint32_t nonblock_ms;     /* for caller_nonblock_ms; an attempt may change it */
};

/* VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE tier_queue_new(struct fs *fs, struct tier_queue **out);
/* Fails the requests that have no thread, and waits for the others.  s may be NULL. */
void tier_queue_free(struct tier_queue *s);
/* Answer the request now or later; both are borrowed for the call. */
void tier_queue_serve(struct fuse_request *r, struct tier_queue_request *t);

#endif
