/*
 * Who may delete packs, and whether the bucket is the right one.
 *
 * In a fence the leader lists the owner markers, commits a new epoch with a random marker, writes
 * that marker and removes its earlier ones.  A fence begins every round of the collector and
 * follows every series of uploads.  So a copy of the store that does not know a recorded pack does
 * not know the marker either, and each copy that runs leaves a marker for the other to find.
 *
 * A store is shared while the bucket has a marker that it did not write, or after it was found to
 * be a copy (tier_local.c).  A shared store deletes no pack until it takes over (E44).
 *
 * A bucket that has neither another store's marker, nor one as new as the newest pack, is not the
 * one that has the packs.  Nothing is written to it (E45).  So a pack is recorded only in an epoch
 * whose marker has reached the bucket (E40), and a marker is removed only for a later one.
 */
#include "engine/object/object_api.h"
#include "engine/tier/bucket/lookups.h"
#include "engine/tier/tier_backup_int.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define MARKER_EPOCHS 1024u /* a deposed leader's marker is recognised for so many */
#define MARKERS_MAX 64u
#define REFUSED_MARKERS_MAX 4u /* in one fence; the next begins with another */
#define ASKED_EPOCHS 3u        /* whose markers are read if a listing lacks them */
#define GRACE_DEFAULT_S 600u
#define NOTICE_S (2 * TIER_PROBE_MS / 1000) /* a running leader answers a marker within this */
#define WRONG_BUCKET                                                                              \
	"this is not the bucket that has the store's packs, or it was emptied: its owner marker " \
	"is missing; check tier-endpoint=, or omit tier= after a detach"

struct markers {
	uint64_t nonce[MARKERS_MAX];
	uint32_t count; /* may exceed MARKERS_MAX */
};

struct owners {
	struct store *store;
	const struct tier_state *st;
	uint64_t newest_pack, copied; /* epochs */
	struct markers own, foreign;  /* own: from after the copy, and not later than st */
	bool current, marked;         /* a known marker is as new as the newest pack, as st */
	enum vs_err err;
};

static void add_marker(struct markers *m, uint64_t nonce)
{
	if (m->count < MARKERS_MAX)
		m->nonce[m->count] = nonce;
	m->count++;
}

static void see_marker(void *arg, const char *name, uint64_t len)
{
	struct owners *o = arg;
	const char *slash = strrchr(name, '/');
	uint64_t nonce = slash ? strtoull(slash + 1, NULL, 16) : 0, epoch;
	char expected[PACK_NAME_MAX];
	enum vs_err err;

	(void)len;
	pack_marker_name(o->st->id, nonce, expected);
	if (!nonce || strcmp(name, expected) != 0)
		return;
	err = tier_number_get(o->store, TIER_MARKER, nonce, &epoch);
	if (err == VS_ERR_NOENT)
		add_marker(&o->foreign, nonce);
	else if (err)
		o->err = err;
	else if (epoch >= o->copied && epoch <= o->st->epoch)
		add_marker(&o->own, nonce);
	o->current |= !err && epoch >= o->newest_pack;
	o->marked |= !err && epoch >= o->st->epoch;
}

/* Call before listing: a pack that is recorded later may come with a later marker. */
static enum vs_err owners_init(struct owners *o, struct store *s, const struct tier_state *st)
{
	enum vs_err err;

	*o = (struct owners){.store = s, .st = st};
	err = tier_number_or_zero(s, TIER_NEWEST, 0, &o->newest_pack);
	return err ? err : tier_number_or_zero(s, TIER_COPY, 0, &o->copied);
}

static bool is_right_bucket(const struct owners *o)
{
	return !o->st->packs || o->current || o->foreign.count;
}

struct recent_markers {
	uint64_t epoch;
	struct markers found;
};

static enum vs_err add_if_recent(void *arg, struct bytes key, struct bytes value)
{
	struct recent_markers *r = arg;

	if (key.len > 8 && value.len == 8 && get_le64(value.p) + ASKED_EPOCHS > r->epoch)
		add_marker(&r->found, get_be64((const uint8_t *)key.p + key.len - 8));
	return VS_OK;
}

static enum vs_err ask_for_marker(struct owners *o, uint64_t nonce, lookup_fn *find, void *arg)
{
	char name[PACK_NAME_MAX];
	enum vs_err err;

	pack_marker_name(o->st->id, nonce, name);
	err = find(arg, name);
	if (!err)
		see_marker(o, name, 0);
	return err == VS_ERR_NOENT ? o->err : err;
}

/* Absence from a listing proves nothing, so read the markers that were expected in it. */
static enum vs_err ask_for_unlisted(struct owners *o, lookup_fn *find, void *arg)
{
	struct recent_markers r = {.epoch = o->st->epoch};
	enum vs_err err = VS_OK;
	struct key markers;

	if (o->st->rival && !o->foreign.count)
		err = ask_for_marker(o, o->st->rival, find, arg);
	if (err || is_right_bucket(o))
		return err;
	tier_key(&markers, TIER_MARKER);
	err = store_walk(o->store, NULL, &markers, &markers, add_if_recent, &r);
	/* Without an answer the bucket counts as the wrong one, which keeps the local copies. */
	for (uint32_t i = 0; i < r.found.count && i < MARKERS_MAX && !o->current; i++)
		if (ask_for_marker(o, r.found.nonce[i], find, arg))
			break;
	return err;
}

static enum vs_err find_in_tier(void *tier, const char *name)
{
	return bucket_find(tier, name);
}

static enum vs_err find_in_objstore(void *objstore, const char *name)
{
	struct objstore *bucket = objstore;
	char why[OBJSTORE_WHY_MAX];
	uint8_t byte;

	return bucket->get(bucket, name, 0, &byte, 1, why);
}

static enum vs_err list_owners(struct tier *t, const struct tier_state *st, struct owners *o)
{
	struct objstore_listing listing = {.each = see_marker, .arg = o};
	enum vs_err err = owners_init(o, t->store, st);

	for (bool first = true; !err && (first || *listing.token); first = false)
		err = bucket_list(t, "owners", &listing);
	if (!err)
		err = ask_for_unlisted(o, find_in_tier, t);
	return err ? err : o->err;
}

static enum vs_err identify(struct tier *t, const struct tier_state *st, struct owners *o)
{
	enum vs_err err = list_owners(t, st, o);

	if (err)
		return err;
	return bucket_note(t, TIER_IDENTIFYING, is_right_bucket(o) ? VS_OK : VS_ERR_TIER_REFUSED,
			   WRONG_BUCKET);
}

/* The leader may have ended such a detach, and removed the marker, since the last checkpoint. */
static bool has_left_bucket(struct store *s, const struct tier_state *st)
{
	return st->mode > TIER_ACTIVE && !store_data_bytes(s).absent;
}

enum vs_err tier_check_bucket(struct store *s, const struct tier_config *config,
			      const atomic_bool *stop, char *why)
{
	char prefix[PACK_NAME_MAX];
	struct owners o;
	struct objstore_listing listing = {.prefix = prefix, .each = see_marker, .arg = &o};
	struct objstore *bucket;
	struct tier_state st;
	enum vs_err err = tier_state_get(s, NULL, &st);

	if (!err)
		err = owners_init(&o, s, &st);
	if (!err)
		err = config->open(config->arg, &config->address, config->timeout_ms, stop,
				   &bucket);
	if (err)
		return err;
	snprintf(prefix, sizeof prefix, "%016" PRIx64 "/owners/", st.id);
	do
		err = bucket->list(bucket, &listing, why);
	while (!err && *listing.token);
	if (!err)
		err = ask_for_unlisted(&o, find_in_objstore, bucket);
	bucket->close(bucket);
	if (err || o.err || is_right_bucket(&o) || has_left_bucket(s, &st))
		return err ? err : o.err;
	snprintf(why, OBJSTORE_WHY_MAX, WRONG_BUCKET);
	return VS_ERR_TIER_REFUSED;
}

static bool has_path(struct tier *t, const char *path, size_t len)
{
	struct object_path found;

	return !object_api_find(store_keyspace(t->store), bytes_of(path, len), &found) && found.id;
}

/* Addresses do not show it, because any member or proxy may answer.  A test object does. */
enum vs_err tier_check_not_self(struct tier *t, char *why)
{
	const struct tier_config *config = &t->config;
	const char *folder = config->address.url + strlen("s3://");
	char name[PACK_NAME_MAX], path[OBJSTORE_URL_MAX + PACK_NAME_MAX], unused[OBJSTORE_WHY_MAX];
	struct objstore *bucket;
	bool confirmed;
	enum vs_err err;

	if (!has_path(t, folder, strcspn(folder, "/")))
		return VS_OK;
	err = config->open(config->arg, &config->address, config->timeout_ms, &t->stop, &bucket);
	if (err)
		return err;
	snprintf(name, sizeof name, "probe-%016" PRIx64, tier_random(t));
	snprintf(path, sizeof path, "%s/%s", folder, name);
	err = bucket->put(bucket, name, bytes_of("\n", 1), &confirmed, why);
	if (!err && t->group.prepare)
		err = t->group.prepare(t->group.arg);
	if (!err && has_path(t, path, strlen(path)))
		err = VS_ERR_EXIST;
	(void)!bucket->remove(bucket, name, unused);
	bucket->close(bucket);
	return err;
}

enum vs_err tier_probe(struct tier *t, const struct tier_state *st, bool *changed)
{
	struct owners o;
	enum vs_err err = identify(t, st, &o);

	if (!err)
		t->rival = o.foreign.count ? o.foreign.nonce[0] : 0;
	t->probed = true;
	*changed = err == VS_ERR_TIER_REFUSED || (!err && !o.foreign.count != !st->rival);
	return err;
}

/* --- the grace period --- */

uint64_t tier_grace_s(struct tier *t)
{
	uint64_t stored = 0;

	if (tier_number_or_zero(t->store, TIER_GRACE, 0, &stored))
		return UINT32_MAX;
	if (stored < t->config.grace_s)
		return t->config.grace_s;
	return stored ? stored : GRACE_DEFAULT_S;
}

/* A shorter period waits until the original of this store, if one runs, has shown itself. */
static void txn_grace(struct tier *t, const struct tier_state *next, struct txn *txn)
{
	const struct tier_collector *c = &t->collector;
	uint64_t grace_s = tier_grace_s(t);
	uint64_t wait_ns = (grace_s < NOTICE_S ? grace_s : NOTICE_S) * TIER_NS_PER_S;

	if (t->config.grace_s && c->first_marked_ns && !tier_is_shared(t, next) &&
	    store_mono_ns(t->store) - c->first_marked_ns >= wait_ns)
		grace_s = t->config.grace_s;
	tier_number_put(txn, TIER_GRACE, 0, grace_s);
}

/* --- fence --- */

struct forgetting {
	struct txn txn;
	uint64_t epoch;
};

static enum vs_err forget_marker(void *arg, struct bytes key, struct bytes value)
{
	struct forgetting *f = arg;
	struct key k;

	if (value.len == 8 && get_le64(value.p) + MARKER_EPOCHS > f->epoch)
		return VS_OK;
	key_set(&k, key);
	txn_del(&f->txn, &k);
	return f->txn.changes == MARKERS_MAX ? VS_ERR_END : VS_OK;
}

static enum vs_err begin_epoch(struct tier *t, const struct owners *o, struct tier_state *next)
{
	struct tier_collector *c = &t->collector;
	struct forgetting f = {.epoch = ++next->epoch};
	uint64_t marker = tier_random(t);
	enum vs_err err = VS_OK;
	struct key markers;

	txn_init(&f.txn);
	tier_key(&markers, TIER_MARKER);
	/* A marker that could not be removed must stay known. */
	if (o->own.count == 1 && o->own.nonce[0] == c->marker)
		err = store_walk(t->store, NULL, &markers, &markers, forget_marker, &f);
	/* The other store may have replaced its marker by one that is not listed yet. */
	if (!err && o->st->rival && !next->rival)
		err = tier_txn_hold(t, &f.txn, tier_grace_s(t) * TIER_NS_PER_S);
	if (err) {
		txn_fini(&f.txn);
		return err;
	}
	if (!strcmp(t->config.address.url, next->address.url))
		next->address = t->config.address;
	tier_number_put(&f.txn, TIER_MARKER, marker, next->epoch);
	txn_grace(t, next, &f.txn);
	err = tier_commit(t, &f.txn, o->st, next);
	if (!err) {
		c->epoch = next->epoch;
		c->marker = marker;
	}
	return err;
}

enum vs_err tier_put_marker(struct tier *t, const struct tier_state *st, uint64_t nonce)
{
	static const char text[] = "A VeriStore file system uses the packs beside this folder.\n";
	char name[PACK_NAME_MAX];

	pack_marker_name(st->id, nonce, name);
	return bucket_put(t, name, bytes_of(text, sizeof text - 1));
}

enum vs_err tier_mark_epoch(struct tier *t, const struct tier_state *st)
{
	struct owners o;
	struct txn txn;
	uint64_t marker;
	enum vs_err err = identify(t, st, &o);

	if (err || o.marked)
		return err;
	marker = tier_random(t);
	txn_init(&txn);
	tier_number_put(&txn, TIER_MARKER, marker, st->epoch);
	err = tier_commit(t, &txn, st, NULL);
	return err ? err : tier_put_marker(t, st, marker);
}

/* A failure is reported by the request, and must not hold up the uploads. */
static void remove_markers(struct tier *t, const struct owners *o)
{
	const uint32_t count = o->own.count < MARKERS_MAX ? o->own.count : MARKERS_MAX;

	for (uint32_t i = 0, refused = 0; i < count && refused < REFUSED_MARKERS_MAX; i++) {
		const uint64_t nonce = o->own.nonce[(o->st->epoch + i) % count];
		char name[PACK_NAME_MAX];
		enum vs_err err;

		pack_marker_name(o->st->id, nonce, name);
		err = nonce == t->collector.marker ? VS_OK : bucket_remove(t, name);
		if (err && err != VS_ERR_TIER_REFUSED)
			return;
		refused += err != VS_OK;
	}
}

/* Members whose endpoint leads to an earlier copy of the bucket must not find it the right one. */
static enum vs_err require_marker(struct tier *t, const struct tier_state *st)
{
	struct txn txn;

	txn_init(&txn);
	tier_number_put(&txn, TIER_NEWEST, 0, st->epoch);
	return tier_commit(t, &txn, st, NULL);
}

enum vs_err tier_fence(struct tier *t, const struct tier_state *st)
{
	struct tier_collector *c = &t->collector;
	struct tier_state next = *st;
	struct owners o;
	enum vs_err err;

	c->fenced = false;
	c->unmarked_ns = 0;
	err = identify(t, st, &o);
	if (err)
		return err;
	next.rival = o.foreign.count ? o.foreign.nonce[0] : 0;
	/* While the marker cannot be written, the same epoch is tried again. */
	if (!c->epoch || c->epoch == t->marked_epoch)
		err = begin_epoch(t, &o, &next);
	else if (next.rival != st->rival)
		err = tier_change(t, st, &next);
	if (err)
		return err;
	t->begun_epoch = c->epoch;
	err = tier_put_marker(t, st, c->marker);
	if (err) {
		c->unmarked_ns = store_mono_ns(t->store);
		return err;
	}
	t->marked_epoch = c->epoch;
	err = t->group.members && next.packs && !c->first_marked_ns ? require_marker(t, &next)
								    : VS_OK;
	if (err)
		return err;
	c->fenced = true;
	c->marked_ns = store_mono_ns(t->store);
	c->first_marked_ns = c->first_marked_ns ? c->first_marked_ns : c->marked_ns;
	remove_markers(t, &o);
	return VS_OK;
}

/* --- taking over --- */

/* Other stores' markers become this one's, and its next fence removes them. */
static enum vs_err claim(struct tier *t, const struct owners *o, uint64_t marker)
{
	uint64_t grace_s = t->config.grace_s ? t->config.grace_s : tier_grace_s(t);
	struct tier_state next = *o->st;
	struct txn txn;
	enum vs_err err;

	txn_init(&txn);
	/* If the other store still runs, it has this long to write another marker. */
	err = tier_txn_hold(t, &txn, grace_s * TIER_NS_PER_S);
	if (err)
		return err;
	next.epoch++;
	next.rival = 0;
	/* Until a listing has counted them, so that their local copies stay. */
	if (!is_right_bucket(o))
		next.missing = next.packs;
	for (uint32_t i = 0; i < o->foreign.count && i < MARKERS_MAX; i++)
		tier_number_put(&txn, TIER_MARKER, o->foreign.nonce[i], next.epoch);
	tier_number_put(&txn, TIER_MARKER, marker, next.epoch);
	tier_number_del(&txn, TIER_COPY, 0);
	tier_number_del(&txn, TIER_REQUEST, REQUEST_LEAVE);
	tier_number_put(&txn, TIER_GRACE, 0, grace_s);
	return tier_commit(t, &txn, o->st, &next);
}

static enum vs_err take_over_once(struct tier *t, bool *more)
{
	uint64_t marker = tier_random(t);
	struct tier_state st;
	struct owners o;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	if (err || st.mode == TIER_NONE)
		return err ? err : VS_ERR_NOTSUP;
	err = tier_require_keys(&st, t->config.keys, NULL);
	if (!err)
		err = tier_check_stamp(t, &st);
	if (!err)
		err = list_owners(t, &st, &o);
	if (!err)
		err = claim(t, &o, marker);
	if (err)
		return err;
	*more = o.foreign.count > MARKERS_MAX;
	/* Otherwise the leader's fence writes one, and would race with this. */
	if (!is_right_bucket(&o))
		err = tier_put_marker(t, &st, marker);
	return err ? err : bucket_note(t, TIER_IDENTIFYING, VS_OK, "");
}

enum vs_err tier_take_over(struct tier *t)
{
	enum vs_err err;
	bool more = false;

	if (t->read_only)
		return VS_ERR_ROFS;
	do
		err = take_over_once(t, &more);
	while (!t->stop && (err == VS_ERR_COND || (!err && more)));
	if (!err)
		tier_log(t, TIER_EVENT_INFO, "this store has taken over the packs in its bucket");
	return err;
}
