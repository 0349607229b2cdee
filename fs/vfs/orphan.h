/*
 * orphan: what a session holds in the store, when there are other nodes: files
 * without a name, old versions, half-made files and contents, locks.
 *
 * Who removes the last name of a file cannot know who else has it open.  So he holds it
 * for grace_ms; meanwhile every node that has it open sees the removal arrive and enters
 * itself as a holder ('U' key, and a count in the record's parent).  The last holder that
 * lets go deletes it.
 *
 * A replaced version becomes such a file, too, with the number of its content as id.  It is
 * held for who was reading it from the start: he reads it to its end (F95).
 *
 * Nobody lets go by himself.  A thread goes through the session's keys every second and
 * sweeps those that nothing in memory stands for.  So it needs no memory for what waits,
 * and it finds what a transaction without an answer left.
 *
 * Thread rule: thread-safe, but for start and stop.
 */
#ifndef VS_FS_ORPHAN_H
#define VS_FS_ORPHAN_H

#include "fs/vfs/fs_int.h"

enum vs_err VS_MUST_USE orphans_start(struct fs *fs);
void orphans_stop(struct fs *fs);
/* The thread also ends lock caches (lock_cache.h); there is a new one. */
void orphans_wake(struct fs *fs);

/*
 * Adds this session's key of that kind (KEY_UNLINKED, KEY_PENDING_CONTENT) for id, which is
 * kept while the inode of `file` needs it, and with `grace` for grace_ms at least.
 */
void orphan_txn_hold(struct fs *fs, struct txn *t, enum key_kind kind, uint64_t id, uint64_t file,
		     bool grace);
/* t changes a content that has an 'N' key: a recovery that read it earlier must start over. */
void orphan_txn_changed(struct fs *fs, struct txn *t, uint64_t content);
/* File id is about to get another content: adds what keeps o as its old version. */
void orphan_txn_version(struct fs *fs, struct txn *t, uint64_t id, const struct object *o);
/* Hold object id, if it has no name, for the claimed inode: it is that, or an old version of it. */
enum vs_err VS_MUST_USE orphan_claim(struct fs *fs, struct inode *i, uint64_t id);

/* The record of the version of file id with that content (0: the present one).  VS_ERR_STALE. */
enum vs_err VS_MUST_USE orphan_find_version(struct fs *fs, uint64_t id, uint64_t content,
					    struct object_raw *raw, struct object *o);
/* The record of the version that h reads at off.  VS_ERR_STALE: it could not be held. */
enum vs_err VS_MUST_USE orphan_version(struct fs *fs, struct vfs_handle *h, uint64_t off,
				       struct object_raw *raw, struct object *o);
/* h has read got bytes at off. */
void orphan_read(struct fs *fs, struct vfs_handle *h, uint64_t off, uint64_t got);
/* From now on the handles of the claimed inode read the present version. */
void orphan_release(struct inode *i);

#endif
