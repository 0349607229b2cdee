/* Free space: how much there is, and moving it between the tree file and the log (P7). */
#include "engine/store/snapshot_int.h"
#include "engine/store/space_int.h"

#define TREE_SLACK_PAGES 256u /* free pages that a shrunk tree file keeps: 4 MiB */
#define TREE_PRUNE_PAGES 64u  /* kept for deleting snapshots */
#define SHRINK_MIN_PAGES 64u
#define SHRINK_BATCH 64u                /* leaves per hold of the lock */
#define LIMIT_MARGIN_BYTES (1ull << 30) /* of the largest tree file, kept for deletes */

static uint64_t minus(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

static uint64_t least(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static struct tree_stats tree_now(struct store *s)
{
	struct tree_stats tree;

	rwlock_rdlock(&s->lock);
	tree_stats(s->tree, &tree);
	rwlock_unlock(&s->lock);
	return tree;
}

/* The figures as they will be after the next checkpoint. */
static struct tree_stats settled(struct tree_stats tree)
{
	if (!tree.pins) {
		tree.used_pages -= tree.dead_pages;
		tree.free_pages += tree.dead_pages;
	}
	return tree;
}

/* The pages that shrinking would return to the disk.  Pinned pages cannot be moved. */
static uint64_t surplus_pages(const struct tree_stats *tree)
{
	uint64_t pages = minus(tree->free_pages, TREE_SLACK_PAGES + tree->used_pages / 256);

	return tree->pins || pages < SHRINK_MIN_PAGES ? 0 : pages;
}

uint64_t store_tree_reserve(bool use_reserve)
{
	return use_reserve ? 0 : TREE_SLACK_PAGES / 2;
}

bool store_tree_has_room(struct store *s, uint64_t pages)
{
	uint64_t missing = minus(pages, tree_now(s).free_pages);
	struct env_space disk;

	return !missing || (!s->env->ops->space(s->env, &disk) &&
			    disk.free_bytes / TREE_PAGE >= missing + SHRINK_MIN_PAGES);
}

static uint64_t live_pages(struct store *s)
{
	const struct tree_stats tree = tree_now(s);

	return tree.used_pages - tree.dead_pages;
}

void store_set_group_full(struct store *s, bool full)
{
	if (full != (atomic_load(&s->full_at_pages) != 0))
		atomic_store(&s->full_at_pages, full ? live_pages(s) + 1 : 0);
}

/* A member cannot refuse what was ordered, so versions get only a part of its reserve. */
static bool group_has_room(struct store *s)
{
	uint64_t pages = atomic_load(&s->full_at_pages);

	return !pages ||
	       live_pages(s) < pages + TREE_PRUNE_PAGES + s->segment_bytes / TREE_PAGE / 4;
}

enum vs_err store_admit_delete(struct store *s, const struct txn *t)
{
	bool retains;
	enum vs_err err;

	if (!atomic_load(&s->snapshot_ids_end) ||
	    (group_has_room(s) && store_tree_has_room(s, TREE_PRUNE_PAGES + 2 * t->changes)))
		return VS_OK;
	rwlock_rdlock(&s->lock);
	retains = snapshot_retains(s, t);
	rwlock_unlock(&s->lock);
	if (!retains)
		return VS_OK;
	if (!group_has_room(s))
		return VS_ERR_NOSPC;
	err = tree_now(s).dirty_pages ? store_ckpt_relieve(s) : VS_OK;
	return err || store_tree_has_room(s, TREE_PRUNE_PAGES + 2 * t->changes) ? err
										: VS_ERR_NOSPC;
}

uint64_t store_garbage(const struct store *s, const struct log_stats *log, uint64_t live)
{
	return minus(log->segments * s->segment_bytes - log->blank_bytes, live);
}

enum vs_err store_space(struct store *s, struct store_space *out)
{
	/* What deletes, checkpoints and cleaning need is never offered. */
	const uint64_t reserve = 4ull * s->segment_bytes + TREE_SLACK_PAGES * (uint64_t)TREE_PAGE;
	struct store_reclaim reclaim;
	struct tree_stats tree;
	struct log_stats log;
	struct env_space disk;
	uint64_t ready, surplus;
	enum vs_err err = s->env->ops->space(s->env, &disk);

	if (err)
		return err;
	disk.free_bytes = minus(disk.free_bytes, s->keep_free);
	memset(out, 0, sizeof *out);
	rwlock_rdlock(&s->lock);
	out->live_bytes = store_local_bytes(s);
	tree_stats(s->tree, &tree);
	rwlock_unlock(&s->lock);
	tree = settled(tree);
	log_stats(s->log, &log);
	reclaim = store_reclaimable(s);
	out->garbage_bytes = store_garbage(s, &log, out->live_bytes);
	out->used_bytes = out->live_bytes + tree.used_pages * TREE_PAGE + reclaim.pinned_bytes;
	ready = least(disk.free_bytes + (log.free_segments + log.spare_segments) * s->segment_bytes,
		      minus(s->segments_max, log.segments) * s->segment_bytes);
	surplus = surplus_pages(&tree) * TREE_PAGE;
	if (!store_tree_at_limit(s, tree.used_pages)) {
		out->ready_bytes = minus(ready, reserve);
		out->sure_bytes = minus(ready + surplus + reclaim.cleanable_bytes, reserve);
		out->avail_bytes =
			minus(ready + surplus +
				      minus(out->garbage_bytes,
					    reclaim.pinned_bytes + reclaim.tail_bytes) +
				      log.blank_bytes +
				      least(tree.free_pages, TREE_SLACK_PAGES) * TREE_PAGE,
			      reserve);
	}
	/* Because of the record headers, a segment holds one chunk less than its size suggests. */
	out->avail_bytes -= out->avail_bytes / (s->segment_bytes / s->chunk_bytes);
	out->total_bytes = out->used_bytes + out->avail_bytes;
	return VS_OK;
}

bool store_tree_at_limit(const struct store *s, uint64_t used_pages)
{
	return used_pages >= (s->tree_pages_max ? s->tree_pages_max
						: TREE_PAGES_MAX - LIMIT_MARGIN_BYTES / TREE_PAGE);
}

/* Copy every page beyond the limit to a position below it. */
static enum vs_err relocate(struct store *s)
{
	struct key next = {.len = 1};
	enum vs_err err = VS_OK;

	while (!err) {
		struct tree_ref miss = {0, 0};

		rwlock_wrlock(&s->lock);
		for (uint32_t i = 0; i < SHRINK_BATCH && !err; i++)
			err = tree_relocate(s->tree, next.b, &next.len, &miss);
		rwlock_unlock(&s->lock);
		if (err == VS_ERR_MISS)
			err = store_fault(s, miss);
		else if (err == VS_ERR_BUSY || (err == VS_ERR_NOSPC && tree_now(s).dirty_pages))
			err = store_ckpt_relieve(s);
	}
	/* A damaged page stays where it is; reads and scrub report it. */
	return err == VS_ERR_END || err == VS_ERR_NOSPC || err == VS_ERR_CORRUPT_PAGE ? VS_OK : err;
}

/* The first checkpoint frees the old pages; the second records the new length before the cut. */
static enum vs_err cut(struct store *s, bool *shrunk)
{
	enum vs_err err;

	store_ckpt_acquire(s);
	err = store_ckpt_locked(s, false, NULL);
	rwlock_wrlock(&s->lock);
	*shrunk = !err && tree_shorten(s->tree, TREE_SLACK_PAGES);
	rwlock_unlock(&s->lock);
	if (*shrunk)
		err = store_ckpt_locked(s, false, NULL);
	if (!err)
		err = tree_truncate_file(s->tree);
	store_ckpt_release(s);
	return err;
}

static void set_limit(struct store *s, uint64_t pages)
{
	rwlock_wrlock(&s->lock);
	tree_set_limit(s->tree, pages);
	rwlock_unlock(&s->lock);
}

enum vs_err store_shrink_tree(struct store *s, bool force, bool *shrunk)
{
	struct tree_stats tree;
	uint64_t surplus;
	enum vs_err err = VS_OK;

	*shrunk = false;
	mutex_lock(&s->copy_mutex);
	tree = settled(tree_now(s));
	surplus = surplus_pages(&tree);
	/* Unless space is short, leave what the next checkpoints would allocate again. */
	if (!force && (surplus < tree.used_pages + tree.frames / 2 ||
		       s->shrink_failed_pages == tree.file_pages))
		surplus = 0;
	if (surplus) {
		set_limit(s, tree.file_pages - surplus);
		/* A dirty page keeps its position, so write those first. */
		err = store_checkpoint(s, NULL);
		if (!err)
			err = relocate(s);
		if (!err)
			err = cut(s, shrunk);
		set_limit(s, 0);
		s->shrink_failed_pages = *shrunk ? 0 : tree.file_pages;
	} else if (tree.stray_pages) {
		err = cut(s, shrunk);
	}
	mutex_unlock(&s->copy_mutex);
	return store_judge(s, err);
}
