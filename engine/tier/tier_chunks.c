/* Walking the chunks of the store, and counting their bytes. */
#include "engine/tier/tier_int.h"

#define FREE_MAX (UINT64_C(4) << 30)

#define RECOUNT_FACTOR 20u /* counting takes at most this fraction of the time */
#define RECOUNT_FREE_MS 20u

struct chunk_walk {
	tier_chunk_fn *each;
	void *arg;
};

static enum vs_err decode_chunk(void *arg, struct bytes key, struct bytes value)
{
	const struct chunk_walk *w = arg;
	struct chunk_record c;

	if (key.len != 13 || chunk_decode(value, &c))
		return VS_ERR_CORRUPT_VALUE;
	return w->each(w->arg, (struct chunk_id){key_id(key), get_be32(key_name(key).p)}, &c);
}

enum vs_err tier_walk_chunks(struct tier *t, struct chunk_id from, tier_chunk_fn *each, void *arg)
{
	struct chunk_walk w = {each, arg};
	struct key prefix, first;

	key_kind(&prefix, KEY_CHUNK);
	key_chunk(&first, from.index, from.data_off);
	return store_walk(t->store, NULL, &prefix, &first, decode_chunk, &w);
}

bool tier_is_unindexed(struct tier *t, struct chunk_id id, const struct chunk_record *c)
{
	return !c->place.segment && !store_tier_has(t->store, NULL, id);
}

static enum vs_err add_length(void *sum, struct chunk_id id, const struct chunk_record *c)
{
	(void)id;
	*(uint64_t *)sum += c->len;
	return VS_OK;
}

uint64_t tier_pending_bytes(struct tier *t, const struct tier_state *st)
{
	uint64_t start = tier_now_ms(), sum = 0, took;

	if (start < t->pending_until_ms || tier_walk_chunks(t, st->next, add_length, &sum))
		return t->pending_bytes;
	took = tier_now_ms() - start;
	t->pending_bytes = sum;
	if (took > RECOUNT_FREE_MS)
		t->pending_until_ms = start + took * RECOUNT_FACTOR;
	return sum;
}

uint64_t tier_remote_bytes(struct tier *t)
{
	return store_data_bytes(t->store).absent;
}

uint64_t tier_free_target(const struct store_space *space)
{
	uint64_t third = (space->avail_bytes + space->live_bytes) / 3;

	return third < FREE_MAX ? third : FREE_MAX;
}
