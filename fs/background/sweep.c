/*
 * sweep: ending this session's holds, locks and pending files that nothing in memory needs.
 *
 * A thread goes through the session's keys every second.  So what waits for its grace period
 * takes no memory, and what a transaction without an answer has left is found too.  The same
 * thread holds orphans and ends lock caches.
 *
 * Programs keep locks on many files for long.  So unless a change of locks has failed, each pass
 * takes only a few of those files.
 */
#include "fs/background/background.h"
#include "fs/coherence/lock_cache.h"
#include "fs/coherence/lock_loss.h"
#include "fs/coherence/orphan.h"
#include "fs/coherence/reference.h"
#include "fs/draft/step.h"
#include "fs/record/owner.h"
#include "fs/record/saved.h"

#define SWEEP_MS 1000u
#define LOCKED_FILES_PER_PASS 64u
#define MS INT64_C(1000000)

/* Unlinked or owned files whose keys go together; their inodes are locked in ascending order. */
struct batch {
	enum key_kind kind;
	uint32_t count;
	struct inode *inode[OBJECT_SWEEP_BATCH];
};

/* A saved version whose draft was given up is recovered; a previous version is dropped. */
static enum vs_err VS_MUST_USE sweep_saved(struct fs *fs, const struct key *k)
{
	uint64_t id = get_be64(k->b + 9);
	const struct vfs_handle *h;
	struct object_saved a;
	struct inode *i;
	enum vs_err err = object_saved_get(fs->keys, fs->session, id, &a);

	if (!err)
		err = inode_take(&fs->table, a.file, &i);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	for (h = i->handles; h && h->previous != id;)
		h = h->next;
	if (a.kind == SAVED_PREVIOUS && !h)
		err = saved_drop_previous(fs, id);
	else if (a.kind != SAVED_PREVIOUS && !i->has_saved)
		err = object_sweep_key(fs->keys, k, NULL);
	inode_give(&fs->table, i);
	return err;
}

/* Whether a 'V' key may still refer to the object or content id of the file. */
static bool is_saved_version(struct fs *fs, uint64_t file, uint64_t id)
{
	struct object_saved a;
	enum vs_err err = object_saved_get(fs->keys, fs->session, id, &a);

	if (err != VS_ERR_NOENT)
		return true;
	err = object_saved_get(fs->keys, fs->session, file, &a);
	return err ? err != VS_ERR_NOENT : a.content == id;
}

static enum vs_err VS_MUST_USE sweep_batch(struct fs *fs, struct batch *b)
{
	uint64_t ids[OBJECT_SWEEP_BATCH] = {0};
	enum vs_err err;

	for (uint32_t n = 0; n < b->count; n++)
		ids[n] = b->inode[n]->id;
	err = b->kind == KEY_LOCK_HOLDER
		      ? owner_sweep(fs, b->inode, b->count)
		      : object_sweep_unlinked(fs->keys, fs->session, ids, b->count, NULL);
	while (b->count)
		inode_give(&fs->table, b->inode[--b->count]);
	return err;
}

static enum vs_err VS_MUST_USE add_to_batch(struct fs *fs, struct batch *b, struct inode *i)
{
	b->inode[b->count++] = i;
	return b->count == OBJECT_SWEEP_BATCH ? sweep_batch(fs, b) : VS_OK;
}

static bool is_in_memory(struct fs *fs, uint64_t id)
{
	struct inode *i = inode_find(&fs->table, id);

	inode_put(&fs->table, i);
	return i;
}

static enum vs_err VS_MUST_USE sweep_key(struct fs *fs, const struct key *k, struct batch *b)
{
	uint64_t id = get_be64(k->b + 9), file = id & ~OBJECT_OWNER_BIT, locked;
	enum vs_err err;
	struct inode *i;
	bool prunes;

	/* The lock epoch lasts as long as the session, and an abandoned file as the mount. */
	if (!id || object_find_abandoned(fs->keys, k) != VS_ERR_NOENT ||
	    (k->b[0] == KEY_PENDING_CONTENT && commit_marker_is_in_use(id)))
		return VS_OK;
	if (k->b[0] == KEY_RECOVERED)
		return sweep_saved(fs, k);
	if (k->b[0] == KEY_UNLINKED || k->b[0] == KEY_PENDING_CONTENT) {
		uint8_t v[KEY_HOLD_LEN] = {0};
		int64_t left;
		size_t len;

		err = keyspace_get(fs->keys, k, v, sizeof v, &len);
		left = k->b[0] == KEY_UNLINKED
			       ? (int64_t)get_le64(v + 8) - replica_grace_ns(fs->replica)
			       : 0;
		/* more than that is left when the clock was set back */
		if (err || (left > 0 && left <= fs->grace_ms * MS))
			return err == VS_ERR_NOENT ? VS_OK : err;
		file = get_le64(v);
	}
	prunes = k->b[0] == KEY_UNLINKED &&
		 known_name_of(reference_table(fs), id, &(struct known_name){0});
	/* Nothing here uses an old version of a file that is not in memory. */
	locked = k->b[0] == KEY_UNLINKED && !is_in_memory(fs, file) ? id : file;
	err = (locked == id && !prunes) || k->b[0] == KEY_LOCK_HOLDER ? VS_OK : sweep_batch(fs, b);
	if (prunes)
		reference_prune(fs, id);
	if (!err)
		err = inode_get(&fs->table, locked, &i);
	if (err)
		return err;
	/* The lock's holder may wait for space that a later key holds.  The next pass returns. */
	if (!fs_lock_for_background(fs, i)) {
		inode_put(&fs->table, i);
		return VS_OK;
	}
	if (k->b[0] == KEY_LOCK_HOLDER) {
		if (file != id)
			return add_to_batch(fs, b, i);
		err = lock_sweep(fs, i);
	} else if (!orphan_is_needed(i, id) && !is_saved_version(fs, file, id) &&
		   !saved_keeps_copy(fs, file, id) &&
		   !(k->b[0] == KEY_UNLINKED && reference_exists(fs, id))) {
		if (k->b[0] == KEY_UNLINKED && locked == id)
			return add_to_batch(fs, b, i);
		err = object_sweep_key(fs->keys, k, NULL);
	}
	inode_give(&fs->table, i);
	return err;
}

static bool note_id(void *id, struct bytes key, struct bytes value)
{
	(void)value;
	*(uint64_t *)id = get_be64((const uint8_t *)key.p + 9);
	return true;
}

/* Where a pass ends.  Writers can stage new contents faster than it gets their inode locks. */
static uint64_t last_id(struct fs *fs, enum key_kind kind)
{
	struct key prefix;
	uint64_t id = 0;

	key_u64(&prefix, kind, fs->session);
	if (kind != KEY_PENDING_CONTENT || keyspace_scan(fs->keys, &prefix, &prefix, note_id, &id))
		return UINT64_MAX;
	return id;
}

/*
 * Sweep at most `most` keys of a kind, with the ids from *id to `last`.  *id becomes that of the
 * next one, or 0.  False: the pass ends here, and what has failed is met again the next time.
 */
static bool sweep_keys(struct fs *fs, enum key_kind kind, uint64_t *id, uint64_t last,
		       uint64_t most)
{
	struct batch b = {.kind = kind};
	struct key prefix, k;
	bool going = true;

	key_u64(&prefix, kind, fs->session);
	key_u64_u64(&k, kind, fs->session, *id);
	for (*id = 0;
	     going && !object_first_key(fs->keys, &prefix, &k) && get_be64(k.b + 9) <= last;
	     key_advance(&k)) {
		if (!most--) {
			*id = get_be64(k.b + 9);
			break;
		}
		if (!b.count) {
			(void)lock_cache_expire(fs);
			orphan_hold_found(fs);
			going = !worker_is_stopping(&fs->sweeper);
		}
		going = going && !sweep_key(fs, &k, &b);
	}
	return !sweep_batch(fs, &b) && going;
}

static void sweep(struct fs *fs)
{
	struct background *b = fs->background;
	const uint32_t failures = fs->lock_failures;
	const bool takes_all = failures != b->swept_failures;

	if (takes_all)
		b->next_locked = 0;
	if (!sweep_keys(fs, KEY_LOCK_HOLDER, &b->next_locked, OBJECT_OWNER_BIT - 1,
			takes_all ? UINT64_MAX : LOCKED_FILES_PER_PASS))
		return;
	b->swept_failures = failures;
	for (const char *kind = OBJECT_SESSION_KINDS; *kind; kind++) {
		uint64_t first = *kind == KEY_LOCK_HOLDER ? OBJECT_OWNER_BIT : 0;

		if (!sweep_keys(fs, (enum key_kind)kind[0], &first,
				last_id(fs, (enum key_kind)kind[0]), UINT64_MAX))
			return;
	}
}

uint32_t sweeper_step(void *arg, bool timed_out)
{
	struct fs *fs = arg;
	uint32_t wait_ms;

	(void)timed_out;
	fs->table.background[THREAD_SWEEPER] = pthread_self();
	orphan_hold_found(fs);
	wait_ms = lock_cache_expire(fs) ? LOCK_CACHE_IDLE_MS / 4 : SWEEP_MS;
	if (fs_now_ms(fs) - fs->background->swept_ms >= SWEEP_MS &&
	    replica_has_leader(fs->replica)) {
		(void)!lock_reclaim(fs);
		sweep(fs);
		fs->background->swept_ms = fs_now_ms(fs);
	}
	return reference_resync(fs) ? 0 : wait_ms;
}
