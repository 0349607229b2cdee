/*
 * broadcast: callbacks to all other mounts.
 *
 * A snapshot, a backup and veristore-admin sync need what every mount has in memory (V32).  The
 * asker repeats its callback, with a number of its own as the `owner`, until each mount has
 * reported the outcome.  A mount does that work in a thread of its own, because it waits for inode
 * locks and for other mounts.
 *
 * Thread rule: thread-safe; no inode lock is held.
 */
#ifndef VS_FS_BROADCAST_H
#define VS_FS_BROADCAST_H

#include "engine/base/thread.h"
#include "fs/record/callback.h"

#define BROADCASTS_MAX 16u

struct broadcast_request {
	struct callback q;
	enum { BROADCAST_FINISHED, BROADCAST_QUEUED, BROADCAST_RUNNING } state;
	enum vs_err outcome;
};

struct broadcast {
	_Atomic uint64_t asked;
	struct mutex mutex;
	struct broadcast_request requests[BROADCASTS_MAX] GUARDED_BY(mutex);
	uint32_t next_slot GUARDED_BY(mutex);
	/* The last directory that another mount may hold; 0: all, because one was silent. */
	uint64_t held GUARDED_BY(mutex);
	uint64_t held_until_ms GUARDED_BY(mutex);
};

/*
 * Have all other mounts do the work, and return when this node sees the result.  If one fails,
 * `culprit` names it.  VS_ERR_BUSY: it does not answer.
 *
 * CALLBACK_SYNC_ALL needs an answer from every mount, except from an absent one (object_absence.h)
 * that writes no file.  CALLBACK_SAVE_ALL passes over the mounts that a reader would, so it needs
 * only those that map a file and are not absent.  CALLBACK_USES needs every mount that is not
 * absent; one that uses the volume fails with VS_ERR_LOCKED.
 *
 * Unless `volume` is 0, only its files are meant, and mounts that are confined to another one are
 * not asked.  A confined client is not trusted: it gets a limited time, and its failure does not
 * fail CALLBACK_SAVE_ALL for the whole store.
 */
enum vs_err VS_MUST_USE broadcast_run(struct fs *fs, enum callback_kind what, uint64_t volume,
				      char culprit[REPLICA_MOUNT_NAME_MAX]);

/* Answer one of these callbacks; does not block. */
uint8_t broadcast_answer(struct fs *fs, const struct callback *q);
/* For fs->broadcast: the next work, for all who have asked the same.  False: there is none. */
bool broadcast_begin_work(struct fs *fs, struct callback *out);
void broadcast_end_work(struct fs *fs, enum vs_err outcome);

/* --- whether programs are using a volume --- */

/*
 * *file is a file of the volume that is open here, or that any mount is writing or has locked; or
 * 0.  CALLBACK_USES finds the readers on other mounts.
 */
enum vs_err VS_MUST_USE volume_find_use(struct fs *fs, uint64_t volume, uint64_t *file);
/* VS_ERR_LOCKED: this mount has its root in the volume, or a file of it open. */
enum vs_err VS_MUST_USE volume_check_unused_here(struct fs *fs, uint64_t volume);

#endif
