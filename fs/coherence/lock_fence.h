/*
 * lock_fence: keeps a process that has lost a lock away from the next holder's files.
 *
 * It does not know of the loss until it uses the locked file again.  The fence lasts until it
 * closes that file.  A flock is shared by the descendants of the process that opened the file, such
 * as the commands of a script; they are fenced only while another owner has the lock.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_LOCK_FENCE_H
#define VS_FS_LOCK_FENCE_H

#include "fs/record/record.h"

/*
 * For a t that takes a name away.  VS_ERR_LOST: the caller's process has lost a lock on a file that
 * another has locked since, so the name may be that one's, such as its journal.
 */
enum vs_err VS_MUST_USE lock_txn_fence(struct fs *fs, struct txn *t, const struct vfs_call *c);
/*
 * Before a change of the data of file id.  VS_ERR_PERM: the caller's process has lost a lock on
 * another file, and this one has changed since the lock was last known to be held.  Not
 * VS_ERR_LOST, which would give up what other processes have written.
 */
enum vs_err VS_MUST_USE lock_check_write(struct fs *fs, const struct vfs_call *c, uint64_t id);
/* The caller has created file id, and so may write it. */
void lock_note_create(struct fs *fs, const struct vfs_call *c, uint64_t id);

#endif
