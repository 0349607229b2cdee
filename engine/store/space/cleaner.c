#include "engine/store/space/cleaner.h"

#include "engine/log/log_value.h"
#include "engine/store/chunk/mover.h"
#include "engine/store/read/read.h"
#include "engine/store/space/space.h"
#include "engine/store/state/integrity.h"
#include "engine/store/state/pin.h"
#include "engine/store/walk.h"

#include <stdlib.h>

static bool is_damage(enum vs_err err)
{
	return vs_err_class(err) == VS_CLASS_DAMAGE || err == VS_ERR_IO_READ;
}

static enum vs_err list_indexed(void *arg, struct bytes key, struct bytes value)
{
	struct move_batch *batch = arg;
	struct chunk_record c;
	const enum vs_err err = key.len == 13 ? chunk_decode(value, &c) : VS_ERR_CORRUPT_VALUE;

	if (err || c.place.segment != batch->segment)
		return err;
	return mover_add(batch, key_id(key), get_be32((const uint8_t *)key.p + 9), c.place.off);
}

/* If the segment's records do not tell its chunks, the index of all chunks does. */
static enum vs_err list_chunks(struct store *s, struct move_batch *batch)
{
	const enum vs_err err = mover_list(s, batch);

	if (!is_damage(err))
		return err;
	batch->count = 0;
	return store_walk_kind(s, NULL, KEY_CHUNK, list_indexed, batch);
}

/* Copy one chunk if it still lives at m->from. */
static enum vs_err move_chunk(struct store *s, struct chunk_move *m, uint8_t *buf, uint64_t *bytes)
{
	uint8_t value[CHUNK_VALUE_MAX];
	struct chunk_record c;
	enum vs_err err = store_chunk_get(s, m->index, m->data_off, value, &c);

	if (err || !chunk_is_at(&c, m->from))
		return err == VS_ERR_NOENT ? VS_OK : err;
	err = store_chunk_verify(s, m->index, &c, buf);
	if (err == VS_ERR_CORRUPT_CHUNK || err == VS_ERR_IO_READ)
		integrity_set_damaged(s, (struct chunk_id){m->index, m->data_off}, true);
	if (err)
		return err;
	err = mover_copy(s, m, &c, buf);
	/* Release 0.3.0, a repair or damage can have left the reserve a segment short. */
	if (err == VS_ERR_NOSPC && !(err = mover_borrow(s)))
		err = mover_copy(s, m, &c, buf);
	*bytes += err ? 0 : c.len;
	return err;
}

static enum vs_err clean_segment(struct store *s, uint64_t id, uint64_t *moved)
{
	struct move_batch batch = {.segment = id};
	uint8_t *buf = malloc(STORE_CHUNK_MAX);
	uint64_t copied = 0, synced = 0;
	bool full = false;
	enum vs_err err = buf ? VS_OK : VS_ERR_NOMEM;

	if (!err)
		err = list_chunks(s, &batch);
	for (uint32_t i = 0; i < batch.count && !err && !full; i++) {
		err = move_chunk(s, &batch.chunks[i], buf, &copied);
		full = err == VS_ERR_NOSPC;
		err = full ? VS_OK : err;
		if (!err && copied - synced >= ENV_BACKGROUND_BYTES) {
			err = log_value_sync(s->log);
			synced = copied;
		}
	}
	/* what was moved before the disk was full stays moved: the next attempt has less to do */
	if (!err)
		err = log_value_sync(s->log);
	if (!err)
		err = mover_switch(s, &batch);
	/* Without pages for the switch, the next attempt would have to copy the same again. */
	*moved += err == VS_ERR_NOSPC ? 0 : copied;
	free(batch.chunks);
	free(buf);
	return !err && full ? VS_ERR_NOSPC : err;
}

/*
 * The segment with the least live data, if that is worth it: less than half
 * live, and either much garbage in all or space needed.  0: none.
 */
static uint64_t choose(struct store *s, bool force)
{
	uint32_t n;
	struct log_segment *segs = store_segments(s, &n);
	const struct store_pins pins = store_pins_now(s);
	uint64_t best = 0, least = 0, used = 0, alive = 0;

	for (uint32_t i = 0; i < n; i++) {
		const struct log_segment *g = &segs[i];

		/* Cleaning a pinned segment would take space and free none. */
		if (g->state != LOG_SEG_ADOPTED || store_pins_hold(&pins, g))
			continue;
		used += g->used_bytes;
		alive += g->live_bytes;
		if (!g->live_count || !space_worth_cleaning(g, force))
			continue;
		if (!best || g->live_bytes < least) {
			best = g->id;
			least = g->live_bytes;
		}
	}
	free(segs);
	if (!force && (used - alive < used / 5 || used - alive < 4ull * s->segment_bytes))
		return 0;
	return best;
}

bool cleaner_is_next(struct store *s)
{
	uint32_t n;
	struct log_segment *segs = store_segments(s, &n);
	bool has_empty = false;

	for (uint32_t i = 0; i < n; i++)
		has_empty |= segs[i].state != LOG_SEG_ACTIVE && !segs[i].live_count;
	free(segs);
	return !has_empty && choose(s, true);
}

enum vs_err cleaner_step(struct store *s, bool force, uint64_t *cleaned, uint64_t *moved)
{
	enum vs_err err = VS_OK;
	uint64_t id;

	mover_begin(s);
	while ((id = choose(s, force))) {
		err = clean_segment(s, id, moved);
		if (!is_damage(err))
			break;
		/* Damage keeps its segment. */
		log_segment_spoilt(s->log, id);
		err = VS_OK;
	}
	mover_end(s);
	/* its last chunk was deleted meanwhile, and a checkpoint has freed it */
	if (err == VS_ERR_STALE)
		err = VS_OK;
	*cleaned += id && !err;
	return err;
}

static int by_live_bytes(const void *a, const void *b)
{
	const struct log_segment *x = a, *y = b;

	if (x->live_bytes != y->live_bytes)
		return x->live_bytes > y->live_bytes ? 1 : -1;
	return (x->id > y->id) - (x->id < y->id);
}

static uint64_t segments_in_use(struct store *s)
{
	struct log_stats log;

	log_stats(s->log, &log);
	return log.segments;
}

/* Until a segment is gained, or `most` are cleaned. */
static enum vs_err scrape(struct store *s, uint32_t most, uint64_t *moved)
{
	const struct store_pins pins = store_pins_now(s);
	const uint64_t before = segments_in_use(s);
	uint32_t n;
	struct log_segment *segs = store_segments(s, &n);
	enum vs_err err = VS_OK;

	if (!segs)
		return VS_ERR_NOMEM;
	qsort(segs, n, sizeof *segs, by_live_bytes);
	for (uint32_t i = 0; i < n && most && !err && segments_in_use(s) >= before; i++) {
		const struct log_segment *g = &segs[i];

		if (g->state != LOG_SEG_ADOPTED || store_pins_hold(&pins, g) ||
		    !space_worth_scraping(s, g))
			continue;
		most--;
		mover_begin(s);
		err = clean_segment(s, g->id, moved);
		mover_end(s);
		if (is_damage(err))
			log_segment_spoilt(s->log, g->id);
		if (!err || is_damage(err) || err == VS_ERR_STALE)
			err = store_checkpoint(s, NULL);
	}
	free(segs);
	return err;
}

enum vs_err cleaner_scrape(struct store *s)
{
	const uint64_t before = segments_in_use(s);
	const enum vs_err err = scrape(s, UINT32_MAX, &(uint64_t){0});

	return err || segments_in_use(s) < before ? err : VS_ERR_NOSPC;
}

enum vs_err cleaner_scrape_step(struct store *s)
{
	uint64_t moved = 0;
	const enum vs_err err = scrape(s, 1, &moved);

	return err || moved ? err : VS_ERR_NOSPC;
}

/* It reads the segment only if a scrub has found such damage somewhere. */
static bool has_damaged_headers(struct store *s, uint64_t id)
{
	struct move_batch batch = {.segment = id};
	const bool damaged = integrity_has(s, DAMAGE_OTHER) && (is_damage(log_reread(s->log, id)) ||
								is_damage(mover_list(s, &batch)));

	free(batch.chunks);
	return damaged;
}

enum vs_err cleaner_run(struct store *s, const struct vs_progress *p, struct store_gc_result *out)
{
	const struct store_pins pins = store_pins_now(s);
	uint32_t n;
	struct log_segment *segs = store_segments(s, &n);
	enum vs_err err = VS_OK;

	if (!segs)
		return VS_ERR_NOMEM;
	qsort(segs, n, sizeof *segs, by_live_bytes);
	for (uint32_t i = 0; i < n && !err; i++) {
		const struct log_segment *g = &segs[i];

		if (g->state != LOG_SEG_ADOPTED || !g->live_count || store_pins_hold(&pins, g) ||
		    !(space_worth_cleaning(g, true) || has_damaged_headers(s, g->id)))
			continue;
		mover_begin(s);
		err = clean_segment(s, g->id, &out->bytes_moved);
		mover_end(s);
		if (is_damage(err) || err == VS_ERR_STALE) {
			log_segment_spoilt(s->log, g->id);
			err = VS_OK;
		} else if (!err && ++out->segments_cleaned % (1 + n / 256) == 0) {
			/* Checkpoints free the emptied segments, but each visits the whole table.
			 */
			err = store_checkpoint(s, NULL);
		}
		if (!err && p && !p->step(p->arg, i, n))
			err = VS_ERR_INTR;
	}
	free(segs);
	return err;
}
