/*
 * merge: changing the data of a file that other nodes change too.
 *
 * Writes are merged by rebasing the draft (draft.h).  This module keeps an append in one piece,
 * and commits at once what cannot be rebased.
 *
 * Thread rule: the inode is claimed.
 */
#ifndef VS_FS_MERGE_H
#define VS_FS_MERGE_H

#include "fs/draft/draft.h"

/*
 * The kernel splits an append that goes through its page cache at the end of a page that it does
 * not have.  If the first part were stored alone, another node's append could follow it, or a
 * truncating open remove it.  So that waits until the next write, another request of the same
 * thread, or for a second.
 */
void merge_note_append(struct fs *fs, const struct vfs_handle *h, const struct vfs_call *c,
		       bool part);
bool merge_append_is_split(struct fs *fs, const struct inode *i);
/* This thread makes another request, so its last write is complete.  Needs no claim. */
void merge_write_ended(struct inode *i, uint32_t thread);
/* The claim is released meanwhile. */
void merge_await_append(struct fs *fs, struct inode *i);
/* Whether another thread's append is split.  c may be NULL. */
bool merge_meets_append(struct fs *fs, struct inode *i, const struct vfs_call *c);
/* The wait for a call that commits or empties the file without the kernel's lock. */
void merge_await_other_append(struct fs *fs, struct inode *i, const struct vfs_call *c);
/* The wait for a call that has that lock, but only in the kernel inode of `view`. */
void merge_await_sibling_append(struct fs *fs, struct inode *i, uint32_t view);

/* Call before reading the draft up to `end`.  Appended bytes get their offset when they are stored.
 */
enum vs_err VS_MUST_USE merge_fix_appends(struct fs *fs, struct inode *i, uint64_t end);

/*
 * Have change(arg) do something to the draft that is no write: a new size, holes, shared
 * chunks.  It is stored at once, and called again as often as another node comes between
 * (also when it says so by VS_ERR_CHANGED).  A new file stays pending.
 */
enum vs_err VS_MUST_USE merge_at_once(struct fs *fs, struct inode *i, struct vfs_call *c,
				      enum vs_err (*change)(void *arg), void *arg);

/* Call after reading the draft.  VS_ERR_CHANGED: rebase it, and read again. */
enum vs_err VS_MUST_USE merge_check(struct fs *fs, struct inode *i);
/* What to make of err from reading the source of a copy within merge_at_once. */
enum vs_err VS_MUST_USE merge_source_error(const struct fs *fs, enum vs_err err);
/* VS_ERR_CHANGED: version o of file id has become shorter, or is gone. */
enum vs_err VS_MUST_USE merge_check_source(struct fs *fs, uint64_t id, const struct object *o);
/* The result of a copy that has read `copied` bytes of that content of file id, and then err. */
enum vs_err VS_MUST_USE merge_copied(struct fs *fs, uint64_t id, uint64_t content, uint64_t copied,
				     enum vs_err err);
/* A write ended with err: give the draft up if its handle was lost.  Returns what to report. */
enum vs_err VS_MUST_USE merge_written(struct fs *fs, struct inode *i, enum vs_err err);

/* The last handle is gone, and the file was not committed.  A pending one vanishes. */
void merge_abandon(struct fs *fs, struct inode *i);

#endif
