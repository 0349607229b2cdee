#include "fs/vfs/lock_cache.h"

#include "fs/vfs/orphan.h"

#include <stdlib.h>

#define STREAK_MIN 8u   /* stored changes before a cache begins; others get their turn in between */
#define SHARED_MS 3000u /* no cache for so long after another owner wanted the file */
#define RANGES_MAX 8u
#define WAIT_MS 2000u /* for the cache of another node, which may have died */

/* An end of UINT64_MAX means "to the end" in both notations. */
static uint64_t span_end(const struct object_lock *l)
{
	return l->end == UINT64_MAX ? l->end : l->end + 1;
}

static enum vs_err VS_MUST_USE note(struct lock_cache *cache, const struct object_lock *l,
				    enum lock_range range)
{
	enum vs_err err = VS_OK;

	for (uint32_t r = 0; r < LOCK_RANGES && !err; r++)
		err = spans_set(&cache->ranges[r], l->start, span_end(l), r == range);
	return err;
}

static void forget(struct fs *fs, struct inode *i)
{
	struct lock_cache *cache = &i->lock_cache;

	for (uint32_t r = 0; r < LOCK_RANGES; r++)
		spans_clear(&cache->ranges[r]);
	fs->cached_locks[i->id % FS_LOCK_CACHES] = 0;
	cache->until_ms = cache->streak = 0;
}

/* After a failure the owner holds too much, until it unlocks that or closes the file. */
enum vs_err lock_cache_end(struct fs *fs, struct inode *i)
{
	struct lock_cache *cache = &i->lock_cache;
	enum vs_err err = VS_OK;

	if (!cache->until_ms)
		return VS_OK;
	for (uint32_t r = 0; r < LOCK_RANGES; r++) {
		for (uint32_t n = 0; n < cache->ranges[r].count && i->locked && !err; n++) {
			struct span s = cache->ranges[r].v[n];
			struct object_lock l = {.write = r == LOCK_WRITE,
						.owner = cache->owner,
						.pid = cache->pid,
						.start = s.start,
						.end = s.end == UINT64_MAX ? s.end : s.end - 1};

			err = lock_store(fs, NULL, i, &l, r == LOCK_FREE);
		}
	}
	forget(fs, i);
	return err;
}

static enum vs_err VS_MUST_USE try_to_begin(struct fs *fs, struct inode *i,
					    const struct object_lock *want)
{
	struct object_lock all = {.write = true,
				  .owner = want->owner,
				  .pid = LOCK_CACHE_PID,
				  .end = UINT64_MAX};
	struct lock_cache *cache = &i->lock_cache;
	uint64_t none = 0;
	enum vs_err err;

	if (i->locked || !i->opens || cache->streak < STREAK_MIN ||
	    fs_now_ms(fs) < cache->shared_ms ||
	    !atomic_compare_exchange_strong(&fs->cached_locks[i->id % FS_LOCK_CACHES], &none,
					    i->id))
		return VS_OK;
	cache->pid = want->pid;
	cache->until_ms = fs_now_ms(fs) + LOCK_CACHE_MS;
	err = note(cache, &all, LOCK_FREE);
	if (!err)
		err = lock_store(fs, NULL, i, &all, false);
	if (err)
		forget(fs, i);
	else
		orphans_wake(fs);
	return err == VS_ERR_BUSY ? VS_OK : err;
}

enum vs_err lock_cache_change(struct fs *fs, struct vfs_call *c, struct inode *i,
			      struct object_lock *want, bool unlock)
{
	struct lock_cache *cache = &i->lock_cache;
	bool same = !want->flock && !want->usage && want->owner == cache->owner;
	uint64_t now = fs_now_ms(fs);
	struct replica_cover cover;
	enum vs_err err = VS_OK;

	if (!fs->grants)
		return lock_store(fs, c, i, want, unlock);
	cover = replica_lease_covers(fs->replica, i->id);
	if (cover.until_ms && !cover.object)
		cache->shared_ms = now + SHARED_MS;
	if (!same || !i->locked || now >= cache->until_ms || now < cache->shared_ms ||
	    cache->ranges[LOCK_READ].count + cache->ranges[LOCK_WRITE].count >= RANGES_MAX)
		err = lock_cache_end(fs, i);
	cache->streak = same ? cache->streak + 1 : 0;
	cache->owner = want->owner;
	if (!err && !unlock && cover.object)
		err = try_to_begin(fs, i, want);
	if (err || !cache->until_ms)
		return err ? err : lock_store(fs, c, i, want, unlock);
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
	inode_claim(&fs->table, i);
	if (now >= i->lock_cache.until_ms)
		(void)lock_cache_end(fs, i);
	inode_give(&fs->table, i);
}

bool lock_cache_expire(struct fs *fs)
{
	bool left = false;

	for (uint32_t n = 0; n < FS_LOCK_CACHES; n++) {
		if (fs->cached_locks[n])
			end_after(fs, fs->cached_locks[n], fs_now_ms(fs));
		left |= fs->cached_locks[n] != 0;
	}
	return left;
}

enum vs_err lock_cache_test(struct fs *fs, uint64_t id, const struct object_lock *want,
			    struct object_lock *there)
{
	uint64_t until_ms = fs_now_ms(fs) + WAIT_MS, epoch;
	enum vs_err err;

	while ((err = object_lock_test(fs->keys, id, want, there)) == VS_ERR_BUSY &&
	       there->pid == LOCK_CACHE_PID) {
		if (fs_now_ms(fs) >= until_ms) {
			there->pid = 0;
			break;
		}
		/* The announcement tells the other node that the file is shared. */
		if (there->session == fs->session)
			end_after(fs, id, UINT64_MAX);
		else if (replica_clustered(fs->replica) &&
			 (err = replica_lease_announce(fs->replica, id, &epoch)))
			break;
		fs_sleep(fs, 1);
	}
	return err;
}
