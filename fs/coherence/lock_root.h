/*
 * lock_root: the lock of a mount with the option `exclusive` on the directory that it shows.
 *
 * It is a flock lock that no program can ask for, because the kernel keeps those of directories
 * to itself.  Its handle lasts as long as the mount, so once it is lost (lock_loss.h), the mount
 * never changes anything again.
 *
 * Thread rule: before the mount serves, and after it has ended.
 */
#ifndef VS_FS_LOCK_ROOT_H
#define VS_FS_LOCK_ROOT_H

#include "fs/record/record.h"

/* VS_ERR_BUSY: another mount has it.  A resumed worker gets it through adopt_holder instead. */
enum vs_err VS_MUST_USE lock_root_take(struct fs *fs, uint64_t id);
/* Give it up, if it was asked for. */
void lock_root_release(struct fs *fs);

#endif
