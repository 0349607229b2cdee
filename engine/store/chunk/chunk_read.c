#include "engine/store/chunk/chunk_read.h"

#include "engine/log/log_value.h"
#include "engine/store/chunk/mover.h"
#include "engine/store/read/paging.h"
#include "engine/store/read/read.h"
#include "engine/store/state/checkpoint.h"
#include "engine/store/state/integrity.h"
#include "engine/store/store_tier.h"

#include <stdlib.h>

struct chunk_reader {
	store_fetch_fn fetch; /* NULL: there are no other replicas */
	void *fetch_arg;
};

struct chunk_reader *chunk_reader_new(void)
{
	return calloc(1, sizeof(struct chunk_reader));
}

void store_set_fetch(struct store *s, store_fetch_fn fn, void *arg)
{
	s->chunk_reader->fetch = fn;
	s->chunk_reader->fetch_arg = arg;
}

enum vs_err store_chunk_repair(struct store *s, uint64_t index, uint32_t data_off,
			       struct log_place bad)
{
	const struct chunk_reader *reader = s->chunk_reader;
	uint8_t value[CHUNK_VALUE_MAX], *buf;
	struct chunk_move m = {.index = index, .data_off = data_off};
	struct move_batch batch = {.segment = bad.segment, .chunks = &m, .count = 1};
	struct chunk_record c = {.len = 0};
	enum vs_err err = reader->fetch || store_tier_attached(s)
				  ? store_chunk_get(s, index, data_off, value, &c)
				  : VS_ERR_NOENT;

	/* Another thread may have repaired it. */
	if (err || !chunk_is_at(&c, bad))
		return err;
	buf = malloc(c.len);
	if (!buf)
		return VS_ERR_NOMEM;
	err = reader->fetch ? reader->fetch(reader->fetch_arg, index, data_off, buf, c.len)
			    : VS_ERR_NOENT;
	if (!err && !chunk_matches(buf, c.len, c.table))
		err = VS_ERR_CORRUPT_CHUNK;
	if (err && bad.segment && store_tier_attached(s))
		err = store_tier_read(
			s, &(struct chunk_request){
				   NULL, {index, data_off}, 0, c.len, c.table, buf, false, 0});
	mover_begin(s);
	if (!err)
		err = mover_copy(s, &m, &c, buf);
	if (!err)
		err = log_value_sync(s->log);
	if (!err)
		err = mover_switch(s, &batch);
	mover_end(s);
	free(buf);
	if (!err)
		integrity_set_damaged(s, (struct chunk_id){index, data_off}, false);
	if (!err && bad.segment)
		checkpoint_request(s); /* the next start may need a record in the damaged block */
	return err;
}

struct chunk_slice {
	struct log_place place;
	uint32_t chunk_len;
	uint8_t table[CHUNK_VALUE_MAX];
};

/* Where the chunk stands and the checksums of the blocks of [off, off+len). */
static enum vs_err chunk_locate(struct store *s, const struct key *k, uint32_t off, uint32_t len,
				struct chunk_slice *out)
{
	for (;;) {
		struct chunk_record c = {.len = 0};
		struct tree_ref miss;
		struct bytes v;
		enum vs_err err;

		rwlock_rdlock(&s->lock);
		err = tree_get(s->tree, key_bytes(k), &v, &miss);
		if (!err)
			err = chunk_decode(v, &c);
		if (!err && (uint64_t)off + len > c.len)
			err = VS_ERR_CORRUPT_VALUE;
		if (!err) {
			out->place = c.place;
			out->chunk_len = c.len;
			memcpy(out->table, c.table + 4 * (off / CHECKSUM_BLOCK),
			       4u * checksum_blocks(len));
		}
		rwlock_unlock(&s->lock);
		if (err != VS_ERR_MISS)
			return err;
		err = paging_fault(s, miss);
		if (err)
			return err;
	}
}

/* The chunk is damaged where it is; VS_OK: another replica had it, read again, but only once. */
static enum vs_err damaged_chunk(struct store *s, uint64_t index, uint32_t data_off,
				 struct log_place bad, enum vs_err why, bool *fetched)
{
	if (!*fetched && store_chunk_repair(s, index, data_off, bad) == VS_OK) {
		integrity_count(s, INTEGRITY_REPAIRED_CHUNK);
		integrity_set_damaged(s, (struct chunk_id){index, data_off}, false);
		*fetched = true;
		return VS_OK;
	}
	if (bad.segment || !store_tier_has(s, NULL, (struct chunk_id){index, data_off})) {
		integrity_count(s, INTEGRITY_CORRUPT_CHUNK);
		integrity_set_damaged(s, (struct chunk_id){index, data_off}, true);
	}
	return why;
}

/* From the tier, or else from another replica.  VS_ERR_STALE: look for a local copy again. */
static enum vs_err read_evicted(struct store *s, const struct chunk_request *r, bool *fetched)
{
	enum vs_err err = store_tier_read(s, r);

	if (!err || err == VS_ERR_INTR)
		return err;
	*fetched = true;
	if (store_chunk_repair(s, r->id.index, r->id.data_off, (struct log_place){0, 0}))
		return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
	if (vs_err_class(err) == VS_CLASS_DAMAGE) /* not when the tier is only unreachable */
		integrity_count(s, INTEGRITY_REPAIRED_CHUNK);
	return VS_ERR_STALE;
}

/*
 * fetched: another replica was asked before, or must not be.  VS_ERR_RANGE: the range ends inside a
 * block, which cannot be verified in part.
 */
static enum vs_err read_blocks(struct store *s, uint64_t index, uint32_t data_off, uint32_t off,
			       void *buf, uint32_t len, bool fetched, uint32_t nonblock_ms)
{
	struct log_place tried = {UINT64_MAX, 0};
	struct chunk_slice c;
	struct key k;

	vs_assert(off % CHECKSUM_BLOCK == 0);
	key_chunk(&k, index, data_off);
	for (;;) {
		enum vs_err err = chunk_locate(s, &k, off, len, &c);

		if (err)
			return err;
		if (len % CHECKSUM_BLOCK && off + len != c.chunk_len)
			return VS_ERR_RANGE;
		if (!c.place.segment && !fetched) {
			const struct chunk_request r = {NULL, {index, data_off}, off,
							len,  c.table,           buf,
							true, nonblock_ms};

			err = read_evicted(s, &r, &fetched);
			if (err != VS_ERR_STALE)
				return err;
			continue;
		}
		store_tier_used(s, c.place.segment);
		/* the same place a second time: it did not move, it is damaged */
		if (c.place.segment == tried.segment && c.place.off == tried.off) {
			err = damaged_chunk(s, index, data_off, tried, VS_ERR_CORRUPT_CHUNK,
					    &fetched);
			if (err)
				return err;
			continue;
		}
		tried = c.place;
		err = log_read(s->log, index, c.place, off, buf, len);
		if (err == VS_OK && chunk_matches(buf, len, c.table))
			return VS_OK;
		if (err == VS_ERR_IO_READ)
			err = damaged_chunk(s, index, data_off, tried, err, &fetched);
		/* the cleaner may have moved it and its segment been used again */
		if (err && err != VS_ERR_STALE)
			return err;
	}
}

static enum vs_err chunk_read(struct store *s, uint64_t index, uint32_t data_off, uint32_t off,
			      void *buf, uint32_t len, bool fetched, uint32_t nonblock_ms)
{
	uint32_t chunk_len = 0, whole = checksum_blocks(len) * CHECKSUM_BLOCK;
	enum vs_err err = read_blocks(s, index, data_off, off, buf, len, fetched, nonblock_ms);
	uint8_t *blocks;

	if (err != VS_ERR_RANGE)
		return err;
	err = store_chunk_len(s, index, data_off, &chunk_len);
	if (err)
		return err;
	whole = whole < chunk_len - off ? whole : chunk_len - off;
	blocks = malloc(whole);
	if (!blocks)
		return VS_ERR_NOMEM;
	err = read_blocks(s, index, data_off, off, blocks, whole, fetched, nonblock_ms);
	if (!err)
		memcpy(buf, blocks, len);
	free(blocks);
	return err;
}

enum vs_err store_chunk_read(struct store *s, uint64_t index, uint32_t data_off, uint32_t off,
			     void *buf, uint32_t len)
{
	return chunk_read(s, index, data_off, off, buf, len, false, 0);
}

enum vs_err store_chunk_try_read(struct store *s, struct chunk_id id, uint32_t off, void *buf,
				 uint32_t len, uint32_t nonblock_ms)
{
	return chunk_read(s, id.index, id.data_off, off, buf, len, false, nonblock_ms);
}

enum vs_err store_chunk_read_own(struct store *s, uint64_t index, uint32_t data_off, uint32_t off,
				 void *buf, uint32_t len)
{
	return chunk_read(s, index, data_off, off, buf, len, true, 0);
}

enum vs_err store_chunk_read_replicas(struct store *s, struct chunk_id id, void *buf, uint32_t len)
{
	enum vs_err err = store_chunk_repair(s, id.index, id.data_off, (struct log_place){0, 0});

	return err ? err : store_chunk_read_own(s, id.index, id.data_off, 0, buf, len);
}

uint32_t store_damaged_chunks(struct store *s, struct chunk_id out[STORE_DAMAGED_MAX])
{
	uint32_t count = integrity_damaged(s, out), kept = 0, len;

	for (uint32_t i = 0; i < count; i++) {
		if (store_chunk_len(s, out[i].index, out[i].data_off, &len) == VS_ERR_NOENT)
			integrity_set_damaged(s, out[i], false);
		else
			out[kept++] = out[i];
	}
	return kept;
}

struct store_damage store_damage(struct store *s)
{
	struct chunk_id ids[STORE_DAMAGED_MAX];
	struct store_damage d = {.chunks = store_damaged_chunks(s, ids)};

	for (uint32_t i = 0; i < d.chunks; i++) {
		struct key k;

		key_chunk(&k, ids[i].index, ids[i].data_off);
		d.digest += checksum_xxh3(k.b, k.len);
	}
	d.unlisted = integrity_has(s, DAMAGE_UNLISTED);
	d.other = integrity_has(s, DAMAGE_OTHER);
	return d;
}
