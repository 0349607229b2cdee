/*
 * inode_lock: holds the kernel's lock of an inode, so that no write is under way.
 *
 * The kernel sends open(O_TRUNC) without that lock.  An append can then restore its old size, under
 * which READs cannot be answered (V28), while the open waits for their pages.
 *
 * So a thread of the daemon calls chown(-1, -1) on the file (own_call.h).  Its request changes
 * nothing, and is answered at the release.  That reply gives the kernel the size that the file has
 * by then, and cannot be overtaken (fuse_do_setattr).
 *
 * Thread rule: thread-safe; no claim may be held.
 */
#ifndef VS_FS_INODE_LOCK_H
#define VS_FS_INODE_LOCK_H

#include "fs/fuse/fuse_ops.h"

struct inode_lock;

/*
 * req has had no effect yet, so the next worker may repeat it.  Returns without the lock if the
 * file has no appender, or if it cannot get it soon.
 */
struct inode_lock *inode_lock_take(fuse_req_t req, uint64_t id);
/* The size in that inode; UINT64_MAX without the lock.  l may be NULL, here and in the next. */
uint64_t inode_lock_kernel_size(const struct inode_lock *l);
void inode_lock_release(struct inode_lock *l);
/* For a SETATTR: if it is from such a thread, wait for the release. */
void inode_lock_hold(uint32_t caller);

#endif
