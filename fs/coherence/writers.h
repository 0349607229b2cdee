/*
 * writers: S3 requests beside the mounts.  Uncommitted bytes exist only on a file's owner (owner.h)
 * or on the mount that maps it (usage.h), and the log names both, so no other mount is asked.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_WRITERS_H
#define VS_FS_WRITERS_H

#include "fs/record/record.h"

/* Have the writers in place commit; hold no claim.  VS_ERR_TIMEOUT: one is silent or late. */
enum vs_err VS_MUST_USE writers_collect(struct fs *fs, uint64_t id);
/* Whether any mount owns or maps the file. */
bool writers_exist(struct fs *fs, uint64_t id);
/* Commit the stores and the writes in place to the claimed file.  VS_ERR_TIMEOUT: call it again. */
enum vs_err VS_MUST_USE writers_flush(struct fs *fs, struct inode *i);

/* Call before a removal, without a claim.  True: another mount owns or maps the file. */
bool writers_prepare_removal(struct fs *fs, uint64_t id);
/* Call before a conditional change, without a claim. */
void writers_prepare(struct fs *fs, uint64_t id);

#endif
