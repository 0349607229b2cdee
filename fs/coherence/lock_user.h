/*
 * lock_user: whether a program counts on a lock of this mount.
 *
 * Linux cannot tell a program that its lock has ended.  It would go on through the next mount, as
 * if it still had it.  So a mount that is asked to stop waits for these programs, or kills them.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_LOCK_USER_H
#define VS_FS_LOCK_USER_H

#include "fs/record/types.h"

struct lock_user {
	uint64_t id; /* of the file */
	int32_t pid; /* that has taken the lock; 0 or less: unknown */
};

/*
 * One that holds a lock on file id, or with 0 on any, or has lost it unawares.  False on a single
 * node, whose kernel keeps the locks.
 */
bool lock_user_find(struct fs *fs, uint64_t id, struct lock_user *out);

#endif
