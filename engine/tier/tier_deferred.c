/*
 * The chunks that the uploader has passed because the bucket refuses their content, as a filtering
 * gateway may.  They are in no pack, so no release evicts them.  A record names their log entry.
 */
#include "engine/tier/tier_deferred_int.h"

#define RECOUNT_FACTOR 20u /* counting takes at most this fraction of the time */
#define RECOUNT_FREE_MS 20u

struct deferred_walk {
	struct tier *t;
	struct chunk_id from, end;
	uint64_t index;
	tier_chunk_fn *each;
	void *arg;
	bool ended;
};

bool tier_is_deferred(struct tier *t, struct chunk_id id)
{
	uint64_t last_off;

	return !tier_number_get(t->store, TIER_DEFERRED, id.index, &last_off) &&
	       id.data_off <= last_off && store_tier_find(t->store, NULL, id) == VS_ERR_NOENT;
}

static enum vs_err visit_chunk(void *arg, struct chunk_id id, const struct chunk_record *c)
{
	struct deferred_walk *w = arg;
	enum vs_err err;

	if (id.index != w->index || chunk_id_cmp(id, w->end) >= 0)
		return VS_ERR_END;
	if (chunk_id_cmp(id, w->from) < 0 || !tier_is_deferred(w->t, id))
		return VS_OK;
	err = w->each(w->arg, id, c);
	w->ended = err == VS_ERR_END;
	return err;
}

static enum vs_err index_of(struct bytes key, uint64_t *out)
{
	if (key.len != 2 + sizeof *out)
		return VS_ERR_CORRUPT_VALUE;
	*out = get_be64((const uint8_t *)key.p + 2);
	return VS_OK;
}

static enum vs_err visit_record(void *arg, struct bytes key, struct bytes value)
{
	struct deferred_walk *w = arg;
	enum vs_err err = index_of(key, &w->index);

	(void)value;
	if (!err)
		err = tier_walk_chunks(w->t, (struct chunk_id){w->index, 0}, visit_chunk, w);
	return !err && (w->ended || w->index >= w->end.index) ? VS_ERR_END : err;
}

enum vs_err tier_walk_deferred(struct tier *t, struct chunk_id from, struct chunk_id end,
			       tier_chunk_fn *each, void *arg)
{
	struct deferred_walk w = {.t = t, .from = from, .end = end, .each = each, .arg = arg};
	struct key prefix, first;

	tier_key(&prefix, TIER_DEFERRED);
	first = prefix;
	put_be64(first.b + first.len, from.index);
	first.len += 8;
	return store_walk(t->store, NULL, &prefix, &first, visit_record, &w);
}

static enum vs_err refuse(void *arg, struct chunk_id id, const struct chunk_record *c)
{
	(void)arg;
	(void)id;
	(void)c;
	return VS_ERR_TIER_REFUSED;
}

enum vs_err tier_check_deferred(struct tier *t, struct chunk_id from, struct chunk_id end)
{
	return tier_walk_deferred(t, from, end, refuse, NULL);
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

	if (start < t->pending_until_ms || tier_walk_chunks(t, st->next, add_length, &sum) ||
	    tier_walk_deferred(t, (struct chunk_id){0, 0}, st->next, add_length, &sum))
		return t->pending_bytes;
	took = tier_now_ms() - start;
	t->pending_bytes = sum;
	if (took > RECOUNT_FREE_MS)
		t->pending_until_ms = start + took * RECOUNT_FACTOR;
	return sum;
}

struct pruning {
	struct tier *t;
	const struct tier_state *st;
};

static enum vs_err prune_record(void *arg, struct bytes key, struct bytes value)
{
	const struct pruning *p = arg;
	struct txn txn;
	uint64_t index = 0;
	enum vs_err err = index_of(key, &index);

	(void)value;
	if (!err)
		err = tier_check_deferred(p->t, (struct chunk_id){index, 0},
					  (struct chunk_id){index, UINT32_MAX});
	if (err)
		return err == VS_ERR_TIER_REFUSED ? VS_OK : err;
	txn_init(&txn);
	tier_number_del(&txn, TIER_DEFERRED, index);
	return tier_commit(p->t, &txn, p->st, NULL);
}

enum vs_err tier_prune_deferred(struct tier *t, const struct tier_state *st)
{
	struct key prefix;

	tier_key(&prefix, TIER_DEFERRED);
	return store_walk(t->store, NULL, &prefix, &prefix, prune_record, &(struct pruning){t, st});
}
