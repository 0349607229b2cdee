#include "fs/coherence/lock_loss.h"
#include "fs/coherence/lock_int.h"
#include "fs/record/delegation.h"
#include "fs/record/hold.h"
#include "fs/record/saved.h"

#include <stdio.h>

/* A file with locks of the oldest epoch, which fs->lock_epoch becomes; or 0. */
static uint64_t find_oldest(struct fs *fs, uint64_t *epoch)
{
	struct lock_table *t = fs->coherence->locks;
	uint64_t id = *epoch = 0;

	mutex_lock(&t->mutex);
	for (const struct holder *h = NULL; (h = holder_next(t, h));) {
		if (h->state == HOLDER_HELD && (!id || h->epoch < *epoch)) {
			id = h->link.key;
			*epoch = h->epoch;
		}
	}
	fs->lock_epoch = *epoch;
	mutex_unlock(&t->mutex);
	return id;
}

/* A session keeps or loses all its locks on a file together (object_absence.h). */
static enum vs_err VS_MUST_USE reclaim_file(struct fs *fs, uint64_t id, uint64_t ended_epoch)
{
	struct lock_table *t = fs->coherence->locks;
	char path[FS_PATH_TEXT_MAX] = "";
	struct vfs_call c = {0};
	uint64_t epoch = 0;
	struct update u;
	enum vs_err err;

	vs_assert(ended_epoch); /* V26 */
	update_begin(&u, fs, &c, NULL);
	do {
		u.txn.use_reserve = true;
		err = hold_txn_require(fs, &u.txn, KEY_LOCK_HOLDER, id);
		if (!err)
			err = object_txn_keep_lock_epoch(fs->keys, &u.txn, fs->session, &epoch);
	} while (update_again(&u, &err));
	if (err && err != VS_ERR_NOENT)
		return err;
	if (err)
		object_describe_file(fs->keys, id, saved_of(fs, SAVED_PENDING, id).dir, path,
				     sizeof path);
	mutex_lock(&t->mutex);
	for (struct holder *h = hash_find(&t->holders, id); h; h = hash_find_next(&h->link)) {
		if (h->state != HOLDER_HELD || h->epoch != ended_epoch)
			continue;
		if (err) {
			holder_move(fs, h, HOLDER_LOST);
			h->path = strdup(path);
		} else {
			h->epoch = epoch ? epoch : c.index;
			holder_record(h);
		}
	}
	mutex_unlock(&t->mutex);
	return VS_OK;
}

/* VS_ERR_COND: that epoch has ended.  Unless t is NULL, add the condition that it lasts. */
static enum vs_err VS_MUST_USE check_epoch(struct fs *fs, struct txn *t, uint64_t epoch)
{
	uint64_t present = 0;
	const enum vs_err err =
		epoch ? object_lock_epoch(fs->keys, t, fs->session, &present) : VS_OK;

	return err || present == epoch ? err : VS_ERR_COND;
}

enum vs_err lock_reclaim(struct fs *fs)
{
	uint64_t id, epoch;
	enum vs_err err = check_epoch(fs, NULL, fs->lock_epoch);

	if (err != VS_ERR_COND)
		return err;
	/* The removal of the lost locks follows the end of the epoch in the log. */
	err = replica_barrier(fs->replica);
	while (atomic_exchange(&fs->coherence->locks->reclaiming, true))
		fs_sleep(1);
	while (!err && (id = find_oldest(fs, &epoch)) &&
	       (err = check_epoch(fs, NULL, epoch)) == VS_ERR_COND)
		err = reclaim_file(fs, id, epoch);
	fs->coherence->locks->reclaiming = false;
	return err;
}

/*
 * Whether a lock is lost, on that file or for NULL on any.  All their releases may come until
 * *until_ms. path may be NULL.
 */
static bool find_lost(struct lock_table *t, const uint64_t *id, uint64_t *until_ms, char *path)
{
	const struct holder *first = NULL;

	*until_ms = UINT64_MAX;
	if (!t || !t->count[HOLDER_LOST])
		return false;
	mutex_lock(&t->mutex);
	for (const struct holder *h = NULL; (h = holder_next(t, h));) {
		if (h->state == HOLDER_LOST &&
		    (!id || h->link.key == *id || h->handle == &t->root) &&
		    h->handle->release_until_ms < *until_ms) {
			first = h;
			*until_ms = h->handle->release_until_ms;
		}
	}
	if (first && path)
		snprintf(path, FS_PATH_TEXT_MAX, "%s", first->path ? first->path : "a file");
	mutex_unlock(&t->mutex);
	return *until_ms != UINT64_MAX;
}

void lock_lost_file(struct fs *fs, char path[FS_PATH_TEXT_MAX])
{
	if (!find_lost(fs->coherence->locks, NULL, &(uint64_t){0}, path))
		*path = 0;
}

enum vs_err lock_check_lost(struct fs *fs, uint64_t id)
{
	struct lock_table *t = fs->coherence->locks;
	const bool any = fs->config.lost_lock == FS_LOST_LOCK_MOUNT;
	const uint32_t closes = t ? t->lost_closes : 0;
	uint64_t until_ms;

	if (id && delegation_refuses_changes(fs, id))
		return VS_ERR_LOST;
	/* The last close may have returned already.  A later one must not let this change pass. */
	while (find_lost(t, any ? NULL : &id, &until_ms, NULL)) {
		fs_sleep(1);
		if (fs_now_ms(fs) >= until_ms || t->lost_closes != closes)
			return VS_ERR_LOST;
	}
	return VS_OK;
}

enum vs_err lock_require(struct fs *fs, struct txn *t, uint64_t id)
{
	enum vs_err err = lock_reclaim(fs);

	if (!err && t)
		err = check_epoch(fs, t, fs->lock_epoch);
	return err ? err : lock_check_lost(fs, id);
}
