/*
 * view_size: what the daemon knows of the size in a kernel inode (V28).
 *
 * The kernel shows the zeros behind a short READ up to its own size.  fs/fuse/shrink.h lowers that
 * size before the reply.  This module says when that is needed, and orders it with what raises the
 * size: a notification, and the reply to a write.  The kernel does not confirm the second.
 *
 * It raises the size to the end of a write as it has placed it, even if another mount has shortened
 * the file.  So that write drops the pages of the short READs that it meets.  A later READ waits
 * until the next write, flush or truncation shows that the call has returned, or for 300 ms.
 *
 * Newer kernels drop the pages of a direct write once more before they raise the size
 * (fuse_direct_io), so the call can be waiting for that READ.  Read-ahead therefore fails at once,
 * and the READ of such a page is answered 100 ms before the others.
 *
 * Thread rule: thread-safe.  Functions that take an inode need its claim; the others take it.
 */
#ifndef VS_FS_VIEW_SIZE_H
#define VS_FS_VIEW_SIZE_H

#include "fs/record/types.h"
#include "fs/state/spans.h"

struct inode;

/* --- replies that end the file; these serve a single node too --- */

/* A READ of those pages is about to be answered up to `end`.  VS_ERR_STALE: it has to fail. */
enum vs_err VS_MUST_USE view_fills_short(struct fs *fs, struct vfs_handle *h, struct span pages,
					 uint64_t end);
/* The largest size that h's kernel inode may have. */
uint64_t view_largest_size(const struct vfs_handle *h);
/* That size is above the file's.  Waits for the notifications that may still raise it. */
void view_begin_shrink(struct fs *fs, struct vfs_handle *h);
/*
 * The kernel has had that size (UINT64_MAX: unknown) since the call that returned *epoch.  If the
 * epoch changes, it may have got a larger one afterwards.  *shown: the version that h reads.
 */
enum vs_err VS_MUST_USE view_check_size(struct fs *fs, struct vfs_handle *h, uint64_t kernel_size,
					uint32_t *epoch, struct vfs_attr *shown);
/* Whether a writer may use the pages of h's kernel inode.  In a cluster: O_RDWR on Linux 6.1. */
bool view_may_write_pages(struct fs *fs, const struct vfs_handle *h);
/* Attributes that lower kernel_size, or VS_ERR_CHANGED.  Waits for no page. */
enum vs_err VS_MUST_USE view_lower_size(struct fs *fs, uint64_t id, uint32_t number,
					uint64_t kernel_size, bool is_locked, struct vfs_attr *a);
/*
 * A READ is about to return bytes up to `end`, to which a mapping may then store (V33).
 * pages_end: of those that it fills, or 0.
 */
void view_grow_for_read(struct fs *fs, const struct vfs_handle *h, uint64_t end,
			uint64_t pages_end);
/* Whether a write-back through h that ends there may lack stores behind the kernel's size. */
bool view_cuts_write_back(const struct vfs_handle *h, uint64_t end);
/*
 * Attributes with may_erase_write are about to be sent.  kernel_size: as it is, or will be after
 * them; UINT64_MAX: unknown.  may_zero: they may lower it without the inode's lock (zeroing.h).
 */
void view_note_lowering(struct fs *fs, const struct vfs_attr *a, uint64_t kernel_size,
			bool may_zero);
/* A write may be about to copy its bytes into the pages of that file (zeroing.h). */
void view_await_zeroing(struct fs *fs, uint64_t id);
/* The request of such a write has come.  True: refuse it. */
bool view_may_have_zeroed(struct fs *fs, struct inode *i, uint64_t off, struct bytes data);
/* The file is about to be truncated through that view, whose size changes after the reply. */
void view_before_resize(struct fs *fs, struct inode *i, uint32_t number);

/* --- replies that raise the size; the inode is claimed --- */

/* That to a copy or fallocate through h raises it to at least `end`. */
void view_note_write(const struct vfs_handle *h, uint64_t end);
/* The same for a write, before it drops any page.  view_end_write has to follow. */
void view_begin_write(const struct vfs_handle *h, uint64_t start, uint64_t end);
/* Where READs have left zeros below that end since the last call, or UINT64_MAX. */
uint64_t view_take_zeros(const struct vfs_handle *h);
/* The write is about to be answered. */
void view_end_write(struct fs *fs, const struct vfs_handle *h);
/* A write, flush or fsync has come through h, so the last write has returned.  Needs no claim. */
void view_note_request(const struct vfs_handle *h);

#endif
