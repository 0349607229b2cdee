#include "fs/coherence/lock_loss.h"
#include "fs/coherence/lock_int.h"
#include "fs/record/aside.h"
#include "fs/record/delegation.h"
#include "fs/record/hold.h"

#include <stdio.h>

/* The locks on one file that were granted in one epoch. */
struct expired {
	uint64_t id, epoch;
};

static bool is_among(const struct expired *e, const struct holder *h)
{
	return h->state == HOLDER_HELD && h->id == e->id && h->epoch == e->epoch;
}

/* Those of the oldest epoch, which fs->lock_epoch becomes.  False: no lock is held. */
static bool find_oldest(struct fs *fs, struct expired *e)
{
	struct lock_table *t = fs->coherence->locks;

	*e = (struct expired){0};
	mutex_lock(&t->mutex);
	for (uint32_t n = 0; n < BUCKETS; n++) {
		for (const struct holder *h = t->bucket[n]; h; h = h->next) {
			if (h->state == HOLDER_HELD && (!e->id || h->epoch < e->epoch)) {
				e->id = h->id;
				e->epoch = h->epoch;
			}
		}
	}
	fs->lock_epoch = e->epoch;
	mutex_unlock(&t->mutex);
	return e->id;
}

/* A session keeps or loses all its locks on a file together (object_absence.h). */
static enum vs_err VS_MUST_USE reclaim_file(struct fs *fs, const struct expired *e)
{
	struct lock_table *t = fs->coherence->locks;
	char path[FS_PATH_TEXT_MAX] = "";
	struct vfs_call c = {0};
	uint64_t epoch = 0;
	struct update u;
	enum vs_err err;

	vs_assert(e->epoch); /* V26 */
	update_begin(&u, fs, &c, NULL);
	do {
		u.txn.use_reserve = true;
		err = hold_txn_require(fs, &u.txn, KEY_LOCK_HOLDER, e->id);
		if (!err)
			err = object_txn_keep_lock_epoch(fs->keys, &u.txn, fs->session, &epoch);
	} while (update_again(&u, &err));
	if (err && err != VS_ERR_NOENT)
		return err;
	if (err)
		object_describe_file(fs->keys, e->id, aside_of(fs, ASIDE_PENDING, e->id).dir, path,
				     sizeof path);
	mutex_lock(&t->mutex);
	for (struct holder *h = *holder_bucket(t, e->id); h; h = h->next) {
		if (is_among(e, h) && err) {
			holder_move(fs, h, HOLDER_LOST);
			h->path = strdup(path);
		} else if (is_among(e, h)) {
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
	struct expired e;
	enum vs_err err = check_epoch(fs, NULL, fs->lock_epoch);

	if (err != VS_ERR_COND)
		return err;
	/* The removal of the lost locks follows the end of the epoch in the log. */
	err = replica_barrier(fs->replica);
	while (atomic_exchange(&fs->coherence->locks->reclaiming, true))
		fs_sleep(1);
	while (!err && find_oldest(fs, &e) && (err = check_epoch(fs, NULL, e.epoch)) == VS_ERR_COND)
		err = reclaim_file(fs, &e);
	fs->coherence->locks->reclaiming = false;
	return err;
}

/*
 * Whether a lock is lost, on any file or on that one.  All their releases may come until *until_ms.
 * path may be NULL.
 */
static bool find_lost(struct lock_table *t, bool any, uint64_t id, uint64_t *until_ms, char *path)
{
	const struct holder *first = NULL;

	*until_ms = UINT64_MAX;
	if (!t || !t->count[HOLDER_LOST])
		return false;
	mutex_lock(&t->mutex);
	for (uint32_t n = 0; n < BUCKETS; n++) {
		for (const struct holder *h = t->bucket[n]; h; h = h->next) {
			if (h->state == HOLDER_LOST &&
			    (any || h->id == id || h->handle == &t->root) &&
			    h->handle->release_until_ms < *until_ms) {
				first = h;
				*until_ms = h->handle->release_until_ms;
			}
		}
	}
	if (first && path)
		snprintf(path, FS_PATH_TEXT_MAX, "%s", first->path ? first->path : "a file");
	mutex_unlock(&t->mutex);
	return *until_ms != UINT64_MAX;
}

void lock_lost_file(struct fs *fs, char path[FS_PATH_TEXT_MAX])
{
	if (!find_lost(fs->coherence->locks, true, 0, &(uint64_t){0}, path))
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
	while (find_lost(t, any, id, &until_ms, NULL)) {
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

void lock_forget_lost(struct fs *fs, const struct vfs_handle *h)
{
	struct lock_table *t = fs->coherence->locks;

	if (!h->locks)
		return;
	mutex_lock(&t->mutex);
	for (struct holder **at = holder_bucket(t, h->inode->id); *at;) {
		if ((*at)->handle == h && (*at)->state == HOLDER_LOST)
			(void)holder_remove(fs, at, &(struct object_lock){0});
		else
			at = &(*at)->next;
	}
	mutex_unlock(&t->mutex);
}
