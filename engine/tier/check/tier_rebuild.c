/*
 * Rebuilding the tier's records in a salvaged store, from the packs in the bucket.
 *
 * A pack's trailer lists its chunks and their checksums.  In a pack without one, the chunks are
 * found by the checksums in the tree.  The bucket may also have packs of failed uploads, and of a
 * copy of the store whose chunks have the same ids and other data.  So a pack is adopted only if
 * at least one of its chunks matches the tree and none contradicts it.
 */
#include "engine/tier/pack/pack_trailer.h"
#include "engine/tier/tier_int.h"

#include <stdlib.h>

#define MISSES_MAX 2u /* chunks in a row that a search of the whole pack does not find */

struct rebuild {
	struct tier *t;
	struct tier_state st;
	struct tier_rebuild_result *result;
	struct pack pack, other;
	const uint8_t *tables[PACK_CHUNKS]; /* of pack, if it is described */
	bool described;
	bool all_encrypted; /* every pack in use was, before the damage */
	uint32_t len;       /* of its object */
	uint32_t misses;
	enum vs_err err;
	uint8_t tail[PACK_TRAILER_MAX];
	uint8_t data[PACK_BYTES];
};

static uint64_t later(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

/* Commit txn, and make next the state. */
static enum vs_err commit(struct rebuild *r, struct txn *txn, const struct tier_state *next)
{
	enum vs_err err = tier_commit(r->t, txn, &r->st, next);

	if (!err)
		r->st = *next;
	return err;
}

/* Salvage gives a chunk whose record was lost one without a place and with zeros as checksums. */
static bool is_placeholder(const struct chunk_record *c)
{
	for (uint32_t i = 0; i < 4 * checksum_blocks(c->len); i++)
		if (c->table[i])
			return false;
	return !c->place.segment;
}

/* --- what is left of the index --- */

static enum vs_err drop_block(struct rebuild *r, const struct pack_range *block)
{
	struct txn txn;

	txn_init(&txn);
	pack_txn_drop_block(&txn, block);
	return tier_commit(r->t, &txn, &r->st, NULL);
}

/* Drop the blocks of packs that have lost others, and count the whole packs. */
static enum vs_err recount(struct rebuild *r)
{
	struct tier_state next = r->st;
	struct chunk_id at = {0, 0};
	struct pack_range block;
	struct txn txn;
	enum vs_err err;

	next.packs = next.bytes = next.stored_bytes = 0;
	memset(next.key, 0, sizeof next.key);
	next.key[0].id = r->st.key[0].id;
	while (!(err = pack_range_from(r->t->store, NULL, at, PACK_BYTES, &block))) {
		err = pack_from(r->t->store, at, &r->other);
		if (err == VS_ERR_COND || err == VS_ERR_CORRUPT_VALUE) {
			err = drop_block(r, &block);
		} else if (!err) {
			at = pack_end(&r->other);
			tier_state_count(&next, &r->other);
			next.epoch = later(next.epoch, r->other.id.epoch);
		}
		if (err)
			return err;
	}
	if (err != VS_ERR_NOENT)
		return err;
	if (chunk_id_cmp(at, next.next) > 0)
		next.next = at;
	txn_init(&txn);
	return commit(r, &txn, &next);
}

/* --- what a pack holds --- */

static bool is_at(const struct rebuild *r, const struct chunk_record *c, uint32_t off)
{
	return chunk_matches(r->data + off, c->len, c->table);
}

/* Chunks that were deleted since the upload get one entry, with an id that no chunk has. */
static enum vs_err search_chunk(void *arg, struct chunk_id id, const struct chunk_record *c)
{
	struct rebuild *r = arg;
	struct pack *p = &r->pack;
	uint32_t off = p->bytes;

	if (p->bytes == r->len || r->misses == MISSES_MAX || p->count == PACK_CHUNKS ||
	    !store_tier_find(r->t->store, NULL, id))
		return VS_ERR_END;
	if (is_placeholder(c))
		return VS_OK;
	if (!p->count && chunk_id_cmp(id, p->id.first))
		off++;
	while (off + c->len <= r->len && !is_at(r, c, off))
		off++;
	if (off + c->len > r->len || p->count + (off > p->bytes) == PACK_CHUNKS) {
		r->misses++;
		return VS_OK;
	}
	if (off > p->bytes) {
		p->entry[p->count] =
			(struct pack_entry){p->count ? pack_end(p) : p->id.first, off - p->bytes};
		p->count++;
	}
	p->entry[p->count++] = (struct pack_entry){id, c->len};
	p->bytes = off + c->len;
	r->misses = 0;
	return VS_OK;
}

static enum vs_err search(struct rebuild *r, const struct pack_id *id)
{
	enum vs_err err =
		r->len <= PACK_BYTES ? bucket_get(r->t, id, 0, r->data, r->len) : VS_ERR_NOENT;

	r->pack.id = *id;
	r->pack.layout.form = PACK_PLAIN;
	r->pack.count = r->pack.bytes = r->misses = 0;
	return err ? err : tier_walk_chunks(r->t, id->first, search_chunk, r);
}

static enum vs_err read_trailer(struct rebuild *r, const struct pack_id *id)
{
	uint32_t len = r->len < PACK_TRAILER_MAX ? r->len : PACK_TRAILER_MAX;
	enum vs_err err = bucket_get(r->t, id, r->len - len, r->tail, len);
	struct pack *p = &r->pack;

	if (err)
		return err;
	err = pack_trailer_parse(r->st.id, id, r->t->config.keys,
				 (struct pack_tail){r->tail, len, r->len}, p, r->tables);
	/* All keys in use are known, so this is garbage, or the pack of a copy, or a forgery. */
	if (err == VS_ERR_NO_KEY || (!err && r->all_encrypted && !pack_key_id(&p->layout)))
		return VS_ERR_NOENT;
	r->described = !err;
	/* The log has lost these entries, and new chunks will get their ids. */
	while (!err && p->count && p->entry[p->count - 1].id.index > store_last_index(r->t->store))
		p->bytes -= p->entry[--p->count].len;
	return err == VS_ERR_NEWER_FORMAT || err == VS_ERR_NOMEM ? err : VS_OK;
}

/* Whether the trailer agrees with the tree.  VS_ERR_NOENT: it does not, or nothing shows it. */
static enum vs_err compare(struct rebuild *r)
{
	bool matched = false;

	for (uint32_t i = 0; i < r->pack.count; i++) {
		const struct pack_entry *e = &r->pack.entry[i];
		uint8_t value[CHUNK_VALUE_MAX];
		struct chunk_record c;
		enum vs_err err =
			store_chunk_get(r->t->store, e->id.index, e->id.data_off, value, &c);

		if (err && err != VS_ERR_NOENT)
			return err;
		if (err || is_placeholder(&c))
			continue;
		if (c.len != e->len ||
		    memcmp(c.table, r->tables[i], 4 * (size_t)checksum_blocks(c.len)) != 0)
			return VS_ERR_NOENT;
		matched = true;
	}
	return matched ? VS_OK : VS_ERR_NOENT;
}

/* --- changing the store --- */

static enum vs_err replace_record(struct store *s, const struct key *k, struct bytes value)
{
	return store_load(s, key_bytes(k), &value, true);
}

static enum vs_err restore_checksums(struct rebuild *r)
{
	for (uint32_t i = 0; r->described && i < r->pack.count; i++) {
		const struct pack_entry *e = &r->pack.entry[i];
		size_t table_len = 4 * (size_t)checksum_blocks(e->len);
		uint8_t value[CHUNK_VALUE_MAX];
		struct chunk_record c;
		struct key k;
		enum vs_err err =
			store_chunk_get(r->t->store, e->id.index, e->id.data_off, value, &c);

		if (err && err != VS_ERR_NOENT)
			return err;
		if (err || !is_placeholder(&c) || e->len > STORE_CHUNK_MAX)
			continue;
		put_le32(value + CHUNK_LOCAL, e->len);
		memcpy(value + CHUNK_FIXED, r->tables[i], table_len);
		key_chunk(&k, e->id.index, e->id.data_off);
		err = replace_record(r->t->store, &k, bytes_of(value, CHUNK_FIXED + table_len));
		if (err)
			return err;
		r->result->chunks++;
	}
	return VS_OK;
}

/* Retire the recorded packs in the range of r->pack that are gone.  VS_ERR_EXIST: one is not. */
static enum vs_err clear_range(struct rebuild *r)
{
	for (;;) {
		struct tier_state next = r->st;
		struct txn txn;
		uint8_t byte;
		enum vs_err err = pack_from(r->t->store, r->pack.id.first, &r->other);

		if (err || chunk_id_cmp(r->other.id.first, pack_end(&r->pack)) >= 0)
			return err == VS_ERR_NOENT ? VS_OK : err;
		err = bucket_get(r->t, &r->other.id, 0, &byte, 1);
		if (err != VS_ERR_NOENT)
			return err ? err : VS_ERR_EXIST;
		txn_init(&txn);
		pack_txn_retire(&txn, &r->other, tier_now_ns(r->t), &next);
		err = commit(r, &txn, &next);
		if (err)
			return err;
	}
}

/* Packs in the index cannot overlap, so what only this one has goes to the local disk. */
static enum vs_err download_rest(struct rebuild *r)
{
	const struct pack *p = &r->pack;
	bool loaded = !r->described;
	enum vs_err err = VS_OK;

	for (uint32_t i = 0, off = 0; !err && i < p->count; off += p->entry[i++].len) {
		const struct pack_entry *e = &p->entry[i];

		if (!store_tier_find(r->t->store, NULL, e->id))
			continue;
		if (!loaded)
			err = tier_read_pack(r->t, &p->id, &p->layout, 0, r->data, p->bytes);
		loaded = true;
		if (!err)
			err = store_cache_chunk(r->t->store, e->id,
						bytes_of(r->data + off, e->len));
		if (err == VS_ERR_NOENT || err == VS_ERR_CORRUPT_CHUNK)
			err = VS_OK;
	}
	return err;
}

static enum vs_err adopt(struct rebuild *r)
{
	enum vs_err err = clear_range(r);
	struct tier_state next = r->st;
	struct txn txn;

	if (err)
		return err == VS_ERR_EXIST ? download_rest(r) : err;
	txn_init(&txn);
	pack_txn_add(&txn, &r->pack, &next);
	next.epoch = later(next.epoch, r->pack.id.epoch);
	if (chunk_id_cmp(next.next, pack_end(&r->pack)) < 0)
		next.next = pack_end(&r->pack);
	r->result->packs++;
	return commit(r, &txn, &next);
}

/* VS_ERR_NOENT: the pack is of no use. */
static enum vs_err examine(struct rebuild *r, const struct pack_id *id)
{
	struct key_pair pair;
	struct key dead;
	enum vs_err err;

	pack_dead_key(&dead, id);
	err = store_find(r->t->store, NULL, &dead, &pair);
	if (err != VS_ERR_NOENT)
		return err;
	err = pack_is_recorded(r->t->store, id);
	if (!err && r->result->placeholders) {
		err = read_trailer(r, id);
		return err ? err : restore_checksums(r);
	}
	if (err != VS_ERR_NOENT)
		return err;
	err = read_trailer(r, id);
	if (!err)
		err = r->described ? compare(r) : search(r, id);
	if (!err)
		err = restore_checksums(r);
	return err || !r->pack.count ? err : adopt(r);
}

static void see_pack(void *arg, const char *name, uint64_t len)
{
	struct rebuild *r = arg;
	struct pack_id id;

	if (r->err || !pack_name_parse(r->st.id, name, &id) || !len ||
	    len > PACK_BYTES + PACK_OVERHEAD_MAX)
		return;
	r->len = (uint32_t)len;
	r->err = examine(r, &id);
	if (r->err == VS_ERR_NOENT)
		r->err = VS_OK;
}

static enum vs_err count_losses(void *arg, struct chunk_id id, const struct chunk_record *c)
{
	struct rebuild *r = arg;

	r->result->placeholders += is_placeholder(c);
	r->result->unindexed += tier_is_unindexed(r->t, id, c);
	return VS_OK;
}

static enum vs_err survey(struct rebuild *r)
{
	r->result->placeholders = r->result->unindexed = 0;
	return tier_walk_chunks(r->t, (struct chunk_id){0, 0}, count_losses, r);
}

static enum vs_err rebuild(struct rebuild *r, struct env *original, bool damaged)
{
	struct objstore_listing listing = {.each = see_pack, .arg = r};
	struct tier_state next;
	struct txn txn;
	uint64_t newest = 0;
	bool changed;
	enum vs_err err = tier_state_get(r->t->store, NULL, &r->st);

	next = r->st;
	if (!err && damaged && next.mode == TIER_NONE) {
		err = tier_address_load(original, &next);
		r->result->address = !err;
		if (err ==
		    VS_ERR_CORRUPT_VALUE) /* as if it were missing: what is local is still saved */
			err = VS_ERR_NOENT;
	}
	if (err || next.mode == TIER_NONE)
		return err == VS_ERR_NOENT ? VS_OK : err;
	err = tier_require_keys(&next, r->t->config.keys, NULL);
	if (!err)
		err = tier_number_or_zero(r->t->store, TIER_NEWEST, 0, &newest);
	if (err)
		return err;
	r->all_encrypted = r->st.key[0].id && !tier_stale_packs(&r->st);
	next.epoch = later(next.epoch, newest);
	/* The damaged store still needs the packs, in case this repair has to be repeated. */
	txn_init(&txn);
	tier_txn_copy(&txn, &next);
	err = commit(r, &txn, &next);
	r->result->tier = true;
	if (!err)
		err = recount(r);
	if (err || r->st.mode == TIER_DETACHED)
		return err;
	err = survey(r);
	if (err || !(damaged || r->result->placeholders || r->result->unindexed))
		return err;
	err = tier_probe(r->t, &r->st, &changed);
	for (bool first = true; !err && !r->err && (first || *listing.token); first = false)
		err = bucket_list(r->t, "packs", &listing);
	if (!err)
		err = r->err;
	return err ? err : survey(r);
}

enum vs_err tier_rebuild(struct tier *t, struct env *original, bool damaged,
			 struct tier_rebuild_result *out)
{
	struct rebuild *r = calloc(1, sizeof *r);
	enum vs_err err;

	vs_assert(!t->threads && !t->store->replog);
	*out = (struct tier_rebuild_result){.tier = false};
	if (!r)
		return VS_ERR_NOMEM;
	r->t = t;
	r->result = out;
	err = rebuild(r, original, damaged);
	free(r);
	return err;
}
