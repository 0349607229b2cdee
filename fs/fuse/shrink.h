/*
 * shrink: makes sure that the kernel has the lower size of a shortened file (V28).
 *
 * The kernel fills the rest of a short READ with zeros, and shows them up to its own size.  Only a
 * reply can lower that size.  The kernel ignores it, without telling the daemon, during a local
 * truncation, or if a notification or another reply has overtaken it (fuse_read_update_size,
 * fuse_change_attributes).
 *
 * So before such a reply, the daemon opens the kernel's inode (own_call.h), and calls statx
 * until the cached size is low enough.  If it cannot, the reply has to lower the size by itself.
 *
 * With that size the kernel zeroes the rest of the last page, even under a write (zeroing.h).  So
 * beside such a writer, chown(-1, -1) lowers the size, because it holds the inode's lock.  A read
 * that does not get the lock falls back to statx, since the holder may be waiting for that read.
 *
 * A local truncation or a write can wait for the READ's page while the kernel takes no size, or
 * while it holds that lock.  If another truncation has come between, that READ has to fail.
 *
 * Thread rule: thread-safe; no claim may be held.
 */
#ifndef VS_FS_SHRINK_H
#define VS_FS_SHRINK_H

#include "fs/fuse/fuse_ops.h"

enum shrink_reply {
	SHRINK_ATTRIBUTES,
	SHRINK_PAGE,       /* a READ that may be the reader's last attempt */
	SHRINK_READ_AHEAD, /* after a failure, the kernel asks for each page that it needs */
};

/*
 * Call before a READ for h that ends the file at `end`.  *kernel_size is above `end` only if the
 * file has grown meanwhile.  VS_ERR_STALE: the kernel may show more than the file has.
 * VS_ERR_INTR: too many threads are waiting.
 */
enum vs_err VS_MUST_USE shrink_before_read(fuse_req_t req, struct vfs_handle *h, uint64_t end,
					   enum shrink_reply reply, uint64_t *kernel_size);
/*
 * Call one of these after view_attr.  If *a lowers the size beside a cached writer, a chown does
 * that first, or else the kernel is made to ignore *a.  The first is for an attempt of standby.h,
 * and h may be NULL.  VS_ERR_INTR: as above.  False: *a is harmless only if it is ignored.
 */
enum vs_err VS_MUST_USE shrink_before_getattr(fuse_req_t req, struct vfs_handle *h,
					      const struct vfs_attr *a);
bool shrink_before_entry(fuse_req_t req, const struct vfs_attr *a);
/* Whether a request is a GETATTR, SETATTR, GETXATTR or LOOKUP of such a call: no barrier. */
bool shrink_has_sent(const struct rawreq *raw);
/* The answer to the first two. */
enum vs_err VS_MUST_USE shrink_getattr(fuse_req_t req, uint64_t id, struct vfs_attr *a);

#endif
