#include "consensus/replica/replica_capture.h"

#include "consensus/replica/replica_host.h"
#include "engine/base/array.h"
#include "engine/object/object_api.h"
#include "engine/store/store_tier.h"
#include "engine/store/store_trace.h"
#include "engine/tier/tier_readers.h"

#include <stdlib.h>

#define BATCH 256u
#define NO_PACK UINT32_MAX

struct piece {
	struct object_extent e;
	struct chunk_trace trace;
	uint32_t pack, pack_off; /* an index of capture.pack, or NO_PACK */
	bool holds_segment;
};

struct capture {
	struct replica *replica;
	struct budget *budget;
	struct keyspace *keys;
	uint64_t epoch;            /* of the store that has the holds */
	size_t bytes, taken_bytes; /* of the two arrays; those from the budget */
	struct piece *piece;
	struct tier_pack *pack;
	uint32_t count, pack_count;
	uint8_t *chunk; /* the last deleted one that was read */
	const struct piece *loaded;
};

static struct store *store_of(const struct capture *m)
{
	return replica_store(m->replica);
}

static struct tier *tier_of(const struct capture *m)
{
	return replica_tier(m->replica);
}

/* The request has memory already, so waiting could deadlock.  Half is left for others. */
static bool may_grow(struct capture *m, size_t bytes)
{
	struct budget *b = m->budget;

	m->bytes += bytes;
	if (m->bytes <= CAPTURE_BYTES)
		return true;
	if (!b)
		return false;
	m->taken_bytes += bytes;
	return atomic_fetch_add(&b->used_bytes, bytes) + bytes <= b->limit_bytes / 2;
}

static enum vs_err VS_MUST_USE list_pieces(struct capture *m, uint64_t content, uint64_t off,
					   uint64_t end)
{
	struct object_extent e[BATCH];
	uint32_t count;

	for (bool more = true; more && off < end; off = e[count - 1].end) {
		enum vs_err err =
			object_extents(m->keys, content, off, end, e, BATCH, &count, &more);

		if (err || !count)
			return err;
		if (!may_grow(m, count * sizeof *m->piece))
			return VS_ERR_TOOBIG;
		if (!array_resize((void *)&m->piece, m->count + count, sizeof *m->piece))
			return VS_ERR_NOMEM;
		for (uint32_t n = 0; n < count; n++)
			m->piece[m->count++] = (struct piece){.e = e[n], .pack = NO_PACK};
	}
	return VS_OK;
}

/* VS_ERR_NOENT: the chunk has no pack. */
static enum vs_err VS_MUST_USE hold_pack(struct capture *m, struct piece *p)
{
	struct tier_pack pack;
	const enum vs_err err =
		replica_has_tier(m->replica) && tier_of(m)
			? tier_find_pack(tier_of(m), (struct chunk_id){p->e.index, p->e.data_off},
					 &pack, &p->pack_off)
			: VS_ERR_NOENT;

	if (err)
		return err;
	if (!m->pack_count || m->pack[m->pack_count - 1].id.nonce != pack.id.nonce) {
		if (!may_grow(m, sizeof pack))
			return VS_ERR_TOOBIG;
		if (!array_resize((void *)&m->pack, m->pack_count + 1, sizeof pack))
			return VS_ERR_NOMEM;
		m->pack[m->pack_count++] = pack;
		tier_hold_pack(tier_of(m), &pack);
	}
	p->pack = m->pack_count - 1;
	return VS_OK;
}

/* A pack comes first, because a held segment cannot be evicted. */
static enum vs_err VS_MUST_USE hold_piece(struct capture *m, struct piece *p)
{
	enum vs_err err = store_trace_take(store_of(m), p->e.index, p->e.data_off, &p->trace);

	if (err || p->e.skip + (p->e.end - p->e.start) > p->trace.len)
		return err ? err : VS_ERR_CORRUPT_VALUE;
	err = hold_pack(m, p);
	if (err != VS_ERR_NOENT)
		return err;
	if (!p->trace.place.segment) /* reading it will report the loss */
		return VS_OK;
	p->holds_segment = store_trace_hold(store_of(m), &p->trace);
	return p->holds_segment ? VS_OK : VS_ERR_STALE;
}

/* Every change of a file's extents also changes its record. */
static enum vs_err VS_MUST_USE fill(struct capture *m, const struct capture_range *range)
{
	struct object_raw raw;
	struct object o = {0};
	enum vs_err err = list_pieces(m, range->content, range->off, range->off + range->len);

	if (!err)
		err = object_get(m->keys, range->id, &raw, &o);
	if (err || o.change != range->change)
		return err ? err : VS_ERR_STALE;
	if (o.flags & OBJECT_INLINE)
		return VS_ERR_NOTSUP;
	/* From the end, whose chunk the next append replaces. */
	for (uint32_t n = m->count; n && !err; n--)
		err = hold_piece(m, &m->piece[n - 1]);
	return err;
}

enum vs_err capture_take(struct replica *r, struct budget *budget,
			 const struct capture_range *range, struct capture **out)
{
	struct capture *m = malloc(sizeof *m);
	enum vs_err err;

	if (!m)
		return VS_ERR_NOMEM;
	*m = (struct capture){.replica = r, .budget = budget, .keys = replica_keyspace(r)};
	m->epoch = store_trace_epoch(store_of(m));
	err = fill(m, range);
	if (err)
		capture_free(m, true);
	else
		*out = m;
	return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
}

void capture_free(struct capture *m, bool has_store)
{
	if (!m)
		return;
	if (has_store && m->epoch == store_trace_epoch(store_of(m))) {
		for (uint32_t n = 0; n < m->count; n++)
			if (m->piece[n].holds_segment)
				store_trace_release(store_of(m), &m->piece[n].trace);
		for (uint32_t n = 0; n < m->pack_count; n++)
			tier_release_pack(tier_of(m), &m->pack[n]);
	}
	if (m->taken_bytes)
		budget_release(m->budget, m->taken_bytes);
	free(m->chunk);
	free(m->pack);
	free(m->piece);
	free(m);
}

/* VS_ERR_NODATA: it is evicted. */
static enum vs_err require_local(void *replica, struct bytes key, struct bytes value)
{
	struct object_extent e;
	const enum vs_err err = object_extent_decode(key, value, &e);

	return err || !replica_chunk_is_evicted(replica, e.index, e.data_off) ? err : VS_ERR_NODATA;
}

bool capture_needs_tier(struct replica *r, uint64_t content)
{
	return replica_has_tier(r) &&
	       keyspace_walk_id(replica_keyspace(r), KEY_EXTENT, content, require_local, r);
}

/* The first piece that ends after off. */
static uint32_t find_piece(const struct capture *m, uint64_t off)
{
	uint32_t low = 0, high = m->count;

	while (low < high) {
		const uint32_t middle = (low + high) / 2;

		if (m->piece[middle].e.end > off)
			high = middle;
		else
			low = middle + 1;
	}
	return low;
}

static enum vs_err VS_MUST_USE load_deleted(struct capture *m, const struct piece *p)
{
	enum vs_err err;

	m->loaded = NULL;
	free(m->chunk);
	m->chunk = malloc(p->trace.len);
	err = m->chunk ? store_trace_read(store_of(m), &p->trace, m->chunk) : VS_ERR_NOMEM;
	if (err && m->chunk && p->pack != NO_PACK) {
		err = tier_read_held(tier_of(m), &m->pack[p->pack], p->pack_off, m->chunk,
				     p->trace.len);
		if (!err && !store_trace_matches(&p->trace, m->chunk))
			err = VS_ERR_CORRUPT_CHUNK;
	}
	if (!err)
		m->loaded = p;
	return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
}

static enum vs_err VS_MUST_USE read_piece(struct capture *m, const struct piece *p, uint64_t off,
					  uint8_t *buf, size_t len)
{
	if (m->loaded != p) {
		enum vs_err err = object_read_extent(m->keys, &p->e, off, buf, len);

		if (err != VS_ERR_NOENT || (err = load_deleted(m, p)))
			return err;
	}
	memcpy(buf, m->chunk + p->e.skip + (off - p->e.start), len);
	return VS_OK;
}

enum vs_err capture_read(struct capture *m, uint64_t off, uint8_t *buf, size_t len)
{
	const uint64_t end = off + len;
	uint64_t at = off;

	for (uint32_t n = find_piece(m, off); n < m->count && m->piece[n].e.start < end; n++) {
		const struct piece *p = &m->piece[n];
		const uint64_t from = p->e.start > at ? p->e.start : at;
		enum vs_err err;

		memset(buf + (at - off), 0, (size_t)(from - at));
		at = p->e.end < end ? p->e.end : end;
		err = read_piece(m, p, from, buf + (from - off), (size_t)(at - from));
		if (err)
			return err;
	}
	memset(buf + (at - off), 0, (size_t)(end - at));
	return VS_OK;
}
