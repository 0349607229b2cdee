/*
 * usage: mappings and running programs, the uses of a file that pass by read and write.
 *
 * Kernels do not share pages, so a file that is mapped through a writable handle belongs to
 * one node.  A file that a node executes cannot be written, as on one machine.  Both uses are
 * kept as locks (object_lock.h), and last until their handle is released.
 *
 * The kernel does not report mmap.  A mapping shows when it faults on a page that is not cached,
 * and at the latest when a page is written back.  So exclusion can begin late, and pages.h decides
 * what a write-back may store.  That also holds on a single node, which needs no locks.
 *
 * Thread rule: thread-safe; functions that take an inode need its claim, the others take it.
 */
#ifndef VS_FS_USAGE_H
#define VS_FS_USAGE_H

#include "fs/state/pages.h"
#include "fs/vfs/lock.h"

/* --- exclusion --- */

/* VS_ERR_BUSY: another node's use or lock excludes it. */
enum vs_err VS_MUST_USE usage_begin(struct fs *fs, struct vfs_handle *h, enum object_usage usage);
/* h is about to be released: end its use, and stop tracking its pages. */
void usage_end(struct fs *fs, struct inode *i, struct vfs_handle *h);
/* Whether a handle of the inode has this use. */
bool usage_held(const struct inode *i, uint64_t usage);
#define USAGE_ANY (1u << USAGE_MAP | 1u << USAGE_EXECUTE)
/* Fail if another node has one of these uses (a bit for each): VS_ERR_TXTBSY, VS_ERR_BUSY. */
enum vs_err VS_MUST_USE usage_check_write(struct fs *fs, uint64_t id, uint32_t usages);
/* t changes the file's data: make it fail if another node maps the file first.  VS_ERR_BUSY. */
enum vs_err VS_MUST_USE usage_txn_unmapped(struct fs *fs, struct txn *t, const struct inode *i);

/* --- detecting a mapping --- */

/* read(2) fills pages through h, so a READ no longer shows a mapping. */
void usage_note_read(struct vfs_handle *h);
/* Whether a READ that fills pages through h comes from a mapping that needs the lock. */
bool usage_is_fault(const struct fs *fs, const struct vfs_handle *h);
/* Whether a mapping may be storing to the pages of h's view. */
bool usage_may_be_mapped(struct fs *fs, struct vfs_handle *h);

/* --- the kernel's pages --- */

/* The kernel opens h in this view (view.h).  May clear *keep_pages.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE usage_open(struct fs *fs, struct vfs_handle *h, uint32_t view,
				   bool *keep_pages);
/* The kernel is about to read pages through h.  True: call usage_drop_fragmented afterwards. */
bool usage_fill(struct fs *fs, struct vfs_handle *h, uint32_t thread, uint64_t off, uint64_t len);

/*
 * These have the kernel write back and drop the file's pages.  They wait for other requests, so
 * the caller's own must hold no page lock.
 */
/* If a mapping may have them: one that has not shown yet, or with `if_mapped` any. */
void usage_drop_cached(struct fs *fs, struct vfs_handle *h, bool if_mapped);
/* Before h is released, if other mappings may rely on its lock. */
void usage_drop_inherited(struct fs *fs, struct vfs_handle *h);
/* Those of all files, before the mount ends.  Needs no replica itself. */
void usage_drop_all(struct fs *fs);
/* If their ranges use too much memory. */
void usage_drop_fragmented(struct fs *fs, uint64_t id);

/* --- for the rest of fs/vfs --- */

/* The data changes through this view: the pages of the others miss that. */
void usage_changing(struct inode *i, uint32_t view);
/*
 * data was written at `at` through h, of a claimed inode; the claim may be released meanwhile.
 * The kernel takes it to be at off.  cached: it went through the kernel's pages.
 */
void usage_written(struct fs *fs, const struct vfs_call *c, struct vfs_handle *h, uint64_t off,
		   uint64_t at, struct bytes data, bool cached);
/* The same for a range that fallocate has zeroed. */
void usage_zeroed(struct fs *fs, struct vfs_handle *h, uint64_t off, uint64_t len);
/* *a is about to be sent; i is not claimed.  may_wait: pages may be written back meanwhile. */
void usage_attr(struct fs *fs, struct inode *i, struct vfs_attr *a, bool may_wait);
/*
 * data is written back through h, of a claimed inode; the claim may be released meanwhile.
 * *out tells which parts to store.  VS_ERR_LOST: it could undo another node's change.
 */
enum vs_err VS_MUST_USE usage_write_back(struct fs *fs, struct vfs_handle *h, uint64_t off,
					 struct bytes data, const struct pages **out);

#endif
