/*
 * held_lock: the programs that count on a lock, whether the kernel or the cluster keeps it.
 *
 * Linux cannot tell a program that its lock has ended.  It would go on through the next mount, as
 * if it still had it.  So a mount that is asked to stop waits for these programs, or kills them.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_HELD_LOCK_H
#define VS_FS_HELD_LOCK_H

#include "fs/coherence/lock.h"

/* As lock_user_find.  minor: of the mount's device.  The kernel hides other PID namespaces. */
bool held_lock_find(struct fs *fs, uint32_t minor, uint64_t id, struct lock_user *out);
/*
 * Kill the processes that have a locked file open, because any of them may share the lock.  Call
 * when the mount no longer serves: their closes would commit half-written files (P2).
 */
void held_lock_kill_users(struct fs *fs, uint32_t minor, void (*killed)(long pid));

#endif
