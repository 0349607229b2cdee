#include "consensus/service/kv_guard.h"

#include "engine/base/checksum.h"

#define PROBES 3u /* each takes its own bits of one hash */

static void filter_add(struct kv_guard *g, uint64_t index)
{
	uint64_t hash = checksum_xxh3(&index, sizeof index);

	for (uint32_t i = 0; i < PROBES; i++, hash /= KV_GUARD_BITS)
		g->filter[hash % KV_GUARD_BITS / 8] |= (uint8_t)(1u << hash % 8);
}

static bool filter_has(const struct kv_guard *g, uint64_t index)
{
	uint64_t hash = checksum_xxh3(&index, sizeof index);

	for (uint32_t i = 0; i < PROBES; i++, hash /= KV_GUARD_BITS)
		if (!(g->filter[hash % KV_GUARD_BITS / 8] & 1u << hash % 8))
			return false;
	return true;
}

void kv_guard_applied(struct kv_guard *g, uint64_t index, struct bytes meta)
{
	struct txn_reader r;
	struct txn_item it;
	enum vs_err err = txn_reader_init(&r, meta);

	while (!err && !(err = txn_reader_next(&r, &it)))
		if (it.kind == TXN_PUT_SELF && it.key.len && *(const uint8_t *)it.key.p == KEY_KV)
			filter_add(g, index);
	g->applied = index;
}

struct search {
	struct kv_guard *guard;
	struct chunk_id id;
};

static enum vs_err visit(void *arg, struct bytes key, struct bytes value)
{
	const struct search *q = arg;
	struct chunk_id id;

	if (!key_references(key, value, &id))
		return VS_OK;
	filter_add(q->guard, id.index);
	return id.index == q->id.index && id.data_off == q->id.data_off ? VS_ERR_ACCES : VS_OK;
}

enum vs_err kv_guard_check(struct kv_guard *g, struct store *s, struct chunk_id id)
{
	struct search q = {g, id};
	uint64_t last = g->searched;
	enum vs_err err;

	if (last && (id.index <= last || id.index <= g->applied) && !filter_has(g, id.index))
		return VS_OK;
	last = store_last_index(s);
	err = keyspace_walk_kind(store_keyspace(s), KEY_KV, visit, &q);
	if (!err)
		g->searched = last;
	return err;
}
