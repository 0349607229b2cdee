/* Requests to the bucket: retries, verification of uploads, and the record of failures. */
#include "engine/base/clock.h"
#include "engine/tier/bucket/bucket_reply.h"
#include "engine/tier/bucket/refusals.h"
#include "engine/tier/tier_deferred_int.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define ATTEMPTS 5u
#define SLOW_MS                                                                              \
	2000u /* with half the timeout: failed requests that took so long get fewer attempts \
	       */
#define BACKOFF_MS 25u
#define BACKOFF_DOUBLINGS 6u
#define VERIFY_BYTES (1u << 20)
#define UNVERIFIED_MAX 8u
#define WASTED_MAX 4u     /* packs in a row that were accepted and not returned; then a pause */
#define FAILURE_EPOCHS 2u /* after so many, the announcement of a lost leader is void */
#define WASTED_PAUSE_NS (30 * TIER_NS_PER_S)
#define CHECK_RETRY_NS (5 * TIER_NS_PER_S)

struct failure {
	bool is_outage; /* the last one was no refusal */
	uint32_t count; /* in a row */
	char why[OBJSTORE_WHY_MAX];
};

struct client {
	struct client *older;
	uint64_t id;
	struct objstore *objstore;
};

/* An upload that the server has accepted. */
struct receipt {
	uint64_t name_hash; /* 0: none */
	bool confirmed;
};

struct tier_bucket {
	atomic_bool versioned;     /* as in struct objstore */
	atomic_bool upload_failed; /* the last one of bulk data, after all its attempts */
	_Atomic uint64_t verified_bytes;
	_Atomic uint64_t answered_ms; /* 0: never */
	_Atomic uint64_t full_ns;     /* one more than the time of the last such refusal; 0: none */
	_Atomic uint64_t requests, failures, uploaded_bytes, downloaded_bytes;
	struct mutex mutex;
	struct client *client GUARDED_BY(mutex);
	struct objstore_address address GUARDED_BY(mutex); /* of that client */
	_Atomic uint64_t asked_ms; /* of the first listing since the last answer; 0: none */
	uint64_t asked_progress GUARDED_BY(mutex);
	struct failure wasted GUARDED_BY(mutex);
	uint64_t wasted_ns GUARDED_BY(mutex);
	struct failure failure[TIER_ACTIVITIES] GUARDED_BY(mutex);
	struct failure check[BUCKET_CHECKS] GUARDED_BY(mutex);
	atomic_bool logged_failure; /* and no recovery since */
	struct refusals unreadable GUARDED_BY(mutex), undeletable GUARDED_BY(mutex);
	struct receipt unverified[UNVERIFIED_MAX] GUARDED_BY(mutex);
	uint32_t unverified_count GUARDED_BY(mutex);
};

struct tier_bucket *bucket_new(void)
{
	struct tier_bucket *b = calloc(1, sizeof *b);

	if (b)
		mutex_init(&b->mutex);
	return b;
}

void bucket_free(struct tier_bucket *b)
{
	if (!b)
		return;
	for (struct client *c; (c = b->client); free(c)) {
		b->client = c->older;
		c->objstore->close(c->objstore);
	}
	mutex_fini(&b->mutex);
	free(b);
}

void bucket_counters(struct tier *t, struct tier_status *out)
{
	out->requests = t->bucket->requests;
	out->failures = t->bucket->failures;
	out->uploaded_bytes = t->bucket->uploaded_bytes;
	out->downloaded_bytes = t->bucket->downloaded_bytes;
}

bool bucket_is_versioned(struct tier *t)
{
	return t->bucket->versioned;
}

static void log_change(struct tier *t)
{
	char why[OBJSTORE_WHY_MAX];
	const bool failing = bucket_failing(t, why) || bucket_fails_check(t, why);

	if (atomic_exchange(&t->bucket->logged_failure, failing) == failing)
		return;
	if (failing)
		tier_log(t, TIER_EVENT_ERROR, "cannot use the object store: %s", why);
	else
		tier_log(t, TIER_EVENT_INFO, "the object store works again");
}

/* The other activities may wait for a majority before they try again. */
static void end_outage(struct tier_bucket *b) REQUIRES(b->mutex)
{
	for (struct failure *f = b->failure; f < b->failure + TIER_ACTIVITIES; f++)
		if (f->is_outage && f != &b->failure[TIER_IDENTIFYING])
			f->count = 0;
}

enum vs_err bucket_note(struct tier *t, enum tier_activity activity, enum vs_err err,
			const char *why)
{
	struct failure *f = &t->bucket->failure[activity];

	if (t->stop)
		return err;
	if (!err && activity == TIER_READING)
		t->bucket->answered_ms = clock_mono_ms();
	mutex_lock(&t->bucket->mutex);
	if (!err && activity == TIER_READING && f->count >= OBJSTORE_FAILING_AFTER && f->is_outage)
		end_outage(t->bucket);
	if (!err || err == VS_ERR_NOENT)
		f->count = 0;
	else if (f->count < OBJSTORE_FAILING_AFTER)
		f->count = err == VS_ERR_TIER_DOWN ? f->count + 1 : OBJSTORE_FAILING_AFTER;
	f->is_outage = err == VS_ERR_TIER_DOWN;
	if (f->count)
		snprintf(f->why, sizeof f->why, "%s", *why ? why : vs_err_text(err));
	mutex_unlock(&t->bucket->mutex);
	log_change(t);
	return err;
}

enum vs_err bucket_note_check(struct tier *t, enum bucket_check check, enum vs_err err,
			      uint64_t *due_ns)
{
	static const char *const names[BUCKET_CHECKS] = {
		[BUCKET_CHECK_OWNERS] = "the check of the owner markers",
		[BUCKET_CHECK_LISTING] = "the search for missing objects",
		[BUCKET_CHECK_SAMPLES] = "the sampling of objects",
		[BUCKET_CHECK_BACKUPS] = "the check of the metadata backups",
		[BUCKET_CHECK_CONTENT] = "the routine check of packs and metadata"};
	const uint64_t now_ns = store_mono_ns(t->store);
	struct tier_bucket *b = t->bucket;
	struct failure *f = &b->check[check];
	const char *why = b->failure[TIER_READING].why;

	mutex_lock(&b->mutex);
	if (!err) {
		f->count = 0;
	} else if ((err == VS_ERR_TIER_DOWN || err == VS_ERR_TIER_REFUSED) && !t->stop) {
		f->count = 1;
		snprintf(f->why, sizeof f->why, "%s has failed: %.150s", names[check],
			 *why ? why : vs_err_text(err));
	}
	if (f->count && due_ns)
		*due_ns = now_ns + CHECK_RETRY_NS;
	mutex_unlock(&b->mutex);
	log_change(t);
	return err;
}

void bucket_forget_checks(struct tier *t, enum bucket_check first, enum bucket_check last)
{
	mutex_lock(&t->bucket->mutex);
	for (uint32_t i = first; i <= last; i++)
		t->bucket->check[i].count = 0;
	mutex_unlock(&t->bucket->mutex);
}

/* Whether one of f[0] to f[count - 1] has failed so many times in a row; why may be NULL. */
static bool find_failure(struct tier_bucket *b, const struct failure *f, uint32_t count,
			 uint32_t times, char *why)
{
	uint32_t i = 0;

	mutex_lock(&b->mutex);
	while (i < count && f[i].count < times)
		i++;
	if (i < count && why)
		memcpy(why, f[i].why, OBJSTORE_WHY_MAX);
	mutex_unlock(&b->mutex);
	return i < count;
}

bool bucket_owes_check(struct tier *t, enum bucket_check check)
{
	return find_failure(t->bucket, &t->bucket->check[check], 1, 1, NULL);
}

bool bucket_fails_check(struct tier *t, char *why)
{
	return find_failure(t->bucket, t->bucket->check, BUCKET_CHECKS, 1, why);
}

bool bucket_failing(struct tier *t, char *why)
{
	return find_failure(t->bucket, t->bucket->failure, TIER_ACTIVITIES, OBJSTORE_FAILING_AFTER,
			    why);
}

bool bucket_is_wrong(struct tier *t)
{
	return find_failure(t->bucket, &t->bucket->failure[TIER_IDENTIFYING], 1, 1, NULL);
}

static bool says_full(const char *why)
{
	return !strncmp(why, BUCKET_FULL, strlen(BUCKET_FULL));
}

bool bucket_was_full(struct tier *t, uint64_t since_ns)
{
	return t->bucket->full_ns > since_ns;
}

/* Another leader would find it full too, and begin the grace periods again. */
bool bucket_hinders_uploads(struct tier *t)
{
	const struct failure *writing = &t->bucket->failure[TIER_WRITING];
	bool failed;

	mutex_lock(&t->bucket->mutex);
	failed = t->bucket->failure[TIER_READING].count ||
		 (writing->count && !says_full(writing->why)) ||
		 t->bucket->failure[TIER_IDENTIFYING].count ||
		 t->bucket->failure[TIER_KEYING].count;
	mutex_unlock(&t->bucket->mutex);
	return failed;
}

uint64_t bucket_upload_progress(struct tier *t)
{
	struct tier_bucket *b = t->bucket;
	uint64_t bytes = 0;

	mutex_lock(&b->mutex);
	if (b->client && !b->upload_failed)
		bytes = b->client->objstore->sent + b->verified_bytes;
	mutex_unlock(&b->mutex);
	return bytes;
}

uint64_t bucket_download_progress(struct tier *t)
{
	struct tier_bucket *b = t->bucket;
	uint64_t bytes;

	mutex_lock(&b->mutex);
	bytes = b->client ? b->client->objstore->received : 0;
	mutex_unlock(&b->mutex);
	return bytes;
}

bool bucket_refuses_objects(struct tier *t, char *why)
{
	struct tier_bucket *b = t->bucket;
	const struct refusals *r;
	bool any;

	mutex_lock(&b->mutex);
	r = b->unreadable.count ? &b->unreadable : &b->undeletable;
	any = r->count > 0;
	if (any && why)
		snprintf(why, OBJSTORE_WHY_MAX, "cannot %s %.72s: %.110s",
			 b->unreadable.count ? "read" : "delete", r->of[0].name, r->of[0].why);
	mutex_unlock(&b->mutex);
	return any;
}

bool bucket_refuses_reads(struct tier *t)
{
	bool refuses;

	mutex_lock(&t->bucket->mutex);
	refuses = t->bucket->unreadable.count > 0;
	mutex_unlock(&t->bucket->mutex);
	return refuses;
}

bool bucket_refuses_to_read(struct tier *t, const char *name)
{
	bool refuses;

	mutex_lock(&t->bucket->mutex);
	refuses = refusals_has(&t->bucket->unreadable, name);
	mutex_unlock(&t->bucket->mutex);
	return refuses;
}

bool bucket_is_down(struct tier *t)
{
	bool down;

	mutex_lock(&t->bucket->mutex);
	down = t->bucket->failure[TIER_READING].count >= OBJSTORE_FAILING_AFTER ||
	       t->bucket->failure[TIER_IDENTIFYING].count;
	mutex_unlock(&t->bucket->mutex);
	return down;
}

bool bucket_has_answered(struct tier *t, uint64_t within_ms)
{
	const uint64_t answered_ms = t->bucket->answered_ms;

	return answered_ms && clock_mono_ms() - answered_ms <= within_ms;
}

static uint64_t progress(const struct tier_bucket *b) REQUIRES(b->mutex)
{
	return b->client ? b->client->objstore->sent + b->client->objstore->received : 0;
}

static void note_question(struct tier_bucket *b)
{
	mutex_lock(&b->mutex);
	if (!b->asked_ms || b->asked_progress != progress(b))
		b->asked_ms = clock_mono_ms();
	b->asked_progress = progress(b);
	mutex_unlock(&b->mutex);
}

bool bucket_is_silent(struct tier *t)
{
	struct tier_bucket *b = t->bucket;
	const uint64_t asked_ms = b->asked_ms;
	bool moved;

	mutex_lock(&b->mutex);
	moved = b->asked_progress != progress(b);
	mutex_unlock(&b->mutex);
	return asked_ms && !moved &&
	       clock_mono_ms() - asked_ms >= SLOW_MS + t->config.timeout_ms / 2;
}

static enum vs_err parse_pack(struct tier *t, const char *name, struct pack_id *out)
{
	struct tier_state st;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	return err || pack_name_parse(st.id, name, out) ? err : VS_ERR_COND;
}

static struct refusal request_for(const char *name, uint32_t off, uint32_t len)
{
	struct refusal r = {.off = off, .len = len};

	_Static_assert(sizeof r.why >= OBJSTORE_WHY_MAX && sizeof r.name >= PACK_NAME_MAX,
		       "they fit");
	snprintf(r.name, sizeof r.name, "%s", name);
	return r;
}

/* Record how a read or a deletion has ended.  Other objects are not affected by it. */
static void note_object(struct tier *t, const struct refusal *r, enum vs_err err)
{
	const bool deletion = !r->len, gone = deletion ? !err : err == VS_ERR_NOENT;
	const bool failed = !t->stop && (deletion ? err != VS_OK : err == VS_ERR_TIER_REFUSED);
	struct tier_bucket *b = t->bucket;
	struct tier_fault f = {.kind = FAULT_UNREADABLE, .off = r->off, .len = r->len};

	if (failed && !deletion && !parse_pack(t, r->name, &f.pack))
		tier_fault_add(t, f);
	if (failed && !bucket_refuses_objects(t, NULL))
		tier_log(t, TIER_EVENT_ERROR, "cannot %s %s: %s", deletion ? "delete" : "read",
			 r->name, r->why);
	mutex_lock(&b->mutex);
	if (failed)
		refusals_add(deletion ? &b->undeletable : &b->unreadable, r);
	if (!err)
		refusals_clear(&b->unreadable, r->name, r->off, r->len);
	if (gone) {
		refusals_remove(&b->unreadable, r->name);
		refusals_remove(&b->undeletable, r->name);
	}
	mutex_unlock(&b->mutex);
}

/* The offset of the last byte that readers need; 0 for a pack that was retired meanwhile. */
static enum vs_err last_byte(struct tier *t, const struct pack_id *id, uint32_t *off)
{
	uint32_t bytes;
	enum vs_err err = pack_recorded_bytes(t->store, id, &bytes);

	*off = err ? 0 : bytes - 1;
	return err == VS_ERR_NOENT ? VS_OK : err;
}

void bucket_note_silent(struct tier *t, const char *name)
{
	struct refusal r = request_for(name, 0, 1);
	struct pack_id id;

	if (parse_pack(t, name, &id) || last_byte(t, &id, &r.off))
		return;
	snprintf(r.why, sizeof r.why, "no reply in time, although the server answers listings");
	note_object(t, &r, VS_ERR_TIER_REFUSED);
}

void bucket_resign(struct tier *t)
{
	(void)bucket_note(t, TIER_WRITING, VS_OK, "");
	t->no_quota = false;
	mutex_lock(&t->bucket->mutex);
	t->bucket->undeletable.count = 0;
	mutex_unlock(&t->bucket->mutex);
}

/* The value of TIER_FAILING, which only a follower takes from the record. */
static uint64_t leader_failure(struct tier *t)
{
	char why[OBJSTORE_WHY_MAX];
	struct tier_state st;
	uint64_t value;

	if (tier_state_get(t->store, NULL, &st) || st.mode != TIER_ACTIVE || t->read_only)
		return 0;
	if (t->store->follows)
		return !tier_number_get(t->store, TIER_FAILING, 0, &value) &&
				       value / 2 + FAILURE_EPOCHS > st.epoch
			       ? value
			       : 0;
	if (bucket_failing(t, why))
		return 2 * st.epoch + says_full(why);
	if (t->no_quota && tier_check_deferred(t, (struct chunk_id){0, 0}, st.next))
		return 2 * st.epoch + 1;
	return 0;
}

enum vs_err bucket_announce_failure(struct tier *t, const struct tier_state *st)
{
	uint64_t announced = 0, value;
	enum vs_err err;

	if (!t->group.members || t->store->follows || t->read_only)
		return VS_OK;
	value = leader_failure(t);
	err = tier_number_or_zero(t->store, TIER_FAILING, 0, &announced);
	return err || value == announced ? err : tier_commit_number(t, st, TIER_FAILING, 0, value);
}

bool bucket_fails_leader(struct tier *t)
{
	return t->store->follows && leader_failure(t);
}

bool bucket_is_full(struct tier *t)
{
	return leader_failure(t) % 2;
}

/* A slow upload is no failure, so it gets far longer. */
bool tier_has_waited_too_long(struct tier *t, uint64_t since_ms)
{
	char why[OBJSTORE_WHY_MAX];
	const bool failing =
		bucket_failing(t, NULL) || bucket_wastes_uploads(t, why) || leader_failure(t);

	return clock_mono_ms() - since_ms > (uint64_t)t->config.timeout_ms * (failing ? 1 : 20);
}

uint32_t bucket_backoff_ms(struct tier *t, uint32_t failures)
{
	uint32_t ms = BACKOFF_MS << (failures < BACKOFF_DOUBLINGS ? failures : BACKOFF_DOUBLINGS);

	if (ms > t->config.timeout_ms / 8)
		ms = t->config.timeout_ms / 8 + 1;
	return ms / 2 + (uint32_t)(tier_random(t) % ms);
}

/* After attempt number *attempts failed with err: back off and return true to try again. */
static bool retry(struct tier *t, enum vs_err err, uint32_t *attempts)
{
	return err == VS_ERR_TIER_DOWN && ++*attempts < ATTEMPTS &&
	       tier_sleep(t, bucket_backoff_ms(t, *attempts));
}

/* A node may reach the same bucket through an endpoint of its own. */
void bucket_address(struct tier *t, struct tier_state *st)
{
	mutex_lock(&t->bucket->mutex);
	if (t->bucket->client && t->bucket->client->id == st->id)
		st->address = t->bucket->address;
	else if (!strcmp(t->config.address.url, st->address.url))
		st->address = t->config.address;
	mutex_unlock(&t->bucket->mutex);
}

/* Clients of earlier tiers may still be in use, so they live until tier_close. */
static enum vs_err client(struct tier *t, struct client *out)
{
	struct client *c = NULL;
	struct tier_state st;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	if (err || st.mode == TIER_NONE)
		return err ? err : VS_ERR_NOENT;
	bucket_address(t, &st);
	mutex_lock(&t->bucket->mutex);
	if (!t->bucket->client || t->bucket->client->id != st.id) {
		c = malloc(sizeof *c);
		err = c ? t->config.open(t->config.arg, &st.address, t->config.timeout_ms, &t->stop,
					 &c->objstore)
			: VS_ERR_NOMEM;
	}
	if (c && !err) {
		c->older = t->bucket->client;
		c->id = st.id;
		t->bucket->client = c;
		t->bucket->address = st.address;
	}
	if (err)
		free(c);
	else
		*out = *t->bucket->client;
	mutex_unlock(&t->bucket->mutex);
	return err;
}

static enum vs_err counted(struct tier *t, enum vs_err err)
{
	t->bucket->requests++;
	t->bucket->failures += err != VS_OK;
	if (err != VS_ERR_TIER_DOWN)
		t->bucket->asked_ms = 0;
	return err;
}

/* Read the object back from off on.  VS_ERR_NOENT: it is missing or differs. */
static enum vs_err verify(struct tier *t, struct objstore *o, const char *name, struct bytes data,
			  uint32_t off, char *why)
{
	uint8_t *buf = malloc(VERIFY_BYTES);
	enum vs_err err = buf ? VS_OK : VS_ERR_NOMEM;

	for (uint32_t len, attempts = 0; !err && off < data.len; off += len, attempts = 0) {
		len = data.len - off < VERIFY_BYTES ? (uint32_t)data.len - off : VERIFY_BYTES;
		do
			err = counted(t, o->get(o, name, off, buf, len, why));
		while (retry(t, err, &attempts));
		if (!err && memcmp(buf, (const uint8_t *)data.p + off, len) != 0)
			err = VS_ERR_NOENT;
		if (!err && len >= OBJSTORE_BULK_BYTES)
			t->bucket->verified_bytes += len;
	}
	free(buf);
	return err;
}

/* Complete *r from the receipt for the same name, and remove that.  False if there is none. */
static bool take_receipt(struct tier_bucket *b, struct receipt *r)
{
	bool found = false;

	mutex_lock(&b->mutex);
	for (uint32_t i = 0; i < UNVERIFIED_MAX && !found; i++) {
		found = b->unverified[i].name_hash == r->name_hash;
		if (found) {
			*r = b->unverified[i];
			b->unverified[i].name_hash = 0;
		}
	}
	mutex_unlock(&b->mutex);
	return found;
}

/* Take a free place, or else that of another receipt, whose object is then uploaded again. */
static void keep_receipt(struct tier_bucket *b, struct receipt r)
{
	uint32_t i = 0;

	mutex_lock(&b->mutex);
	while (i < UNVERIFIED_MAX && b->unverified[i].name_hash)
		i++;
	b->unverified[i < UNVERIFIED_MAX ? i : b->unverified_count++ % UNVERIFIED_MAX] = r;
	mutex_unlock(&b->mutex);
}

static bool has_wasted_within(struct tier *t, uint64_t period_ns, char *why)
{
	struct tier_bucket *b = t->bucket;
	bool wasted;

	mutex_lock(&b->mutex);
	wasted =
		b->wasted.count >= WASTED_MAX && store_mono_ns(t->store) - b->wasted_ns < period_ns;
	if (wasted)
		memcpy(why, b->wasted.why, OBJSTORE_WHY_MAX);
	mutex_unlock(&b->mutex);
	return wasted;
}

bool bucket_wastes_uploads(struct tier *t, char *why)
{
	return has_wasted_within(t, 2 * WASTED_PAUSE_NS, why);
}

static void note_read_back(struct tier *t, bool returned, const char *why)
{
	struct tier_bucket *b = t->bucket;

	mutex_lock(&b->mutex);
	b->wasted.count = returned ? 0 : b->wasted.count + 1;
	b->wasted_ns = store_mono_ns(t->store);
	memcpy(b->wasted.why, why, OBJSTORE_WHY_MAX);
	mutex_unlock(&b->mutex);
}

static enum vs_err put_once(struct tier *t, struct client c, const char *name, struct bytes data,
			    struct bucket_offer *offer, char *why)
{
	struct receipt r = {checksum_xxh3(name, strlen(name)) | 1, false};
	const bool sends = !take_receipt(t->bucket, &r);
	const bool is_pack = pack_name_parse(c.id, name, &(struct pack_id){.epoch = 0});
	char unused[OBJSTORE_WHY_MAX];
	enum vs_err err = VS_OK;

	if (sends && is_pack && has_wasted_within(t, WASTED_PAUSE_NS, why))
		return VS_ERR_TIER_DOWN;
	if (sends)
		err = counted(t, c.objstore->put(c.objstore, name, data, &r.confirmed, why));
	if (err == VS_ERR_TIER_REFUSED && says_full(why))
		t->bucket->full_ns = store_mono_ns(t->store) + 1;
	/* A bucket that forbids overwriting refuses to repeat an upload whose reply was lost. */
	if (err == VS_ERR_TIER_REFUSED && !verify(t, c.objstore, name, data, 0, unused)) {
		offer->rejected = false;
		return VS_OK;
	}
	offer->rejected = err != VS_OK;
	if (err)
		return err;
	err = verify(t, c.objstore, name, data, r.confirmed ? (uint32_t)data.len - 1 : 0, why);
	if (err == VS_ERR_NOENT)
		snprintf(why, OBJSTORE_WHY_MAX,
			 "the server accepted an upload but does not return it");
	if (is_pack && (!err || (sends && err != VS_ERR_TIER_DOWN)))
		note_read_back(t, !err, why);
	if (err == VS_ERR_NOENT)
		return VS_ERR_TIER_DOWN;
	/* A marker keeps its name, so only sending it again replaces one that the server spoilt. */
	if (err && data.len >= OBJSTORE_BULK_BYTES)
		keep_receipt(t->bucket, r);
	return err;
}

enum vs_err bucket_put(struct tier *t, const char *name, struct bytes data)
{
	return bucket_offer(t, name, data, &(struct bucket_offer){.suspect = false});
}

enum vs_err bucket_offer(struct tier *t, const char *name, struct bytes data,
			 struct bucket_offer *offer)
{
	uint64_t since_ms = clock_mono_ms();
	char *why = offer->why;
	struct client c;
	uint32_t attempts = 0;
	enum vs_err err = client(t, &c);

	vs_assert(data.len && !t->config.passive);
	*why = 0;
	offer->rejected = false;
	if (err)
		return err;
	do {
		err = put_once(t, c, name, data, offer, why);
		if (!offer->rejected || !offer->suspect)
			(void)bucket_note(t, TIER_WRITING, err, why);
		if (!attempts && !offer->suspect)
			since_ms = clock_mono_ms();
		if (offer->rejected &&
		    clock_mono_ms() - since_ms >= SLOW_MS + t->config.timeout_ms / 2)
			break;
	} while (retry(t, err, &attempts));
	if (offer->rejected && offer->suspect)
		return err;
	if (data.len >= OBJSTORE_BULK_BYTES)
		t->bucket->upload_failed = err != VS_OK;
	t->bucket->uploaded_bytes += err ? 0 : data.len;
	if (c.objstore->versioned && !atomic_exchange(&t->bucket->versioned, true))
		tier_log(t, TIER_EVENT_INFO,
			 "the bucket keeps old versions: deleted packs use space until a lifecycle "
			 "rule expires noncurrent versions");
	return err;
}

static enum vs_err get_once(struct tier *t, struct objstore *o, struct refusal *r, void *buf)
{
	return counted(t, o->get(o, r->name, r->off, buf, r->len, r->why));
}

/*
 * A read that still fails after the server has answered a listing is no outage, but a refusal.
 * The listing does not name the object, whose fault could make it fail too.
 */
static enum vs_err get_after_listing(struct tier *t, struct objstore *o, struct refusal *r,
				     void *buf, bool slow)
{
	char why[OBJSTORE_WHY_MAX] = "";
	enum vs_err err =
		counted(t, o->list(o, &(struct objstore_listing){.prefix = MANIFEST_FOLDER}, why));

	if (err)
		return VS_ERR_TIER_DOWN;
	(void)bucket_note(t, TIER_READING, VS_OK, "");
	if (slow) /* the last attempt may take a whole timeout */
		note_object(t, r, VS_ERR_TIER_REFUSED);
	err = get_once(t, o, r, buf);
	return err == VS_ERR_TIER_DOWN && !t->stop ? VS_ERR_TIER_REFUSED : err;
}

enum vs_err bucket_get_object(struct tier *t, const char *name, uint32_t off, void *buf,
			      uint32_t len)
{
	const uint64_t slow_ms = clock_mono_ms() + SLOW_MS + t->config.timeout_ms / 2;
	struct refusal r = request_for(name, off, len);
	struct client c;
	uint32_t attempts = 0;
	enum vs_err err = client(t, &c);

	if (err || !len)
		return err;
	do
		err = get_once(t, c.objstore, &r, buf);
	while (err != VS_ERR_TIER_REFUSED &&
	       retry(t, bucket_note(t, TIER_READING, err, r.why), &attempts) &&
	       clock_mono_ms() < slow_ms);
	if (err == VS_ERR_TIER_DOWN && !t->stop)
		err = get_after_listing(t, c.objstore, &r, buf, attempts < ATTEMPTS);
	/* Whether the whole bucket refuses, the next probe will show. */
	note_object(t, &r, err);
	t->bucket->downloaded_bytes += err ? 0 : len;
	return err == VS_ERR_NOENT && bucket_is_wrong(t) ? VS_ERR_TIER_REFUSED : err;
}

enum vs_err bucket_get(struct tier *t, const struct pack_id *id, uint32_t off, void *buf,
		       uint32_t len)
{
	char name[PACK_NAME_MAX];
	struct client c;
	enum vs_err err = client(t, &c);

	if (err)
		return err;
	pack_name(c.id, id, name);
	return bucket_get_object(t, name, off, buf, len);
}

enum vs_err bucket_check_pack_end(struct tier *t, const struct pack_id *id, uint32_t len)
{
	uint8_t buf[OBJSTORE_PACKET_BYTES];
	uint32_t last;
	const enum vs_err err = last_byte(t, id, &last);

	vs_assert(len && len <= sizeof buf);
	len = len <= last ? len : last + 1;
	return err ? err : bucket_get(t, id, last + 1 - len, buf, len);
}

enum vs_err bucket_check_pack(struct tier *t, const struct pack_id *id)
{
	return bucket_check_pack_end(t, id, 1);
}

enum vs_err bucket_find(struct tier *t, const char *name)
{
	struct refusal r = request_for(name, 0, 1);
	struct client c;
	uint32_t attempts = 0;
	uint8_t byte;
	enum vs_err err = client(t, &c);

	if (err)
		return err;
	do
		err = get_once(t, c.objstore, &r, &byte);
	while (retry(t, err, &attempts));
	return err;
}

enum vs_err bucket_remove(struct tier *t, const char *name)
{
	struct refusal r = request_for(name, 0, 0);
	struct client c;
	uint32_t attempts = 0;
	enum vs_err err = client(t, &c);

	vs_assert(!t->config.passive);
	if (err)
		return err;
	do
		err = counted(t, c.objstore->remove(c.objstore, name, r.why));
	while (retry(t, err, &attempts));
	note_object(t, &r, err);
	return err;
}

/* True if the next object of that list has left it. */
static bool recheck_next(struct tier *t, bool deletion)
{
	struct tier_bucket *b = t->bucket;
	struct refusal r;
	struct client c;
	enum vs_err err;
	void *buf;
	bool any;

	mutex_lock(&b->mutex);
	any = refusals_next(deletion ? &b->undeletable : &b->unreadable, &r);
	mutex_unlock(&b->mutex);
	if (!any || client(t, &c))
		return false;
	r.len += deletion;
	buf = malloc(r.len);
	err = buf ? get_once(t, c.objstore, &r, buf) : VS_ERR_NOMEM;
	free(buf);
	/* A wrong bucket lacks every object. */
	if (bucket_is_wrong(t))
		return false;
	note_object(t, &r, err);
	return err == VS_ERR_NOENT || (!err && !deletion);
}

void bucket_recheck(struct tier *t)
{
	for (uint32_t i = 0; i < REFUSALS_MAX && recheck_next(t, false); i++)
		;
	for (uint32_t i = 0; i < REFUSALS_MAX && recheck_next(t, true); i++)
		;
}

enum vs_err bucket_list_prefix(struct tier *t, struct objstore_listing *listing)
{
	char why[OBJSTORE_WHY_MAX] = "";
	struct client c;
	uint32_t attempts = 0;
	enum vs_err err = client(t, &c);

	if (err)
		return err;
	note_question(t->bucket);
	do
		err = counted(t, c.objstore->list(c.objstore, listing, why));
	while (retry(t, bucket_note(t, TIER_READING, err, why), &attempts));
	return err;
}

enum vs_err bucket_list(struct tier *t, const char *folder, struct objstore_listing *listing)
{
	char prefix[PACK_NAME_MAX];
	struct client c;
	enum vs_err err = client(t, &c);

	if (err)
		return err;
	snprintf(prefix, sizeof prefix, "%016" PRIx64 "/%s/", c.id, folder);
	listing->prefix = prefix;
	err = bucket_list_prefix(t, listing);
	listing->prefix = NULL;
	return err;
}
