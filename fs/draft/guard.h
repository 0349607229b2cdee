/*
 * guard: what a transaction of a draft depends on, and what follows when that is lost.
 *
 * A session can end while its node still runs, and its locks and separate contents end with it.
 * Each transaction is therefore conditional on them.  A lock may protect any file, so bytes that
 * are written while a program of the mount holds a lock end with the lock epoch (object_lock.h).
 * All the unsaved bytes of a client end with its session.
 *
 * A transaction without an answer may have happened, or may yet.  Its draft is given up and never
 * proposed again (V11): the error is reported, and the change happened once at most (F97).
 *
 * Thread rule: the inode lock is held.
 */
#ifndef VS_FS_GUARD_H
#define VS_FS_GUARD_H

#include "fs/draft/data.h"

/*
 * Add the condition that the session still has its locks.  After VS_ERR_LOST the handles with locks
 * or unsaved bytes write no more, and no mapping excludes other mounts.
 */
enum vs_err VS_MUST_USE guard_txn_locks(struct fs *fs, struct txn *t, struct inode *i);
/* And the conditions of the draft, with o as the record.  VS_ERR_CHANGED: rebase it. */
enum vs_err VS_MUST_USE guard_txn_draft(struct fs *fs, struct txn *t, struct inode *i,
					const struct object *o);
/*
 * One of those, which a commit without a draft needs too.  VS_ERR_LOST: the file is new and its
 * creator's session has ended, so others may have changed it without a recall (V16).
 */
enum vs_err VS_MUST_USE guard_check_creator(struct fs *fs, const struct inode *i,
					    const struct object *o);
/* VS_ERR_TXTBSY, VS_ERR_BUSY: another node has such RIGHTS_OF_USERS.  Needs no inode lock. */
enum vs_err VS_MUST_USE guard_check_users(struct fs *fs, uint64_t id, uint32_t rights);
/*
 * t changes the file's data: make it fail if another node maps the file first.  VS_ERR_BUSY: one
 * does. VS_ERR_COND: it has given way, so build t again.
 */
enum vs_err VS_MUST_USE guard_txn_unmapped(struct fs *fs, struct txn *t, const struct inode *i);
/* Such a transaction ended with err: give the draft up if need be.  Returns what to report. */
enum vs_err VS_MUST_USE guard_outcome(struct fs *fs, struct inode *i, enum vs_err err);
/*
 * The same for an error before anything was proposed.  A timeout then keeps the draft, unless it
 * fails call c, whose change must not be committed later.  c may be NULL.
 */
enum vs_err VS_MUST_USE guard_unproposed(struct fs *fs, struct inode *i, const struct vfs_call *c,
					 enum vs_err err);
/*
 * Enter DATA_LOST, and have all handles report err.  Those of a new or replaced file write no
 * more, because the rest of it is of no use (P2).  Others that had written report it at their next
 * write too, which would otherwise follow the lost bytes as if there were none.
 */
void guard_give_up(struct fs *fs, struct inode *i, enum vs_err err);

/* Call before a new handle is added: what is lost by then costs only the older ones. */
void guard_check_session(struct fs *fs, struct inode *i);
/* The same before a handle writes or locks, if the file locks have gone.  Hold no inode lock. */
void guard_check_locks(struct fs *fs, struct inode *i);
/* Whether the file is being created or replaced, so that its writes count only as a whole. */
bool guard_is_new_version(const struct inode *i);
/* Whether guard_outcome gives up the draft for this error. */
bool guard_ends_draft(enum vs_err err);

#endif
