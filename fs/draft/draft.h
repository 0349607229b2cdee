/*
 * draft: changing the next version of a file (draft.c), and committing it (commit.c).
 *
 * A draft in DATA_MERGING is based on one record: its size, and the bytes that fill partly written
 * blocks, are that record's.  When another node has changed the record, the draft is rebased:
 * exactly the bytes that users wrote are written again, appended ones at the new end.  So no node
 * undoes what another has committed (F94), and none waits for another.
 *
 * Thread rule: the inode lock is held.
 */
#ifndef VS_FS_DRAFT_H
#define VS_FS_DRAFT_H

#include "fs/draft/guard.h"
#include "fs/draft/step.h"
#include "fs/state/handle_table.h"

/* The draft of a regular file, rebased, or a new one in place. */
enum vs_err VS_MUST_USE draft_open(struct fs *fs, struct inode *i, struct record_copy *r,
				   struct draft **out);
/* Rebase the draft if it needs that; a failure gives it up.  VS_ERR_CHANGED in DATA_ONE_SHOT. */
enum vs_err VS_MUST_USE draft_rebase(struct fs *fs, struct inode *i);
enum vs_err VS_MUST_USE draft_rebase_on(struct fs *fs, struct inode *i, struct record_copy *r);
/* O_TRUNC: an empty next version beside the present one. */
enum vs_err VS_MUST_USE draft_replace(struct fs *fs, struct inode *i, struct vfs_call *c);
/*
 * A write or a copy into the file has failed with err.  If it replaces a committed version, give it
 * up, so that its close cannot commit a part of it (P2).  True: the kernel has to be told.
 */
bool draft_fail_replacement(struct fs *fs, struct inode *i, enum vs_err err);
/* Bytes of the draft (or of the record o when there is none), clipped by the caller. */
enum vs_err VS_MUST_USE draft_read(struct fs *fs, struct inode *i, const struct object *o,
				   uint64_t off, void *buf, size_t len);
/* Put all bytes into the buffer, or none; the size grows, times are set. */
enum vs_err VS_MUST_USE draft_write(struct fs *fs, struct inode *i, struct draft *d,
				    struct vfs_call *c, uint64_t off, const void *buf, size_t len);
enum vs_err VS_MUST_USE draft_write_on(struct fs *fs, struct inode *i, struct draft *d,
				       struct vfs_call *c, struct record_copy *r, uint64_t off,
				       struct bytes data);
/* Undo the growth beyond size by a write at off, as far as its bytes are only in the buffer. */
void draft_take_back(struct fs *fs, struct inode *i, uint64_t size, uint64_t off);
/* The size becomes size; nothing is committed but what must be to forget stored bytes. */
enum vs_err VS_MUST_USE draft_resize(struct fs *fs, struct inode *i, struct draft *d,
				     struct vfs_call *c, uint64_t size);
/* Bytes [start, end), whole blocks (UINT64_MAX: to the end), become a hole. */
enum vs_err VS_MUST_USE draft_hole(struct fs *fs, struct inode *i, struct draft *d,
				   struct vfs_call *c, uint64_t start, uint64_t end);

/* --- space that fallocate keeps (reserve.c) --- */

/*
 * All blocks with bytes of [from, to) may be written on a full disk from now on
 * (keep), or those that lie in it are not kept any more.  VS_ERR_NOSPC.
 */
enum vs_err VS_MUST_USE reserve_change(struct fs *fs, struct inode *i, struct vfs_call *c,
				       uint64_t from, uint64_t to, bool keep);
/* Whether the bytes replace others, or space is kept for them. */
bool reserve_covers(struct fs *fs, struct inode *i, const struct draft *d, uint64_t off,
		    size_t len);
/* Whether the volume has room for the blocks that this write adds to the file.  VS_ERR_DQUOT. */
enum vs_err VS_MUST_USE reserve_check_quota(struct fs *fs, struct inode *i, const struct draft *d,
					    uint64_t off, size_t len);

/* --- attributes and commits --- */

/* The attributes that the draft, if there is one, gives the object (stat.c). */
enum vs_err VS_MUST_USE draft_stat(struct fs *fs, struct inode *i, struct vfs_attr *out);

/*
 * Committed bytes from off on are about to change in more than one transaction.  Leave
 * DATA_IN_PLACE for DATA_SHADOW, so that a crash shows all of the change or none.  With too many
 * extents, or on a full disk, the draft goes to DATA_IN_STEPS instead.
 */
enum vs_err VS_MUST_USE commit_shadow(struct fs *fs, struct inode *i, struct draft *d,
				      struct vfs_call *c, uint64_t off);
/*
 * Whether to keep bytes from off on in the buffer, although they could be stored.  They change
 * committed ones, and a commit that has all of an update needs no shadow.
 */
bool commit_keeps_buffered(struct fs *fs, struct inode *i, const struct draft *d, uint64_t off,
			   uint64_t len);
/* Store everything in the buffer; a version beside the record stays beside it. */
enum vs_err VS_MUST_USE commit_early(struct fs *fs, struct inode *i, struct vfs_call *c);
/* Store or stage one window from the caller's bytes, or from the buffer (buf NULL: it is full
 * there).  *buffered is set if the draft has those bytes even after an error. */
enum vs_err VS_MUST_USE commit_window(struct fs *fs, struct inode *i, struct draft *d,
				      struct vfs_call *c, uint64_t off, const void *buf,
				      bool *buffered);
/* A merging draft has got all of an append: store or stage what is due. */
enum vs_err VS_MUST_USE commit_append(struct fs *fs, struct inode *i, struct draft *d,
				      struct vfs_call *c);
/* Only another mount that has opened it before, or the next worker, can read a removed file. */
static inline bool commit_is_needed(const struct fs *fs, const struct inode *i)
{
	return !name_is_unlinked(i) || handle_table_is_open() ||
	       (fs->is_shared && i->name != NAME_TEMPORARY);
}
/* The commit: everything becomes current, the pending mark goes, the draft is gone. */
enum vs_err VS_MUST_USE commit_all(struct fs *fs, struct inode *i, struct vfs_call *c);
/* The same, but what is pending stays so. */
enum vs_err VS_MUST_USE commit_draft(struct fs *fs, struct inode *i, struct vfs_call *c);
/* commit_all or else commit_draft, whose transaction also ends the ownership of a file in place. */
enum vs_err VS_MUST_USE commit_and_disown(struct fs *fs, struct inode *i, struct vfs_call *c,
					  bool settles);
/*
 * Commit the change of a call that acts at once.  Without space, the change is dropped if it is
 * `alone` in the draft.  Otherwise it waits, as the accepted writes do, and the call succeeds.
 */
enum vs_err VS_MUST_USE commit_change(struct fs *fs, struct inode *i, struct vfs_call *c,
				      bool alone);
/* Call before reading the draft up to `end`.  Appended bytes get their offset when they are stored.
 */
enum vs_err VS_MUST_USE commit_fix_appends(struct fs *fs, struct inode *i, uint64_t end);
/*
 * Have change(arg) do something to the draft that is no write: a new size, holes, shared
 * chunks.  It is stored at once, and called again as often as another node comes between
 * (also when it says so by VS_ERR_CHANGED).  A new file stays pending.
 */
enum vs_err VS_MUST_USE commit_at_once(struct fs *fs, struct inode *i, struct vfs_call *c,
				       enum vs_err (*change)(void *arg), void *arg);

#endif
