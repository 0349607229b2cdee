/*
 * fs: the file system on one replica, without FUSE: what the daemon makes,
 * hands to a mount (mount.h) and frees.
 *
 * What it is: the owner of everything the file system keeps in memory: the
 * inodes that are open or dirty, their write buffers, the thread that commits
 * files updated in place.  The operations are in vfs.h.
 *
 * What it is not: it does not open, recover or sweep the store; before fs_new
 * the daemon has opened the store and undone what dead sessions left
 * (object_sweep_sessions).
 *
 * Order of life: store_open, replica_open, fs_new, mount_new, mount_run,
 * mount_free, fs_free, replica_close, store_close.
 *
 * Thread rule: fs_new and fs_free by one thread while nobody else uses the
 * file system; the rest from any thread.
 */
#ifndef VS_FS_FS_H
#define VS_FS_FS_H

#include "fs/ops/vfs.h"
#include "fs/state/opstats.h"

/* VS_ERR_NOMEM, VS_ERR_CONFIG. */
enum vs_err VS_MUST_USE fs_new(const struct fs_config *config, struct fs **out);

/*
 * Commit everything dirty but replacements that are still open (those go to
 * /.recovered), delete what is unlinked and still open, wait for
 * durability, free.  The memory is freed whatever happens; the first error is
 * returned.  No operation is under way.  Blocks.
 */
enum vs_err fs_free(struct fs *fs);

/*
 * Open files stay open while the replica replaces its store.  fs_pause returns when nobody calls
 * the replica any more; fs_resume (VS_ERR_NOMEM) follows when it has caught up.
 */
void fs_pause(struct fs *fs);
enum vs_err VS_MUST_USE fs_resume(struct fs *fs);
/* Ahead of fs_pause: admit no more operations, and wait up to wait_ms for those under way. */
void fs_drain(struct fs *fs, uint32_t wait_ms);

/* Commit everything dirty, pending and replaced files too, and wait for durability.  Blocks. */
enum vs_err VS_MUST_USE fs_sync(struct fs *fs);
/*
 * These reach every mount, and block.  If another one fails, `culprit` names it, and is otherwise
 * empty.  VS_ERR_BUSY: that mount does not answer, and cannot be passed over (broadcast.h).
 */
/* fs_sync on all mounts. */
enum vs_err VS_MUST_USE fs_sync_mounts(struct fs *fs, char culprit[REPLICA_MOUNT_NAME_MAX]);
/* Store what readers see of a volume's open files, or with 0 of all (V32), before a snapshot. */
enum vs_err VS_MUST_USE fs_save_mounts(struct fs *fs, uint64_t volume,
				       char culprit[REPLICA_MOUNT_NAME_MAX]);
/* This mount shows that directory as its root. */
void fs_set_root(struct fs *fs, uint64_t id);

/*
 * What the thread does every commit_ms, once: notifications, then a commit of
 * the files updated in place; and a pass of compaction.  For a stepped fs.
 */
void fs_step(struct fs *fs);

/* A call of a program that has not returned within timeout_ms. */
struct fs_stuck_call {
	const char *name; /* static, such as "fsync"; NULL: there is none */
	uint64_t seconds;
};

struct fs_stats {
	struct fs_stuck_call stuck;
	uint64_t open_files;  /* handles */
	uint64_t inodes;      /* objects kept in memory: open or dirty */
	uint64_t dirty_bytes; /* memory of data not yet stored */
	uint64_t dirty_limit_bytes;
	uint64_t commits;                 /* commits of file data since the start */
	uint64_t errors;                  /* commits that failed */
	enum vs_err last_error;           /* of the latest commit */
	bool has_lost_queue;              /* that stops changes (fs/record/queue.h) */
	char lost_lock[FS_PATH_TEXT_MAX]; /* a file whose lost lock stops changes; or empty */
	uint64_t recovered; /* entries of /.recovered, one for each time of recovery */
};
void fs_stats(struct fs *fs, struct fs_stats *out);
/* The same without `recovered`, for which a client may have to wait. */
void fs_local_stats(struct fs *fs, struct fs_stats *out);
/* In a draft or in the queue.  Does not block. */
bool fs_has_unsaved_data(struct fs *fs);

/* What the kernel asked for; counted by the mount. */
struct opstats *fs_ops(struct fs *fs);

/* As given to fs_new. */
const struct fs_config *fs_config(const struct fs *fs);

#endif
