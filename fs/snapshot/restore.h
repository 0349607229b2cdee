/*
 * restore: puts a file or a tree of a named snapshot back in its place, all or nothing.
 *
 * The copy is built in a hidden directory (engine/snapshot/staging.h).  One transaction exchanges
 * it with what has the name now, which is then removed as by unlink: open files stay usable.
 *
 * Thread rule: thread-safe; not from a thread that serves a FUSE request (see vfs_changed).
 */
#ifndef VS_FS_RESTORE_H
#define VS_FS_RESTORE_H

#include "fs/vfs/vfs.h"

struct restore_result {
	uint64_t files, bytes;
	bool replaced; /* something had the name */
};

/*
 * path is relative to the root; missing directories above it are restored, too.  Durable on
 * return.  progress may be NULL.  Besides the errors of replica_propose:
 *   NOENT   the snapshot has no such path    NOTDIR  a name above it is not a directory
 *   INVAL   the path has "." or ".."         PERM    an immutable or append-only file is in the way
 *   BUSY    the file is being created        STALE   the snapshot was deleted
 *   TOOBIG  the root has too many entries to exchange at once
 */
enum vs_err VS_MUST_USE vfs_restore(struct fs *fs, uint64_t snapshot, struct bytes path,
				    const struct store_progress *progress,
				    struct restore_result *out);

/* Remove what interrupted restores left behind (restore_discard.c).  VS_ERR_INTR. */
enum vs_err VS_MUST_USE vfs_restore_sweep(struct fs *fs, const struct store_progress *progress);
/* Remove one staging directory, even if a restore is using it. */
enum vs_err VS_MUST_USE vfs_restore_discard(struct fs *fs, uint64_t top,
					    const struct store_progress *progress);

#endif
