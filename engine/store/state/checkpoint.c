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
#include "engine/store/state/checkpoint.h"

#include "engine/base/array.h"
#include "engine/log/log_check.h"
#include "engine/log/log_value.h"
#include "engine/store/replog.h"
#include "engine/store/state/integrity.h"
#include "engine/store/state/pin.h"
#include "engine/store/state/replog_table.h"
#include "engine/store/state/state.h"
#include "engine/store/store_files.h"

#include <stdlib.h>

#define DUE_META_BYTES (24u << 20)
#define DUE_RECORDS 400000u
#define DUE_SEGMENTS 8u
#define DUE_BYTES_PER_SEGMENT 512u
#define DUE_AGE_NS (30ull * 1000000000u)

struct checkpointer {
	struct mutex mutex;
	struct cond idle;
	bool busy GUARDED_BY(mutex);      /* the checkpoint flag */
	uint64_t count GUARDED_BY(mutex); /* finished since the store was opened */

	/* Only the holder of the flag uses these. */
	struct env_file *file;
	struct superblock last;
	struct segtable_blocks segtable[2];
	store_checkpoint_fn observer;
	void *observer_arg;

	uint64_t keep_values; /* see checkpoint_keep_values; guarded by the store's lock */
	_Atomic bool is_requested;
	_Atomic uint64_t index, generation, duration_ns, time_ns; /* of the last checkpoint */
};

/* --- opening and closing --- */

struct checkpointer *checkpointer_new(uint64_t now_ns)
{
	struct checkpointer *c = calloc(1, sizeof *c);

	if (!c)
		return NULL;
	mutex_init(&c->mutex);
	cond_init(&c->idle);
	atomic_init(&c->time_ns, now_ns);
	return c;
}

void checkpointer_free(struct checkpointer *c, struct env *env)
{
	if (!c)
		return;
	if (c->file)
		env->ops->close(c->file);
	free(c->segtable[0].sums);
	free(c->segtable[1].sums);
	mutex_fini(&c->mutex);
	cond_fini(&c->idle);
	free(c);
}

enum vs_err checkpoint_create(struct store *s)
{
	struct checkpointer *c = s->checkpointer;
	enum vs_err err = segtable_create(s->env);

	if (!err)
		err = s->env->ops->open(s->env, SUPERBLOCK_FILE, ENV_WRITE | ENV_CREATE, &c->file);
	if (!err)
		err = s->env->ops->truncate(c->file, 0);
	if (!err)
		err = s->env->ops->allocate(c->file, 0, SUPERBLOCK_SLOTS * SUPERBLOCK_BYTES);
	c->last = (struct superblock){.cluster_id = s->cluster_id,
				      .chunk_bytes = s->chunk_bytes,
				      .segment_bytes = s->segment_bytes,
				      .made_ns = store_now_ns(s)};
	return err;
}

enum vs_err checkpoint_load(struct store *s)
{
	struct checkpointer *c = s->checkpointer;
	uint32_t valid;
	enum vs_err err = s->env->ops->open(s->env, SUPERBLOCK_FILE, ENV_WRITE, &c->file);

	if (!err)
		err = s->env->ops->sync_reread(c->file);
	/* a mark that a killed process removed must not come back and disown the store (F66) */
	if (!err)
		err = s->env->ops->dir_sync(s->env, "");
	if (!err)
		err = superblock_read(s->env, c->file, &c->last, &valid);
	if (err)
		return err;
	atomic_store(&c->index, c->last.applied_index);
	atomic_store(&c->generation, c->last.generation);
	return VS_OK;
}

const struct superblock *checkpoint_last(struct store *s)
{
	return &s->checkpointer->last;
}

void checkpoint_reset_age(struct store *s)
{
	atomic_store(&s->checkpointer->time_ns, store_mono_ns(s));
}

/* --- writing --- */

void checkpoint_acquire(struct store *s)
{
	struct checkpointer *c = s->checkpointer;

	mutex_lock(&c->mutex);
	while (c->busy)
		cond_wait(&c->idle, &c->mutex);
	c->busy = true;
	mutex_unlock(&c->mutex);
}

void checkpoint_release(struct store *s)
{
	struct checkpointer *c = s->checkpointer;

	mutex_lock(&c->mutex);
	vs_assert(c->busy);
	c->busy = false;
	cond_broadcast(&c->idle);
	mutex_unlock(&c->mutex);
}

void store_observe_checkpoints(struct store *s, store_checkpoint_fn fn, void *arg)
{
	checkpoint_acquire(s);
	s->checkpointer->observer = fn;
	s->checkpointer->observer_arg = arg;
	checkpoint_release(s);
}

/* The segment from which on the log is kept by a checkpoint. */
static uint64_t first_segment(const struct superblock *sb)
{
	return sb->member ? sb->group.base.segment : sb->log.segment;
}

/*
 * With the flag held.  A copy lacks either the last checkpoint or records after it.  An old
 * superblock alone is harmless once the next is written, and an old tree alone is damage.
 */
static void check_files(struct store *s)
{
	const struct checkpointer *c = s->checkpointer;
	_Alignas(uint64_t) uint8_t page[TREE_PAGE];
	struct superblock found;
	uint32_t valid;

	if (!s->env->is_exposed || s->building || !c->last.generation || atomic_load(&s->stopped))
		return;
	if (log_is_overwritten(s->log, c->last.log.segment, LOG_IN_CACHE))
		(void)store_stop(s, VS_ERR_IO_SYNC);
	if (!c->last.tree.height ||
	    tree_page_read(s->tree, c->last.tree.root, page) != VS_ERR_CORRUPT_PAGE)
		return;
	if (!superblock_read(s->env, c->file, &found, &valid) &&
	    found.generation < c->last.generation)
		(void)store_stop(s, VS_ERR_IO_SYNC);
	else if (!integrity_total(s, INTEGRITY_CORRUPT_PAGE))
		integrity_count(s, INTEGRITY_CORRUPT_PAGE);
}

static bool try_acquire(struct store *s)
{
	struct checkpointer *c = s->checkpointer;
	bool was_busy;

	mutex_lock(&c->mutex);
	was_busy = c->busy;
	c->busy = true;
	mutex_unlock(&c->mutex);
	return !was_busy;
}

void store_stop_if_overwritten(struct store *s)
{
	if (!try_acquire(s))
		return;
	check_files(s);
	checkpoint_release(s);
}

void store_check_log_end(struct store *s)
{
	bool has_tail, is_lost;

	if (!try_acquire(s))
		return;
	check_files(s);
	rwlock_rdlock(&s->lock);
	has_tail = state_applied(s) > s->checkpointer->last.applied_index;
	rwlock_unlock(&s->lock);
	is_lost = has_tail && !atomic_load(&s->stopped) &&
		  log_is_overwritten(s->log, s->checkpointer->last.log.segment, LOG_ON_DEVICE);
	checkpoint_release(s);
	if (!is_lost)
		return;
	checkpoint_request(s);
	integrity_flag(s, DAMAGE_OTHER);
}

struct frozen {
	struct superblock sb;
	struct log_segment *segs; /* all at the moment of the freeze */
	uint32_t count, cap;
	struct backlog backlog;
	uint64_t keep_values;
};

/* Whether a segment is of no use once checkpoint f is durable. */
static bool is_dead(const struct log_segment *g, const struct frozen *f)
{
	if (g->state == LOG_SEG_ACTIVE || g->live_count)
		return false;
	if (g->kind == LOG_KIND_VALUE)
		return !f->keep_values || g->id < f->keep_values; /* F81 */
	return g->id < first_segment(&f->sb);
}

static enum vs_err grow_segs(struct store *s, struct frozen *f)
{
	const uint32_t count = log_segments(s->log, NULL, 0) + 16;

	return array_reserve(f->segs, f->cap, count) ? VS_OK : VS_ERR_NOMEM;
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
	err = log_room(s->log, 0, 0, LOG_MAY_USE_RESERVE);
	if (!err)
		err = log_order(s->log, &a, &index, &place);
	if (!err)
		state_advance(s, index);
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
	f->sb = s->checkpointer->last;
	tree_freeze(s->tree, &f->sb.tree);
	f->sb.generation = f->sb.tree.gen;
	log_mark_live(s->log, f->sb.generation);
	f->sb.applied_index = state_applied(s);
	f->sb.term = s->term;
	f->sb.clean = clean;
	f->sb.counters = state_counters(s);
	f->sb.features |= SUPERBLOCK_FEATURES | state_new_features(s);
	f->sb.member = s->replog != NULL;
	log_position_now(s->log, &f->sb.log);
	if (s->replog)
		replog_freeze(s, &f->sb);
	f->keep_values = s->checkpointer->keep_values;
	f->backlog = state_backlog(s);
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
	err = segtable_write(s->env, f->sb.generation, live, n,
			     &s->checkpointer->segtable[f->sb.generation % 2], &f->sb.segments);
	free(live);
	return err;
}

/* Steps 2 to 4 (E4). */
static enum vs_err make_durable(struct store *s, struct frozen *f, uint64_t *bytes)
{
	enum vs_err err = log_sync(s->log, f->sb.applied_index);
	struct env_wait wait = {0};
	struct log_position now;

	if (!err && s->checkpointer->observer)
		s->checkpointer->observer(s->checkpointer->observer_arg);
	/* from here on what is behind the checkpoint cannot be missing unnoticed (F52, F60) */
	log_position_now(s->log, &now);
	f->sb.log.synced = now.synced;
	if (!err)
		err = log_value_sync(s->log);
	if (!err)
		err = tree_write_frozen(s->tree, bytes);
	if (!err) {
		do
			err = write_segments(s, f);
		while (env_again(s->env, &wait, err));
	}
	f->sb.scrub_cursor = integrity_scrub_cursor(s);
	f->sb.checkpoint_ns = store_now_ns(s);
	if (!err)
		err = superblock_write(s->env, s->checkpointer->file, &f->sb);
	return err;
}

/* Step 5. */
static uint64_t give_back(struct store *s, const struct frozen *f)
{
	uint64_t freed = 0;
	struct store_pins pins;

	rwlock_wrlock(&s->lock);
	tree_freeze_done(s->tree);
	pins_set_checkpoint(s, &f->sb);
	state_backlog_remove(s, f->backlog);
	pins = pins_held(s);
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

enum vs_err checkpoint_write(struct store *s, bool clean, struct store_checkpoint_result *out)
{
	struct checkpointer *c = s->checkpointer;
	uint64_t start = store_mono_ns(s), bytes = 0, freed;
	struct frozen f = {.segs = NULL};
	enum vs_err err = grow_segs(s, &f);

	atomic_store(&c->is_requested, false);
	check_files(s);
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
	c->last = f.sb;
	atomic_store(&c->index, f.sb.applied_index);
	atomic_store(&c->generation, f.sb.generation);
	freed = give_back(s, &f);
	free(f.segs);
	integrity_save(s);
	atomic_store(&c->time_ns, store_mono_ns(s));
	atomic_store(&c->duration_ns, atomic_load(&c->time_ns) - start);
	mutex_lock(&c->mutex);
	c->count++;
	mutex_unlock(&c->mutex);
	if (out)
		*out = (struct store_checkpoint_result){f.sb.applied_index, bytes, freed,
							atomic_load(&c->duration_ns)};
	return VS_OK;
}

enum vs_err checkpoint_take(struct store *s, bool clean, struct store_checkpoint_result *out)
{
	enum vs_err err;

	checkpoint_acquire(s);
	err = checkpoint_write(s, clean, out);
	checkpoint_release(s);
	return err;
}

enum vs_err store_checkpoint(struct store *s, struct store_checkpoint_result *out)
{
	return checkpoint_take(s, false, out);
}

static uint64_t checkpoints_done(struct store *s)
{
	struct checkpointer *c = s->checkpointer;
	uint64_t n;

	mutex_lock(&c->mutex);
	n = c->count;
	mutex_unlock(&c->mutex);
	return n;
}

enum vs_err checkpoint_flush(struct store *s)
{
	uint64_t before = checkpoints_done(s);
	enum vs_err err = VS_OK;

	checkpoint_acquire(s);
	/* whoever held the flag may have done it for us */
	if (checkpoints_done(s) == before)
		err = checkpoint_write(s, false, NULL);
	checkpoint_release(s);
	return err;
}

enum vs_err checkpoint_record_scrub(struct store *s, struct superblock_scrub scrub)
{
	enum vs_err err;

	checkpoint_acquire(s);
	s->checkpointer->last.scrub = scrub;
	err = checkpoint_write(s, false, NULL);
	checkpoint_release(s);
	return err;
}

enum vs_err store_pin(struct store *s, bool fresh, struct store_pin **out)
{
	enum vs_err err = fresh ? store_checkpoint(s, NULL) : VS_OK;

	return err ? err : pins_add(s, true, out);
}

enum vs_err store_pin_keys(struct store *s, struct store_pin **out)
{
	enum vs_err err = store_checkpoint(s, NULL);

	return err ? err : pins_add(s, false, out);
}

void checkpoint_rewrite_segtables(struct store *s)
{
	checkpoint_acquire(s);
	s->checkpointer->segtable[0].count = s->checkpointer->segtable[1].count = 0;
	checkpoint_release(s);
}

void checkpoint_keep_values(struct store *s, uint64_t from)
{
	s->checkpointer->keep_values = from;
}

/* --- status --- */

void checkpoint_request(struct store *s)
{
	atomic_store(&s->checkpointer->is_requested, true);
}

bool checkpoint_due(struct store *s)
{
	uint64_t age = store_mono_ns(s) - checkpoint_time_ns(s);
	/* A checkpoint visits every segment, so a large store spreads it over more data. */
	uint64_t bytes = (uint64_t)DUE_SEGMENTS * s->segment_bytes +
			 (uint64_t)log_segments(s->log, NULL, 0) * DUE_BYTES_PER_SEGMENT;
	struct tree_stats tree;
	struct backlog backlog;

	rwlock_rdlock(&s->lock);
	tree_stats(s->tree, &tree);
	backlog = state_backlog(s);
	rwlock_unlock(&s->lock);
	return tree.dirty_pages > tree.frames / 4 || backlog.meta_bytes > DUE_META_BYTES ||
	       backlog.records > DUE_RECORDS || backlog.bytes > bytes ||
	       (backlog.records && age > DUE_AGE_NS) || atomic_load(&s->checkpointer->is_requested);
}

uint64_t checkpoint_time_ns(struct store *s)
{
	return atomic_load(&s->checkpointer->time_ns);
}

void checkpoint_stats(struct store *s, struct store_stats *out)
{
	struct checkpointer *c = s->checkpointer;

	out->checkpoint_index = atomic_load(&c->index);
	out->generation = atomic_load(&c->generation);
	out->last_checkpoint_ns = atomic_load(&c->duration_ns);
	out->checkpoints = checkpoints_done(s);
}
