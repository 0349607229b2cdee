/*
 * kernel_lock: holds the kernel's lock of an inode while a single node empties the file.
 *
 * The kernel sends open(O_TRUNC) without that lock.  An append could then restore the old size,
 * under which no READ can be answered (V28), and keep the lock while it waits for that READ's page.
 * And the truncation could come between the parts of an append that crosses a page.
 *
 * So a thread of the daemon calls chown(-1, -1) on the file (own_call.h).  Its request is answered
 * only at the release, with the new size, which the kernel cannot ignore (fuse_do_setattr).
 *
 * On a directory, the same call shows that earlier removals and renames there have ended (grant.h).
 *
 * Thread rule: thread-safe; no inode lock of record/inode.h may be held.
 */
#ifndef VS_FS_KERNEL_LOCK_H
#define VS_FS_KERNEL_LOCK_H

#include "fs/fuse/fuse_ops.h"

struct kernel_lock;

/*
 * r has had no effect yet, so the next worker may repeat it.  Returns without the lock if the
 * file has no appender, or if it cannot get it soon.  The result may be NULL.
 */
struct kernel_lock *kernel_lock_take(struct fuse_request *r, struct inode *i);
void kernel_lock_release(struct kernel_lock *l);
/* For NOTICE_PROBE_LOCK.  It needs CAP_DAC_READ_SEARCH. */
bool kernel_lock_probe(const struct fuse_glue *g, uint64_t dir, const struct vs_cancel *cancel);
/* For a SETATTR: if it is from such a thread, wait for the release and return true. */
bool kernel_lock_hold(uint32_t caller);

#endif
