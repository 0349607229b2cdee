/* What all parts of the tier use: time, events, chunks, and transactions on its state. */
#include "engine/tier/tier_deferred_int.h"

#include "engine/base/clock.h"

#include <stdarg.h>
#include <stdio.h>

uint64_t tier_now_ns(struct tier *t)
{
	return expiry_now_ns(t->store->expiry);
}

uint64_t tier_garbage_time(struct tier *t, const struct pack_id *id)
{
	const uint64_t now_ns = tier_now_ns(t);

	(void)expiry_is_due(t->store->expiry, EXPIRY_PACK, id->nonce, now_ns, TIER_NS_PER_S);
	return now_ns;
}

bool tier_sleep(struct tier *t, uint32_t ms)
{
	mutex_lock(&t->mutex);
	if (!t->stop && ms)
		(void)cond_wait_ms(&t->stopping, &t->mutex, ms);
	mutex_unlock(&t->mutex);
	return !t->stop;
}

bool tier_interrupted(const struct tier *t)
{
	return t->config.interrupted && t->config.interrupted();
}

uint64_t tier_random(struct tier *t)
{
	uint64_t n = 0;

	while (!n)
		t->store->env->ops->random(t->store->env, &n, sizeof n);
	return n;
}

void tier_log(struct tier *t, enum tier_event kind, const char *format, ...)
{
	char text[1024];
	va_list ap;

	va_start(ap, format);
	vsnprintf(text, sizeof text, format, ap);
	va_end(ap);
	if (t->config.event)
		t->config.event(t->config.arg, kind, text);
}

struct tier_state tier_new_state(struct tier *t)
{
	const uint64_t key_id = keyring_id(t->config.keys, 0);

	return (struct tier_state){.mode = TIER_ACTIVE,
				   .id = tier_random(t),
				   .since_ns = tier_now_ns(t),
				   .address = t->config.address,
				   .framed = key_id != 0,
				   .key = {{key_id, 0}}};
}

enum vs_err tier_commit(struct tier *t, struct txn *txn, const struct tier_state *old,
			const struct tier_state *next)
{
	struct txn_result result;
	struct key state;
	enum vs_err err;

	vs_assert(!t->config.passive);
	txn->use_reserve = true; /* uploading is what frees a full disk */
	tier_key(&state, TIER_STATE);
	if (old)
		tier_state_txn(txn, old, next);
	else
		txn_if_present(txn, &state);
	err = store_propose(t->store, txn, &result);
	txn_fini(txn);
	/* What is done to the bucket next cannot be undone by a power loss. */
	return err ? err : store_sync(t->store, result.index);
}

enum vs_err tier_commit_number(struct tier *t, const struct tier_state *st, enum tier_record record,
			       uint64_t id, uint64_t number)
{
	struct txn txn;

	txn_init(&txn);
	tier_number_put(&txn, record, id, number);
	return tier_commit(t, &txn, st, NULL);
}

enum vs_err tier_change(struct tier *t, const struct tier_state *old, const struct tier_state *next)
{
	struct txn txn;

	txn_init(&txn);
	return tier_commit(t, &txn, old, next);
}

enum vs_err tier_load_txn(struct store *s, const struct txn *txn)
{
	struct txn_reader r;
	struct txn_item item;
	enum vs_err err = txn->bad ? txn->bad : txn_reader_init(&r, bytes_of(txn->buf, txn->len));

	while (!err && !(err = txn_reader_next(&r, &item))) {
		if (txn_is_condition(item.kind))
			continue;
		vs_assert(item.kind == TXN_PUT || item.kind == TXN_DEL);
		err = store_load(s, item.key, item.kind == TXN_PUT ? &item.value : NULL, true);
	}
	return err == VS_ERR_END ? VS_OK : err;
}

/* Both are 0 without a hold. */
struct hold {
	uint64_t until_ns, duration_ns;
};

static enum vs_err get_hold(struct tier *t, struct hold *h)
{
	enum vs_err err;

	*h = (struct hold){0, 0};
	err = tier_number_or_zero(t->store, TIER_HOLD, 0, &h->until_ns);
	if (!err)
		err = tier_number_or_zero(t->store, TIER_HOLD, 1, &h->duration_ns);
	/* Stores from before release 0.4.0 have only the end. */
	if (h->until_ns && !h->duration_ns) {
		if (!err)
			err = tier_number_or_zero(t->store, TIER_GRACE, 0, &h->duration_ns);
		h->duration_ns = h->duration_ns * TIER_NS_PER_S + TIER_HOLD_NS;
	}
	return err;
}

static bool has_passed(struct tier *t, struct hold h)
{
	return expiry_is_due(t->store->expiry, EXPIRY_TIER_HOLD, 0, h.until_ns - h.duration_ns,
			     h.duration_ns);
}

bool tier_is_held(struct tier *t)
{
	struct hold h;

	return get_hold(t, &h) || (h.until_ns && !has_passed(t, h));
}

enum vs_err tier_txn_hold(struct tier *t, struct txn *txn, uint64_t duration_ns)
{
	struct hold old, next = {tier_now_ns(t) + duration_ns, duration_ns};
	enum vs_err err = get_hold(t, &old);

	if (err)
		return err;
	/* A hold that has more than that left stays as it is, or renewals would keep it for ever.
	 */
	if (old.duration_ns > duration_ns &&
	    !has_passed(t,
			(struct hold){old.until_ns - duration_ns, old.duration_ns - duration_ns}))
		next = old;
	(void)has_passed(t, next); /* starts its timer */
	tier_number_put(txn, TIER_HOLD, 0, next.until_ns);
	tier_number_put(txn, TIER_HOLD, 1, next.duration_ns);
	return VS_OK;
}

enum vs_err tier_end_hold(struct tier *t)
{
	struct hold h;
	struct txn txn;
	enum vs_err err = get_hold(t, &h);

	if (err || !h.until_ns || !has_passed(t, h))
		return err;
	txn_init(&txn);
	tier_number_expect(&txn, TIER_HOLD, 0, h.until_ns);
	tier_number_del(&txn, TIER_HOLD, 0);
	tier_number_del(&txn, TIER_HOLD, 1);
	return tier_commit(t, &txn, NULL, NULL);
}

/* --- chunks --- */

#define FREE_MAX (UINT64_C(4) << 30)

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

uint64_t tier_remote_bytes(struct tier *t)
{
	return store_data_bytes(t->store).absent;
}

uint64_t tier_free_target(const struct store_space *space)
{
	uint64_t third = (space->avail_bytes + space->live_bytes) / 3;

	return third < FREE_MAX ? third : FREE_MAX;
}

/* --- chunks that are not uploaded --- */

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
	uint64_t start = clock_mono_ms(), sum = 0, took;

	if (start < t->pending_until_ms || tier_walk_chunks(t, st->next, add_length, &sum) ||
	    tier_walk_deferred(t, (struct chunk_id){0, 0}, st->next, add_length, &sum))
		return t->pending_bytes;
	took = clock_mono_ms() - start;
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
