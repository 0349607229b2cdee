/*
 * Checkpoints.
 *
 * Order, and the crash each step survives:
 *   1. under the lock: freeze the tree, copy the segment table and counters,
 *      note the log position: one consistent moment;
 *   2. sync the log up to that moment and the value segments: the tree never
 *      refers to data that is not durable (F83);
 *   3. write and sync the frozen pages, then the segment table: to places that
 *      the last checkpoint does not use, so a crash here leaves it whole;
 *   4. write and sync the superblock: the switch (a torn one leaves the other
 *      generation);
 *   5. give back pages and segments that only older checkpoints used (F81).
 */
#include "engine/store/replog_int.h"

#include "engine/base/assert.h"

#include <stdlib.h>

#define DUE_META_BYTES (24u << 20)
#define DUE_RECORDS 400000u
#define DUE_SEGMENTS 8u
#define DUE_BYTES_PER_SEGMENT 512u
#define DUE_AGE_NS (30ull * 1000000000u)

void store_ckpt_acquire(struct store *s)
{
	mutex_lock(&s->ckpt_mutex);
	while (s->ckpt_busy)
		cond_wait(&s->ckpt_cond, &s->ckpt_mutex);
	s->ckpt_busy = true;
	mutex_unlock(&s->ckpt_mutex);
}

void store_ckpt_release(struct store *s)
{
	mutex_lock(&s->ckpt_mutex);
	vs_assert(s->ckpt_busy);
	s->ckpt_busy = false;
	cond_broadcast(&s->ckpt_cond);
	mutex_unlock(&s->ckpt_mutex);
}

static uint64_t checkpoints_done(struct store *s)
{
	uint64_t n;

	mutex_lock(&s->ckpt_mutex);
	n = s->ckpt_done;
	mutex_unlock(&s->ckpt_mutex);
	return n;
}

enum vs_err store_ckpt_relieve(struct store *s)
{
	uint64_t before = checkpoints_done(s);
	enum vs_err err = VS_OK;

	store_ckpt_acquire(s);
	/* whoever held the flag may have done it for us */
	if (checkpoints_done(s) == before)
		err = store_ckpt_locked(s, false, NULL);
	store_ckpt_release(s);
	return err;
}

/* The segment from which on the log is kept by a checkpoint. */
static uint64_t first_segment(const struct superblock *sb)
{
	return sb->member ? sb->group.base.segment : sb->log.segment;
}

struct frozen {
	struct superblock sb;
	struct log_segment *segs; /* all at the moment of the freeze */
	uint32_t count, cap;
	uint64_t records, meta, bytes, copying;
};

/* Whether a segment is of no use once checkpoint f is durable. */
static bool is_dead(const struct log_segment *g, const struct frozen *f)
{
	if (g->state == LOG_SEG_ACTIVE || g->live_count)
		return false;
	if (g->kind == LOG_KIND_VALUE)
		return !f->copying || g->id < f->copying; /* F81 */
	return g->id < first_segment(&f->sb);
}

static enum vs_err grow_segs(struct store *s, struct frozen *f)
{
	uint32_t cap = log_segments(s->log, NULL, 0) + 16;
	struct log_segment *p = realloc(f->segs, cap * sizeof *p);

	if (!p)
		return VS_ERR_NOMEM;
	f->segs = p;
	f->cap = cap;
	return VS_OK;
}

/*
 * The log names the index at which replicas checkpoint.  A group of one can do
 * without when no room is left for the record.
 */
static void order_mark(struct store *s) REQUIRES(s->lock)
{
	struct log_append a = {.type = LOG_CHECKPOINT, .term = s->term};
	struct log_place place;
	uint64_t index;
	enum vs_err err;

	if (s->building)
		return;
	err = log_room(s->log, 0, 0, true);
	if (!err)
		err = log_order(s->log, &a, &index, &place);
	if (err)
		return;
	vs_assert(index == s->applied + 1);
	s->applied = index;
}

/* Step 1; VS_ERR_RANGE when f->segs is too small (nothing is frozen). */
static enum vs_err freeze(struct store *s, bool clean, struct frozen *f) REQUIRES(s->lock)
{
	if (!s->replog && log_segments(s->log, NULL, 0) <= f->cap)
		order_mark(s);
	/* the mark may have rolled the log into its next segment */
	f->count = log_segments(s->log, f->segs, f->cap);
	if (f->count > f->cap)
		return VS_ERR_RANGE;
	f->sb = s->super_now;
	tree_freeze(s->tree, &f->sb.tree);
	f->sb.generation = f->sb.tree.gen;
	log_mark_live(s->log, f->sb.generation);
	f->sb.applied_index = s->applied;
	f->sb.term = s->term;
	f->sb.clean = clean;
	f->sb.counters = s->counters;
	f->sb.features = SUPERBLOCK_FEATURES;
	f->sb.member = s->replog != NULL;
	log_position_now(s->log, &f->sb.log);
	if (s->replog)
		replog_freeze(s, &f->sb);
	f->copying = s->copying;
	f->records = s->since_records;
	f->meta = s->since_meta;
	f->bytes = s->since_bytes;
	return VS_OK;
}

static enum vs_err write_segments(struct store *s, struct frozen *f)
{
	struct log_segment *live = malloc((f->count + 1) * sizeof *live);
	uint32_t n = 0;
	enum vs_err err;

	if (!live)
		return VS_ERR_NOMEM;
	/* what this checkpoint does not need is free for whoever opens it */
	for (uint32_t i = 0; i < f->count; i++)
		if (!is_dead(&f->segs[i], f))
			live[n++] = f->segs[i];
	err = segtable_write(s->env, f->sb.generation, live, n, &s->segtable[f->sb.generation % 2],
			     &f->sb.segments);
	free(live);
	return err;
}

/* Steps 2 to 4 (E4). */
static enum vs_err make_durable(struct store *s, struct frozen *f, uint64_t *bytes)
{
	enum vs_err err = log_sync(s->log, f->sb.applied_index);
	struct log_position now;

	/* from here on what is behind the checkpoint cannot be missing unnoticed (F52, F60) */
	log_position_now(s->log, &now);
	f->sb.log.synced = now.synced;
	if (!err)
		err = log_value_sync(s->log);
	if (!err)
		err = tree_write_frozen(s->tree, bytes);
	if (!err)
		err = write_segments(s, f);
	mutex_lock(&s->scrub_mutex);
	f->sb.scrub_cursor = s->scrub_cursor;
	mutex_unlock(&s->scrub_mutex);
	f->sb.checkpoint_ns = s->env->ops->now_real_ns(s->env);
	if (!err)
		err = superblock_write(s->env, s->super, &f->sb);
	return err;
}

/* Step 5. */
static uint64_t give_back(struct store *s, const struct frozen *f)
{
	uint64_t freed = 0;
	struct store_pins pins;

	rwlock_wrlock(&s->lock);
	tree_freeze_done(s->tree);
	s->done = (struct store_state){f->sb.applied_index, f->sb.term, f->sb.counters};
	s->since_records -= f->records;
	s->since_meta -= f->meta;
	s->since_bytes -= f->bytes;
	pins = s->pins;
	rwlock_unlock(&s->lock);
	if (s->replog)
		replog_frozen(s, &f->sb);
	log_adopt(s->log, first_segment(&f->sb));
	for (uint32_t i = 0; i < f->count; i++) {
		if (!is_dead(&f->segs[i], f) || store_pins_hold(&pins, &f->segs[i]))
			continue;
		if (log_free(s->log, f->segs[i].id) == VS_OK)
			freed += s->segment_bytes;
	}
	return freed;
}

enum vs_err store_ckpt_locked(struct store *s, bool clean, struct store_checkpoint_result *out)
{
	uint64_t start = s->env->ops->now_mono_ns(s->env), bytes = 0, freed;
	struct frozen f = {.segs = NULL};
	enum vs_err err = grow_segs(s, &f);

	if (atomic_load(&s->stopped))
		err = VS_ERR_STOPPED;
	while (!err) {
		rwlock_wrlock(&s->lock);
		err = freeze(s, clean, &f);
		rwlock_unlock(&s->lock);
		if (err != VS_ERR_RANGE)
			break;
		err = grow_segs(s, &f);
	}
	if (err) {
		free(f.segs);
		return err;
	}
	err = make_durable(s, &f, &bytes);
	if (err) {
		/* E3: frozen pages can be neither rewritten nor forgotten: start over from disk */
		free(f.segs);
		return store_stop(s, err);
	}
	s->super_now = f.sb;
	atomic_store(&s->ckpt_index, f.sb.applied_index);
	atomic_store(&s->ckpt_generation, f.sb.generation);
	freed = give_back(s, &f);
	free(f.segs);
	atomic_store(&s->ckpt_at_ns, s->env->ops->now_mono_ns(s->env));
	atomic_store(&s->ckpt_ns, atomic_load(&s->ckpt_at_ns) - start);
	mutex_lock(&s->ckpt_mutex);
	s->ckpt_done++;
	mutex_unlock(&s->ckpt_mutex);
	if (out)
		*out = (struct store_checkpoint_result){f.sb.applied_index, bytes, freed,
							atomic_load(&s->ckpt_ns)};
	return VS_OK;
}

enum vs_err store_checkpoint(struct store *s, struct store_checkpoint_result *out)
{
	enum vs_err err;

	store_ckpt_acquire(s);
	err = store_ckpt_locked(s, false, out);
	store_ckpt_release(s);
	return err;
}

bool store_ckpt_due(struct store *s)
{
	uint64_t age = s->env->ops->now_mono_ns(s->env) - atomic_load(&s->ckpt_at_ns);
	/* A checkpoint visits every segment, so its cost is spread over more data in a large store.
	 */
	uint64_t bytes = (uint64_t)DUE_SEGMENTS * s->segment_bytes +
			 (uint64_t)log_segments(s->log, NULL, 0) * DUE_BYTES_PER_SEGMENT;
	struct tree_stats tree;
	bool due;

	rwlock_rdlock(&s->lock);
	tree_stats(s->tree, &tree);
	due = tree.dirty_pages > tree.frames / 4 || s->since_meta > DUE_META_BYTES ||
	      s->since_records > DUE_RECORDS || s->since_bytes > bytes ||
	      (s->since_records && age > DUE_AGE_NS);
	rwlock_unlock(&s->lock);
	return due;
}
