/*
 * draft: changing the next version of a file (draft.c) and storing it (commit.c).
 *
 * Thread rule: the inode is claimed.
 */
#ifndef VS_FS_DRAFT_H
#define VS_FS_DRAFT_H

#include "fs/state/inode.h"
#include "fs/vfs/vfs.h"

/* The draft, in place when there was none.  The object is a regular file. */
enum vs_err VS_MUST_USE draft_open(struct fs *fs, struct inode *i, struct draft **out);
/* An empty draft begins as the record is.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE draft_load(struct draft *d, const struct object *o);
/* O_TRUNC: an empty next version beside the present one. */
enum vs_err VS_MUST_USE draft_replace(struct fs *fs, struct inode *i, struct vfs_call *c);
/* Bytes of the draft (or of the record o when there is none), clipped by the caller. */
enum vs_err VS_MUST_USE draft_read(struct fs *fs, struct inode *i, const struct object *o,
				   uint64_t off, void *buf, size_t len);
/* Put bytes into the buffer; the size grows, times are set. */
enum vs_err VS_MUST_USE draft_write(struct fs *fs, struct inode *i, struct draft *d,
				    struct vfs_call *c, uint64_t off, const void *buf, size_t len);
/* The size becomes size; nothing is committed but what must be to forget stored bytes. */
enum vs_err VS_MUST_USE draft_resize(struct fs *fs, struct inode *i, struct draft *d,
				     struct vfs_call *c, uint64_t size);
/* Bytes [start, end), whole blocks (UINT64_MAX: to the end), become a hole. */
enum vs_err VS_MUST_USE draft_hole(struct fs *fs, struct inode *i, struct draft *d,
				   struct vfs_call *c, uint64_t start, uint64_t end);
/* Forget draft and stored bytes of it. */
void draft_forget(struct fs *fs, struct inode *i);
/* Adds the removal of what d stored beside the record. */
enum vs_err VS_MUST_USE draft_txn_drop(struct fs *fs, struct txn *t, struct draft *d);
/* Bring fs->dirty_bytes up to date and have the committer know. */
void draft_count(struct fs *fs, struct inode *i);
/*
 * Committed bytes from off on are about to change in more than one transaction:
 * from now on d stores to a content that shares the record's chunks, so that a
 * crash shows all of the change or nothing.  Does nothing where that is not
 * needed, and for a file of too many extents or on a full disk (in_steps).
 */
enum vs_err VS_MUST_USE draft_shadow(struct fs *fs, struct inode *i, struct draft *d,
				     struct vfs_call *c, uint64_t off);
/* Its user truncated the file: nothing of the draft counts before he commits it. */
static inline bool draft_replaces(const struct draft *d)
{
	return d->replace && !d->shadow;
}
/* Whether the draft's bytes are all in its buffer or the record's tail: nothing is in extents. */
bool draft_unstored(const struct draft *d, const struct object *o);
/* The content that holds what the draft stored; 0 none. */
static inline uint64_t draft_content(const struct draft *d, const struct object *o)
{
	return d->replace ? d->content : o->content;
}

/* Store everything in the buffer; a version beside the record stays beside it. */
enum vs_err VS_MUST_USE commit_early(struct fs *fs, struct inode *i, struct vfs_call *c);
/* Store one window from the caller's bytes, or from the buffer (buf NULL: it is full there). */
enum vs_err VS_MUST_USE commit_window(struct fs *fs, struct inode *i, struct draft *d,
				      struct vfs_call *c, uint64_t off, const void *buf);
/* The commit: everything becomes current, the pending mark goes, the draft is gone. */
enum vs_err VS_MUST_USE commit_all(struct fs *fs, struct inode *i, struct vfs_call *c);
/* The same, but what is pending stays so. */
enum vs_err VS_MUST_USE commit_draft(struct fs *fs, struct inode *i, struct vfs_call *c);
/* Put extents of chunks that exist, at places of the file where nothing is stored; at most
 * commit_clones_max(). */
enum vs_err VS_MUST_USE commit_clone(struct fs *fs, struct inode *i, struct draft *d,
				     struct vfs_call *c, const struct object_extent *e,
				     uint32_t count);
uint32_t commit_clones_max(struct fs *fs);
/* The first extents that end behind from and start before to: at most max to e. */
enum vs_err VS_MUST_USE commit_extents(struct fs *fs, uint64_t content, uint64_t from, uint64_t to,
				       struct object_extent *e, uint32_t max, uint32_t *count,
				       bool *more);
/* Remove extents behind from (a multiple of OBJECT_BLOCK) in steps. */
enum vs_err VS_MUST_USE commit_cut(struct fs *fs, struct inode *i, struct draft *d,
				   struct vfs_call *c, uint64_t from, uint64_t to);

#endif
