/*
 * lock_cache: fcntl locks without a Raft round, for one owner that locks a file again and again.
 *
 * When nobody else has a lock there, the owner takes a write lock on the whole file, marked by
 * LOCK_CACHE_PID, and its real locks are kept in memory.  The stored lock is cut back to the real
 * ones when a mount that has met the mark asks for it, when the read lease shows another mount at
 * the file, or after LOCK_CACHE_IDLE_MS without a request.  The store always holds at least what
 * the owner has, so exclusion depends on no clock.
 *
 * A transaction makes the mount apply all earlier commits, as V23 needs.  A lock that is granted
 * without one costs a barrier instead, unless the read lease covers all open files.
 *
 * Thread rule: functions that take an inode need the inode lock.
 */
#ifndef VS_FS_LOCK_CACHE_H
#define VS_FS_LOCK_CACHE_H

#include "fs/coherence/lock.h"

#define LOCK_CACHE_IDLE_MS 500u /* less than a page fault waits for a write lock */

/* The transaction that takes or gives up a lock. */
enum vs_err VS_MUST_USE lock_store(struct fs *fs, struct inode *i, struct object_lock *want,
				   bool unlock);
/* lock_store, through the cache where that is possible. */
enum vs_err VS_MUST_USE lock_cache_change(struct fs *fs, struct inode *i, struct object_lock *want,
					  bool unlock);
/* Store the real locks, if they are cached. */
enum vs_err lock_cache_end(struct fs *fs, struct inode *i);
/* The same because another mount asks.  No new cache begins for a while. */
enum vs_err VS_MUST_USE lock_cache_give_way(struct fs *fs, struct inode *i);
/* lock_cache_end, and forget the past requests: the file is not open any more. */
void lock_cache_free(struct fs *fs, struct inode *i);
/* End the caches whose time is over; no inode lock is held.  False: none is left. */
bool lock_cache_expire(struct fs *fs);

#endif
