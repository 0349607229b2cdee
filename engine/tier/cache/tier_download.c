/*
 * Reading from packs.  Worker threads download ranges into a fixed number of slots, so that
 * readers can give up while a request hangs, and sequential readers find the next ranges ready.
 *
 *   EMPTY -> QUEUED -> LOADING -> DONE -> (reused)
 *
 * Most slots are kept for the first download of a pack, so stalled packs cannot take them all.
 *
 * A small read that does not continue another gets only a window around it.  A range or window
 * goes to the local disk only after a user has read from it, and only if it has whole chunks.
 */
#include "engine/base/clock.h"
#include "engine/base/shared.h"
#include "engine/base/thread_pool.h"
#include "engine/tier/pack/pack_trailer.h"
#include "engine/tier/tier_int.h"

#include <stdlib.h>

#define WINDOW_BYTES PACK_FRAME_BYTES
#define SMALL_READ_BYTES (128u << 10)
#define WINDOWS_MAX 2u /* of one range at a time; the next read gets all of it */
#define SLOTS 16u
#define SHARED_SLOTS 6u /* while fewer are loading, any download may start */
#define FAULTY_SLOTS 2u /* for all packs that are known to fail */
#define RETURN_MS 1000u /* a reader that could not wait is back by then */
#define AHEAD 4u
#define OUTAGE_WAIT_MS 1000u

enum slot_state { EMPTY, QUEUED, LOADING, DONE };

struct slot {
	enum slot_state state;
	enum vs_err err;
	struct pack_range range; /* without entries: a window within one chunk */
	uint8_t *data;
	uint32_t read_end; /* in the pack, of the last read */
	bool window, faulty;
	bool awaited; /* by a reader that could not wait */
	uint64_t done_ms;
	uint32_t users;
	uint64_t stamp;      /* of its last use */
	bool read;           /* not just requested ahead */
	bool store, storing; /* wanted on the local disk; a worker has taken that on */
};

struct downloads {
	struct tier *t;
	uint32_t slots;
	/* The kernel repeats a failed read, which should not take the whole timeout again. */
	_Atomic uint64_t outage_until_ms;
	_Atomic uint64_t gave_up_ms; /* when a reader's timeout last ran out */
	struct mutex mutex;
	struct cond work, done;
	struct slot slot[SLOTS];
	uint64_t clock;
	struct thread_pool workers;
	uint32_t storing;
};

/* Only time without progress counts: a range may share a slow line, or wait for a worker. */
struct deadline {
	uint64_t at_ms, progress;
	bool fixed; /* the range has failed, so what arrives may be its beginning again and again */
	bool nonblocking; /* the reader does not wait at all */
};

enum vs_err tier_read_pack(struct tier *t, const struct pack_id *id, const struct pack_layout *l,
			   uint32_t off, void *buf, uint32_t len)
{
	struct cipher *opener;
	struct pack_span span;
	struct tier_state st;
	uint8_t *frames;
	enum vs_err err;

	if (l->form == PACK_PLAIN)
		return bucket_get(t, id, off, buf, len);
	err = tier_state_get(t->store, NULL, &st);
	if (!err)
		err = pack_opener(st.id, id, t->config.keys, l, &opener);
	if (err)
		return err;
	span = pack_frames_span(l, off, len);
	frames = malloc(span.len);
	err = frames ? bucket_get(t, id, span.off, frames, span.len) : VS_ERR_NOMEM;
	if (!err)
		err = pack_frames_decode(l, opener, frames, off, buf, len);
	free(frames);
	cipher_free(opener);
	return err;
}

/* --- workers --- */

static bool awaits_storing(const struct slot *s)
{
	return s->state == DONE && !s->err && s->store && !s->storing;
}

static void store_range(struct tier *t, const struct slot *s)
{
	const uint8_t *data = s->data;
	struct store_space space;

	if (store_space(t->store, &space) || space.ready_bytes <= tier_free_target(&space) / 2)
		return;
	/* A chunk that cannot be cached is downloaded again when it is needed. */
	for (uint32_t i = 0; i < s->range.count; data += s->range.entry[i++].len)
		(void)!store_cache_chunk(t->store, s->range.entry[i].id,
					 bytes_of(data, s->range.entry[i].len));
}

static struct slot *next_job(struct downloads *d) REQUIRES(d->mutex)
{
	struct slot *best = NULL;

	for (struct slot *s = d->slot; s < d->slot + d->slots; s++)
		if ((s->state == QUEUED || (awaits_storing(s) && !d->storing)) &&
		    (!best || s->stamp < best->stamp))
			best = s;
	return best;
}

static void load_slot(struct downloads *d, struct slot *s) REQUIRES(d->mutex)
{
	enum vs_err err = VS_ERR_NOMEM;

	s->state = LOADING;
	mutex_unlock(&d->mutex);
	shared_free(s->data); /* the env may still keep it, as an unsynced write */
	s->data = s->range.bytes <= STORE_CHUNK_MAX ? malloc(s->range.bytes) : NULL;
	if (s->range.bytes > STORE_CHUNK_MAX)
		err = VS_ERR_CORRUPT_VALUE;
	else if (s->data)
		err = tier_read_pack(d->t, &s->range.pack, &s->range.layout, s->range.off, s->data,
				     s->range.bytes);
	if (!err) {
		(void)shared_publish(s->data, s->range.bytes);
		d->outage_until_ms = 0;
	}
	mutex_lock(&d->mutex);
	s->err = err == VS_ERR_NOENT ? VS_ERR_CORRUPT_CHUNK : err;
	s->state = DONE;
	s->done_ms = clock_mono_ms();
}

static void worker_main(void *arg, uint32_t number, void *memory) NO_TSA
{
	struct downloads *d = arg;

	(void)number;
	(void)memory;
	while (!d->t->stop) {
		struct slot *s = next_job(d);

		if (!s) {
			if (!thread_pool_wait(&d->workers, &d->work) && !next_job(d))
				return;
			continue;
		}
		thread_pool_begin_work(&d->workers);
		s->users++;
		if (s->state == QUEUED) {
			load_slot(d, s);
		} else {
			s->storing = true;
			d->storing++;
			mutex_unlock(&d->mutex);
			store_range(d->t, s);
			mutex_lock(&d->mutex);
			d->storing--;
		}
		s->users--;
		thread_pool_end_work(&d->workers);
		cond_broadcast(&d->done);
	}
}

/* --- slots --- */

static bool holds(const struct slot *s, const struct pack_id *pack, uint32_t off, uint32_t len)
{
	return s->state != EMPTY && !s->err && s->range.pack.nonce == pack->nonce &&
	       s->range.off <= off && off + len <= s->range.off + s->range.bytes;
}

static bool is_pending(const struct slot *s)
{
	return s->state == QUEUED || s->state == LOADING;
}

static bool is_reusable(const struct slot *s, uint64_t now_ms)
{
	return !s->users && s->state != QUEUED && !awaits_storing(s) &&
	       !(s->awaited && !s->err && now_ms < s->done_ms + RETURN_MS);
}

/* Who asks for a download. */
struct demand {
	bool ahead;       /* nobody needs it yet */
	bool nonblocking; /* the reader asks again and again */
	bool faulty;      /* the pack is on the list of faults */
};

static bool may_load(const struct downloads *d, const struct pack_id *pack, struct demand demand,
		     uint64_t now_ms) REQUIRES(d->mutex)
{
	uint32_t pending = 0, faulty = 0;
	bool is_first = true;

	for (const struct slot *s = d->slot; s < d->slot + d->slots; s++) {
		const bool same = s->range.pack.nonce == pack->nonce;

		if (demand.nonblocking && same && s->err && s->err != VS_ERR_STALE &&
		    now_ms < s->done_ms + RETURN_MS)
			return false;
		pending += is_pending(s);
		faulty += is_pending(s) && s->faulty;
		is_first &= !(is_pending(s) && same);
	}
	if (demand.faulty)
		return faulty < FAULTY_SLOTS;
	return pending < d->slots * SHARED_SLOTS / SLOTS || (is_first && !demand.ahead);
}

/* Have a worker for one more slot.  False: there is none at all, and no thread for one. */
static bool add_worker(struct downloads *d) REQUIRES(d->mutex)
{
	uint32_t queued = 1;

	for (const struct slot *s = d->slot; s < d->slot + d->slots; s++)
		queued += s->state == QUEUED;
	/* One more stores what has been read. */
	(void)thread_pool_keep_idle(&d->workers, queued + !d->storing);
	return d->workers.count > 0;
}

/* The slot of a range, whose download is started if need be.  NULL: it cannot start now. */
static struct slot *request(struct downloads *d, const struct pack_range *r, bool window,
			    struct demand demand) REQUIRES(d->mutex)
{
	const uint64_t now_ms = clock_mono_ms();
	struct slot *oldest = NULL;

	for (struct slot *s = d->slot; s < d->slot + d->slots; s++) {
		if (holds(s, &r->pack, r->off, r->bytes))
			return s;
		if (is_reusable(s, now_ms) && (!oldest || s->stamp < oldest->stamp))
			oldest = s;
	}
	if (!oldest || d->t->stop || !may_load(d, &r->pack, demand, now_ms) || !add_worker(d))
		return NULL;
	*oldest = (struct slot){.state = QUEUED,
				.range = *r,
				.data = oldest->data,
				.window = window,
				.faulty = demand.faulty,
				.stamp = ++d->clock};
	cond_signal(&d->work);
	return oldest;
}

/* Where the bytes of a read are. */
struct target {
	struct pack_range range, window;
	uint32_t off; /* in the pack */
	struct demand demand;
};

/* Whether a read of the same pack just ended near off.  The kernel's read-ahead reorders them. */
static bool is_sequential(struct downloads *d, const struct pack_id *pack, uint32_t off,
			  uint32_t len) REQUIRES(d->mutex)
{
	for (const struct slot *s = d->slot; s < d->slot + d->slots; s++)
		if (s->read && s->range.pack.nonce == pack->nonce && off <= s->read_end + 2 * len &&
		    s->read_end <= off + 2 * len)
			return true;
	return false;
}

/* The slot for a read, or NULL.  *ahead: the reader will probably want the next ranges too. */
static struct slot *choose(struct downloads *d, const struct target *at,
			   const struct chunk_request *r, bool *ahead) REQUIRES(d->mutex)
{
	const struct pack_range *range = &at->range;
	uint32_t windows = 0;

	for (struct slot *s = d->slot; s < d->slot + d->slots; s++) {
		if (holds(s, &range->pack, at->off, r->len)) {
			*ahead = !s->read;
			return s;
		}
		windows += s->window && s->range.pack.nonce == range->pack.nonce &&
			   s->range.off - range->off < range->bytes;
	}
	*ahead = is_sequential(d, &range->pack, at->off, r->len);
	if (*ahead || !r->cache || r->len > SMALL_READ_BYTES || windows >= WINDOWS_MAX)
		return request(d, range, false, at->demand);
	return request(d, &at->window, true, at->demand);
}

static bool lacks_copy(struct store *s, const struct pack_range *r)
{
	uint8_t value[CHUNK_VALUE_MAX];
	struct chunk_record c;

	for (uint32_t i = 0; i < r->count; i++)
		if (!store_chunk_get(s, r->entry[i].id.index, r->entry[i].id.data_off, value, &c) &&
		    !c.place.segment)
			return true;
	return false;
}

/* Data is packed in the order in which it was written, which is how it tends to be read. */
static void read_ahead(struct downloads *d, const struct pack_range *after)
{
	struct pack_range r = *after;

	for (uint32_t i = 0; i < AHEAD && i < d->slots / 3; i++) {
		if (pack_range_from(d->t->store, NULL, chunk_id_after(r.entry[r.count - 1].id),
				    RANGE_BYTES, &r))
			return;
		if (!lacks_copy(d->t->store, &r) ||
		    tier_fault_of(d->t, &r.pack) == FAULT_UNREADABLE)
			continue;
		mutex_lock(&d->mutex);
		(void)request(d, &r, false, (struct demand){.ahead = true});
		mutex_unlock(&d->mutex);
	}
}

static enum vs_err await(struct downloads *d, struct deadline *deadline) REQUIRES(d->mutex)
{
	const uint64_t progress = bucket_download_progress(d->t);
	bool interrupted;

	if (progress != deadline->progress && !deadline->fixed)
		deadline->at_ms = clock_mono_ms() + d->t->config.timeout_ms;
	deadline->progress = progress;
	if (d->t->stop)
		return VS_ERR_TIER_DOWN;
	if (deadline->nonblocking)
		return VS_ERR_INTR;
	if (clock_mono_ms() >= deadline->at_ms)
		return d->workers.count ? VS_ERR_TIER_DOWN : VS_ERR_NOMEM;
	if (cond_wait_ms(&d->done, &d->mutex, 5 * TIER_POLL_MS))
		return VS_OK;
	mutex_unlock(&d->mutex);
	interrupted = tier_interrupted(d->t);
	mutex_lock(&d->mutex);
	return interrupted ? VS_ERR_INTR : VS_OK;
}

static enum vs_err read_range(struct downloads *d, const struct target *at,
			      const struct chunk_request *r, struct deadline *deadline)
{
	enum vs_err err = VS_OK;
	struct slot *s = NULL;
	bool ahead = false, is_old;
	uint32_t off;

	mutex_lock(&d->mutex);
	while (!err && !(s = choose(d, at, r, &ahead)))
		err = await(d, deadline);
	if (err) {
		mutex_unlock(&d->mutex);
		return err;
	}
	off = at->off - s->range.off;
	is_old = s->state == DONE;
	s->read_end = at->off + r->len;
	s->read = true;
	s->users++;
	s->stamp = ++d->clock;
	mutex_unlock(&d->mutex);
	if (ahead)
		read_ahead(d, &at->range);
	mutex_lock(&d->mutex);
	while (!err && s->state != DONE)
		err = await(d, deadline);
	s->awaited = err ? s->awaited || deadline->nonblocking : false;
	err = err ? err : s->err;
	mutex_unlock(&d->mutex);
	if (!err && !chunk_matches(s->data + off, r->len, r->table))
		err = VS_ERR_CORRUPT_CHUNK;
	if (!err)
		memcpy(r->buf, s->data + off, r->len);
	mutex_lock(&d->mutex);
	if (err == VS_ERR_CORRUPT_CHUNK && !s->err)
		s->err = VS_ERR_STALE; /* other readers download it again */
	if (!err && r->cache && s->range.count && !s->store && !d->t->config.passive) {
		s->store = true;
		cond_signal(&d->work);
	}
	if (!--s->users)
		cond_broadcast(&d->done);
	mutex_unlock(&d->mutex);
	/* What an earlier download brought says nothing about the pack now. */
	return err == VS_ERR_CORRUPT_CHUNK && is_old ? VS_ERR_STALE : err;
}

/* The range of at most max_bytes that has the chunk, and where the read begins in the pack. */
static enum vs_err locate(struct tier *t, const struct chunk_request *r, uint32_t max_bytes,
			  struct pack_range *range, uint32_t *off)
{
	const struct pack_entry *entry;
	enum vs_err err = pack_range_from(t->store, r->pin, r->id, max_bytes, range);

	if (err && err != VS_ERR_NOENT)
		return err;
	entry = err ? NULL : pack_range_find(range, r->id, off);
	if (!entry && r->pin && tier_pinned_find(t, r->id, range))
		entry = pack_range_find(range, r->id, off);
	if (!entry)
		return VS_ERR_NOENT;
	*off += range->off + r->off;
	return r->off + r->len > entry->len ? VS_ERR_CORRUPT_VALUE : VS_OK;
}

/* Cut a range of one large chunk down to the windows that the read touches. */
static void narrow(struct pack_range *w, const struct chunk_request *r)
{
	/* Windows follow the frames, which begin at multiples of their size in the pack. */
	const uint32_t shift = w->layout.form == PACK_PLAIN ? 0 : w->off % WINDOW_BYTES;
	uint32_t from = (shift + r->off) / WINDOW_BYTES * WINDOW_BYTES;
	uint32_t to = (shift + r->off + r->len + WINDOW_BYTES - 1) / WINDOW_BYTES * WINDOW_BYTES;

	from = from ? from - shift : 0;
	to -= shift;
	if (!from && to >= w->bytes)
		return;
	w->bytes = (to < w->bytes ? to : w->bytes) - from;
	w->off += from;
	w->count = 0;
}

static enum vs_err read_once(struct tier *t, const struct chunk_request *r,
			     struct deadline *deadline)
{
	struct target at;
	enum vs_err err = locate(t, r, RANGE_BYTES, &at.range, &at.off);

	if (!err)
		err = locate(t, r, WINDOW_BYTES, &at.window, &at.off);
	if (err)
		return err;
	if (at.window.pack.nonce != at.range.pack.nonce)
		return VS_ERR_STALE; /* it was rewritten in between */
	if (at.window.count == 1)
		narrow(&at.window, r);
	at.demand = (struct demand){.nonblocking = deadline->nonblocking,
				    .faulty = tier_fault_of(t, &at.range.pack) == FAULT_UNREADABLE};
	return read_range(t->downloads, &at, r, deadline);
}

/* Refusals can pass too, as when credentials are being replaced.  They come without a delay. */
static enum vs_err back_off(struct tier *t, uint32_t *refusals, uint64_t deadline_ms)
{
	uint64_t until_ms = clock_mono_ms() + bucket_backoff_ms(t, ++*refusals);

	if (until_ms >= deadline_ms)
		return VS_ERR_TIER_REFUSED;
	while (clock_mono_ms() < until_ms) {
		if (tier_interrupted(t))
			return VS_ERR_INTR;
		if (!tier_sleep(t, TIER_POLL_MS))
			return VS_ERR_TIER_REFUSED;
	}
	return VS_ERR_STALE;
}

static void note_damage(struct tier *t, struct chunk_id id)
{
	struct pack_range range;
	uint32_t off;

	if (pack_range_from(t->store, NULL, id, 0, &range) || !pack_range_find(&range, id, &off))
		return;
	tier_fault_add_damage(t, &range.pack, 1);
	tier_damage_add(t, id);
}

static bool is_unreadable(struct tier *t, const struct chunk_request *r)
{
	struct pack_range range;

	return !pack_range_from(t->store, r->pin, r->id, 0, &range) &&
	       tier_fault_of(t, &range.pack) == FAULT_UNREADABLE;
}

/* Such a reader sees no failed download, so its timeout ends with that of one who has waited. */
static enum vs_err try_download(struct tier *t, const struct chunk_request *r, uint32_t nonblock_ms)
{
	if (!read_once(t, r, &(struct deadline){.nonblocking = true}))
		return VS_OK;
	if (nonblock_ms < t->config.timeout_ms ||
	    t->downloads->gave_up_ms + nonblock_ms < clock_mono_ms())
		return VS_ERR_INTR;
	if (bucket_is_down(t))
		return VS_ERR_TIER_DOWN;
	return is_unreadable(t, r) ? VS_ERR_TIER_REFUSED : VS_ERR_INTR;
}

static enum vs_err await_download(struct tier *t, const struct chunk_request *r)
{
	struct downloads *d = t->downloads;
	const uint64_t now = clock_mono_ms(), timeout_ms = t->config.timeout_ms;
	const bool repeated = now < d->outage_until_ms && timeout_ms > OUTAGE_WAIT_MS;
	const bool failed_before = repeated && is_unreadable(t, r);
	/* A backup or a warming would wait again for each chunk of an archived pack. */
	const bool known = failed_before && !r->cache;
	const uint64_t give_up_ms = now + (repeated ? OUTAGE_WAIT_MS : timeout_ms);
	struct deadline deadline = {.at_ms = failed_before || (repeated && bucket_failing(t, NULL))
						     ? give_up_ms
						     : now + timeout_ms,
				    .progress = bucket_download_progress(t)};
	uint32_t mismatches = 0, refusals = 0;
	enum vs_err err;

	/* One mismatch may be a fault of the network, or the pack was just replaced. */
	do {
		const uint64_t before_ms = deadline.at_ms;

		err = read_once(t, r, &deadline);
		deadline.fixed |= err == VS_ERR_TIER_DOWN && deadline.at_ms != before_ms;
		if (err != VS_ERR_TIER_REFUSED || known)
			continue;
		err = back_off(t, &refusals, give_up_ms);
		/* The last attempt needs time too, or a refusal would end as an outage. */
		if (!bucket_is_down(t))
			deadline.at_ms = clock_mono_ms() + timeout_ms;
	} while (err == VS_ERR_STALE || (err == VS_ERR_CORRUPT_CHUNK && !mismatches++) ||
		 (err == VS_ERR_TIER_DOWN && !t->stop && clock_mono_ms() < deadline.at_ms));
	/* The silence of one pack is no outage. */
	if (err == VS_ERR_TIER_DOWN && !t->stop && is_unreadable(t, r) && !bucket_is_down(t))
		err = VS_ERR_TIER_REFUSED;
	if (err == VS_ERR_TIER_DOWN || err == VS_ERR_TIER_REFUSED) {
		d->gave_up_ms = clock_mono_ms();
		d->outage_until_ms = d->gave_up_ms + timeout_ms;
		if (err == VS_ERR_TIER_DOWN && !bucket_failing(t, NULL))
			(void)bucket_note(t, TIER_READING, VS_ERR_TIMEOUT, "a download timed out");
	}
	if (err == VS_ERR_CORRUPT_CHUNK)
		note_damage(t, r->id);
	return err;
}

enum vs_err tier_download(void *tier, const struct chunk_request *r)
{
	struct tier *t = tier;
	const uint32_t nonblock_ms = r->cache && !r->nonblock_ms && t->config.nonblock_ms
					     ? t->config.nonblock_ms()
					     : r->nonblock_ms;

	return nonblock_ms ? try_download(t, r, nonblock_ms) : await_download(t, r);
}

enum vs_err tier_load(struct tier *t, struct chunk_id id, void *buf, uint32_t len)
{
	uint8_t value[CHUNK_VALUE_MAX];
	struct chunk_record c;
	enum vs_err err = store_chunk_get(t->store, id.index, id.data_off, value, &c);

	if (err || c.len != len)
		return err ? err : VS_ERR_CORRUPT_VALUE;
	if (c.place.segment)
		err = store_chunk_verify(t->store, id.index, &c, buf);
	else
		err = tier_download(t, &(struct chunk_request){NULL, id, 0, len, c.table, buf,
							       false, 0});
	if (!err || err == VS_ERR_TIER_DOWN)
		return err;
	if (err == VS_ERR_TIER_REFUSED)
		return store_chunk_read_replicas(t->store, id, buf, len) ? err : VS_OK;
	return store_chunk_read(t->store, id.index, id.data_off, 0, buf, len);
}

/* --- life cycle --- */

enum vs_err downloads_new(struct tier *t)
{
	const uint32_t chunk_bytes = t->store->chunk_bytes;
	struct downloads *d = calloc(1, sizeof *d);

	if (!d)
		return VS_ERR_NOMEM;
	d->t = t;
	d->slots = chunk_bytes > RANGE_BYTES ? SLOTS * RANGE_BYTES / chunk_bytes : SLOTS;
	mutex_init(&d->mutex);
	cond_init(&d->work);
	cond_init(&d->done);
	thread_pool_init(&d->workers, (struct thread_pool_config){.mutex = &d->mutex,
								  .run = worker_main,
								  .arg = d,
								  .count_max = d->slots,
								  .idle_min = 1});
	t->downloads = d;
	return VS_OK;
}

enum vs_err downloads_start(struct downloads *d)
{
	bool has_worker;

	mutex_lock(&d->mutex);
	has_worker = thread_pool_keep_idle(&d->workers, 1);
	mutex_unlock(&d->mutex);
	return has_worker ? VS_OK : VS_ERR_NOMEM;
}

void downloads_drop(struct downloads *d)
{
	mutex_lock(&d->mutex);
	for (struct slot *s = d->slot; s < d->slot + d->slots; s++)
		if (s->state == DONE && !s->err)
			s->err = VS_ERR_STALE;
	while (d->storing)
		cond_wait(&d->done, &d->mutex);
	mutex_unlock(&d->mutex);
}

void downloads_join(struct downloads *d)
{
	mutex_lock(&d->mutex);
	cond_broadcast(&d->work);
	mutex_unlock(&d->mutex);
	thread_pool_join(&d->workers);
}

void downloads_free(struct downloads *d)
{
	for (uint32_t i = 0; i < d->slots; i++)
		shared_free(d->slot[i].data);
	cond_fini(&d->done);
	cond_fini(&d->work);
	mutex_fini(&d->mutex);
	free(d);
}
