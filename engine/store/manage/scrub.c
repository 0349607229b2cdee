/*
 * Scrub: read everything that is on disk and verify it: the pages of the
 * pinned tree, the records of all sealed and adopted segments, the data of
 * every chunk.  Damage is counted and the first place is named; the scrub goes
 * on.
 *
 * A scrub may run for days, so it pins no data, and checkpoints record how far it has come.
 * Every file is evicted from the page cache before it is read.
 */
#include "engine/store/read/read.h"
#include "engine/store/state/checkpoint.h"
#include "engine/store/state/integrity.h"
#include "engine/store/state/pin.h"
#include "engine/store/store_tier.h"
#include "engine/store/walk.h"

#include <stdio.h>
#include <stdlib.h>

#define SAVE_NS (10ull * 1000000000u) /* work that a crash may lose */

/* The position in a phase is nothing, a segment id, and the log index of a chunk. */
enum phase { NONE, PAGES, SEGMENTS, CHUNKS };

struct scrub {
	struct store *s;
	const struct vs_progress *p;
	struct store_scrub_result r;
	uint64_t done, total;
	uint64_t phase, position; /* everything before it is verified */
	uint64_t last_index;      /* chunks written after the start are left to the next scrub */
	uint8_t *buf;
};

static struct superblock_scrub figures(const struct store_scrub_result *r)
{
	return (struct superblock_scrub){r->pages, r->records, r->chunks,
					 r->bytes, r->errors,  r->finished_real_ns};
}

static enum vs_err reach(struct scrub *c, enum phase phase, uint64_t position)
{
	struct store *s = c->s;

	c->phase = phase;
	c->position = position;
	integrity_set_scrub_cursor(s, (struct superblock_cursor){phase, position, figures(&c->r)});
	return store_mono_ns(s) > checkpoint_time_ns(s) + SAVE_NS ? store_checkpoint(s, NULL)
								  : VS_OK;
}

static void note(struct scrub *c, const char *what, uint64_t a, uint64_t b, enum vs_err err)
{
	if (!c->r.errors++)
		snprintf(c->r.first_error, sizeof c->r.first_error, "%s %llu/%llu: %s", what,
			 (unsigned long long)a, (unsigned long long)b, vs_err_text(err));
}

static void note_other(struct scrub *c, const char *what, uint64_t a, uint64_t b, enum vs_err err)
{
	c->r.other_errors++;
	integrity_flag(c->s, DAMAGE_OTHER);
	note(c, what, a, b, err);
}

static enum vs_err advance(struct scrub *c, uint64_t n)
{
	c->done += n;
	if (c->done > c->total)
		c->total = c->done;
	return c->p && !c->p->step(c->p->arg, c->done, c->total) ? VS_ERR_INTR : VS_OK;
}

static enum vs_err each_page(void *arg, struct tree_ref ref, enum vs_err state)
{
	struct scrub *c = arg;

	c->r.pages++;
	c->r.bytes += TREE_PAGE;
	if (state) {
		integrity_count(c->s, INTEGRITY_CORRUPT_PAGE);
		note_other(c, "tree page", ref.page, 0, state);
	}
	return advance(c, TREE_PAGE);
}

static enum vs_err scrub_pages(struct scrub *c)
{
	struct store_pin *pin = NULL;
	uint64_t good, bad;
	enum vs_err err = reach(c, PAGES, 0);

	/* The segment tables are not verified: the next checkpoints write them in full. */
	checkpoint_rewrite_segtables(c->s);
	if (!err)
		err = store_pin_keys(c->s, &pin);
	if (err)
		return err;
	err = tree_verify(c->s->tree, pin->pin, each_page, c, &good, &bad);
	store_unpin(c->s, pin);
	return err ? err : reach(c, SEGMENTS, 0);
}

static enum vs_err each_record(void *arg, const struct log_record *rec)
{
	struct scrub *c = arg;

	(void)rec;
	c->r.records++;
	return VS_OK;
}

static enum vs_err scrub_segments(struct scrub *c)
{
	uint32_t n;
	struct log_segment *segs = store_segments(c->s, &n);
	enum vs_err err = segs ? VS_OK : VS_ERR_NOMEM;

	for (uint32_t i = 0; i < n && !err; i++) {
		uint32_t bad_off = 0;

		err = log_reread(c->s->log, segs[i].id);
		if (c->phase > SEGMENTS || segs[i].id < c->position) {
			err = advance(c, 0); /* verified before the interruption */
			continue;
		}
		if (!err && segs[i].state != LOG_SEG_ACTIVE)
			err = log_walk(c->s->log, segs[i].id, each_record, c, &bad_off);
		if (err == VS_ERR_STALE || err == VS_ERR_NOENT) {
			err = VS_OK; /* freed meanwhile */
		} else if (vs_err_class(err) == VS_CLASS_DAMAGE || err == VS_ERR_IO_READ) {
			note_other(c, "log segment", segs[i].id, bad_off, err);
			err = VS_OK;
		}
		if (!err)
			err = reach(c, SEGMENTS, segs[i].id + 1);
		if (!err)
			err = advance(c, 0);
	}
	free(segs);
	return err || c->phase > SEGMENTS ? err : reach(c, CHUNKS, 0);
}

/* Verify by the present record: cleaning may move the chunk, deleting end it. */
static enum vs_err scrub_chunk(struct scrub *c, uint64_t index, uint32_t off, uint8_t *buf)
{
	uint8_t v[CHUNK_VALUE_MAX];
	struct chunk_record rec = {.len = 0};
	enum vs_err err = store_chunk_get(c->s, index, off, v, &rec);

	/* Packs are verified by tier_scrub. */
	if (!err &&
	    (rec.place.segment || !store_tier_has(c->s, NULL, (struct chunk_id){index, off}))) {
		c->r.chunks++;
		c->r.bytes += rec.len;
		/* store_chunk_read looks the place up again when it moved meanwhile */
		err = store_chunk_read(c->s, index, off, 0, buf, rec.len);
	}
	if (err == VS_ERR_NOENT)
		return VS_OK;
	if (vs_err_class(err) == VS_CLASS_DAMAGE || err == VS_ERR_IO_READ) {
		note(c, "chunk", index, off, err);
		integrity_set_damaged(c->s, (struct chunk_id){index, off}, true);
		err = VS_OK;
	} else if (!err) {
		integrity_set_damaged(c->s, (struct chunk_id){index, off}, false);
	}
	return err ? err : advance(c, rec.len);
}

static enum vs_err each_chunk(void *arg, struct bytes key, struct bytes value)
{
	struct scrub *c = arg;
	enum vs_err err;

	(void)value;
	if (key.len != 13)
		return VS_OK;
	if (key_id(key) > c->last_index)
		return VS_ERR_END;
	err = key_id(key) > c->position ? reach(c, CHUNKS, key_id(key)) : VS_OK;
	return err ? err
		   : scrub_chunk(c, key_id(key), get_be32((const uint8_t *)key.p + 9), c->buf);
}

static enum vs_err scrub_chunks(struct scrub *c)
{
	struct key prefix, first;
	enum vs_err err;

	c->buf = malloc(STORE_CHUNK_MAX);
	if (!c->buf)
		return VS_ERR_NOMEM;
	key_kind(&prefix, KEY_CHUNK);
	key_chunk(&first, c->position, 0);
	err = store_walk(c->s, NULL, &prefix, &first, each_chunk, c);
	free(c->buf);
	if (err != VS_ERR_CORRUPT_PAGE)
		return err;
	note_other(c, "index of the chunks after", c->position, 0, err);
	return VS_OK;
}

static enum vs_err run(struct scrub *c, struct store_scrub_result *out)
{
	struct store *s = c->s;
	struct chunk_id damaged[STORE_DAMAGED_MAX];
	struct store_stats st;
	enum vs_err err;

	if (c->phase == NONE)
		integrity_begin_scrub(s);
	store_stats(s, &st);
	c->done = c->r.bytes;
	c->total = st.live_bytes + st.tree.used_pages * TREE_PAGE;
	c->last_index = st.applied_index;
	err = c->phase <= PAGES ? scrub_pages(c) : VS_OK;
	if (!err)
		err = scrub_segments(c);
	if (!err)
		err = scrub_chunks(c);
	if (err)
		return err;
	c->r.repaired = integrity_total(s, INTEGRITY_REPAIRED_CHUNK) - st.repaired_chunks;
	c->r.finished_real_ns = store_now_ns(s);
	(void)store_damaged_chunks(s, damaged); /* forgets the deleted ones */
	integrity_finish_scrub(s, &c->r);
	err = checkpoint_record_scrub(s, figures(&c->r));
	*out = c->r;
	return err;
}

enum vs_err store_scrub(struct store *s, const struct vs_progress *p,
			struct store_scrub_result *out)
{
	struct scrub c = {.s = s, .p = p};

	return run(&c, out);
}

bool store_scrub_interrupted(struct store *s)
{
	return integrity_scrub_cursor(s).phase != NONE;
}

enum vs_err store_scrub_resume(struct store *s, const struct vs_progress *p,
			       struct store_scrub_result *out)
{
	const struct superblock_cursor at = integrity_scrub_cursor(s);
	struct scrub c = {.s = s, .p = p, .phase = at.phase, .position = at.position};

	c.r = (struct store_scrub_result){.pages = at.found.pages,
					  .records = at.found.records,
					  .chunks = at.found.chunks,
					  .bytes = at.found.bytes,
					  .errors = at.found.errors};
	if (c.r.errors)
		snprintf(c.r.first_error, sizeof c.r.first_error,
			 "found before the scrub was interrupted; run it again for the location");
	return run(&c, out);
}
