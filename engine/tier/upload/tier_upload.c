/*
 * Uploading packs.
 *
 * A pack gets a new random name, so no upload overwrites another.  It is recorded only after it
 * was verified, and only if its epoch still lasts (E40).  A crash or a change of leader in between
 * leaves an object that nothing refers to, which the collector finds by listing.  After a failed
 * request the packs are kept for the next step, so that nothing that has arrived is sent again.
 *
 * If a pack keeps failing but the bucket takes another of its size, the pack is halved until single
 * chunks remain.  Those that are still rejected are deferred (tier_deferred_int.h).  So are damaged
 * chunks, which are found in the same way.
 */
#include "engine/tier/pack/pack_trailer.h"
#include "engine/tier/tier_deferred_int.h"

#include <stdlib.h>

#define PARALLEL 4u
#define CONTROL_PAUSE_NS (30 * TIER_NS_PER_S)
#define RETRIES_MAX 64u                /* deferred chunks in one step */
#define PARTIAL_NS (5 * TIER_NS_PER_S) /* how long data waits for its pack to fill */

struct upload {
	struct tier *t;
	struct pack_encoding how;
	struct pack pack;
	const struct pack *replaces; /* or NULL, and it covers the chunks in [from, to) */
	uint32_t replaced;           /* how many */
	struct chunk_id from, to;
	/* The object replaces the data here.  It serves the next pack too: new pages are costly. */
	uint8_t *memory;
	uint32_t data_cap;
	uint8_t *object; /* until it is verified */
	size_t len;
	bool full, threaded, built;
	bool late;    /* of a deferred chunk */
	bool damaged; /* one of its chunks is, so it was not built */
	struct bucket_offer offer;
	uint64_t begun_ns; /* of the last attempt */
	pthread_t thread;
	enum vs_err err;
};

/* Read the planned chunks into data, and drop those from the pack that are gone. */
static enum vs_err fill(struct upload *u, uint8_t *data)
{
	struct pack *p = &u->pack;
	uint32_t planned = p->count;
	enum vs_err result = VS_OK;

	p->count = p->bytes = 0;
	for (uint32_t i = 0; i < planned; i++) {
		enum vs_err err = tier_load(u->t, p->entry[i].id, data + p->bytes, p->entry[i].len);

		if (err == VS_ERR_NOENT)
			continue;
		if (err && (u->replaces || (err != VS_ERR_CORRUPT_CHUNK && err != VS_ERR_IO_READ)))
			return err;
		p->bytes += p->entry[i].len;
		p->entry[p->count++] = p->entry[i];
		result = result ? result : err;
	}
	u->damaged = result != VS_OK;
	return result;
}

static enum vs_err choose_encoding(struct tier *t, const struct tier_state *st,
				   struct pack_encoding *how)
{
	*how = (struct pack_encoding){.tier = st->id, .framed = true, .keys = t->config.keys};
	return tier_write_key(t, st, &how->key_id);
}

static void free_memory(struct upload *u)
{
	free(u->memory);
	u->memory = u->object = NULL;
	u->data_cap = 0;
}

static enum vs_err reserve_memory(struct upload *u)
{
	const uint32_t pack_bytes = u->t->config.pack_bytes;
	const uint32_t cap = u->full && u->pack.bytes < pack_bytes ? pack_bytes : u->pack.bytes;

	if (u->memory && u->pack.bytes <= u->data_cap)
		return VS_OK;
	free_memory(u);
	u->memory = malloc((size_t)cap + PACK_LEAD_BYTES + PACK_OVERHEAD_MAX);
	u->data_cap = cap;
	return u->memory ? VS_OK : VS_ERR_NOMEM;
}

/* Read the chunks, and make the object if any is left. */
static enum vs_err build(struct upload *u)
{
	enum vs_err err = reserve_memory(u);

	if (!err)
		err = fill(u, u->memory + PACK_LEAD_BYTES);
	if (err || !u->pack.count)
		return err;
	u->pack.id.first = u->pack.entry[0].id;
	u->pack.id.nonce = tier_random(u->t);
	u->object = u->memory;
	return pack_encode(&u->how, &u->pack, u->memory + PACK_LEAD_BYTES, u->object, &u->len);
}

/* The packs that it replaces may be the only copy, so the server's word is not enough. */
static enum vs_err read_back(const struct upload *u, const char *name)
{
	uint8_t *buf = malloc(u->len);
	enum vs_err err =
		buf ? bucket_get_object(u->t, name, 0, buf, (uint32_t)u->len) : VS_ERR_NOMEM;

	if (err == VS_ERR_NOENT || (!err && memcmp(buf, u->object, u->len) != 0))
		err = bucket_note(u->t, TIER_WRITING, VS_ERR_TIER_REFUSED,
				  "the server accepted an upload but returns other data");
	free(buf);
	return err;
}

static void *send_pack(void *arg)
{
	struct upload *u = arg;
	char name[PACK_NAME_MAX];

	if (!u->built) {
		u->err = build(u);
		u->built = !u->err;
	}
	if (u->built && u->object && u->pack.count) {
		pack_name(u->how.tier, &u->pack.id, name);
		u->begun_ns = store_mono_ns(u->t->store);
		tier_cache_note_pack(u->t, false);
		u->err = bucket_offer(u->t, name, bytes_of(u->object, u->len), &u->offer);
		if (!u->err && (u->replaces || u->late))
			u->err = read_back(u, name);
		tier_cache_note_pack(u->t, true);
	}
	if (!u->err || !u->built)
		u->object = NULL;
	return NULL;
}

static bool is_current(const struct upload *u, const struct tier_state *st)
{
	return st->mode == TIER_ACTIVE && st->id == u->how.tier && st->epoch == u->pack.id.epoch &&
	       st->key[0].id == u->how.key_id;
}

static enum vs_err record(const struct upload *u)
{
	const bool advances = !u->replaces && !u->late;
	uint64_t since;
	struct tier_state st, next;
	struct txn txn;
	enum vs_err err = u->err ? u->err : tier_state_get(u->t->store, NULL, &st);

	if (err)
		return err;
	if (!is_current(u, &st) || (advances && chunk_id_cmp(st.next, u->from)))
		return VS_ERR_COND;
	next = st;
	txn_init(&txn);
	for (uint32_t i = 0; i < u->replaced; i++)
		pack_txn_retire(&txn, &u->replaces[i], tier_garbage_time(u->t, &u->replaces[i].id),
				&next);
	if (advances)
		next.next = u->to;
	if (u->offer.rejected || u->damaged)
		tier_number_put(&txn, TIER_DEFERRED, u->pack.entry[0].id.index,
				u->pack.entry[0].id.data_off);
	else
		pack_txn_add(&txn, &u->pack, &next);
	if (u->how.framed && tier_number_get(u->t->store, TIER_TRAILERS, 0, &since) == VS_ERR_NOENT)
		tier_number_put(&txn, TIER_TRAILERS, 0, st.epoch);
	tier_number_put(&txn, TIER_NEWEST, 0, st.epoch);
	err = tier_commit(u->t, &txn, &st, &next);
	/* The newest backup may lack what the bucket had refused.  Else the schedule renews it. */
	if (!err && u->late && !u->offer.rejected)
		(void)!tier_backups_renew(u->t);
	return err;
}

/* Whether the bucket takes as many zeros under the name of a pack, unlike one that is full. */
static bool takes_control(const struct upload *u, const struct tier_state *st)
{
	struct tier *t = u->t;
	struct pack_id id = u->pack.id;
	char name[PACK_NAME_MAX];
	uint8_t *zeros;
	bool taken;

	if (t->stop || bucket_is_down(t) || bucket_was_full(t, u->begun_ns) ||
	    store_mono_ns(t->store) < t->collector.control_ns)
		return false;
	id.nonce = tier_random(t);
	id.first.data_off = CONTROL_OFF;
	pack_name(st->id, &id, name);
	zeros = calloc(1, u->len);
	taken = zeros && !bucket_put(t, name, bytes_of(zeros, u->len));
	free(zeros);
	t->collector.failed_epoch = st->epoch;
	if (!taken)
		t->collector.control_ns = store_mono_ns(t->store) + CONTROL_PAUSE_NS;
	else if (!tier_is_shared(t, st))
		(void)!bucket_remove(t, name); /* otherwise the next listing finds it */
	return taken;
}

/* Send these chunks as a new pack that the bucket may well reject. */
static void send_suspects(struct upload *u, const struct pack_entry *entry, uint32_t count)
{
	u->built = u->damaged = false;
	u->offer = (struct bucket_offer){.suspect = true};
	u->pack.count = count;
	u->pack.bytes = 0;
	for (uint32_t i = 0; i < count; i++) {
		u->pack.entry[i] = entry[i];
		u->pack.bytes += entry[i].len;
	}
	send_pack(u);
	free_memory(u);
}

/* Upload and record a rejected pack in parts.  The first try is whole: the cause may have passed.
 */
static enum vs_err isolate(const struct upload *whole, const struct tier_state *st)
{
	const struct pack *p = &whole->pack;
	struct upload *u = malloc(sizeof *u);
	enum vs_err err = u ? VS_OK : VS_ERR_NOMEM;

	if (u)
		*u = (struct upload){.t = whole->t,
				     .how = whole->how,
				     .pack.id = p->id,
				     .from = whole->from};
	whole->t->isolating = true;
	for (uint32_t at = 0, count = p->count; !err && at < p->count;) {
		count = count < p->count - at ? count : p->count - at;
		send_suspects(u, p->entry + at, count);
		if ((u->offer.rejected || u->damaged) && count > 1) {
			count /= 2;
			continue;
		}
		if (u->damaged || (u->offer.rejected && takes_control(u, st))) {
			u->err = VS_OK;
			u->t->collector.deferred_named = false;
		}
		at += count;
		count *= 2;
		u->to = at < p->count ? p->entry[at].id : whole->to;
		err = record(u);
		u->from = u->to;
	}
	whole->t->isolating = false;
	free(u);
	return err;
}

static enum vs_err plan_chunk(void *arg, struct chunk_id id, const struct chunk_record *c)
{
	struct upload *u = arg;
	struct pack *p = &u->pack;

	u->full = p->count == PACK_CHUNKS ||
		  (p->count && p->bytes + c->len > u->t->config.pack_bytes);
	if (u->full)
		return VS_ERR_END;
	p->entry[p->count++] = (struct pack_entry){id, c->len};
	p->bytes += c->len;
	u->to = chunk_id_after(id);
	return VS_OK;
}

static bool partial_is_due(struct tier *t)
{
	uint64_t now = store_mono_ns(t->store);

	if (!t->partial_since_ns)
		t->partial_since_ns = now;
	return atomic_exchange(&t->hurry, false) || now - t->partial_since_ns >= PARTIAL_NS;
}

/* Plan the pack that begins at `from`.  VS_ERR_END: none is due. */
static enum vs_err plan(struct tier *t, const struct tier_state *st, struct chunk_id from,
			bool partial, struct upload *u)
{
	enum vs_err err;

	*u = (struct upload){.t = t,
			     .pack.id.epoch = st->epoch,
			     .from = from,
			     .memory = u->memory,
			     .data_cap = u->data_cap};
	err = tier_walk_chunks(t, from, plan_chunk, u);
	if (err)
		return err;
	if (!u->pack.count || !(u->full || (partial && partial_is_due(t))))
		return VS_ERR_END;
	return choose_encoding(t, st, &u->how);
}

/* Whether it would send deleted data again, which may be the very cause of its failure. */
static bool is_outdated(const struct upload *u)
{
	uint32_t len;

	for (uint32_t i = 0; u->offer.rejected && i < u->pack.count; i++)
		if (store_chunk_len(u->t->store, u->pack.entry[i].id.index,
				    u->pack.entry[i].id.data_off, &len) == VS_ERR_NOENT)
			return true;
	return false;
}

/* Start sending the pack that begins at `from`, which *u may have from an earlier step. */
static enum vs_err begin(struct tier *t, const struct tier_state *st, struct chunk_id from,
			 bool partial, struct upload *u)
{
	const bool resumed =
		u->built && is_current(u, st) && !chunk_id_cmp(u->from, from) && !is_outdated(u);
	enum vs_err err = resumed ? choose_encoding(t, st, &u->how) : plan(t, st, from, partial, u);

	if (err)
		return err;
	t->collector.scanned &= !resumed; /* its chunks may have been deleted meanwhile */
	u->threaded = !pthread_create(&u->thread, NULL, send_pack, u);
	if (!u->threaded)
		send_pack(u);
	return VS_OK;
}

/* The collector runs on the same thread, and must have its turn. */
static bool may_go_on(struct tier *t, uint32_t begun, uint64_t yield_ns)
{
	return begun < PARALLEL || (begun < 8 * PARALLEL && store_mono_ns(t->store) < yield_ns);
}

void tier_upload_forget(struct tier *t)
{
	for (uint32_t i = 0; t->uploads && i < PARALLEL; i++)
		free_memory(&t->uploads[i]);
	free(t->uploads);
	t->uploads = NULL;
}

/* Record a pack that was sent, in parts if need be, and keep health informed. */
static enum vs_err finish(const struct upload *u, const struct tier_state *st)
{
	const enum vs_err err = u->damaged || (u->offer.rejected && takes_control(u, st))
					? isolate(u, st)
					: record(u);

	if (!err || ((err == VS_ERR_TIER_DOWN || err == VS_ERR_TIER_REFUSED) && *u->offer.why))
		(void)bucket_note(u->t, TIER_UPLOADING, err, u->offer.why);
	return err;
}

/* Where in the ring a failed step has stopped. */
static uint32_t first_slot(const struct upload *ring, struct chunk_id from)
{
	for (uint32_t i = 0; i < PARALLEL; i++)
		if (ring[i].built && !chunk_id_cmp(ring[i].from, from))
			return i;
	return 0;
}

static struct upload *new_ring(void)
{
	struct upload *ring = malloc(PARALLEL * sizeof *ring);

	for (uint32_t i = 0; ring && i < PARALLEL; i++) {
		ring[i].memory = NULL;
		ring[i].data_cap = 0;
		ring[i].built = false;
	}
	return ring;
}

/* Packs are sent in parallel and recorded in order. */
enum vs_err tier_upload(struct tier *t, const struct tier_state *st, uint64_t yield_ns, bool *more)
{
	struct upload *ring = t->uploads ? t->uploads : new_ring(), *u;
	const uint32_t first = ring ? first_slot(ring, st->next) : 0;
	struct chunk_id from = st->next;
	uint32_t begun = 0, ended = 0;
	enum vs_err err = ring ? VS_OK : VS_ERR_NOMEM;

	for (;;) {
		while (!err && begun - ended < PARALLEL && may_go_on(t, begun, yield_ns)) {
			u = &ring[(first + begun) % PARALLEL];
			err = begin(t, st, from, !begun, u);
			from = err ? from : u->to;
			begun += !err;
		}
		if (err == VS_ERR_END)
			err = VS_OK;
		if (ended == begun)
			break;
		u = &ring[(first + ended++) % PARALLEL];
		if (u->threaded)
			pthread_join(u->thread, NULL);
		if (!err)
			err = finish(u, st);
		t->collector.small_packs += !err && tier_pack_is_small(t, &u->pack);
	}
	if (!err && !begun && !ring[first].pack.count) /* nothing is left to upload */
		(void)bucket_note(t, TIER_UPLOADING, VS_OK, "");
	t->uploads = ring;
	if (err != VS_ERR_TIER_DOWN && err != VS_ERR_TIER_REFUSED)
		tier_upload_forget(t);
	*more |= t->collector.uploading && !err;
	t->collector.uploading = begun && !err;
	if (err) {
		t->collector.failed_epoch = st->epoch;
	} else if (begun) {
		t->partial_since_ns = 0;
		*more = true;
	}
	return err;
}

struct retries {
	struct pack_entry entry[RETRIES_MAX];
	uint32_t count;
};

static enum vs_err add_retry(void *arg, struct chunk_id id, const struct chunk_record *c)
{
	struct retries *r = arg;

	r->entry[r->count++] = (struct pack_entry){id, c->len};
	return r->count == RETRIES_MAX ? VS_ERR_END : VS_OK;
}

static void log_path(void *t, const char *path)
{
	tier_log(t, TIER_EVENT_ERROR, "the bucket refuses data of /%s, or it is damaged", path);
}

static enum vs_err name_deferred(struct tier *t, const struct tier_state *st)
{
	struct object_chunk chunks[RETRIES_MAX];
	struct retries r = {.count = 0};
	enum vs_err err = tier_walk_deferred(t, (struct chunk_id){0, 0}, st->next, add_retry, &r);

	t->collector.deferred_named = true;
	for (uint32_t i = 0; i < r.count; i++)
		chunks[i] = (struct object_chunk){r.entry[i].id.index, r.entry[i].id.data_off};
	return err || !r.count ? err : object_names(t->store, NULL, chunks, r.count, log_path, t);
}

/* Where the next pack begins.  VS_ERR_EXIST: it spans id, since an earlier release has merged it.
 */
static enum vs_err find_gap(struct tier *t, const struct tier_state *st, struct chunk_id id,
			    struct chunk_id *end)
{
	struct pack_range next;
	enum vs_err err = pack_range_from(t->store, NULL, id, 0, &next);

	*end = err ? st->next : next.pack.first;
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	return chunk_id_cmp(*end, id) <= 0 ? VS_ERR_EXIST : VS_OK;
}

/* Upload the deferred chunk `first`, alone or with those that fit behind it. */
static enum vs_err retry_chunks(struct tier *t, const struct tier_state *st, struct chunk_id first,
				bool alone)
{
	struct chunk_id end;
	struct upload *u;
	enum vs_err err = find_gap(t, st, first, &end);

	if (err)
		return err;
	u = malloc(sizeof *u);
	if (!u)
		return VS_ERR_NOMEM;
	*u = (struct upload){.t = t, .pack.id.epoch = st->epoch, .late = true};
	err = choose_encoding(t, st, &u->how);
	if (!err)
		err = tier_walk_deferred(t, first, alone ? chunk_id_after(first) : end, plan_chunk,
					 u);
	if (!err && u->pack.count) {
		send_suspects(u, u->pack.entry, u->pack.count);
		err = u->pack.count && !u->damaged ? record(u) : VS_ERR_EXIST;
		t->collector.small_packs += !err && tier_pack_is_small(t, &u->pack);
	}
	free(u);
	return err;
}

static enum vs_err retry_each(struct tier *t, const struct tier_state *st, const struct retries *r)
{
	enum vs_err err = VS_OK;

	for (uint32_t i = 0; (!err || err == VS_ERR_EXIST) && i < r->count; i++) {
		t->collector.deferred = chunk_id_after(r->entry[i].id);
		err = retry_chunks(t, st, r->entry[i].id, true);
	}
	return err;
}

/* Whole packs go until one fails.  Unless the bucket is full, that may be for one chunk's sake. */
static enum vs_err retry_deferred(struct tier *t, const struct tier_state *st, bool *more)
{
	const uint64_t start_ns = store_mono_ns(t->store);
	struct tier_collector *c = &t->collector;
	struct retries r;
	enum vs_err err = VS_OK;

	if (!tier_check_deferred(t, c->deferred, st->next))
		c->deferred = (struct chunk_id){0, 0};
	for (uint32_t packs = 0; !err && packs < RECALL_PACKS; packs++) {
		r.count = 0;
		err = tier_walk_deferred(t, c->deferred, st->next, add_retry, &r);
		if (err || !r.count)
			return err;
		err = retry_chunks(t, st, r.entry[0].id, false);
	}
	*more = !err;
	if (!err || bucket_was_full(t, start_ns))
		return err;
	if (r.count == 1)
		c->deferred = chunk_id_after(r.entry[0].id);
	else if (err == VS_ERR_EXIST || err == VS_ERR_TIER_REFUSED || err == VS_ERR_TIER_DOWN)
		err = retry_each(t, st, &r);
	return err;
}

enum vs_err tier_upload_deferred(struct tier *t, bool *more)
{
	const uint64_t pause_ns = t->config.timeout_ms * UINT64_C(1000000);
	const uint64_t start_ns = store_mono_ns(t->store);
	struct tier_collector *c = &t->collector;
	struct tier_state st;
	uint64_t asked = 0, answered = 0;
	bool goes_on = false, failed;
	enum vs_err err = tier_number_or_zero(t->store, TIER_RETRY, RETRY_ASKED, &asked);

	if (!err)
		err = tier_number_or_zero(t->store, TIER_RETRY, RETRY_ANSWERED, &answered);
	if (err || (asked <= answered && store_mono_ns(t->store) < c->deferred_ns))
		return err;
	c->deferred_ns = store_mono_ns(t->store) + pause_ns;
	err = tier_state_get(t->store, NULL, &st);
	if (err || st.mode != TIER_ACTIVE || st.epoch != c->epoch)
		return err;
	err = tier_prune_deferred(t, &st);
	if (!err && !c->deferred_named)
		err = name_deferred(t, &st);
	if (!err)
		err = retry_deferred(t, &st, &goes_on);
	/* A silent attempt takes as long as the pause. */
	c->deferred_ns = goes_on ? 0 : store_mono_ns(t->store) + pause_ns;
	*more |= goes_on;
	failed = err == VS_ERR_TIER_REFUSED || err == VS_ERR_TIER_DOWN || err == VS_ERR_EXIST;
	t->no_quota = failed && bucket_was_full(t, start_ns);
	if (err && !failed)
		return err;
	if (asked > answered &&
	    (failed || !tier_check_deferred(t, (struct chunk_id){0, 0}, st.next)))
		return tier_commit_number(t, NULL, TIER_RETRY, RETRY_ANSWERED, asked);
	return VS_OK;
}

bool tier_pack_is_small(const struct tier *t, const struct pack *p)
{
	return p->bytes < t->config.pack_bytes / 4 && p->count < PACK_CHUNKS / 4;
}

enum vs_err tier_repack(struct tier *t, const struct tier_state *st, const struct pack *old,
			uint32_t count)
{
	struct upload *u = malloc(sizeof *u);
	enum vs_err err = u ? VS_OK : VS_ERR_NOMEM;

	if (!err) {
		*u = (struct upload){.t = t, .replaces = old, .replaced = count};
		err = choose_encoding(t, st, &u->how);
	}
	if (!err) {
		for (const struct pack *p = old; p < old + count; p++) {
			vs_assert(u->pack.count + p->count <= PACK_CHUNKS);
			memcpy(u->pack.entry + u->pack.count, p->entry,
			       p->count * sizeof *p->entry);
			u->pack.count += p->count;
			u->pack.bytes += p->bytes;
		}
		u->pack.id.epoch = st->epoch;
		send_pack(u);
		free_memory(u);
		err = record(u);
	}
	free(u);
	return err;
}
