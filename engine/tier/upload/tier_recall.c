/*
 * Taking data back from the bucket to every member: that of sparse packs (tier_recall_int.h), or
 * all of it for a detach.
 *
 * In TIER_DETACHING nothing is evicted, and a snapshot transfer carries all data.  Each
 * member downloads what it lacks, takes a checkpoint and acknowledges.  Only when all have done so
 * does the leader enter TIER_DETACHED, in which the collector deletes the packs (E43).
 */
#include "engine/store/chunk/chunk_read.h"
#include "engine/tier/tier_backup_int.h"
#include "engine/tier/tier_deferred_int.h"

#include <stdlib.h>

#define VERSION 1u
#define DEAD_DIVISOR 8u /* a pack with less dead data is not worth moving */
#define BATCH 16u       /* changes of one transaction */
#define REFILL_NS TIER_NS_PER_S
#define REFILL_RETRY_NS (30 * TIER_NS_PER_S)
#define REST_FACTOR 20u /* searching in vain takes at most this fraction of the time */

static bool has_acknowledged(struct tier *t, enum tier_record record, uint32_t node,
			     uint64_t request)
{
	uint64_t last;

	return !tier_number_get(t->store, record, node, &last) && last == request;
}

static bool all_have_acknowledged(struct tier *t, enum tier_record record, uint64_t request)
{
	uint32_t ids[TIER_MEMBERS_MAX] = {0};
	const uint32_t count = t->group.members ? t->group.members(t->group.arg, ids) : 1;

	for (uint32_t i = 0; i < count; i++)
		if (!has_acknowledged(t, record, ids[i], request))
			return false;
	return count > 0;
}

/* --- the record --- */

static struct chunk_id read_id(struct reader *r)
{
	const uint64_t index = reader_le64(r);

	return (struct chunk_id){index, reader_le32(r)};
}

static void write_id(struct writer *w, struct chunk_id id)
{
	writer_le64(w, id.index);
	writer_le32(w, id.data_off);
}

enum vs_err tier_recall_get(struct store *s, struct tier_recall *out)
{
	struct key_pair pair;
	struct reader r;
	struct key k;
	enum vs_err err;

	out->request = out->count = 0;
	tier_key(&k, TIER_RECALL);
	err = store_find(s, NULL, &k, &pair);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	r = reader_of(pair.value, pair.len);
	if (reader_u8(&r) != VERSION)
		return VS_ERR_NEWER_FORMAT;
	out->request = reader_le64(&r);
	for (; !r.bad && r.off < r.len && out->count < RECALL_PACKS; out->count++) {
		out->pack[out->count].first = read_id(&r);
		out->pack[out->count].end = read_id(&r);
	}
	return reader_done(&r) ? VS_OK : VS_ERR_CORRUPT_VALUE;
}

/* Without packs, the request is removed. */
static enum vs_err put_request(struct tier *t, const struct tier_state *st,
			       const struct recalled_pack *pack, uint32_t count)
{
	uint8_t value[TREE_VALUE_MAX];
	struct writer w = writer_of(value, sizeof value);
	struct txn txn;
	struct key k;

	writer_u8(&w, VERSION);
	writer_le64(&w, tier_random(t));
	for (uint32_t i = 0; i < count; i++) {
		write_id(&w, pack[i].first);
		write_id(&w, pack[i].end);
	}
	vs_assert(!w.bad);
	tier_key(&k, TIER_RECALL);
	txn_init(&txn);
	if (count)
		txn_put(&txn, &k, bytes_of(value, w.len));
	else
		txn_del(&txn, &k);
	return tier_commit(t, &txn, st, NULL);
}

bool tier_recall_has(const struct tier_recall *r, struct chunk_id id)
{
	for (const struct recalled_pack *p = r->pack; p < r->pack + r->count; p++)
		if (chunk_id_cmp(p->first, id) <= 0 && chunk_id_cmp(id, p->end) < 0)
			return true;
	return false;
}

/* --- the request --- */

static bool is_sparser(const struct recalled_pack *a, const struct recalled_pack *b)
{
	return (uint64_t)a->live_bytes * b->bytes < (uint64_t)b->live_bytes * a->bytes;
}

void tier_recall_consider(struct tier *t, struct tier_recall *plan, const struct pack *p,
			  uint32_t live_bytes)
{
	struct recalled_pack next = {p->id.first, pack_end(p), p->bytes, live_bytes};
	uint64_t backup = 0;

	/* The pack of a backup would stay, and one that fails would hold up the others. */
	if (live_bytes > p->bytes - p->bytes / DEAD_DIVISOR || tier_fault_of(t, &p->id) ||
	    tier_backup_naming(t, &p->id, &backup) || backup)
		return;
	for (uint32_t i = 0; i < plan->count; i++) {
		const struct recalled_pack other = plan->pack[i];

		if (is_sparser(&next, &other)) {
			plan->pack[i] = next;
			next = other;
		}
	}
	if (plan->count < RECALL_PACKS)
		plan->pack[plan->count++] = next;
}

static enum vs_err add_length(void *sum, struct chunk_id id, const struct chunk_record *c)
{
	(void)id;
	*(uint64_t *)sum += c->len;
	return VS_OK;
}

/*
 * How much this node can take back.  A full bucket tends to fill the disk too, so deferred data may
 * use half a segment of the store's reserve.
 */
static enum vs_err measure_room(struct tier *t, uint64_t *bytes)
{
	struct store_space space;
	uint64_t deferred = 0;
	enum vs_err err = store_space(t->store, &space);

	if (!err)
		err = tier_walk_deferred(t, (struct chunk_id){0, 0},
					 (struct chunk_id){UINT64_MAX, 0}, add_length, &deferred);
	if (err)
		return err;
	*bytes = space.ready_bytes;
	if (deferred < space.segment_bytes / 2)
		*bytes += space.segment_bytes / 2 - deferred;
	return VS_OK;
}

enum vs_err tier_recall_request(struct tier *t, const struct tier_state *st,
				struct tier_recall *plan)
{
	struct tier_recall open;
	uint64_t room = 0;
	uint32_t count = 0, most;
	enum vs_err err = tier_recall_get(t->store, &open);

	if (!err && plan->count)
		err = measure_room(t, &room);
	if (err)
		return err;
	/* Some member may lack the space for the request that is still open. */
	most = open.count ? (open.count + 1) / 2 : RECALL_PACKS;
	for (uint32_t i = 0; i < plan->count && count < most; i++) {
		if (plan->pack[i].live_bytes > room)
			continue;
		room -= plan->pack[i].live_bytes;
		plan->pack[count++] = plan->pack[i];
	}
	plan->count = 0;
	return count || open.count ? put_request(t, st, plan->pack, count) : VS_OK;
}

/* --- a member's part --- */

struct walk {
	struct tier *t;
	struct chunk_id end;
	uint64_t bytes; /* without a local copy */
	const struct tier_state *st;
	struct txn txn;
	struct chunk_id last;
};

static enum vs_err walk_packs(struct walk *w, const struct tier_recall *r, tier_chunk_fn *each)
{
	enum vs_err err = VS_OK;

	for (uint32_t i = 0; i < r->count && !err; i++) {
		w->end = r->pack[i].end;
		err = tier_walk_chunks(w->t, r->pack[i].first, each, w);
	}
	return err;
}

static enum vs_err count_absent(void *arg, struct chunk_id id, const struct chunk_record *c)
{
	struct walk *w = arg;

	if (chunk_id_cmp(id, w->end) >= 0)
		return VS_ERR_END;
	w->bytes += c->place.segment ? 0 : c->len;
	return VS_OK;
}

/* A copy that is already here is read too, which repairs it from the pack if need be. */
static enum vs_err fetch_chunk(void *arg, struct chunk_id id, const struct chunk_record *c)
{
	const struct walk *w = arg;
	uint8_t *buf;
	enum vs_err err;

	if (chunk_id_cmp(id, w->end) >= 0)
		return VS_ERR_END;
	buf = malloc(c->len);
	err = buf ? tier_load(w->t, id, buf, c->len) : VS_ERR_NOMEM;
	if (!err)
		err = store_cache_chunk(w->t->store, id, bytes_of(buf, c->len));
	free(buf);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

enum vs_err tier_recall_answer(struct tier *t, const struct tier_recall *r)
{
	struct walk w = {.t = t};
	uint64_t room = 0;
	enum vs_err err;

	/* One attempt: a failure would keep this step from evicting.  The next scan asks again. */
	if (!r->request || r->request == t->tried_recall || t->read_only ||
	    has_acknowledged(t, TIER_RECALLED, t->group.self, r->request))
		return VS_OK;
	t->tried_recall = r->request;
	err = walk_packs(&w, r, count_absent);
	if (!err)
		err = measure_room(t, &room);
	if (err || w.bytes > room)
		return err;
	err = walk_packs(&w, r, fetch_chunk);
	if (!err)
		err = store_checkpoint(t->store, NULL);
	if (err)
		return err;
	txn_init(&w.txn);
	tier_number_put(&w.txn, TIER_RECALLED, t->group.self, r->request);
	return tier_commit(t, &w.txn, NULL, NULL);
}

/* --- the end --- */

/* The record of a log entry covers its chunks up to the last one. */
static enum vs_err defer_last(struct walk *w)
{
	uint64_t off;
	enum vs_err err;

	if (!w->last.index)
		return VS_OK;
	err = tier_number_get(w->t->store, TIER_DEFERRED, w->last.index, &off);
	if (err == VS_ERR_NOENT || (!err && off < w->last.data_off))
		tier_number_put(&w->txn, TIER_DEFERRED, w->last.index, w->last.data_off);
	if (w->txn.changes < BATCH)
		return err == VS_ERR_NOENT ? VS_OK : err;
	err = tier_commit(w->t, &w->txn, w->st, NULL);
	txn_init(&w->txn);
	return err;
}

static enum vs_err defer_chunk(void *arg, struct chunk_id id, const struct chunk_record *c)
{
	struct walk *w = arg;
	enum vs_err err;

	if (chunk_id_cmp(id, w->end) >= 0)
		return VS_ERR_END;
	if (!c->place.segment)
		return VS_ERR_COND; /* this node was rebuilt after its acknowledgement */
	err = id.index != w->last.index ? defer_last(w) : VS_OK;
	w->last = id;
	return err;
}

/* The records mean nothing while the chunks are in a pack, so they need not come with its end. */
static enum vs_err retire(struct tier *t, struct tier_state *st, const struct recalled_pack *r,
			  struct pack *p)
{
	const struct tier_state old = *st;
	struct walk w = {.t = t, .end = r->end, .st = &old};
	enum vs_err err = pack_from(t->store, r->first, p);

	/* It may have been rewritten or retired meanwhile. */
	if (err || chunk_id_cmp(p->id.first, r->first) || chunk_id_cmp(pack_end(p), r->end))
		return err == VS_ERR_NOENT ? VS_OK : err;
	txn_init(&w.txn);
	err = tier_walk_chunks(t, r->first, defer_chunk, &w);
	if (!err)
		err = defer_last(&w);
	if (err) {
		txn_fini(&w.txn);
		return err;
	}
	pack_txn_retire(&w.txn, p, tier_garbage_time(t, &p->id), st);
	return tier_commit(t, &w.txn, &old, st);
}

enum vs_err tier_recall_finish(struct tier *t, const struct tier_state *st, bool *done)
{
	struct tier_state now = *st;
	struct tier_recall r;
	struct pack *p;
	enum vs_err removed, err = tier_recall_get(t->store, &r);

	*done = false;
	if (err || !r.request || !all_have_acknowledged(t, TIER_RECALLED, r.request))
		return err;
	p = malloc(sizeof *p);
	if (!p)
		return VS_ERR_NOMEM;
	*done = true;
	for (uint32_t i = 0; i < r.count && !err; i++)
		err = retire(t, &now, &r.pack[i], p);
	free(p);
	if (!err)
		tier_log(t, TIER_EVENT_INFO,
			 "the bucket is full, so the nodes keep the data of %u sparse packs until "
			 "those are deleted",
			 r.count);
	removed = put_request(t, NULL, NULL, 0);
	return err ? err : removed;
}

/* --- detaching --- */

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

	if (has_acknowledged(t, TIER_ACK, t->group.self, st->since_ns))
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
	return all_have_acknowledged(t, TIER_ACK, st->since_ns) ? set_mode(t, st, TIER_DETACHED)
								: VS_OK;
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

/* Only this command gives up a shared bucket: a store that is shared later may be its only user. */
static enum vs_err leave_if_shared(struct tier *t, const struct tier_state *st)
{
	return st->mode == TIER_DETACHED && tier_is_shared(t, st)
		       ? tier_commit_number(t, st, TIER_REQUEST, REQUEST_LEAVE, 0)
		       : VS_OK;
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
		if (!err)
			err = leave_if_shared(t, &st);
		if (err == VS_ERR_COND && !t->stop) {
			err = VS_OK;
			continue;
		}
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

/*
 * --- a member that has missed its part (E50) ---
 *
 * Acknowledgements are in the log, so they also count for a member that was put back from an
 * earlier copy, or rebuilt, since it gave them.  It fetches what it lacks from the others.
 */

struct refill_pass {
	struct tier *t;
	enum tier_mode mode;
	bool fetched, failed;
};

static bool keeps_packs(enum tier_mode mode)
{
	return mode == TIER_ACTIVE || mode == TIER_DETACHING;
}

bool tier_lacks_data(struct tier *t, const struct tier_state *st)
{
	return t->group.prepare &&
	       (t->refill.is_lacking || (!keeps_packs(st->mode) && tier_remote_bytes(t)));
}

/* If no member has the chunk, the ordinary read records that as damage. */
static enum vs_err fetch_from_members(struct tier *t, struct chunk_id id, uint32_t len)
{
	void *buf = malloc(len);
	enum vs_err err = buf ? tier_cache_make_space(t, len) : VS_ERR_NOMEM;

	if (!err && store_chunk_read_replicas(t->store, id, buf, len))
		err = store_chunk_read(t->store, id.index, id.data_off, 0, buf, len);
	free(buf);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

static enum vs_err refill_chunk(void *arg, struct chunk_id id, const struct chunk_record *c)
{
	struct refill_pass *p = arg;
	struct tier *t = p->t;
	enum vs_err err = t->stop ? VS_ERR_INTR : VS_OK;

	if (err || c->place.segment || (keeps_packs(p->mode) && !tier_is_unindexed(t, id, c)))
		return err;
	t->refill.is_lacking = true;
	/* The others have deleted chunks that a member which is behind still knows. */
	if (!p->fetched)
		err = t->group.prepare(t->group.arg);
	if (err && err != VS_ERR_NOTSUP)
		return err;
	p->fetched = true;
	err = fetch_from_members(t, id, c->len);
	p->failed |= err != VS_OK;
	return vs_err_class(err) == VS_CLASS_DAMAGE ? VS_OK : err;
}

static enum vs_err refill_all(struct refill_pass *p, const struct tier_state *st)
{
	const struct chunk_id first = {0, 0};
	enum vs_err err;

	if (!tier_remote_bytes(p->t))
		return VS_OK;
	if (!keeps_packs(st->mode))
		return tier_walk_chunks(p->t, first, refill_chunk, p);
	err = tier_walk_deferred(p->t, first, st->next, refill_chunk, p);
	return err ? err : tier_walk_chunks(p->t, st->next, refill_chunk, p);
}

enum vs_err tier_refill_step(struct tier *t, const struct tier_state *st)
{
	const uint64_t start_ns = store_mono_ns(t->store);
	struct tier_refill *r = &t->refill;
	struct refill_pass p = {.t = t, .mode = st->mode};
	uint64_t end_ns;
	enum vs_err err;

	if (!t->group.prepare || (start_ns < r->due_ns && tier_remote_bytes(t)))
		return VS_OK;
	err = refill_all(&p, st);
	if (!err && r->is_lacking)
		err = store_checkpoint(t->store, NULL);
	if (!err)
		r->is_lacking = p.failed;
	end_ns = store_mono_ns(t->store);
	r->due_ns = end_ns + (p.failed ? REFILL_RETRY_NS : REFILL_NS) +
		    (p.fetched ? 0 : REST_FACTOR * (end_ns - start_ns));
	return err;
}
