#include "engine/store/space/reclaim.h"

#include "engine/store/chunk/mover.h"
#include "engine/store/read/paging.h"
#include "engine/store/space/cleaner.h"
#include "engine/store/space/space.h"
#include "engine/store/state/checkpoint.h"
#include "engine/store/state/pin.h"
#include "engine/store/state/state.h"

#include <stdlib.h>

#define SHRINK_BATCH 64u /* leaves per hold of the lock */

/* Failed attempts, which are not repeated until something changes. */
struct reclaimer {
	uint64_t failed_file_pages; /* a tree size that did not shrink; under the mover's mutex */
	/* When a step gained nothing: freed bytes + releases + the log's segment, which only grow.
	 */
	_Atomic uint64_t failed_freed;
	_Atomic uint64_t failed_take_pages; /* a tree size that has since given no segment; or 0 */
};

struct reclaimer *reclaimer_new(void)
{
	return calloc(1, sizeof(struct reclaimer));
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
			err = paging_fault(s, miss);
		else if (err == VS_ERR_BUSY || (err == VS_ERR_NOSPC && space_tree(s).dirty_pages))
			err = checkpoint_flush(s);
	}
	/* A damaged page stays where it is; reads and scrub report it. */
	return err == VS_ERR_END || err == VS_ERR_NOSPC || err == VS_ERR_CORRUPT_PAGE ? VS_OK : err;
}

/* The first checkpoint frees the old pages; the second records the new length before the cut. */
static enum vs_err cut(struct store *s, bool *shrunk)
{
	enum vs_err err;

	checkpoint_acquire(s);
	err = checkpoint_write(s, false, NULL);
	rwlock_wrlock(&s->lock);
	*shrunk = !err && tree_shorten(s->tree, TREE_SLACK_PAGES);
	rwlock_unlock(&s->lock);
	if (*shrunk)
		err = checkpoint_write(s, false, NULL);
	if (!err)
		err = tree_truncate_file(s->tree);
	checkpoint_release(s);
	return err;
}

static void set_limit(struct store *s, uint64_t pages)
{
	rwlock_wrlock(&s->lock);
	tree_set_limit(s->tree, pages);
	rwlock_unlock(&s->lock);
}

enum vs_err reclaim_tree(struct store *s, bool force, bool *shrunk)
{
	struct tree_stats tree;
	uint64_t surplus;
	enum vs_err err = VS_OK;

	*shrunk = false;
	mover_lock(s);
	tree = space_tree_settled(s);
	surplus = space_surplus_pages(&tree);
	/* Unless space is short, leave what the next checkpoints would allocate again. */
	if (!force && (surplus < tree.used_pages + tree.frames / 2 ||
		       s->reclaimer->failed_file_pages == tree.file_pages))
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
		s->reclaimer->failed_file_pages = *shrunk ? 0 : tree.file_pages;
	} else if (tree.stray_pages) {
		err = cut(s, shrunk);
	}
	mover_unlock(s);
	return store_stop_if_fatal(s, err);
}

static uint64_t spare_segments(struct store *s)
{
	struct log_stats log;

	log_stats(s->log, &log);
	return log.spare_segments;
}

static uint64_t used_segments(struct store *s)
{
	struct log_stats log;

	log_stats(s->log, &log);
	return log.segments;
}

/* Shrinking takes three checkpoints.  A member gains by it anyway, as its peers count bytes. */
static bool may_give_segment(struct store *s)
{
	const struct tree_stats tree = space_tree_settled(s);
	struct env_space disk;

	return s->replog || env_shortage(s->env) || tree.stray_pages ||
	       s->env->ops->space(s->env, &disk) ||
	       disk.free_bytes + space_surplus_pages(&tree) * TREE_PAGE >= s->segment_bytes;
}

/*
 * Shrink the tree file, and let the log take the space at once.  Only a new spare is progress: the
 * waiting transaction would grow the tree again into anything less.  VS_ERR_NOSPC otherwise.
 */
static enum vs_err take_from_tree(struct store *s)
{
	const uint64_t spares = spare_segments(s);
	bool shrunk;
	enum vs_err err;

	if (s->reclaimer->failed_take_pages == space_tree(s).file_pages || !may_give_segment(s))
		return VS_ERR_NOSPC;
	err = reclaim_tree(s, true, &shrunk);
	if (!err && shrunk)
		err = log_prepare(s->log);
	if (err && err != VS_ERR_NOSPC)
		return err;
	if (shrunk && spare_segments(s) > spares)
		return VS_OK;
	s->reclaimer->failed_take_pages = space_tree(s).file_pages;
	return VS_ERR_NOSPC;
}

enum vs_err reclaim_space(struct store *s, bool shrink_tree)
{
	const uint64_t segments = used_segments(s);
	uint64_t freed, cleaned = 0, moved = 0;
	struct log_position end;
	enum vs_err err;

	log_position_now(s->log, &end);
	rwlock_rdlock(&s->lock);
	freed = state_freed_bytes(s) + pins_releases(s) + end.segment;
	rwlock_unlock(&s->lock);
	if (atomic_load(&s->reclaimer->failed_freed) == freed)
		return shrink_tree ? take_from_tree(s) : VS_ERR_NOSPC;
	s->reclaimer->failed_take_pages = 0;
	/* A checkpoint would free no segment, and the next ones would grow a shrunk tree again. */
	if (shrink_tree && !env_shortage(s->env) && cleaner_is_next(s)) {
		err = cleaner_step(s, true, &cleaned, &moved);
		if (err != VS_ERR_NOSPC && (err || cleaned))
			return err ? err : store_checkpoint(s, NULL);
	}
	err = store_checkpoint(s, NULL);
	/* Segments often die by themselves, and the longer cleaning waits, the less it copies. */
	if (err || used_segments(s) < segments)
		return err;
	err = shrink_tree ? take_from_tree(s) : VS_ERR_NOSPC;
	if (err != VS_ERR_NOSPC)
		return err;
	s->reclaimer->failed_take_pages = 0; /* cleaning changes what is free beside the tree */
	err = cleaner_step(s, true, &cleaned, &moved);
	if (err == VS_ERR_NOSPC && !moved)
		return used_segments(s) < segments ? VS_OK : err;
	/* A step that ran out of space half-way leaves less for the next one. */
	if (err == VS_ERR_NOSPC)
		err = VS_OK;
	if (!err && (cleaned || moved))
		err = store_checkpoint(s, NULL);
	else if (!err)
		atomic_store(&s->reclaimer->failed_freed, freed);
	return err;
}

enum vs_err reclaim_log_space(struct store *s, uint64_t bytes)
{
	enum vs_err err = VS_OK;

	while (!err && !log_reserve_stays(s->log, bytes))
		err = reclaim_space(s, true);
	return err;
}
