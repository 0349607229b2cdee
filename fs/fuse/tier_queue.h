/*
 * tier_queue: requests that wait for the bucket or for own_call.h, so that they hold no mount
 * thread.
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
	/* False: req is unanswered, which is allowed only in a non-blocking attempt. */
	bool (*attempt)(const struct tier_queue_request *r);
	fuse_req_t req;
	fuse_ino_t inode;
	struct vfs_handle *handle; /* NULL: a file of a snapshot, a stat or an open */
	uint64_t off;
	size_t size;
	bool fills;       /* a read into the kernel's pages */
	const char *data; /* of a write, with fi; or the attributes for a GETATTR */
	struct fuse_file_info fi;
};

/* VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE tier_queue_new(struct fs *fs, struct tier_queue **out);
/* Fails the requests that have no thread, and waits for the others.  s may be NULL. */
void tier_queue_free(struct tier_queue *s);
/* Answer this thread's request now or later; r and its data are borrowed for the call. */
void tier_queue_serve(const struct tier_queue_request *r);
/* Change caller_nonblock_ms for the rest of an attempt.  Returns whether it was not 0. */
bool tier_queue_set_nonblock(uint32_t ms);

#endif
