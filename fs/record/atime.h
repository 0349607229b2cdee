/*
 * atime: access times, which are noted in the inode and written in batches.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_ATIME_H
#define VS_FS_ATIME_H

#include "fs/record/record.h"

#define ATIME_BATCH 128u

/* Object o was read now.  i: its inode if the caller has a reference, else NULL. */
void atime_note(struct fs *fs, uint64_t id, const struct object *o, struct inode *i);
/* Forget the time that is noted for i. */
void atime_drop(struct fs *fs, struct inode *i);
/* Take the locked inode off the dirty list, unless it has a time or anything else to store. */
void atime_unlist(struct fs *fs, struct inode *i);
/*
 * Write the times of these inodes, and drop the caller's references.  No inode lock is held.  An
 * inode that another thread has locked keeps its time for the next pass.
 */
void atime_flush(struct fs *fs, struct inode **v, uint32_t count);
/* Whether so many times are noted that they should be written now. */
bool atime_is_backlogged(const struct fs *fs);

#endif
