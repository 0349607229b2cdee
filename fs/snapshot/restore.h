/*
 * restore: puts a file or a tree of a named snapshot back in its place, and keeps what it replaces.
 *
 * The copy is built in a hidden directory (engine/snapshot/staging.h).  A directory that exists at
 * the same path keeps its identity, because any mount may have it as a bind mount or a working
 * directory (V35).  It gets the entries and attributes of the copy.  What those entries replace
 * moves to /.recovered/TIME/PATH and is sealed, so that a program which still uses it gets an error
 * when it writes.
 *
 * Of a large tree, only what differs is copied (engine/snapshot/staging_delta.h).  An equal file
 * counts as restored when it has been compared.
 *
 * A file never leaves its volume, so what is replaced in a volume goes to that one's .recovered.  A
 * restore of the root is one of all that is in no volume, and then one for each volume that the
 * snapshot has a directory for.  It neither creates nor deletes a volume.
 *
 * If the entries do not fit one transaction, they go in several, and each is all or nothing.  From
 * the first change on, the restore is recorded (restore_record.h), and vfs_restore_sweep finishes
 * it after a crash.  A restore takes the place of the unfinished ones at or below its path.
 *
 * Thread rule: thread-safe; not from a thread that serves a FUSE request (see vfs_changed).
 */
#ifndef VS_FS_RESTORE_H
#define VS_FS_RESTORE_H

#include "engine/object/object_recover.h"
#include "fs/ops/vfs.h"

struct restore_result {
	uint64_t files, bytes;
	uint64_t replaced_files; /* counted before the exchange */
	uint64_t versioned;      /* buckets that a restore of the root has left out */
	bool replaced;           /* something had the name */
	bool partial;            /* set on errors, too: only some entries are restored */
	bool goes_on;            /* likewise: vfs_restore_sweep will restore the others */
	char recovered[128];     /* the directory that stands for the root, if replaced */
	bool space_short;        /* the next write would delete what is there */
};

/*
 * path is relative to the root; missing directories above it are restored, too.  Durable on
 * return.  progress may be NULL.  Besides the errors of replica_propose:
 *   NOENT   the snapshot has no such path    NOTDIR  a name above it is not a directory
 *   INVAL   the path has "." or ".."         PERM    an immutable or append-only file is in the way
 *   BUSY    a directory changed meanwhile    STALE   the snapshot was deleted
 *   NXIO    a volume was deleted since       ISDIR   the name of a file is now that of a volume
 *   LOCKED  the restore of a directory above it is not finished
 *   NOTSUP  the path is in a bucket that is versioned, or was then
 */
enum vs_err VS_MUST_USE vfs_restore(struct fs *fs, uint64_t snapshot, struct bytes path,
				    const struct vs_progress *progress, struct restore_result *out);

/* Only count what vfs_restore would restore and replace.  Also VS_ERR_DQUOT. */
enum vs_err VS_MUST_USE vfs_restore_plan(struct fs *fs, uint64_t snapshot, struct bytes path,
					 const struct vs_progress *progress,
					 struct restore_result *out);

/* A copy that a program has written, in the volume of what it is to replace. */
struct restore_copy {
	uint64_t dir; /* it has the copy, under the last name of the path */
	/* The name of the parent of dir, which is removed with all else that it holds. */
	struct bytes private_name;
};

/*
 * As vfs_restore, for a path that exists and is not the root.  Without a copy, it only checks.
 * Directories that stay keep the settings of their bucket.  VS_ERR_STALE: the copy was moved.
 */
enum vs_err VS_MUST_USE vfs_replace(struct fs *fs, struct bytes path,
				    const struct restore_copy *written,
				    const struct vs_progress *progress, struct restore_result *out);

/* Finish interrupted restores, and remove what they left.  Their errors; BUSY may end one. */
enum vs_err VS_MUST_USE vfs_restore_sweep(struct fs *fs, const struct vs_progress *progress);
/*
 * The path of a restore that has changed some files and is not finished; with a snapshot, of one
 * that still needs that.  VS_ERR_NOENT.
 */
enum vs_err VS_MUST_USE vfs_restore_find_unfinished(struct fs *fs, uint64_t snapshot, char *path,
						    size_t cap);
/* VS_ERR_BUSY: a restore or a clone, on any node, is still copying into that volume. */
enum vs_err VS_MUST_USE vfs_restore_check_idle(struct fs *fs, uint64_t volume);
/*
 * Seal what one restore replaced and remove its staging directory, even if that is in use.  That of
 * an unfinished one is only released.
 */
enum vs_err VS_MUST_USE vfs_restore_discard(struct fs *fs, uint64_t top,
					    const struct vs_progress *progress);

#endif
