/*
 * lock_fence: keeps a process that has lost a lock away from the next holder's files.
 *
 * It does not know of the loss until it uses the locked file again.  The fence lasts until it
 * closes that file.  Other processes of the mount are not affected.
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
 * another file, and this one has changed since it first asked for that.  Not VS_ERR_LOST, which
 * would give up what other processes have written.
 */
enum vs_err VS_MUST_USE lock_check_write(struct fs *fs, const struct vfs_call *c, uint64_t id);

#endif
