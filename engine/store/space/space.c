#include "engine/store/space/space.h"

#include "engine/base/ballast.h"
#include "engine/store/replog.h"
#include "engine/store/snapshot_catalog.h"
#include "engine/store/state/checkpoint.h"
#include "engine/store/state/pin.h"
#include "engine/store/state/tier_hooks.h"

#include <stdlib.h>

#define TREE_PRUNE_PAGES 64u /* kept for deleting snapshots */
#define SHRINK_MIN_PAGES 64u
#define LIMIT_MARGIN_BYTES (1ull << 30) /* of the largest tree file, kept for deletes */
#define EMPTY_STORE_SEGMENTS 5u         /* its tree, first segment and spares */
#define OVERDRAFT_MIN_BYTES (128u << 10)
#define MARGIN_HEAD_BYTES (16u << 10) /* for the headers of the overdraft, and checkpoints */
#define COPY_HEAD (LOG_RECORD_HEADER + 12u + 4u + 7u) /* meta, first checksum, padding */

/* From this many segments on, a scan of the table is reused for a time that grows with its cost. */
#define REUSE_SEGMENTS 1024u
#define REUSE_NS_PER_SEGMENT 20000u

struct segment_scan {
	struct reclaimable result;
	uint64_t epoch, expires_ns; /* the result may be reused in this epoch until this time */
};

struct space {
	struct segment_scan scan;         /* guarded by the store's lock */
	_Atomic uint64_t full_at_pages;   /* the tree's size + 1 when the group became full; or 0 */
	_Atomic uint64_t overdrawn_bytes; /* of the reserve, since data last fitted beside it */
	_Atomic bool is_lent;             /* see space_is_lent */
	_Atomic uint64_t keep_free;       /* see store_keep_rebuild_space */
};

struct space *space_new(void)
{
	return calloc(1, sizeof(struct space));
}

static uint64_t minus(uint64_t a, uint64_t b)
{
	return a > b ? a - b : 0;
}

static uint64_t least(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

/* --- the tree file --- */

struct tree_stats space_tree(struct store *s)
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

struct tree_stats space_tree_settled(struct store *s)
{
	return settled(space_tree(s));
}

uint64_t space_surplus_pages(const struct tree_stats *tree)
{
	uint64_t pages = minus(tree->free_pages, TREE_SLACK_PAGES + tree->used_pages / 256);

	return tree->pins || pages < SHRINK_MIN_PAGES ? 0 : pages;
}

bool space_has_pages(struct store *s, uint64_t pages)
{
	uint64_t missing = minus(pages, space_tree(s).free_pages);
	struct env_space disk;

	return !missing || (!s->env->ops->space(s->env, &disk) &&
			    disk.free_bytes / TREE_PAGE >= missing + SHRINK_MIN_PAGES);
}

bool space_tree_should_grow(struct store *s)
{
	return space_tree(s).free_pages < TREE_SLACK_PAGES / 2 && !env_shortage(s->env) &&
	       space_has_pages(s, TREE_SLACK_PAGES / 2);
}

bool space_tree_at_limit(const struct store *s, uint64_t used_pages)
{
	return used_pages >= (s->tree_pages_max ? s->tree_pages_max
						: TREE_PAGES_MAX - LIMIT_MARGIN_BYTES / TREE_PAGE);
}

static uint64_t live_pages(struct store *s)
{
	const struct tree_stats tree = space_tree(s);

	return tree.used_pages - tree.dead_pages;
}

void store_set_group_full(struct store *s, bool full)
{
	if (full != space_group_is_full(s))
		atomic_store(&s->space->full_at_pages, full ? live_pages(s) + 1 : 0);
}

bool space_group_is_full(struct store *s)
{
	return atomic_load(&s->space->full_at_pages) != 0;
}

/* A member cannot refuse what was ordered, so versions get only a part of its reserve. */
static bool group_has_room(struct store *s)
{
	uint64_t pages = atomic_load(&s->space->full_at_pages);

	return !pages ||
	       live_pages(s) < pages + TREE_PRUNE_PAGES + s->segment_bytes / TREE_PAGE / 4;
}

/* Whether t deletes something that a snapshot keeps, and may be refused. */
static bool is_retained(struct store *s, const struct txn *t)
{
	struct snapshot_record head, volume_head;
	struct store_view view;
	struct keyspace *ks = store_view(&view, s, NULL);
	bool retains = false;
	struct txn_reader r;
	struct txn_item it;

	if (txn_reader_init(&r, bytes_of(t->buf, t->len)) || snapshot_head_get(ks, 0, &head))
		return false;
	while (txn_reader_next(&r, &it) == VS_OK) {
		uint8_t kind = it.kind == TXN_DEL ? *(const uint8_t *)it.key.p : 0;

		/* Cleaning up after a session is part of starting, which must always work (P7). */
		if (kind == KEY_PENDING || kind == KEY_PENDING_CONTENT || kind == KEY_UNLINKED ||
		    kind == KEY_RECOVERED)
			return false;
		if (!retains && kind && kind != KEY_ENTRY)
			retains = snapshot_covers(&head, it.key) ||
				  (!snapshot_head_of_owner(ks, snapshot_subject(it.key),
							   &volume_head) &&
				   snapshot_covers(&volume_head, it.key));
	}
	return retains;
}

enum vs_err space_admit_delete(struct store *s, const struct txn *t)
{
	enum vs_err err;

	if ((!snapshot_ids_end(s) && !snapshot_may_be_in_volumes(s)) ||
	    (group_has_room(s) && space_has_pages(s, TREE_PRUNE_PAGES + 2 * t->changes)) ||
	    !is_retained(s, t))
		return VS_OK;
	if (!group_has_room(s))
		return VS_ERR_NOSPC;
	err = space_tree(s).dirty_pages ? checkpoint_flush(s) : VS_OK;
	return err || space_has_pages(s, TREE_PRUNE_PAGES + 2 * t->changes) ? err : VS_ERR_NOSPC;
}

/* --- the log --- */

/* What the live chunks of a segment take elsewhere. */
static uint64_t needed(const struct log_segment *g)
{
	return g->live_bytes + (uint64_t)g->live_count * COPY_HEAD;
}

bool space_worth_cleaning(const struct log_segment *g, bool force)
{
	if (g->spoilt)
		return !g->live_count;
	return needed(g) <= g->used_bytes / (force ? 8 : 2) * (force ? 7 : 1);
}

bool space_worth_scraping(const struct store *s, const struct log_segment *g)
{
	const uint32_t share = s->segment_bytes / 32;

	/* The copies may leave up to a chunk unused at the end of their segment. */
	return !g->spoilt &&
	       needed(g) + (share > s->chunk_bytes ? share : s->chunk_bytes) <= g->used_bytes;
}

struct reclaimable space_reclaimable(struct store *s)
{
	uint64_t epoch = checkpoint_time_ns(s) + pins_releases(s), now = store_mono_ns(s);
	struct log_segment *segs;
	struct reclaimable r = {.cleanable_bytes = 0};
	uint64_t cheap_bytes = 0;
	struct segment_scan last;
	struct store_pins pins;
	uint32_t n;

	rwlock_rdlock(&s->lock);
	last = s->space->scan;
	pins = pins_held(s);
	rwlock_unlock(&s->lock);
	if (last.epoch == epoch && now < last.expires_ns)
		return last.result;
	segs = store_segments(s, &n);
	for (uint32_t i = 0; i < n; i++) {
		if (segs[i].state == LOG_SEG_ACTIVE)
			continue;
		if (store_pins_hold(&pins, &segs[i])) {
			r.pinned_bytes += segs[i].used_bytes - segs[i].live_bytes;
			r.awaits_pin |= space_worth_cleaning(&segs[i], true);
			continue;
		}
		r.is_scrapable |= space_worth_scraping(s, &segs[i]);
		if (space_worth_cleaning(&segs[i], false))
			cheap_bytes += segs[i].used_bytes - needed(&segs[i]);
		if (space_worth_cleaning(&segs[i], true))
			r.cleanable_bytes += segs[i].used_bytes - needed(&segs[i]);
		else
			r.tail_bytes += s->segment_bytes - segs[i].used_bytes;
	}
	free(segs);
	r.cleanable_bytes -= r.cleanable_bytes % s->segment_bytes;
	r.costly_bytes = minus(r.cleanable_bytes, cheap_bytes);
	if (n >= REUSE_SEGMENTS) {
		rwlock_wrlock(&s->lock);
		s->space->scan =
			(struct segment_scan){r, epoch, now + (uint64_t)n * REUSE_NS_PER_SEGMENT};
		rwlock_unlock(&s->lock);
	}
	return r;
}

uint64_t space_garbage(const struct store *s, const struct log_stats *log, uint64_t live)
{
	return minus(log->segments * s->segment_bytes - log->blank_bytes, live);
}

void store_keep_rebuild_space(struct store *s, bool keep)
{
	s->space->keep_free =
		keep && s->replog ? (uint64_t)EMPTY_STORE_SEGMENTS * s->segment_bytes : 0;
	log_keep_free(s->log, s->space->keep_free);
}

/* A truncation may carry the file's last block. */
static bool overdraws(const struct txn *t)
{
	return t->use_reserve && !t->moves_data && t->data.len > CHECKSUM_BLOCK;
}

static uint32_t overdraft_bytes(const struct store *s)
{
	const uint32_t quarter = s->segment_bytes / 4;

	return quarter > OVERDRAFT_MIN_BYTES ? quarter : OVERDRAFT_MIN_BYTES;
}

uint32_t space_margin_bytes(const struct store *s)
{
	return overdraft_bytes(s) + MARGIN_HEAD_BYTES;
}

bool space_overdraft_begin(struct store *s, const struct txn *t)
{
	uint64_t bytes = s->space->overdrawn_bytes;

	while (overdraws(t)) {
		/* A shortage withdraws space for which writes were accepted. */
		if (bytes + t->data.len > overdraft_bytes(s) && !env_shortage(s->env))
			return false;
		if (atomic_compare_exchange_weak(&s->space->overdrawn_bytes, &bytes,
						 bytes + t->data.len))
			break;
	}
	return true;
}

void space_overdraft_renew(struct store *s)
{
	s->space->overdrawn_bytes = 0;
}

bool space_is_lent(struct store *s)
{
	return s->space->is_lent;
}

void space_overdraft_end(struct store *s, const struct txn *t, enum vs_err err)
{
	uint64_t bytes = s->space->overdrawn_bytes;

	if (!err && t->data.len && (t->use_reserve ? t->moves_data : space_is_lent(s)))
		s->space->is_lent = t->use_reserve;
	if (bytes && !err && !t->use_reserve && t->data.len)
		s->space->overdrawn_bytes = 0;
	else if (overdraws(t) && (err == VS_ERR_NOSPC || err == VS_ERR_COND))
		while (!atomic_compare_exchange_weak(&s->space->overdrawn_bytes, &bytes,
						     minus(bytes, t->data.len)))
			;
}

/* --- both together --- */

bool space_allows_overwrite(struct store *s, bool use_reserve)
{
	const enum env_shortage tolerated = use_reserve ? ENV_SPACE_LOW : ENV_NO_SHORTAGE;
	struct env_space disk;

	/* Measuring the disk ends a shortage that is over. */
	return env_shortage(s->env) <= tolerated ||
	       (!s->env->ops->space(s->env, &disk) && env_shortage(s->env) <= tolerated);
}

bool replog_is_exhausted(struct store *s)
{
	return !space_allows_overwrite(s, true);
}

bool replog_is_waiting(struct store *s)
{
	return env_is_waiting(s->env);
}

static uint64_t segment_files(const struct log_stats *log)
{
	return log->segments + log->free_segments + log->spare_segments;
}

/* A segment that is created between the two readings would count as free space and as a spare. */
static enum vs_err VS_MUST_USE read_disk_and_log(struct store *s, struct env_space *disk,
						 struct log_stats *log)
{
	uint64_t files;
	enum vs_err err;

	log_stats(s->log, log);
	do {
		files = segment_files(log);
		err = s->env->ops->space(s->env, disk);
		log_stats(s->log, log);
	} while (!err && files != segment_files(log));
	return err;
}

/* Because of the record headers, a segment holds one chunk less than its size suggests. */
uint64_t store_data_capacity(const struct store *s, uint64_t log_bytes)
{
	return log_bytes - log_bytes / (s->segment_bytes / s->chunk_bytes);
}

/* free_bytes are outside the segments in use. */
static uint64_t room_before_reserve(struct store *s, uint64_t free_bytes)
{
	const uint64_t segments = free_bytes / s->segment_bytes;
	struct log_position end;

	log_position_now(s->log, &end);
	if (segments < RESERVE_SEGMENTS)
		return 0;
	return minus((segments - RESERVE_SEGMENTS + 1) * s->segment_bytes,
		     end.off + CHECKSUM_BLOCK);
}

enum vs_err store_space(struct store *s, struct store_space *out)
{
	/* A member's margin is the room for compaction too (space_is_lent). */
	const uint32_t margin = s->replog ? s->segment_bytes : space_margin_bytes(s);
	/* What deletes, checkpoints and cleaning need is never offered, nor a segment to begin. */
	const uint64_t reserve = (RESERVE_SEGMENTS + UINT64_C(1)) * s->segment_bytes + margin +
				 TREE_SLACK_PAGES * (uint64_t)TREE_PAGE;
	/* One more segment in all is hidden, so that a disk without a free byte shows as full. */
	const uint64_t hidden = s->segment_bytes - margin;
	struct reclaimable reclaim;
	struct tree_stats tree;
	struct log_stats log;
	struct env_space disk;
	uint64_t ready, surplus, kept, pinned_dead_bytes;
	bool is_advancing;
	enum vs_err err = read_disk_and_log(s, &disk, &log);

	if (err)
		return err;
	/* A segment that is being created counts as free space until it is a spare. */
	if (disk.free_bytes < log.free_before_bytes)
		disk.free_bytes = least(log.free_before_bytes, disk.free_bytes + s->segment_bytes);
	*out = (struct store_space){.disk_bytes = disk.total_bytes,
				    .disk_free_bytes = disk.free_bytes,
				    .segment_bytes = s->segment_bytes};
	disk.free_bytes = minus(disk.free_bytes, s->space->keep_free);
	rwlock_rdlock(&s->lock);
	out->live_bytes = store_local_bytes(s);
	tree_stats(s->tree, &tree);
	is_advancing = pins_advance(s);
	pinned_dead_bytes = pins_dead_bytes(s);
	rwlock_unlock(&s->lock);
	tree = settled(tree);
	reclaim = space_reclaimable(s);
	out->is_withheld =
		is_advancing && (reclaim.awaits_pin || pinned_dead_bytes >= s->chunk_bytes);
	out->file_bytes = segment_files(&log) * s->segment_bytes + tree.file_pages * TREE_PAGE;
	out->garbage_bytes = space_garbage(s, &log, out->live_bytes);
	out->used_bytes = out->live_bytes + tree.used_pages * TREE_PAGE + reclaim.pinned_bytes;
	ready = least(disk.free_bytes + (log.free_segments + log.spare_segments) * s->segment_bytes,
		      minus(s->segments_max, log.segments) * s->segment_bytes);
	surplus = space_surplus_pages(&tree) * TREE_PAGE;
	kept = s->space->keep_free + (env_shortage(s->env) ? ballast_bytes(disk.total_bytes) : 0);
	out->lacking_bytes = minus(reserve + minus(kept, out->disk_free_bytes),
				   ready + surplus + out->garbage_bytes);
	if (!space_tree_at_limit(s, tree.used_pages) && !env_shortage(s->env)) {
		out->costly_bytes = reclaim.costly_bytes;
		out->room_bytes = room_before_reserve(s, ready);
		out->ready_bytes = minus(ready, reserve);
		out->sure_bytes = minus(ready + surplus + reclaim.cleanable_bytes, reserve);
		out->avail_bytes =
			minus(ready + surplus +
				      minus(out->garbage_bytes,
					    reclaim.pinned_bytes + reclaim.tail_bytes) +
				      log.blank_bytes +
				      least(tree.free_pages, TREE_SLACK_PAGES) * TREE_PAGE,
			      reserve + hidden);
	}
	out->avail_bytes = store_data_capacity(s, out->avail_bytes);
	out->total_bytes = out->used_bytes + out->avail_bytes;
	return VS_OK;
}
