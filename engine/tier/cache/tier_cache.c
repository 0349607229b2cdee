/*
 * The local disk as a cache.  Whole segments are evicted, the least recently used first, so that
 * space comes back without copying.  Only chunks that are in a pack lose their copy, and only
 * while the tier is active (E41) and this node has its keys (E46).  A local copy may be the last
 * one, so it goes only after tier_prove_pack.  A single node and a leader never waive that.  A
 * follower that alone has not reached the bucket for half the timeout does, so that it holds up no
 * writers, but not for a pack on the list of faults.
 */
#include "engine/base/clock.h"
#include "engine/tier/bucket/lookups.h"
#include "engine/tier/tier_deferred_int.h"

#include "engine/object/object_reserve.h"

#include <stdlib.h>

#define FUTILE_MS 200u
#define REST_MS 5000u   /* without lookups, after they have led nowhere */
#define DEMAND_MS 1000u /* between two announcements that writers wait */
#define USE_SLOTS 65536u
#define FOUND_SLOTS 256u
#define WAIT_DIVISOR 8u /* of the timeout, for one answer of the bucket */
#define SLOW_AFTER 2u   /* such periods; then the proof goes on in the background */
#define SLOW_MAX 4u
#define OTHER_UPLOAD (UINT64_C(1) << 32) /* a step of TIER_PROGRESS that is not for a pack */

struct tier_cache {
	atomic_bool pressure;        /* a writer waits for space */
	_Atomic uint64_t waiting_ms; /* since when writers have seen no progress; 0: none waits */
	_Atomic uint64_t waited_ms;  /* when a writer last waited */
	/* The same for new file data.  Other changes, such as access times, are worth no risk. */
	_Atomic uint64_t data_waited_ms;
	_Atomic uint32_t packs_begun, packs_ended; /* uploads */
	/* When each segment was last read, measured in segment ids. */
	_Atomic uint64_t newest_segment, used[USE_SLOTS];
	struct mutex evict_mutex;  /* from checking the mode to the end of an eviction */
	struct tier_recall recall; /* under that mutex */
	/* Owned by the cache step. */
	struct chunk_id seen_next;
	uint64_t futile_until_ms;
	uint64_t outage_until_ms, refused_until_ms;
	uint64_t sent, announced, announce_ms; /* the progress of uploads, as last seen */
	uint32_t packs_seen;                   /* packs_ended then */
	uint64_t seen_ms;
	bool knows_demand;
	uint64_t demand, demand_ms; /* TIER_DEMAND, and when it was last seen to change */
	uint64_t demand_due_ms;
	struct pack_id slow[SLOW_MAX];
	uint32_t slow_count;
	uint64_t received;
	uint64_t failing_ms,
		downloaded; /* since when no read has succeeded, and their bytes until then */
};

struct tier_cache *tier_cache_new(void)
{
	struct tier_cache *c = calloc(1, sizeof *c);

	if (c)
		mutex_init(&c->evict_mutex);
	return c;
}

void tier_cache_free(struct tier_cache *c)
{
	if (c)
		mutex_fini(&c->evict_mutex);
	free(c);
}

void tier_cache_touch(void *tier, uint64_t segment)
{
	struct tier_cache *c = ((struct tier *)tier)->cache;

	if (c->used[segment % USE_SLOTS] != c->newest_segment)
		c->used[segment % USE_SLOTS] = c->newest_segment;
}

uint64_t tier_cache_capacity(struct tier *t)
{
	struct store_space space;
	uint64_t fits;

	if (store_space(t->store, &space))
		return 0;
	fits = space.avail_bytes + space.live_bytes - tier_free_target(&space) * 5 / 4;
	return t->config.cache_bytes && t->config.cache_bytes < fits ? t->config.cache_bytes : fits;
}

static uint64_t least(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

/*
 * The part of this disk that space_left offers to writers beside a reservation, on any member.
 * Counting more would keep cached data while they are refused.
 */
static uint64_t offered_bytes(const struct tier *t, const struct store_space *space)
{
	uint64_t sure = space->sure_bytes;

	if (t->group.members)
		sure = least(store_data_capacity(t->store, sure),
			     sure - least(sure, 2 * (uint64_t)space->segment_bytes));
	return least(sure, space->avail_bytes);
}

/* What the reservations of fallocate leave of that.  False: there are none. */
static bool unreserved_bytes(struct tier *t, const struct store_space *space, uint64_t *out)
{
	uint64_t reserved = 0, offered;

	if (object_reserve_sum(store_keyspace(t->store), &reserved) || !reserved)
		return false;
	offered = offered_bytes(t, space);
	reserved += reserved / 16;
	*out = offered - least(offered, reserved);
	return true;
}

void tier_deduct_reserved(struct tier *t, struct store_space *space)
{
	uint64_t left;

	if (unreserved_bytes(t, space, &left))
		space->avail_bytes = space->sure_bytes = left;
}

bool tier_is_all_reserved(struct tier *t, const struct store_space *space)
{
	struct tier_state st;
	uint64_t left;

	return unreserved_bytes(t, space, &left) && left < 2 * (uint64_t)space->segment_bytes &&
	       !tier_state_get(t->store, NULL, &st) && !tier_pending_bytes(t, &st);
}

bool tier_stalled(struct tier *t)
{
	uint64_t since = t->cache->waiting_ms;

	return since && clock_mono_ms() - since >= t->config.timeout_ms;
}

/* Work that will free space goes on, so writers keep waiting for it. */
static void note_progress(struct tier *t)
{
	t->cache->waiting_ms = 0;
}

void tier_cache_excuse(struct tier *t, uint64_t began_ms)
{
	const uint64_t now_ms = clock_mono_ms();
	uint64_t since_ms = t->cache->waiting_ms;
	const uint64_t from_ms = began_ms > since_ms ? began_ms : since_ms;

	if (since_ms && from_ms < since_ms + t->config.timeout_ms && from_ms < now_ms)
		(void)atomic_compare_exchange_strong(&t->cache->waiting_ms, &since_ms,
						     since_ms + now_ms - from_ms);
}

void tier_cache_note_pack(struct tier *t, bool has_ended)
{
	atomic_fetch_add(has_ended ? &t->cache->packs_ended : &t->cache->packs_begun, 1);
}

enum vs_err tier_cache_watch_uploads(struct tier *t)
{
	const uint64_t sent = bucket_upload_progress(t), now_ms = clock_mono_ms();
	struct tier_cache *c = t->cache;
	const bool sending = sent && sent != c->sent;
	const uint32_t packs_ended = c->packs_ended;
	const bool sends_packs = sending && c->packs_begun != c->packs_seen;
	uint64_t announced = 0;
	struct txn txn;
	enum vs_err err = tier_number_or_zero(t->store, TIER_PROGRESS, 0, &announced);

	if (err)
		return err;
	if (sending || announced != c->announced)
		t->progress_ms = now_ms;
	if (sends_packs || (announced - c->announced) % OTHER_UPLOAD)
		note_progress(t);
	else if (sending)
		tier_cache_excuse(t, c->seen_ms);
	c->seen_ms = now_ms;
	c->packs_seen = packs_ended;
	c->sent = sent;
	c->announced = announced;
	if (!sending || !t->group.members || now_ms < c->announce_ms)
		return VS_OK;
	c->announce_ms = now_ms + t->config.timeout_ms / 4;
	txn_init(&txn);
	tier_number_put(&txn, TIER_PROGRESS, 0, announced + (sends_packs ? 1 : OTHER_UPLOAD));
	return tier_commit(t, &txn, NULL, NULL);
}

/* A brief wait is usual, and ends by itself if another program has filled one member's disk. */
enum vs_err tier_cache_announce_writers(struct tier *t)
{
	struct tier_cache *c = t->cache;
	const uint64_t since_ms = c->waiting_ms, waited_ms = c->data_waited_ms;
	struct txn txn;

	if (!t->group.members || !since_ms || waited_ms < since_ms + t->config.timeout_ms / 4 ||
	    waited_ms < c->demand_due_ms)
		return VS_OK;
	c->demand_due_ms = clock_mono_ms() + DEMAND_MS;
	txn_init(&txn);
	tier_number_put(&txn, TIER_DEMAND, 0, tier_random(t));
	return tier_commit(t, &txn, NULL, NULL);
}

bool tier_wait_for_space(void *tier, bool for_data)
{
	struct tier *t = tier;
	struct tier_cache *c = t->cache;
	const uint64_t now_ms = clock_mono_ms();
	uint64_t since_ms = c->waiting_ms;

	if (t->config.passive || !store_tier_active(t->store, NULL))
		return false;
	/* More is evicted for data, so the first such writer gets the whole timeout. */
	if (!since_ms || (for_data && c->data_waited_ms < since_ms))
		c->waiting_ms = since_ms = now_ms;
	t->hurry = true;
	c->pressure = true;
	c->waited_ms = now_ms;
	if (now_ms >= since_ms + t->config.timeout_ms || tier_interrupted(t))
		return false;
	if (for_data)
		c->data_waited_ms = now_ms;
	return tier_sleep(t, TIER_POLL_MS);
}

/* Leave the store's reserve alone, since deleting and the replicated log depend on it. */
enum vs_err tier_cache_make_space(struct tier *t, uint32_t len)
{
	struct store_space space;
	enum vs_err err;

	while (!(err = store_space(t->store, &space)) && space.ready_bytes < len) {
		err = reclaim_space(t->store, true);
		if (err && (err != VS_ERR_NOSPC || !tier_wait_for_space(t, false)))
			break;
	}
	return err;
}

enum vs_err tier_fetch(struct tier *t, struct chunk_id id, uint32_t len)
{
	uint8_t *buf = malloc(len);
	enum vs_err err = buf ? tier_load(t, id, buf, len) : VS_ERR_NOMEM;

	if (!err)
		err = tier_cache_make_space(t, len);
	if (!err)
		err = store_cache_chunk(t->store, id, bytes_of(buf, len));
	free(buf);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

struct proof {
	struct tier *t;
	uint64_t found[FOUND_SLOTS]; /* nonces of packs that the bucket has returned */
	uint64_t tier;
	struct chunk_id next; /* as in the state */
	uint32_t failures;
	bool lost;       /* the bucket lacks a pack */
	bool listed;     /* the bucket has answered a listing */
	bool late;       /* an answer is overdue, which ends the pass */
	bool unrecorded; /* the last failure would take a request to find again */
	bool waived;
	bool pinned; /* the pass is over the segments that running backups hold */
};

static bool is_out(const struct tier *t)
{
	return clock_mono_ms() < t->cache->outage_until_ms;
}

/*
 * Only time without progress counts.  VS_ERR_STALE: it is slow.  A pinned segment goes only as a
 * whole, so its proofs are awaited.
 */
static enum vs_err await_proof(const struct proof *p, const char *name, uint32_t wait_ms)
{
	struct tier *t = p->t;

	for (uint32_t waits = 0; p->pinned || waits < SLOW_AFTER; waits++) {
		const uint64_t before = bucket_download_progress(t);
		enum vs_err err = lookups_ask(t->lookups, name, wait_ms);

		if (err != VS_ERR_TIMEOUT || t->stop || bucket_download_progress(t) == before)
			return err;
		note_progress(t);
	}
	return VS_ERR_STALE;
}

/* Whether a pack must wait for the proofs in the background. */
static bool awaits_slow(const struct tier_cache *c, const struct pack_id *id)
{
	for (uint32_t i = 0; i < c->slow_count; i++)
		if (c->slow[i].nonce == id->nonce)
			return true;
	return c->slow_count == SLOW_MAX;
}

static void collect_slow(struct proof *p)
{
	struct tier *t = p->t;
	struct tier_cache *c = t->cache;
	const uint64_t received = bucket_download_progress(t);

	if (c->slow_count && received != c->received)
		note_progress(t);
	c->received = received;
	for (uint32_t i = c->slow_count; i--;) {
		const struct pack_id *id = &c->slow[i];
		char name[PACK_NAME_MAX];
		enum vs_err err = VS_ERR_TIER_REFUSED;

		pack_name(p->tier, id, name);
		if (!bucket_is_down(t) && !bucket_refuses_to_read(t, name) &&
		    tier_fault_of(t, id) < FAULT_DAMAGED)
			err = lookups_ask(t->lookups, name, 0);
		if (!err)
			p->found[id->nonce % FOUND_SLOTS] = id->nonce;
		if (err != VS_ERR_TIMEOUT)
			c->slow[i] = c->slow[--c->slow_count];
	}
}

static bool has_failed_for_long(struct tier *t, uint64_t asked_ms)
{
	struct tier_cache *c = t->cache;
	struct tier_status counters;

	bucket_counters(t, &counters);
	if (!c->failing_ms || counters.downloaded_bytes != c->downloaded)
		c->failing_ms = asked_ms;
	c->downloaded = counters.downloaded_bytes;
	return clock_mono_ms() - c->failing_ms >= t->config.timeout_ms / 2;
}

static bool returns_other_pack(const struct proof *p, const struct pack_id *id, uint32_t wait_ms)
{
	struct pack *other = malloc(sizeof *other);
	char name[PACK_NAME_MAX];
	enum vs_err err =
		other ? pack_from(p->t->store, (struct chunk_id){0, 0}, other) : VS_ERR_NOMEM;

	if (!err && other->id.nonce == id->nonce)
		err = pack_from(p->t->store, pack_end(other), other);
	if (!err) {
		pack_name(p->tier, &other->id, name);
		err = await_proof(p, name, wait_ms);
	}
	free(other);
	return !err || err == VS_ERR_STALE;
}

/* A listing tells whether a failure is that of the pack or of the whole bucket. */
static enum vs_err prove(struct proof *p, const struct pack_id *id, const char *name)
{
	struct tier *t = p->t;
	const uint32_t wait_ms = t->config.timeout_ms / WAIT_DIVISOR;
	const uint64_t asked_ms = clock_mono_ms();
	enum vs_err err;

	if (!p->pinned && awaits_slow(t->cache, id))
		return VS_ERR_STALE;
	err = await_proof(p, name, wait_ms);
	if (err == VS_ERR_STALE && !p->pinned)
		t->cache->slow[t->cache->slow_count++] = *id;
	if (!err || err == VS_ERR_STALE || err == VS_ERR_NOENT ||
	    (err == VS_ERR_TIER_REFUSED && p->listed))
		return err;
	p->listed = !lookups_ask(t->lookups, "", wait_ms);
	if (!p->listed) {
		p->late = !has_failed_for_long(t, asked_ms) || returns_other_pack(p, id, wait_ms);
		if (!p->late)
			t->cache->outage_until_ms = clock_mono_ms() + REST_MS;
		return err;
	}
	t->cache->failing_ms = 0;
	if (err == VS_ERR_TIMEOUT)
		err = lookups_ask(t->lookups, name, 0);
	p->late = err == VS_ERR_TIMEOUT || err == VS_ERR_BUSY;
	if (err == VS_ERR_TIMEOUT) {
		bucket_note_silent(t, name);
		if (bucket_refuses_to_read(t, name))
			note_progress(t); /* the next pass gets further */
	}
	return err;
}

static bool may_evict(void *arg, struct chunk_id id)
{
	struct proof *p = arg;
	struct tier *t = p->t;
	struct pack_range range;
	char name[PACK_NAME_MAX];
	enum fault_kind fault;
	uint64_t *found;
	uint32_t off;
	enum vs_err err = pack_range_from(t->store, NULL, id, 0, &range);

	if (!p->pinned && store_chunk_is_evicted(t->store, id))
		return true;
	/* The store keeps a chunk that is in no pack, but the next may be recorded at any moment.
	 */
	if (err || !pack_range_find(&range, id, &off))
		return p->pinned ||
		       ((!err || err == VS_ERR_NOENT) && chunk_id_cmp(id, p->next) < 0) ||
		       store_chunk_len(t->store, id.index, id.data_off, &off) == VS_ERR_NOENT;
	found = &p->found[range.pack.nonce % FOUND_SLOTS];
	fault = tier_fault_of(t, &range.pack);
	if (tier_recall_has(&t->cache->recall, id)) {
		p->failures += p->pinned; /* such a segment goes only as a whole */
		return false;
	}
	if (*found == range.pack.nonce && fault < FAULT_DAMAGED)
		return true;
	pack_name(p->tier, &range.pack, name);
	if (bucket_refuses_to_read(t, name) ||
	    fault >= (p->waived ? FAULT_UNREADABLE : FAULT_DAMAGED))
		err = VS_ERR_TIER_REFUSED;
	else if (!p->waived)
		err = prove(p, &range.pack, name);
	if (!err)
		*found = range.pack.nonce;
	p->failures += err != VS_OK;
	p->lost |= err == VS_ERR_NOENT;
	p->unrecorded = err && err != VS_ERR_STALE && fault < FAULT_DAMAGED &&
			!bucket_refuses_to_read(t, name);
	return !err;
}

void tier_report_lost_pack(struct tier *t, const struct tier_state *st)
{
	struct tier_state next = *st;

	next.missing = 1;
	if (!t->read_only && !st->missing)
		(void)!tier_change(t, st, &next); /* otherwise the next finding tries again */
}

struct candidate {
	uint64_t used, id;
};

static int by_use(const void *a, const void *b)
{
	const struct candidate *x = a, *y = b;

	if (x->used != y->used)
		return x->used < y->used ? -1 : 1;
	return (x->id > y->id) - (x->id < y->id);
}

static enum vs_err evict_segment(struct proof *p, uint64_t id, uint64_t *evicted)
{
	const uint32_t failures = p->failures;
	enum vs_err err = store_evict_segment(p->t->store, id, may_evict, p, evicted);

	/* The other segments come first next time. */
	if (p->failures > failures && p->unrecorded && !is_out(p->t))
		tier_cache_touch(p->t, id);
	/* Still being written, just freed, or damaged, which scrub reports. */
	if (err == VS_ERR_BUSY || err == VS_ERR_STALE || err == VS_ERR_IO_READ ||
	    vs_err_class(err) == VS_CLASS_DAMAGE)
		return VS_OK;
	return err;
}

static enum vs_err evict_pinned(struct proof *p, uint64_t id, uint64_t *evicted)
{
	const uint32_t failures = p->failures;
	struct store *s = p->t->store;
	uint64_t bytes = 0;
	enum vs_err err;

	if (!tier_pinned_add(p->t, id))
		return VS_OK;
	err = evict_segment(p, id, &bytes);
	if (!err && p->failures == failures && log_unmark_live(s->log, id)) {
		pins_count_release(s);
		*evicted += s->segment_bytes;
	}
	return err;
}

static enum vs_err evict_oldest(struct proof *p, const struct tier_state *st, uint64_t wanted,
				uint64_t *evicted)
{
	struct tier *t = p->t;
	const struct store_pins pins = store_pins_now(t->store);
	uint32_t count, candidates = 0;
	struct log_segment *segs = store_segments(t->store, &count);
	struct candidate *order = malloc((count + 1) * sizeof *order);
	enum vs_err err = segs && order ? VS_OK : VS_ERR_NOMEM;

	for (uint32_t i = 0; !err && i < count; i++) {
		const struct log_segment *g = &segs[i];
		uint64_t used = t->cache->used[g->id % USE_SLOTS];

		if ((g->live_count || p->pinned) && g->first_index <= st->next.index &&
		    store_pins_hold(&pins, g) == p->pinned)
			order[candidates++] =
				(struct candidate){used > g->id ? used : g->id, g->id};
	}
	if (!err)
		qsort(order, candidates, sizeof *order, by_use);
	for (uint32_t i = 0; !err && i < candidates && *evicted < wanted && !t->stop; i++)
		if (p->waived || !(p->late || is_out(t)))
			err = p->pinned ? evict_pinned(p, order[i].id, evicted)
					: evict_segment(p, order[i].id, evicted);
	free(order);
	free(segs);
	return err;
}

struct newest {
	struct proof *proof;
	uint64_t bytes;
};

static enum vs_err evict_chunk(void *arg, struct chunk_id id, const struct chunk_record *c)
{
	struct newest *n = arg;

	if (!c->place.segment || !store_tier_has(n->proof->t->store, NULL, id))
		return VS_OK;
	return may_evict(n->proof, id) ? store_evict_chunk(n->proof->t->store, id, &n->bytes)
				       : VS_ERR_END;
}

/* On a very small disk, the data in the open segment keeps writers from ever completing it. */
static enum vs_err evict_newest(struct proof *p, uint64_t *evicted)
{
	uint32_t count;
	struct log_segment *segs = store_segments(p->t->store, &count);
	struct newest n = {p, 0};
	enum vs_err err = segs ? VS_OK : VS_ERR_NOMEM;

	for (uint32_t i = 0; !err && i < count; i++)
		if (segs[i].state == LOG_SEG_ACTIVE && segs[i].kind == LOG_KIND_LOG &&
		    segs[i].live_count)
			err = tier_walk_chunks(p->t, (struct chunk_id){segs[i].first_index, 0},
					       evict_chunk, &n);
	free(segs);
	*evicted += n.bytes;
	return err;
}

static bool is_recent(uint64_t ms)
{
	return ms && clock_mono_ms() - ms < REST_MS;
}

bool tier_has_waiting_writers(const struct tier *t)
{
	return is_recent(t->cache->waited_ms);
}

static enum vs_err watch_demand(struct tier *t)
{
	struct tier_cache *c = t->cache;
	uint64_t demand = 0;
	enum vs_err err = tier_number_or_zero(t->store, TIER_DEMAND, 0, &demand);

	if (err)
		return err;
	if (c->knows_demand && demand != c->demand)
		c->demand_ms = clock_mono_ms();
	c->knows_demand = true;
	c->demand = demand;
	return VS_OK;
}

static enum vs_err evict(struct tier *t, const struct tier_state *st,
			 const struct store_space *space, uint64_t wanted, uint64_t *evicted)
{
	const uint64_t target = tier_free_target(space);
	const bool would_block_others = t->group.members && space->sure_bytes < target / 2;
	const bool writers_wait = is_recent(t->cache->data_waited_ms) ||
				  (would_block_others && is_recent(t->cache->demand_ms));
	const bool urgent = is_recent(t->cache->waited_ms) || would_block_others;
	struct proof proof = {.t = t, .tier = st->id, .next = st->next};
	enum vs_err err;

	if (!urgent && clock_mono_ms() < t->cache->refused_until_ms)
		return VS_OK;
	collect_slow(&proof);
	err = evict_oldest(&proof, st, wanted, evicted);
	/* What follows has a price, so it serves the writers and not the limit of the cache. */
	wanted = urgent && wanted > target ? target : wanted;
	if (!err && !*evicted && urgent) {
		proof.pinned = true;
		err = evict_oldest(&proof, st, wanted, evicted);
		proof.pinned = false;
	}
	if (!err && !*evicted && t->cache->waiting_ms && !space->ready_bytes && !proof.late &&
	    !is_out(t))
		err = evict_newest(&proof, evicted);
	if (proof.failures && !proof.late && *evicted < wanted)
		t->cache->refused_until_ms = clock_mono_ms() + REST_MS;
	proof.waived = writers_wait && is_out(t) && t->store->follows && !bucket_fails_leader(t) &&
		       !st->missing && !proof.lost &&
		       space->live_bytes > tier_pending_bytes(t, st) + space->lacking_bytes;
	if (!err && !*evicted && proof.waived)
		err = evict_oldest(&proof, st, wanted, evicted);
	if (proof.lost)
		tier_report_lost_pack(t, st);
	return err;
}

/* Their writers see only the space that is certain, and slow down below two segments. */
static bool holds_up_members(const struct tier *t, const struct store_space *space)
{
	return t->group.members && space->sure_bytes < 3 * (uint64_t)space->segment_bytes &&
	       space->sure_bytes < 2 * tier_free_target(space);
}

/* The bytes to evict.  Going a little beyond the target lets one checkpoint free several segments.
 */
static uint64_t excess(struct tier *t, const struct tier_state *st, const struct store_space *space)
{
	uint64_t target = tier_free_target(space), limit = t->config.cache_bytes, wanted = 0;

	if (space->avail_bytes < target)
		wanted = target - space->avail_bytes + target / 4;
	else if (((atomic_exchange(&t->cache->pressure, false) || is_recent(t->cache->demand_ms)) &&
		  (space->avail_bytes < 2 * target || !space->ready_bytes)) ||
		 holds_up_members(t, space))
		wanted = t->store->segment_bytes;
	if (limit && space->live_bytes > limit + wanted) {
		limit += tier_pending_bytes(t, st);
		if (space->live_bytes > limit + wanted)
			wanted = space->live_bytes - limit;
	}
	return wanted;
}

static enum vs_err trim(struct tier *t, const struct tier_state *st, bool *more)
{
	uint64_t wanted, evicted = 0, waited_ms = t->cache->waited_ms;
	struct log_position position;
	struct store_space space;
	enum vs_err err;

	log_position_now(t->store->log, &position);
	t->cache->newest_segment = position.next_segment_id;
	if (chunk_id_cmp(t->cache->seen_next, st->next)) {
		t->cache->waiting_ms = t->cache->futile_until_ms = 0;
		t->cache->announce_ms = clock_mono_ms() + t->config.timeout_ms / 4;
	}
	t->cache->seen_next = st->next;
	if (clock_mono_ms() < t->cache->futile_until_ms)
		return VS_OK;
	err = store_space(t->store, &space);
	if (err)
		return err;
	tier_deduct_reserved(t, &space);
	wanted = excess(t, st, &space);
	if (wanted)
		err = evict(t, st, &space, wanted, &evicted);
	if (evicted || (!wanted && clock_mono_ms() - waited_ms > t->config.timeout_ms / 2))
		t->cache->waiting_ms = 0;
	if (wanted && !evicted)
		t->cache->futile_until_ms = clock_mono_ms() + FUTILE_MS;
	*more = evicted > 0;
	if (err || !evicted)
		return err;
	return store_checkpoint(t->store, NULL);
}

/* Whether the bucket can be taken to have every recorded pack. */
static enum vs_err check_bucket(struct tier *t, const struct tier_state *st)
{
	if (bucket_is_wrong(t))
		return VS_ERR_TIER_REFUSED;
	return st->missing ? VS_ERR_BUSY : VS_OK;
}

/* Packs that are lost for good, or a bucket that never answers, must not stop the writers. */
static bool may_trim(struct tier *t, const struct tier_state *st)
{
	enum vs_err err = tier_require_keys(st, t->config.keys, NULL);

	if (!err)
		err = check_bucket(t, st);
	return (!err && t->probed) || ((!err || err == VS_ERR_BUSY) &&
				       (t->cache->waiting_ms || is_recent(t->cache->demand_ms)));
}

enum vs_err tier_cache_trim(struct tier *t, struct tier_state *st, struct tier_recall *recall,
			    bool *more)
{
	enum vs_err err;

	mutex_lock(&t->cache->evict_mutex);
	err = tier_state_get(t->store, NULL, st);
	store_keep_rebuild_space(t->store, st->mode == TIER_ACTIVE);
	if (!store_pins_now(t->store).count)
		tier_pinned_clear(t->pinned);
	if (!err)
		err = tier_recall_get(t->store, recall);
	if (!err)
		t->cache->recall = *recall;
	if (!err && st->mode == TIER_ACTIVE)
		err = watch_demand(t);
	if (!err && st->mode == TIER_ACTIVE && may_trim(t, st))
		err = trim(t, st, more);
	mutex_unlock(&t->cache->evict_mutex);
	return err;
}

enum vs_err tier_cache_evict_chunk(struct tier *t, struct chunk_id id, uint64_t *bytes)
{
	struct tier_state st;
	enum vs_err err = VS_ERR_NOTSUP;

	mutex_lock(&t->cache->evict_mutex);
	if (!tier_state_get(t->store, NULL, &st) && st.mode == TIER_ACTIVE)
		err = tier_require_keys(&st, t->config.keys, NULL);
	if (!err)
		err = check_bucket(t, &st);
	if (!err)
		err = tier_recall_get(t->store, &t->cache->recall);
	if (!err && !tier_recall_has(&t->cache->recall, id))
		err = store_evict_chunk(t->store, id, bytes);
	mutex_unlock(&t->cache->evict_mutex);
	return err;
}
