/*
 * subdir: find the directory that a mount shows as its root.
 *
 * Thread rule: thread-safe.  Blocks.
 */
#ifndef VS_FS_SUBDIR_H
#define VS_FS_SUBDIR_H

#include "fs/fs.h"

/*
 * Follow path from the root of the file system, without permission checks.  It may lead into
 * /.snapshots or /.recovered.  VS_ERR_NOENT, VS_ERR_NOTDIR (also for a symbolic link),
 * VS_ERR_NAMETOOLONG, and the errors of a read barrier.
 */
enum vs_err VS_MUST_USE subdir_resolve(struct fs *fs, const char *path, uint64_t *id);

#endif
