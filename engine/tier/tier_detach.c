/*
 * Detaching.  In TIER_DETACHING nothing is evicted, and a snapshot transfer carries all data.  Each
 * member downloads what it lacks, takes a checkpoint and acknowledges.  Only when all have done so
 * does the leader enter TIER_DETACHED, in which the collector deletes the packs (E43).
 */
#include "engine/tier/tier_int.h"

struct download {
	struct tier *t;
	uint64_t since_ns;
};

static enum vs_err set_mode(struct tier *t, const struct tier_state *st, enum tier_mode mode)
{
	struct tier_state next = *st;
	uint64_t now = tier_now_ns(t);

	next.mode = mode;
	/* It identifies an attempt, so it must grow even if the clock does not. */
	next.since_ns = now > st->since_ns ? now : st->since_ns + 1;
	return tier_change(t, st, &next);
}

static bool has_acknowledged(struct tier *t, const struct tier_state *st, uint32_t node)
{
	uint64_t since_ns;

	return !tier_number_get(t->store, TIER_ACK, node, &since_ns) && since_ns == st->since_ns;
}

static enum vs_err fetch_absent(void *arg, struct chunk_id id, const struct chunk_record *c)
{
	const struct download *d = arg;
	struct store *s = d->t->store;
	struct tier_state st;
	enum vs_err err;

	if (c->place.segment)
		return VS_OK;
	err = tier_state_get(s, NULL, &st);
	if (!err && (d->t->stop || st.since_ns != d->since_ns))
		err = VS_ERR_COND;
	if (!err)
		err = store_tier_find(s, NULL, id);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err; /* lost before it could be uploaded */
	return tier_fetch(d->t, id, c->len);
}

enum vs_err tier_detach_local(struct tier *t, const struct tier_state *st)
{
	struct download d = {t, st->since_ns};
	struct txn txn;
	enum vs_err err;

	if (has_acknowledged(t, st, t->group.self))
		return VS_OK;
	err = tier_walk_chunks(t, (struct chunk_id){0, 0}, fetch_absent, &d);
	if (!err)
		err = store_checkpoint(t->store, NULL);
	if (err == VS_ERR_COND || t->stop)
		return err;
	if (err) {
		tier_log(t, TIER_EVENT_ERROR, "cannot detach the tier: %s", vs_err_text(err));
		return set_mode(t, st, TIER_ACTIVE);
	}
	txn_init(&txn);
	tier_number_put(&txn, TIER_ACK, t->group.self, st->since_ns);
	return tier_commit(t, &txn, st, NULL);
}

enum vs_err tier_detach_finish(struct tier *t, const struct tier_state *st)
{
	uint32_t ids[TIER_MEMBERS_MAX] = {0};
	uint32_t count = t->group.members ? t->group.members(t->group.arg, ids) : 1;

	for (uint32_t i = 0; i < count; i++)
		if (!has_acknowledged(t, st, ids[i]))
			return VS_OK;
	return count ? set_mode(t, st, TIER_DETACHED) : VS_OK;
}

static enum vs_err begin(struct tier *t)
{
	struct store_space space;
	struct tier_state st;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	if (err || st.mode > TIER_ACTIVE)
		return err;
	if (st.mode == TIER_NONE)
		return VS_ERR_NOTSUP;
	err = tier_require_keys(&st, t->config.keys, NULL);
	if (!err)
		err = store_space(t->store, &space);
	if (!err && tier_remote_bytes(t) > space.sure_bytes)
		err = VS_ERR_NOSPC;
	return err ? err : set_mode(t, &st, TIER_DETACHING);
}

enum vs_err tier_detach(struct tier *t, const struct vs_progress *p)
{
	uint64_t total = tier_remote_bytes(t);
	struct tier_state st;
	enum vs_err err;

	do
		err = begin(t);
	while (err == VS_ERR_COND);
	while (!err) {
		uint64_t left = tier_remote_bytes(t);

		err = tier_state_get(t->store, NULL, &st);
		if (err || st.mode != TIER_DETACHING)
			return st.mode == TIER_ACTIVE ? VS_ERR_CHANGED : err;
		if (!p->step(p->arg, total > left ? total - left : 0, total) ||
		    !tier_sleep(t, TIER_POLL_MS)) {
			err = set_mode(t, &st, TIER_ACTIVE);
			if (err != VS_ERR_COND)
				return err ? err : VS_ERR_INTR;
			err = VS_OK;
		}
	}
	return err;
}
