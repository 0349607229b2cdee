/*
 * merge: drafts of a file that other nodes change, too.  On a single node everything
 * here does nothing.
 *
 * A draft in place is made of one record: its size, and the bytes that fill partly
 * written blocks, are that record's.  It is stored only while the record is still the same
 * (V10).  When it is not, the draft is made anew: exactly the bytes that users wrote are
 * laid over the present record, appended ones at its end.  So no node undoes what another
 * one committed (F94), and none waits for another.
 *
 * A transaction without an answer may have happened, or may yet.  Its draft is given up and
 * never tried again (V11): the error is reported, and it happened once at most (F97).
 *
 * Thread rule: the inode is claimed.
 */
#ifndef VS_FS_MERGE_H
#define VS_FS_MERGE_H

#include "fs/vfs/fs_int.h"

static inline bool merge_needed(const struct fs *fs, const struct draft *d)
{
	return fs->shared && !d->replace;
}

/*
 * Lay the draft, if there is one, over the present record.  VS_ERR_CHANGED within
 * merge_at_once.  One that fails half-way is given up.
 */
enum vs_err VS_MUST_USE merge_refresh(struct fs *fs, struct inode *i);

/*
 * The kernel splits an append that goes through its page cache at the end of a page that it does
 * not have.  If the first part were stored alone, another node's append could follow it.  So that
 * waits until the next write, another request of the same thread, or for a second.
 */
void merge_note_append(struct fs *fs, struct inode *i, const struct vfs_call *c, bool part);
bool merge_append_is_split(struct fs *fs, const struct inode *i);
/* The claim is released meanwhile. */
void merge_await_append(struct fs *fs, struct inode *i);

/* Call before reading the draft.  Appended bytes get their final offset when they are stored. */
enum vs_err VS_MUST_USE merge_fix_appends(struct fs *fs, struct inode *i);

/*
 * Have change(arg) do something to the draft that is no write: a new size, holes, shared
 * chunks.  It is stored at once, and called again as often as another node comes between
 * (also when it says so by VS_ERR_CHANGED).  A new file stays pending.
 */
enum vs_err VS_MUST_USE merge_at_once(struct fs *fs, struct inode *i, struct vfs_call *c,
				      enum vs_err (*change)(void *arg), void *arg);

/*
 * Add to t, which stores some of the draft with o as the record, what it depends on.
 * VS_ERR_CHANGED; VS_ERR_LOST: the session had ended, and a lock or stored bytes with it.
 */
enum vs_err VS_MUST_USE merge_txn_guard(struct fs *fs, struct txn *t, struct inode *i,
					const struct object *o);
/* The same for who has read the draft: whether that counts. */
enum vs_err VS_MUST_USE merge_check(struct fs *fs, struct inode *i);
/* The part of it that is about locks.  After VS_ERR_LOST no present handle writes any more. */
enum vs_err VS_MUST_USE merge_txn_locks(struct fs *fs, struct txn *t, struct inode *i);

/* Such a transaction ended with err: give the draft up if need be.  Returns what to report. */
enum vs_err VS_MUST_USE merge_outcome(struct fs *fs, struct inode *i, enum vs_err err);
/*
 * The draft becomes an empty one at the same address, and all handles hear of err.  If it
 * was a new or replaced file they write no more: the rest of it is of no use (P2).
 */
void merge_give_up(struct fs *fs, struct inode *i, enum vs_err err);
/* Whether such a file is nameless or still open for writing.  It must not get a name then. */
bool merge_is_incomplete(const struct inode *i);

#endif
