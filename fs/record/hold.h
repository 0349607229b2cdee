/*
 * hold: how objects and contents without a name are kept, and deleted.
 *
 * A session holds each with a key: 'U' for an object, 'N' for a content that is being written.
 * The last holder to let go deletes it, and a session that ends lets go of everything.  A version
 * that a commit replaces can become such an object too, with the number of its content as its id.
 *
 * Who removes a name cannot know which other nodes have the file open.  So it holds the object for
 * fs->grace_ms, in which those nodes add their own holds (orphan.h), and the sweep lets go of it
 * later.  Without other nodes the grace period is 0, and a hold ends as soon as it is released.
 *
 * The value of a 'U' key: u64 file, i64 end of the grace period (replica_grace_ns), whose lowest
 * bit is OBJECT_HOLD_WAS_OPEN.  Of an 'N' key: u64 file, u64 count of changes to the content, or
 * a commit marker (fs/draft/step.h).  Older single nodes left both empty.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_HOLD_H
#define VS_FS_HOLD_H

#include "fs/record/record.h"

/* *k = this session's key of that kind for id.  VS_ERR_NOENT: it is not stored. */
enum vs_err VS_MUST_USE hold_find(struct fs *fs, struct key *k, enum key_kind kind, uint64_t id);
/* Add the condition that it is.  VS_ERR_NOENT: it is not. */
enum vs_err VS_MUST_USE hold_txn_require(struct fs *fs, struct txn *t, enum key_kind kind,
					 uint64_t id);
/* Add a hold of id, which lasts while the inode of `file` needs it.  number: as above, or 0. */
void hold_txn_add(struct fs *fs, struct txn *t, enum key_kind kind, uint64_t id, uint64_t file,
		  uint64_t number);
/* The number of a 'U' key that also lasts for the grace period. */
uint64_t hold_end_of_grace(struct fs *fs);
/* Add the removal of a hold whose object or content gets a name. */
void hold_txn_remove(struct fs *fs, struct txn *t, enum key_kind kind, uint64_t id);
/* Add what is to be done now that nothing in memory needs the hold. */
enum vs_err VS_MUST_USE hold_txn_release(struct fs *fs, struct txn *t, enum key_kind kind,
					 uint64_t id);
/* Do that.  After an error the hold lasts until the sweep, or the end of the session. */
enum vs_err hold_release(struct fs *fs, enum key_kind kind, uint64_t id);

/* File id is about to get another content: add what holds o as its old version. */
void hold_txn_version(struct fs *fs, struct txn *t, uint64_t id, const struct object *o);
/* The record of the version of file id with that content (0: the present one).  VS_ERR_STALE. */
enum vs_err VS_MUST_USE hold_get_version(struct fs *fs, uint64_t id, uint64_t content,
					 struct object_raw *raw, struct object *o);

#endif
