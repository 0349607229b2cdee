/*
 * held_lock: lock_user.h for any mount, whether the kernel or the cluster keeps its locks.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_HELD_LOCK_H
#define VS_FS_HELD_LOCK_H

#include "fs/coherence/lock_user.h"

/* minor: of the mount's device.  The kernel hides the processes of other PID namespaces. */
bool held_lock_find(struct fs *fs, uint32_t minor, uint64_t id, struct lock_user *out);
/*
 * Kill the processes that have a locked file open, because any of them may share the lock.  Call
 * when the mount no longer serves: their closes would commit half-written files (P2).
 */
void held_lock_kill_users(struct fs *fs, uint32_t minor, void (*killed)(long pid));

#endif
