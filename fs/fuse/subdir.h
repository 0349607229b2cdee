/*
 * subdir: find the directory that a mount shows as its root, and what has become of it.
 *
 * Thread rule: thread-safe.  Blocks.
 */
#ifndef VS_FS_SUBDIR_H
#define VS_FS_SUBDIR_H

#include "fs/fs.h"

/*
 * Follow path from the root of the file system, or from the volume of a confined client, without
 * permission checks.  It may lead into
 * /.snapshots or /.recovered.  VS_ERR_NOENT, VS_ERR_NOTDIR (also for a symbolic link),
 * VS_ERR_NAMETOOLONG, and the errors of a read barrier.
 */
enum vs_err VS_MUST_USE subdir_resolve(struct fs *fs, const char *path, uint64_t *id);

enum subdir_state {
	SUBDIR_PRESENT,
	SUBDIR_REMOVED,   /* or the snapshot that held it was deleted */
	SUBDIR_RECOVERED, /* it is in /.recovered, and expires there */
};

/* The state of directory id after every acknowledged change.  The errors of a read barrier. */
enum vs_err VS_MUST_USE subdir_check(struct fs *fs, uint64_t id, enum subdir_state *out);
/* Whether it is in /.recovered, without a barrier. */
bool subdir_is_recovered(struct fs *fs, uint64_t id);

#endif
