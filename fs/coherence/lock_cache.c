#include "fs/coherence/lock_cache.h"

#include "fs/coherence/cache.h"
#include "fs/coherence/lock_int.h"
#include "fs/record/hold.h"

#include <stdlib.h>

#define STREAK_MIN 8u   /* stored changes before a cache begins; others get their turn in between */
#define SHARED_MS 3000u /* no cache for so long after another owner wanted the file */
#define RANGES_MAX 8u

enum lock_range { LOCK_FREE, LOCK_READ, LOCK_WRITE, LOCK_RANGES };

struct lock_cache {
	uint64_t owner;  /* of the last lock request */
	uint32_t streak; /* its requests in a row */
	uint32_t pid;
	uint64_t until_ms; /* 0: the store has the real locks */
	uint64_t shared_ms;
	struct spans ranges[LOCK_RANGES];
};

enum vs_err lock_store(struct fs *fs, struct inode *i, struct object_lock *want, bool unlock)
{
	struct vfs_call c = {0};
	uint64_t epoch = 0;
	struct update u;
	struct key k;
	bool is_partial;
	enum vs_err err;

	want->session = fs->session;
	want->may_mark = replica_clustered(fs->replica) && !replica_is_read_only(fs->replica);
	/* At the end of the mount, the kernel keeps the last stores of a mapping (V34). */
	want->lacks_stores = unlock && object_lock_is_mapping(want) && want->may_mark &&
			     (want->lacks_stores || fs->ending || i->lacks_stores);
	update_begin(&u, fs, &c, NULL);
	do {
		u.txn.use_reserve = true;
		err = object_txn_lock(fs->keys, &u.txn, i->id, want, unlock, &is_partial);
		if (!err && !unlock && !want->is_use && !txn_is_empty(&u.txn))
			err = object_txn_keep_lock_epoch(fs->keys, &u.txn, fs->session, &epoch);
		if (!err)
			err = guard_unproposed(fs, i, NULL, guard_txn_locks(fs, &u.txn, i));
		if (!err && !unlock && txn_is_empty(&u.txn))
			err = cache_fresh_open_files(fs);
	} while (update_again(&u, &err) || (!err && is_partial));
	lock_queue_note_change(fs, i->id);
	fs->lock_failures += err && err != VS_ERR_BUSY;
	/* after no answer the last lock may go at any time: that is no loss */
	if (unlock && (err || hold_find(fs, &k, KEY_LOCK_HOLDER, i->id)))
		i->has_locks = false;
	else if (!unlock && !err)
		i->has_locks = true;
	if (!unlock && !err && object_lock_is_mapping(want))
		i->lacks_stores = false;
	if (!unlock && !err && !want->is_use)
		i->lock_epoch = epoch ? epoch : c.index;
	return err;
}

static enum vs_err VS_MUST_USE note(struct lock_cache *cache, const struct object_lock *l,
				    enum lock_range range)
{
	enum vs_err err = VS_OK;

	for (uint32_t r = 0; r < LOCK_RANGES && !err; r++)
		err = spans_set(&cache->ranges[r], l->start, lock_span_end(l), r == range);
	return err;
}

static void forget(struct fs *fs, struct inode *i)
{
	struct lock_cache *cache = i->lock_cache;

	for (uint32_t r = 0; r < LOCK_RANGES; r++)
		spans_clear(&cache->ranges[r]);
	fs->coherence->cached_locks[i->id % LOCK_CACHES] = 0;
	cache->until_ms = cache->streak = 0;
}

/* After a failure the owner holds too much, until it unlocks that or closes the file. */
enum vs_err lock_cache_end(struct fs *fs, struct inode *i)
{
	struct lock_cache *cache = i->lock_cache;
	enum vs_err err = VS_OK;

	if (!cache || !cache->until_ms)
		return VS_OK;
	for (uint32_t r = 0; r < LOCK_RANGES; r++) {
		for (uint32_t n = 0; n < cache->ranges[r].count && i->has_locks && !err; n++) {
			struct span s = cache->ranges[r].v[n];
			struct object_lock l = {.write = r == LOCK_WRITE,
						.owner = cache->owner,
						.pid = cache->pid,
						.start = s.start,
						.end = s.end == UINT64_MAX ? s.end : s.end - 1};

			err = lock_store(fs, i, &l, r == LOCK_FREE);
		}
	}
	forget(fs, i);
	return err;
}

enum vs_err lock_cache_give_way(struct fs *fs, struct inode *i)
{
	if (i->lock_cache)
		i->lock_cache->shared_ms = fs_now_ms(fs) + SHARED_MS;
	return lock_cache_end(fs, i);
}

void lock_cache_free(struct fs *fs, struct inode *i)
{
	(void)lock_cache_end(fs, i);
	free(i->lock_cache);
	i->lock_cache = NULL;
}

static enum vs_err VS_MUST_USE try_to_begin(struct fs *fs, struct inode *i,
					    const struct object_lock *want)
{
	struct object_lock all = {.write = true,
				  .joins = want->joins,
				  .owner = want->owner,
				  .pid = LOCK_CACHE_PID,
				  .end = UINT64_MAX};
	struct lock_cache *cache = i->lock_cache;
	uint64_t none = 0;
	enum vs_err err;

	if (i->has_locks || cache->streak < STREAK_MIN || fs_now_ms(fs) < cache->shared_ms ||
	    !atomic_compare_exchange_strong(&fs->coherence->cached_locks[i->id % LOCK_CACHES],
					    &none, i->id))
		return VS_OK;
	cache->pid = want->pid;
	cache->until_ms = fs_now_ms(fs) + LOCK_CACHE_IDLE_MS;
	err = note(cache, &all, LOCK_FREE);
	if (!err)
		err = lock_store(fs, i, &all, false);
	if (err)
		forget(fs, i);
	else
		worker_wake(&fs->sweeper);
	return err == VS_ERR_BUSY ? VS_OK : err;
}

enum vs_err lock_cache_change(struct fs *fs, struct inode *i, struct object_lock *want, bool unlock)
{
	struct lock_cache *cache = i->lock_cache;
	bool same;
	uint64_t now = fs_now_ms(fs);
	struct replica_cover cover;
	enum vs_err err = VS_OK;

	if (!cache && fs->coherence->grants && i->opens)
		cache = i->lock_cache = calloc(1, sizeof *cache);
	if (!cache)
		return lock_store(fs, i, want, unlock);
	same = !want->flock && !want->is_use && want->owner == cache->owner;
	cover = replica_lease_covers(fs->replica, i->id);
	if (cover.until_ms && !cover.object)
		cache->shared_ms = now + SHARED_MS;
	/* Only the real locks are reclaimed in a later epoch. */
	if (!same || !i->has_locks || fs->lock_epoch > i->lock_epoch || now >= cache->until_ms ||
	    now < cache->shared_ms ||
	    cache->ranges[LOCK_READ].count + cache->ranges[LOCK_WRITE].count >= RANGES_MAX)
		err = lock_cache_end(fs, i);
	cache->streak = same ? cache->streak + 1 : 0;
	cache->owner = want->owner;
	if (!err && !unlock && cover.object)
		err = try_to_begin(fs, i, want);
	if (!err && !unlock && cache->until_ms)
		err = cache_fresh_open_files(fs);
	if (err || !cache->until_ms)
		return err ? err : lock_store(fs, i, want, unlock);
	if (cover.object)
		cache->until_ms = now + LOCK_CACHE_IDLE_MS;
	err = note(cache, want, unlock ? LOCK_FREE : want->write ? LOCK_WRITE : LOCK_READ);
	if (err)
		forget(fs, i);
	return err;
}

static void end_after(struct fs *fs, uint64_t id, uint64_t now)
{
	struct inode *i = inode_find(&fs->table, id);

	if (!i)
		return;
	inode_lock(&fs->table, i);
	if (i->lock_cache && now >= i->lock_cache->until_ms)
		(void)lock_cache_end(fs, i);
	inode_give(&fs->table, i);
}

bool lock_cache_expire(struct fs *fs)
{
	bool left = false;

	for (uint32_t n = 0; n < LOCK_CACHES; n++) {
		if (fs->coherence->cached_locks[n])
			end_after(fs, fs->coherence->cached_locks[n], fs_now_ms(fs));
		left |= fs->coherence->cached_locks[n] != 0;
	}
	return left;
}

enum vs_err lock_test(struct fs *fs, uint64_t id, struct object_lock *want,
		      struct object_lock *there)
{
	enum vs_err err;

	want->session = fs->session;
	for (uint64_t asked = 0;
	     (err = object_lock_test(fs->keys, id, want, there)) == VS_ERR_BUSY &&
	     there->pid == LOCK_CACHE_PID;
	     asked = there->session) {
		if (there->session == asked) {
			there->pid = 0;
			break;
		}
		if (there->session == fs->session)
			end_after(fs, id, UINT64_MAX);
		else /* the next test shows the result */
			(void)!capability_recall(fs, id, RIGHT_LOCKS, RECALL_LOCKS);
	}
	return err;
}
