/*
 * Keeping health true for packs that nobody reads.  A listing shows neither that a pack is archived
 * nor that the server fails on it, so each node reads a byte of every pack in turn.
 *
 * What a node has found is in its memory.  It stores one suspect, and reads that after a start.
 * This has its own thread, so that an object whose requests hang holds up no other work.
 */
#include "engine/tier/tier_int.h"

#include <stdlib.h>

#define SAMPLE_PACKS 16u /* in each TIER_PROBE_MS; they cost about as much as the probe */
#define PROBE_NS (TIER_PROBE_MS * (TIER_NS_PER_S / 1000))
#define RECHECK_BYTES_PER_S (128u << 10)

/* A download that breaks off each time is not repeated at the speed of the line. */
static void recheck(struct tier *t)
{
	const uint64_t before = bucket_download_progress(t);
	uint64_t pause_s;

	bucket_recheck(t);
	pause_s = 1 + (bucket_download_progress(t) - before) / RECHECK_BYTES_PER_S;
	t->watch.recheck_ns = store_mono_ns(t->store) +
			      (pause_s < TIER_PROBE_MS / 1000 ? pause_s * TIER_NS_PER_S : PROBE_NS);
}

static enum vs_err resume(struct tier *t, const struct tier_state *st)
{
	struct tier_watch *w = &t->watch;
	enum vs_err err = tier_number_or_zero(t->store, TIER_SUSPECT, t->group.self, &w->suspect);

	if (!err && w->suspect)
		err = tier_verify_entry(t, w->suspect);
	/* Or a node that restarts often would never reach the later packs. */
	w->next.index = tier_random(t) % (st->next.index + 1);
	w->resumed = !err;
	return err;
}

static enum vs_err store_suspect(struct tier *t, const struct tier_state *st)
{
	uint64_t index = tier_damage_index(t);
	struct pack_id id;
	struct txn txn;
	enum vs_err err;

	if (!index && bucket_unreadable_pack(t, st->id, &id))
		index = id.first.index;
	if (index == t->watch.suspect || t->read_only)
		return VS_OK;
	txn_init(&txn);
	tier_number_put(&txn, TIER_SUSPECT, t->group.self, index);
	err = tier_commit(t, &txn, NULL, NULL);
	if (!err)
		t->watch.suspect = index;
	return err;
}

static enum vs_err sample_next(struct tier *t, const struct tier_state *st, struct pack *p)
{
	uint8_t byte;
	enum vs_err err = pack_from(t->store, t->watch.next, p);

	if (err == VS_ERR_NOENT)
		err = pack_from(t->store, (struct chunk_id){0, 0}, p);
	if (err)
		return err;
	t->watch.next = pack_end(p);
	err = bucket_get(t, &p->id, 0, &byte, 1);
	/* This has no effect if the pack was retired meanwhile, because the state has changed. */
	if (err == VS_ERR_NOENT)
		tier_report_lost_pack(t, st);
	return err == VS_ERR_TIER_REFUSED ? VS_OK : err;
}

static enum vs_err sample(struct tier *t, const struct tier_state *st)
{
	struct pack *p = malloc(sizeof *p);
	enum vs_err err = p ? VS_OK : VS_ERR_NOMEM;

	for (uint32_t i = 0; !err && i < SAMPLE_PACKS && i < st->packs && !t->stop; i++)
		err = sample_next(t, st, p);
	free(p);
	t->watch.sample_ns = store_mono_ns(t->store) + PROBE_NS;
	return err == VS_ERR_NOENT ? VS_OK : err;
}

enum vs_err tier_step_watch(struct tier *t, bool *more)
{
	const uint64_t now_ns = store_mono_ns(t->store);
	struct tier_state st;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	*more = false;
	if (err || st.mode == TIER_NONE || !t->probed || bucket_is_wrong(t))
		return err;
	if (st.mode == TIER_ACTIVE && !bucket_failing(t, NULL)) {
		err = t->watch.resumed ? store_suspect(t, &st) : resume(t, &st);
		if (!err && now_ns >= t->watch.sample_ns)
			err = sample(t, &st);
	}
	if (now_ns >= t->watch.recheck_ns && bucket_refuses_objects(t, NULL))
		recheck(t);
	return err;
}
