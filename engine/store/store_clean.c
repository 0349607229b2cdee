/*
 * Cleaning: copy the live chunks of a segment that is mostly garbage into the
 * value segment, then let the segment go.
 *
 * Order, and what it survives: copies are written and synced before any place
 * in the tree names them (F83); the old segment stays until a checkpoint that
 * names only the copies is durable (F81: checkpoint step 5), so a crash in
 * between finds the old places and the old bytes.  Only segments below the
 * checkpoint are cleaned, so truncation of the log never meets the cleaner
 * (F78-F80), and the log module alone changes files (F79).
 *
 * A chunk that was deleted or moved while it was copied is noticed when the
 * place is switched: the copy is garbage then.  Until then nothing counts as live
 * in the value segments, so s->copying keeps checkpoints from freeing them.
 */
#include "engine/store/store_int.h"

#include "engine/base/assert.h"

#include <stdlib.h>

#define SWITCH_BATCH 1024u                            /* places changed per hold of the lock */
#define COPY_HEAD (LOG_RECORD_HEADER + 12u + 4u + 7u) /* meta, first checksum, padding */

/* From this many segments on, a scan of the table is reused for a time in proportion to its cost.
 */
#define REUSE_SEGMENTS 1024u
#define REUSE_NS_PER_SEGMENT 20000u

struct moved {
	uint64_t index;
	uint32_t data_off, len;
	struct log_place from, to; /* len 0: it stays; to.segment 0: it is evicted */
};

struct victim {
	uint64_t id;
	struct moved *chunks;
	uint32_t count, cap;
};

/* A chunk was written at off of this segment. */
static enum vs_err victim_add(struct victim *v, uint64_t index, uint32_t data_off, uint32_t off)
{
	if (v->count == v->cap) {
		uint32_t cap = v->cap ? v->cap * 2 : 256;
		struct moved *p = realloc(v->chunks, cap * sizeof *p);

		if (!p)
			return VS_ERR_NOMEM;
		v->chunks = p;
		v->cap = cap;
	}
	v->chunks[v->count++] =
		(struct moved){.index = index, .data_off = data_off, .from = {v->id, off}};
	return VS_OK;
}

/* Note which chunks a record brought; whether they still live here is asked later. */
static enum vs_err collect(void *arg, const struct log_record *rec)
{
	const uint8_t *meta = rec->meta.p;
	enum vs_err err = VS_OK;
	struct txn_reader r;
	struct txn_item it;

	if (rec->type == LOG_VALUE && rec->meta.len == 12)
		return victim_add(arg, get_le64(meta), get_le32(meta + 8), rec->data.off);
	if (rec->type != LOG_TXN || !rec->data_len || txn_reader_init(&r, rec->meta))
		return VS_OK;
	while (!err && txn_reader_next(&r, &it) == VS_OK)
		if (it.kind == TXN_CHUNK)
			err = victim_add(arg, rec->index, it.data_off, rec->data.off + it.data_off);
	return err;
}

static bool same_place(struct log_place a, struct log_place b)
{
	return a.segment == b.segment && a.off == b.off;
}

/* From here to copying_end only this thread moves chunks. */
static void copying_begin(struct store *s) TSA(acquire_capability(s->copy_mutex))
{
	mutex_lock(&s->copy_mutex);
	rwlock_wrlock(&s->lock);
	s->copying = log_value_floor(s->log);
	rwlock_unlock(&s->lock);
}

static void copying_end(struct store *s) TSA(release_capability(s->copy_mutex))
{
	rwlock_wrlock(&s->lock);
	s->copying = 0;
	rwlock_unlock(&s->lock);
	mutex_unlock(&s->copy_mutex);
}

enum vs_err store_chunk_get(struct store *s, uint64_t index, uint32_t data_off,
			    uint8_t value[CHUNK_VALUE_MAX], struct chunk_record *out)
{
	struct key k;
	size_t len;
	enum vs_err err;

	key_chunk(&k, index, data_off);
	err = store_get(s, &k, value, CHUNK_VALUE_MAX, &len);
	return err ? err : chunk_decode(bytes_of(value, len), out);
}

enum vs_err store_chunk_verify(struct store *s, uint64_t index, const struct chunk_record *c,
			       uint8_t *buf)
{
	enum vs_err err = log_read(s->log, index, c->place, 0, buf, c->len);

	return err || chunk_matches(buf, c->len, c->table) ? err : VS_ERR_CORRUPT_CHUNK;
}

/* Write a copy of a chunk whose data is in buf, verified. */
static enum vs_err append_copy(struct store *s, struct moved *m, const struct chunk_record *c,
			       const uint8_t *buf)
{
	uint8_t meta[12];
	enum vs_err err;

	put_le64(meta, m->index);
	put_le32(meta + 8, m->data_off);
	err = log_value_append(s->log, bytes_of(meta, sizeof meta), buf, c->len, c->table, &m->to);
	if (err == VS_ERR_NOSPC) {
		/* the spares are used up, which need not mean the disk is; one more is enough */
		err = log_prepare(s->log);
		if (!err || err == VS_ERR_NOSPC)
			err = log_value_append(s->log, bytes_of(meta, sizeof meta), buf, c->len,
					       c->table, &m->to);
	}
	m->len = err ? 0 : c->len;
	return err;
}

/* Copy one chunk if it still lives at m->from. */
static enum vs_err move_chunk(struct store *s, struct moved *m, uint8_t *buf, uint64_t *bytes)
{
	uint8_t value[CHUNK_VALUE_MAX];
	struct chunk_record c;
	enum vs_err err = store_chunk_get(s, m->index, m->data_off, value, &c);

	if (err || !same_place(c.place, m->from))
		return err == VS_ERR_NOENT ? VS_OK : err;
	err = store_chunk_verify(s, m->index, &c, buf);
	if (err)
		return err;
	err = append_copy(s, m, &c, buf);
	*bytes += err ? 0 : c.len;
	return err;
}

/* Point the tree at the copies; under one hold of the lock from *i on. */
static enum vs_err switch_run(struct store *s, const struct victim *v, uint32_t *i,
			      struct tree_ref *miss) REQUIRES(s->lock)
{
	for (uint32_t n = 0; *i < v->count && n < SWITCH_BATCH; n++, ++*i) {
		const struct moved *m = &v->chunks[*i];
		struct key k;
		size_t len;
		uint8_t *p;
		enum vs_err err;

		if (!m->len)
			continue;
		key_chunk(&k, m->index, m->data_off);
		err = tree_touch(s->tree, key_bytes(&k), miss);
		if (!err)
			err = tree_reserve(s->tree, 1, 0);
		if (err)
			return err;
		p = tree_edit(s->tree, key_bytes(&k), &len);
		if (!p || get_le64(p) != v->id)
			continue;
		put_le64(p, m->to.segment);
		put_le32(p + 8, m->to.off);
		store_count_place(s, v->id, -(int64_t)m->len);
		store_count_place(s, m->to.segment, m->len);
		atomic_fetch_add(&s->releases, !m->to.segment);
	}
	return VS_OK;
}

static enum vs_err switch_places(struct store *s, const struct victim *v)
{
	uint32_t i = 0;
	bool relieved = true;

	while (i < v->count) {
		struct tree_ref miss = {0, 0};
		enum vs_err err;

		rwlock_wrlock(&s->lock);
		err = switch_run(s, v, &i, &miss);
		rwlock_unlock(&s->lock);
		if (err)
			err = store_help(s, err, miss, &relieved);
		if (err)
			return err;
	}
	return VS_OK;
}

enum vs_err store_chunk_mend(struct store *s, uint64_t index, uint32_t data_off,
			     struct log_place bad)
{
	uint8_t value[CHUNK_VALUE_MAX], *buf;
	struct moved m = {.index = index, .data_off = data_off};
	struct victim v = {.id = bad.segment, .chunks = &m, .count = 1};
	struct chunk_record c = {.len = 0};
	enum vs_err err =
		s->fetch || s->tier ? store_chunk_get(s, index, data_off, value, &c) : VS_ERR_NOENT;

	/* somebody else has seen to it */
	if (err || !same_place(c.place, bad))
		return err;
	buf = malloc(c.len);
	if (!buf)
		return VS_ERR_NOMEM;
	err = s->fetch ? s->fetch(s->fetch_arg, index, data_off, buf, c.len) : VS_ERR_NOENT;
	if (!err && !chunk_matches(buf, c.len, c.table))
		err = VS_ERR_CORRUPT_CHUNK;
	if (err && bad.segment && s->tier)
		err = store_tier_read(
			s, &(struct chunk_request){
				   NULL, {index, data_off}, 0, c.len, c.table, buf, false});
	copying_begin(s);
	if (!err)
		err = append_copy(s, &m, &c, buf);
	if (!err)
		err = log_value_sync(s->log);
	if (!err)
		err = switch_places(s, &v);
	copying_end(s);
	free(buf);
	return err;
}

/* No sync is needed: the checkpoint that makes the new place durable syncs the copy first. */
enum vs_err store_cache_chunk(struct store *s, struct chunk_id id, struct bytes data)
{
	uint8_t value[CHUNK_VALUE_MAX];
	struct moved m = {.index = id.index, .data_off = id.data_off};
	struct chunk_record c;
	enum vs_err err = store_chunk_get(s, id.index, id.data_off, value, &c);

	if (err || c.place.segment)
		return err;
	if (data.len != c.len || !chunk_matches(data.p, c.len, c.table))
		return VS_ERR_CORRUPT_CHUNK;
	copying_begin(s);
	err = append_copy(s, &m, &c, data.p);
	if (!err)
		err = switch_places(s, &(struct victim){.chunks = &m, .count = 1});
	copying_end(s);
	return store_judge(s, err);
}

/* segment 0: wherever the chunk is. */
static enum vs_err evict_from(struct store *s, struct chunk_id id, uint64_t segment,
			      uint64_t *bytes)
{
	uint8_t value[CHUNK_VALUE_MAX];
	struct moved m = {.index = id.index, .data_off = id.data_off};
	struct chunk_record c;
	enum vs_err err = store_chunk_get(s, id.index, id.data_off, value, &c);

	if (err || !c.place.segment || (segment && c.place.segment != segment) ||
	    !store_tier_has(s, NULL, id))
		return err == VS_ERR_NOENT ? VS_OK : err;
	m.len = c.len;
	*bytes += c.len;
	return switch_places(s, &(struct victim){.id = c.place.segment, .chunks = &m, .count = 1});
}

enum vs_err store_evict_chunk(struct store *s, struct chunk_id id, uint64_t *bytes)
{
	return evict_from(s, id, 0, bytes);
}

enum vs_err store_evict_segment(struct store *s, uint64_t segment, uint64_t *bytes)
{
	struct victim v = {.id = segment};
	uint32_t bad_off;
	enum vs_err err = log_walk(s->log, segment, collect, &v, &bad_off);

	for (uint32_t i = 0; i < v.count && !err; i++)
		err = evict_from(s, (struct chunk_id){v.chunks[i].index, v.chunks[i].data_off},
				 segment, bytes);
	free(v.chunks);
	return err;
}

static enum vs_err clean_segment(struct store *s, uint64_t id, uint64_t *moved)
{
	struct victim v = {.id = id};
	uint8_t *buf = malloc(s->chunk_bytes);
	uint32_t bad_off;
	bool full = false;
	enum vs_err err = buf ? VS_OK : VS_ERR_NOMEM;

	if (!err)
		err = log_walk(s->log, id, collect, &v, &bad_off);
	for (uint32_t i = 0; i < v.count && !err && !full; i++) {
		err = move_chunk(s, &v.chunks[i], buf, moved);
		full = err == VS_ERR_NOSPC;
		err = full ? VS_OK : err;
	}
	/* what was moved before the disk was full stays moved: the next attempt has less to do */
	if (!err)
		err = log_value_sync(s->log);
	if (!err)
		err = switch_places(s, &v);
	free(v.chunks);
	free(buf);
	return !err && full ? VS_ERR_NOSPC : err;
}

/* What the live chunks of a segment take elsewhere. */
static uint64_t needed(const struct log_segment *g)
{
	return g->live_bytes + (uint64_t)g->live_count * COPY_HEAD;
}

/* Whether cleaning a segment wins enough: at least an eighth when space is needed. */
static bool worth(const struct log_segment *g, bool force)
{
	if (g->spoilt)
		return !g->live_count;
	return needed(g) <= g->used_bytes / (force ? 8 : 2) * (force ? 7 : 1);
}

struct log_segment *store_segments(struct store *s, uint32_t *count)
{
	uint32_t cap = log_segments(s->log, NULL, 0), n;
	struct log_segment *segs = malloc((cap + 1) * sizeof *segs);

	n = segs ? log_segments(s->log, segs, cap) : 0;
	*count = n < cap ? n : cap;
	return segs;
}

struct store_reclaim store_reclaimable(struct store *s)
{
	uint64_t epoch = atomic_load(&s->ckpt_at_ns) + atomic_load(&s->releases),
		 now = store_mono_ns(s);
	struct log_segment *segs;
	struct store_reclaim r;
	struct store_pins pins;
	uint32_t n;

	rwlock_rdlock(&s->lock);
	r = s->reclaim;
	pins = s->pins;
	rwlock_unlock(&s->lock);
	if (r.epoch == epoch && now < r.expires_ns)
		return r;
	segs = store_segments(s, &n);
	r = (struct store_reclaim){.epoch = epoch,
				   .expires_ns = now + (uint64_t)n * REUSE_NS_PER_SEGMENT};
	for (uint32_t i = 0; i < n; i++) {
		if (segs[i].state == LOG_SEG_ACTIVE)
			continue;
		if (store_pins_hold(&pins, &segs[i]))
			r.pinned_bytes += segs[i].used_bytes - segs[i].live_bytes;
		else if (worth(&segs[i], true))
			r.cleanable_bytes += segs[i].used_bytes - needed(&segs[i]);
		else
			r.tail_bytes += s->segment_bytes - segs[i].used_bytes;
	}
	free(segs);
	r.cleanable_bytes -= r.cleanable_bytes % s->segment_bytes;
	if (n >= REUSE_SEGMENTS) {
		rwlock_wrlock(&s->lock);
		s->reclaim = r;
		rwlock_unlock(&s->lock);
	}
	return r;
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
		if (!g->live_count || !worth(g, force))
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

enum vs_err store_clean_step(struct store *s, bool force, uint64_t *cleaned, uint64_t *moved)
{
	enum vs_err err = VS_OK;
	uint64_t id;

	copying_begin(s);
	while ((id = choose(s, force))) {
		err = clean_segment(s, id, moved);
		if (vs_err_class(err) != VS_CLASS_DAMAGE && err != VS_ERR_IO_READ)
			break;
		/* damage keeps its segment; that is for reads and scrub to report */
		log_segment_spoilt(s->log, id);
		err = VS_OK;
	}
	copying_end(s);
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

enum vs_err store_clean_all(struct store *s, const struct vs_progress *p,
			    struct store_gc_result *out)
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

		if (g->state != LOG_SEG_ADOPTED || !g->live_count || !worth(g, true) ||
		    store_pins_hold(&pins, g))
			continue;
		copying_begin(s);
		err = clean_segment(s, g->id, &out->bytes_moved);
		copying_end(s);
		if (vs_err_class(err) == VS_CLASS_DAMAGE || err == VS_ERR_IO_READ ||
		    err == VS_ERR_STALE) {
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
