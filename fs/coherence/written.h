/*
 * written: brings the kernel's pages up to date before a write returns.
 *
 * A direct write passes the pages by, and a READ can overtake a cached one (pages.h).  Until such
 * pages are dropped, a write-back leaves the written bytes out (pages.h).  So no program may learn
 * of the write earlier, or it could read the old page, or store to those bytes in vain.
 *
 * A write passes through the pages on a single node, and through O_RDWR before Linux 6.6.  In a
 * cluster those pages stay only if the mount has the lock for mappings (mapping.h).
 *
 * A single node's kernel keeps the pages when a size changes.  The last one ends in zeros, so no
 * reply may give a larger size while that page can lack a direct write.  Beside other handles,
 * that write raises the size itself, since a reply would clear the page under a later write.
 *
 * Thread rule: thread-safe.  The inode lock is held, and may be released meanwhile, unless noted.
 */
#ifndef VS_FS_WRITTEN_H
#define VS_FS_WRITTEN_H

#include "fs/record/inode.h"

struct written {
	struct bytes data;
	uint64_t off;        /* where the data is */
	uint64_t kernel_off; /* and where the kernel takes it to be */
	uint64_t old_size;
	bool is_cached;            /* it went through the kernel's pages */
	_Atomic uint8_t *progress; /* as in vfs_call; NULL for a short write */
};

void written_data(struct fs *fs, const struct vfs_call *c, const struct vfs_handle *h,
		  const struct written *w);

/*
 * A write whose bytes the kernel's size cuts off within a page, where a store to them would be
 * lost.  That size may grow only when the write returns (fuse_write_update_attr).
 */
struct written_growth {
	uint32_t number; /* kernel_copy.seen_growths equals it once the kernel has its size */
	uint32_t thread; /* 0: unknown */
	uint64_t old_size;
	bool is_raising; /* a write is bringing its size in, and a read may still end at the old one
			  */
};
/* Takes the inode lock. */
struct written_growth written_last_growth(struct fs *fs, struct inode *i);

/* A range that fallocate has zeroed. */
void written_zeros(struct fs *fs, const struct vfs_handle *h, uint64_t off, uint64_t len);
/*
 * Call before a cached write fails or ends early.  The kernel will read its pages again, even over
 * the stores of a mapping (fuse_send_write_pages), so they are written back now (V31).
 * Takes the inode lock.
 */
void written_failure(struct fs *fs, const struct vfs_handle *h, uint64_t off, uint64_t len);

/* The number of a write of these bytes whose pages are being dropped, or 0.  Locks the inode. */
uint64_t written_unfinished(struct fs *fs, const struct vfs_handle *h, uint64_t off, uint64_t len);
/* Wait for that write, but briefly, because it may need this thread.  Takes the inode lock. */
void written_await(struct fs *fs, const struct vfs_handle *h, uint64_t off, uint64_t len);

#endif
