/*
 * lock_loss: a mount whose lock may have passed to another changes nothing (V17).
 *
 * A lock can protect any file, and any process can act for its holder.  So each change by a program
 * is conditional on the lock epoch (object_lock.h) while the mount holds a lock.  When that epoch
 * has ended, the locks that the session still has move to a new one.  The others are lost,
 * and changes fail until their handles are released.
 *
 * Thread rule: thread-safe.  No inode lock is taken, so callers may hold any.
 */
#ifndef VS_FS_LOCK_LOSS_H
#define VS_FS_LOCK_LOSS_H

#include "fs/record/record.h"

/* If the lock epoch has ended, reclaim or lose each lock.  Errors of a proposal. */
enum vs_err VS_MUST_USE lock_reclaim(struct fs *fs);
/* VS_ERR_LOST: a known loss forbids a change of object id, or with 0 of a new one. */
enum vs_err VS_MUST_USE lock_check_lost(struct fs *fs, uint64_t id);
/* Both of these.  Unless t is NULL, add the condition on the lock epoch. */
enum vs_err VS_MUST_USE lock_require(struct fs *fs, struct txn *t, uint64_t id);
/* The path of a file with a lost lock; empty if there is none.  Does not block. */
void lock_lost_file(struct fs *fs, char path[FS_PATH_TEXT_MAX]);

#endif
