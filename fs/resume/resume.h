/*
 * resume: carries the open files of a supervised mount from one worker process to the next.
 *
 * All workers of a mount use one session, so its locks and holds stay in the store.  The handle
 * table says which handles they belong to.
 *
 *   V18  When an inode lock is released, and so before the reply, the handle table shows each
 *        kernel handle of the inode, and whether the file has unsaved changes.
 *   V19  A resumed handle writes only if its file has lost nothing, and reads only if it cannot
 *        have seen what was lost.  It keeps a lock only if the store has had that lock without a
 *        break; else the lock is lost (V17).
 *
 * A planned restart is a crash at a moment at which nothing is unsaved.  The next worker, which may
 * be of another build, then has only what tools/supervise/mount_state.c lists.
 *
 * Thread rule: thread-safe, unless a function says otherwise.
 */
#ifndef VS_FS_RESUME_H
#define VS_FS_RESUME_H

#include "fs/record/types.h"
#include "fs/state/handle_table.h"

/* --- track.c --- */

/* Enter h, which that request opens.  VS_ERR_NOMEM: the handle table is full. */
enum vs_err VS_MUST_USE resume_track(struct fs *fs, struct vfs_handle *h, uint64_t request,
				     uint64_t *number);

/*
 * Whether h may be opened.  A database's processes share state that refers to its files.  So a file
 * that has lost a change in place stays closed (VS_ERR_LOST) until its O_RDWR handles have gone.
 */
enum vs_err VS_MUST_USE resume_admit(struct fs *fs, const struct vfs_handle *h);

/*
 * Store all unsaved changes, but commit no new or truncated file (P2).  No request that changes a
 * file is under way.  On VS_OK the open inodes stay locked, and the process has to exit.  After an
 * error all goes on.  VS_ERR_CHANGED: try again after more requests.
 */
enum vs_err VS_MUST_USE resume_suspend(struct fs *fs);

/* --- restore.c --- */

struct resume_report {
	uint32_t files, lost; /* handles */
};

/*
 * Open the handle table's files again, and recover what else the session holds.  Call after a
 * barrier.  The file system has not started yet (fs_config.resumes), but a single node can notify
 * the kernel.  After an error the process has to exit, and the next one can try again.
 */
enum vs_err VS_MUST_USE resume_restore(struct fs *fs, struct resume_report *out);
/*
 * Part of that: end the step that was under way, and take what it has stored off the log.
 * *own_change: the record's change count after either, or 0.  VS_ERR_LOST: it is unknown which
 * writes are stored.
 */
enum vs_err VS_MUST_USE replay_settle(struct fs *fs, struct handle_entry *log,
				      uint64_t *own_change);

#endif
