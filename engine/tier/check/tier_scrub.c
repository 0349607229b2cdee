/*
 * The scrub of the bucket: whether it still returns the objects that the files and the metadata
 * backups need.  One walk over those objects runs at four depths, whose costs set their pace.
 *
 *   depth     who and when                         reads
 *   LISTING   each node, once after its start      listings, and a byte of what they omit
 *   SAMPLE    each node, every TIER_PROBE_MS       the last bytes of the next few objects
 *   CONTENT   the leader, every CONTENT_S          the next part, and if it is due the next pack
 *   REPORT    tier_scrub                           everything, and it repairs at once
 *
 * Requests cost money, so an idle bucket gets only one sample each time.  The leader then repeats
 * the LISTING as a survey, which finds missing objects as fast with far fewer requests.
 *
 * Each node looks for itself, because it may use another endpoint than the leader.  A listing shows
 * neither that an object is archived nor that the server fails on it, and a sample does not show
 * that it was altered.  Nothing here permits an eviction, which makes its own proof (E41).
 *
 * Findings go to the list of faulty packs or to the catalog, where tier_repair.c and the backup
 * step act on them.  The scrub has its own thread, so an object that hangs holds up no other work.
 */
#include "engine/base/array.h"
#include "engine/store/chunk/chunk_read.h"
#include "engine/tier/tier_backup_int.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Not fewer: an eviction during an outage spares only the packs that are known to fail. */
#define SAMPLE_PACKS 16u
#define SAMPLE_OTHERS 4u  /* parts of the newest backup, and garbage packs that it names */
#define IDLE_AFTER_S 600u /* without an upload or a fault */
#define SURVEY_S 1800u    /* between surveys, for each page of the listing */
#define LISTING_PAGE_OBJECTS 1000u
#define CONTENT_S 600u
#define CONTENT_PASS_S (30u * 86400) /* the least time in which all packs are downloaded */
#define PROBE_NS (TIER_PROBE_MS * (TIER_NS_PER_S / 1000))
#define RECHECK_BYTES_PER_S (128u << 10)
#define NAMED_MAX 65536u
#define CONFLICTS_MAX 16u

enum depth { DEPTH_LISTING, DEPTH_SAMPLE, DEPTH_CONTENT, DEPTH_REPORT };

struct report {
	struct store_scrub_result *result;
	const struct vs_progress *progress;
	uint64_t done_bytes;
	struct object_chunk bad[NAMED_MAX];
	uint32_t bad_count;
	bool missing, refused;
};

struct scrub {
	struct tier *t;
	struct tier_state st;
	enum depth depth;
	struct scrub_cursor *at;
	struct pack_check check;
	uint64_t backup; /* garbage counts if a backup from this number on names it; 0: none does */
	bool has_read;   /* enough of a pack to show that reading works */
	struct report *report; /* DEPTH_REPORT only */

	/* DEPTH_LISTING only: the nonces of packs, sorted. */
	uint64_t *listed;
	size_t listed_count, listed_cap;
	bool lacks_memory;
};

/* NULL: no memory. */
static struct scrub *scrub_new(struct tier *t, const struct tier_state *st, enum depth depth,
			       struct scrub_cursor *at)
{
	struct scrub *s = calloc(1, sizeof *s);

	if (!s)
		return NULL;
	s->t = t;
	s->st = *st;
	s->depth = depth;
	s->at = at;
	return s;
}

/* VS_OK if the walk can go on: the object is gone, or health names it or its missing key. */
static enum vs_err go_past(struct scrub *s, enum vs_err err)
{
	if (!s->report)
		return err == VS_ERR_COND || err == VS_ERR_NO_KEY ||
				       (err == VS_ERR_TIER_REFUSED && bucket_refuses_reads(s->t))
			       ? VS_OK
			       : err;
	s->report->refused |= err == VS_ERR_TIER_REFUSED;
	return err == VS_ERR_TIER_REFUSED && !bucket_is_down(s->t) ? tier_faults_store(s->t) : err;
}

/* --- the listing --- */

static void add_listed(void *scrub, const char *name, uint64_t len)
{
	struct scrub *s = scrub;
	struct pack_id id;
	uint32_t bytes;

	if (s->lacks_memory || !pack_name_parse(s->st.id, name, &id) ||
	    (!pack_recorded_bytes(s->t->store, &id, &bytes) && len < bytes))
		return;
	s->lacks_memory = !array_reserve(s->listed, s->listed_cap, s->listed_count + 1);
	if (s->lacks_memory)
		return;
	s->listed[s->listed_count++] = id.nonce;
}

static int by_nonce(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

static enum vs_err list_packs(struct scrub *s)
{
	struct objstore_listing listing = {.each = add_listed, .arg = s};
	enum vs_err err;

	do
		err = bucket_list(s->t, "packs", &listing);
	while (!err && !s->lacks_memory && *listing.token);
	if (s->listed_count)
		qsort(s->listed, s->listed_count, sizeof *s->listed, by_nonce);
	return !err && s->lacks_memory ? VS_ERR_NOMEM : err;
}

/* A pack that is not listed may be newer than the listing, so it is then asked for. */
static bool is_listed(const struct scrub *s, const struct pack_id *id)
{
	return s->listed_count &&
	       bsearch(&id->nonce, s->listed, s->listed_count, sizeof *s->listed, by_nonce);
}

/* --- the packs of files --- */

static enum vs_err sample_pack(struct scrub *s)
{
	const struct pack *p = &s->check.pack;
	/* One large read shows that the link carries full packets. */
	const uint32_t len = s->depth == DEPTH_SAMPLE && !s->has_read ? OBJSTORE_PACKET_BYTES : 1;
	enum vs_err err;

	if (s->has_read && is_listed(s, &p->id))
		return VS_OK;
	s->has_read |= p->bytes >= len;
	err = bucket_check_pack_end(s->t, &p->id, len);
	if (err != VS_ERR_NOENT)
		return err;
	/* These have no effect if the pack was retired meanwhile. */
	tier_fault_add_damage(s->t, &p->id, 1);
	if (s->depth == DEPTH_SAMPLE || s->t->listed)
		tier_report_lost_pack(s->t, &s->st);
	return tier_faults_store(s->t);
}

static enum vs_err verify_pack(struct scrub *s)
{
	const enum vs_err err = tier_check_pack(s->t, &s->check);

	if (!err && s->check.stale_damage)
		tier_fault_add_damage(s->t, &s->check.pack.id, 1);
	return err;
}

static void report_spoilt(struct report *r, uint64_t backup)
{
	if (backup && !r->result->errors++)
		snprintf(r->result->first_error, sizeof r->result->first_error,
			 "a pack of metadata backup %" PRIu64 " is missing or altered", backup);
}

static bool has_intact_copy(struct store *s, struct object_chunk c)
{
	uint32_t len;
	void *buf = store_chunk_len(s, c.index, c.data_off, &len) ? NULL : malloc(len);
	const bool intact = buf && !store_chunk_read_own(s, c.index, c.data_off, 0, buf, len);

	free(buf);
	return intact;
}

/* Operators remove the files that are named, so one that this node still has is not among them. */
static void report_damage(const struct scrub *s)
{
	const struct pack_check *k = &s->check;
	struct report *r = s->report;
	char name[PACK_NAME_MAX];

	pack_name(s->st.id, &k->pack.id, name);
	if (!r->result->errors)
		snprintf(r->result->first_error, sizeof r->result->first_error, "pack %s is %s",
			 name,
			 k->missing       ? "missing or truncated"
			 : k->bad_trailer ? "damaged at its end"
					  : "altered");
	r->result->errors += k->bad_count + k->bad_trailer;
	r->missing |= k->missing;
	for (uint32_t i = 0; i < k->bad_count && r->bad_count < NAMED_MAX; i++)
		if (!has_intact_copy(s->t->store, k->bad[i]))
			r->bad[r->bad_count++] = k->bad[i];
}

/* VS_ERR_COND: the pack or the epoch changed meanwhile. */
static enum vs_err repair_pack(struct scrub *s)
{
	struct store_scrub_result *result = s->report->result;
	struct pack_check *k = &s->check;
	uint64_t spoilt;
	enum vs_err err = tier_check_pack(s->t, k);

	if (err)
		return err;
	result->chunks += k->evicted;
	result->bytes += k->missing ? 0 : k->pack.bytes;
	err = tier_repair_pack(s->t, k, &spoilt);
	result->repaired += err ? 0 : k->bad_count + k->bad_trailer;
	if (err == VS_ERR_CORRUPT_CHUNK && (k->bad_count || k->bad_trailer)) {
		report_damage(s);
		return VS_OK;
	}
	if (err == VS_ERR_CORRUPT_CHUNK)
		err = tier_backup_naming(s->t, &k->pack.id, &spoilt);
	if (!err && !k->bad_count && !tier_is_shared(s->t, &s->st))
		report_spoilt(s->report, spoilt);
	return err;
}

static enum vs_err report_progress(const struct scrub *s, uint64_t bytes)
{
	struct report *r = s->report;

	if (!r)
		return s->t->stop ? VS_ERR_INTR : VS_OK;
	r->done_bytes += bytes;
	return r->progress->step(r->progress->arg, r->done_bytes,
				 r->done_bytes > s->st.bytes ? r->done_bytes : s->st.bytes)
		       ? VS_OK
		       : VS_ERR_INTR;
}

static bool is_bucket_failure(enum vs_err err)
{
	return err == VS_ERR_TIER_DOWN || err == VS_ERR_TIER_REFUSED;
}

/* Check the pack at the cursor, and pass it unless the bucket fails.  VS_ERR_END: there is none. */
static enum vs_err next_pack(struct scrub *s)
{
	static enum vs_err (*const check[])(struct scrub *) = {[DEPTH_LISTING] = sample_pack,
							       [DEPTH_SAMPLE] = sample_pack,
							       [DEPTH_CONTENT] = verify_pack,
							       [DEPTH_REPORT] = repair_pack};
	uint32_t conflicts = 0;
	enum vs_err err;

	do {
		err = chunk_id_cmp(s->at->pack, s->st.next) < 0
			      ? pack_from(s->t->store, s->at->pack, &s->check.pack)
			      : VS_ERR_NOENT;
		if (err)
			return err == VS_ERR_NOENT ? VS_ERR_END : err;
		err = check[s->depth](s);
	} while (err == VS_ERR_COND && s->report && conflicts++ < CONFLICTS_MAX);
	err = go_past(s, err);
	if (!is_bucket_failure(err))
		s->at->pack = pack_end(&s->check.pack);
	return err ? err : report_progress(s, s->check.pack.bytes);
}

/* --- the packs that only backups need --- */

struct garbage_search {
	struct scrub *s;
	struct pack_id id;
	uint64_t backup; /* the newest that names it; 0: no pack was found */
};

static enum vs_err find_garbage(void *search, struct bytes key, struct bytes value)
{
	struct garbage_search *g = search;
	struct scrub *s = g->s;
	uint64_t backup;
	enum vs_err err;

	(void)value;
	key_set(&s->at->garbage, key);
	key_advance(&s->at->garbage);
	if (!pack_dead_parse(key, &g->id) || is_listed(s, &g->id))
		return VS_OK;
	err = tier_backup_naming(s->t, &g->id, &backup);
	if (err || backup < s->backup)
		return err;
	g->backup = backup;
	return VS_ERR_END;
}

/* As next_pack.  No file needs these packs any more, so a new backup makes up for a lost one. */
static enum vs_err next_garbage(struct scrub *s)
{
	struct garbage_search g = {.s = s};
	struct key prefix, from;
	bool damaged = false;
	enum vs_err err;

	/* The original of a copy expires backups that the copy's catalog still lists. */
	if (!s->backup || tier_is_shared(s->t, &s->st))
		return VS_ERR_END;
	tier_key(&prefix, TIER_DEAD);
	from = s->at->garbage.len ? s->at->garbage : prefix;
	err = store_walk(s->t->store, NULL, &prefix, &from, find_garbage, &g);
	if (err || !g.backup)
		return err ? err : VS_ERR_END;
	err = s->report ? tier_check_garbage(s->t, &g.id, &damaged)
			: bucket_get(s->t, &g.id, 0, &(uint8_t){0}, 1);
	damaged = err == VS_ERR_NOENT || (!err && damaged);
	if (damaged)
		err = tier_backups_lose_pack(s->t, &g.id, &g.backup);
	if (!err && damaged && s->report)
		report_spoilt(s->report, g.backup);
	err = go_past(s, err);
	return err ? err : report_progress(s, 0);
}

/* Garbage comes last, so that a pack which is retired meanwhile is not missed. */
static enum vs_err all_packs(struct scrub *s)
{
	enum vs_err err;

	while (!(err = next_pack(s)))
		;
	if (err != VS_ERR_END)
		return err;
	while (!(err = next_garbage(s)))
		;
	return err == VS_ERR_END ? VS_OK : err;
}

/* --- the metadata backups --- */

/* Have a listing show whether the newest one is complete. */
static enum vs_err list_newest_backup(struct scrub *s)
{
	const struct catalog_entry *newest;
	bool superseded = false;
	struct catalog c;
	enum vs_err err = tier_backups_check(s->t, &s->st, CHECK_NEWEST, &superseded);

	/* Only the backup step can tell whether that manifest is of a backup under way. */
	if (superseded && !s->t->backups.superseded) {
		s->t->backups.doubted = true;
		return VS_ERR_BUSY;
	}
	if (!err)
		err = tier_catalog_view(s->t, &c);
	newest = err ? NULL : catalog_newest(&c, BACKUP_COMPLETE);
	s->backup = newest ? newest->number : 0;
	return err;
}

static enum vs_err load_manifest(const struct scrub *s, const struct catalog_entry *e)
{
	struct tier_watch *w = &s->t->watch;
	struct tier_place p;
	enum vs_err err = tier_place_list(s->t, s->st.id, &p);

	manifest_fini(&w->manifest);
	if (!err)
		err = tier_manifest_get(&p, e, &w->manifest);
	repository_fini(&p.r);
	if (err)
		manifest_fini(&w->manifest);
	if (err == VS_ERR_NO_KEY || err == VS_ERR_NEWER_FORMAT)
		err = VS_OK;
	w->backup = err ? 0 : e->nonce;
	return err;
}

/* Read from the newest manifest, and keep it for next_part. */
static enum vs_err sample_manifest(struct scrub *s)
{
	char name[MANIFEST_NAME_MAX];
	struct catalog c;
	enum vs_err err = tier_catalog_view(s->t, &c);
	const struct catalog_entry *newest = err ? NULL : catalog_newest(&c, BACKUP_COMPLETE);

	if (!newest) {
		manifest_fini(&s->t->watch.manifest);
		s->t->watch.backup = 0;
		return err;
	}
	s->backup = newest->number;
	tier_manifest_name(s->st.id, newest, name);
	err = bucket_get_object(s->t, name, 0, &(uint8_t){0}, 1);
	if (!err && s->t->watch.backup != newest->nonce)
		err = load_manifest(s, newest);
	if (!repository_is_unusable(err))
		return err == VS_ERR_TIER_REFUSED ? VS_OK : err;
	s->t->backups.doubted = true;
	return VS_OK;
}

static enum vs_err sample_part(const struct scrub *s, const struct manifest_part *part)
{
	uint8_t buf[OBJSTORE_PACKET_BYTES];
	const uint32_t len = part->object_len < sizeof buf ? part->object_len : sizeof buf;
	char name[MANIFEST_NAME_MAX];

	manifest_part_name(s->st.id, part->nonce, name);
	return bucket_get_object(s->t, name, part->object_len - len, buf, len);
}

/* A part that fails is only a suspect: tier_backups_check reads it again, for all that share it. */
static enum vs_err next_part(struct scrub *s)
{
	struct tier_watch *w = &s->t->watch;
	const struct manifest_part *part;
	struct tier_place p;
	enum vs_err err;

	if (!w->manifest.count || (s->depth == DEPTH_CONTENT && tier_is_shared(s->t, &s->st)))
		return VS_OK;
	part = &w->manifest.part[s->at->part % w->manifest.count];
	tier_place_init(s->t, &p);
	err = s->depth == DEPTH_SAMPLE ? sample_part(s, part)
				       : repository_get_part(&p.r, s->st.id, part, NULL);
	if (err == VS_ERR_NOENT || err == VS_ERR_BAD_SNAPSHOT) {
		w->suspect_part = part->nonce;
		s->t->backups.doubted = true;
		err = VS_OK;
	}
	err = go_past(s, err);
	s->at->part += !is_bucket_failure(err);
	return err;
}

/* Backups that were damaged and replaced before, or have expired meanwhile, are no finding. */
static void count_damaged(const struct catalog *found, struct catalog *now,
			  struct store_scrub_result *result)
{
	const struct catalog_entry *newest = catalog_newest(now, BACKUP_COMPLETE);

	for (const struct catalog_entry *e = found->entry; e < found->entry + found->count; e++) {
		if (e->state != BACKUP_DAMAGED ||
		    (!catalog_condemn(now, e->nonce) &&
		     (newest ? e->number < newest->number : !catalog_count_unreplaced(now))))
			continue;
		if (!result->errors++)
			snprintf(result->first_error, sizeof result->first_error,
				 "metadata backup %" PRIu64 " in the bucket is missing or altered",
				 e->number);
	}
}

static enum vs_err verify_all_backups(const struct scrub *s)
{
	struct tier *t = s->t;
	struct catalog found, now;
	bool superseded;
	enum vs_err err = tier_catalog_view(t, &found);

	if (err || !found.count || tier_is_shared(t, &s->st))
		return err;
	err = tier_backup_verify(t, &s->st, s->report->progress, &found, &superseded);
	/* The periodic check takes the failure over, since other requests may succeed. */
	if (err) {
		(void)bucket_note_check(t, BUCKET_CHECK_BACKUPS, err, NULL);
		t->backups.doubted = true;
		return err;
	}
	err = tier_catalog_view(t, &now);
	if (err)
		return err;
	count_damaged(&found, &now, s->report->result);
	return tier_backups_condemn(t, &now);
}

/* --- the passes --- */

enum vs_err tier_scrub_listing(struct tier *t)
{
	struct scrub_cursor at = {.part = 0};
	struct tier_state st;
	struct scrub *s;
	enum vs_err err = t->group.prepare ? t->group.prepare(t->group.arg) : VS_OK;

	if (!err)
		err = tier_state_get(t->store, NULL, &st);
	if (err || st.mode != TIER_ACTIVE || (!st.packs && !tier_has_backups(t)))
		return err;
	s = scrub_new(t, &st, DEPTH_LISTING, &at);
	if (!s)
		return VS_ERR_NOMEM;
	err = list_newest_backup(s);
	if (!err)
		err = list_packs(s);
	if (!err)
		err = all_packs(s);
	free(s->listed);
	free(s);
	return err;
}

/* What the scrub found replaces what listings found before. */
static void clear_missing(struct tier *t)
{
	struct tier_state st, next;

	if (t->read_only || tier_state_get(t->store, NULL, &st) || !st.missing)
		return;
	next = st;
	next.missing = 0;
	(void)!tier_change(t, &st, &next); /* otherwise the next listing corrects it */
}

static enum vs_err scrub_all(struct scrub *s, void (*damaged)(void *arg, const char *path),
			     void *arg)
{
	const struct report *r = s->report;
	/* Backups come first: those that a repair outdates are replaced, and are no finding. */
	enum vs_err err = go_past(s, verify_all_backups(s));

	s->backup = 1;
	if (!err)
		err = all_packs(s);
	if (!err && !r->refused && !r->missing)
		clear_missing(s->t);
	if (!err && r->bad_count)
		err = object_names(s->t->store, NULL, s->report->bad, r->bad_count, damaged, arg);
	return !err && r->refused && !r->result->errors ? VS_ERR_TIER_REFUSED : err;
}

enum vs_err tier_scrub(struct tier *t, const struct vs_progress *p,
		       struct store_scrub_result *result,
		       void (*damaged)(void *arg, const char *path), void *arg)
{
	struct scrub_cursor at = {.part = 0};
	struct report *report;
	struct tier_state st;
	struct scrub *s;
	bool changed;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	/* The scrub of the store reports damaged pages. */
	if (err || st.mode == TIER_NONE || st.mode == TIER_DETACHED)
		return err == VS_ERR_CORRUPT_PAGE ? VS_OK : err;
	err = tier_require_keys(&st, t->config.keys, NULL);
	/* In the wrong bucket every pack would seem lost, and be uploaded there. */
	if (!err)
		err = tier_probe(t, &st, &changed);
	if (err)
		return err;
	s = scrub_new(t, &st, DEPTH_REPORT, &at);
	report = calloc(1, sizeof *report);
	if (s && report) {
		report->result = result;
		report->progress = p;
		s->report = report;
	}
	err = s && report ? scrub_all(s, damaged, arg) : VS_ERR_NOMEM;
	free(report);
	free(s);
	return err;
}

/* --- the pace --- */

static enum vs_err next_pack_in_turn(struct scrub *s)
{
	enum vs_err err = next_pack(s);

	if (err == VS_ERR_END) {
		s->at->pack = (struct chunk_id){0, 0};
		err = next_pack(s);
	}
	return err == VS_ERR_END ? VS_OK : err;
}

/* Their number is not known, so a round ends with the last, unless it has found none yet. */
static enum vs_err sample_garbage(struct scrub *s)
{
	enum vs_err err = next_garbage(s);

	if (err == VS_ERR_END) {
		s->at->garbage.len = 0;
		err = next_garbage(s);
	}
	for (uint32_t i = 1; !err && i < SAMPLE_OTHERS; i++)
		err = next_garbage(s);
	return err == VS_ERR_END ? VS_OK : err;
}

static enum vs_err sample_backup(struct scrub *s)
{
	enum vs_err err = sample_manifest(s);

	for (uint32_t i = 0; !err && i < SAMPLE_OTHERS && i < s->t->watch.manifest.count; i++)
		err = next_part(s);
	return err ? err : sample_garbage(s);
}

static bool is_idle(struct tier *t, const struct tier_state *st)
{
	const uint64_t now_ns = store_mono_ns(t->store);
	struct tier_watch *w = &t->watch;
	struct tier_status faults = {.state = *st};

	tier_faults_status(t, &faults);
	if (chunk_id_cmp(st->next, w->seen_next) || st->missing || faults.damaged ||
	    *faults.error || bucket_refuses_reads(t) || bucket_fails_check(t, NULL))
		w->busy_ns = now_ns;
	w->seen_next = st->next;
	return now_ns - w->busy_ns >= IDLE_AFTER_S * TIER_NS_PER_S;
}

/* The one sample of an idle bucket shows that the link still carries full packets. */
static enum vs_err take_samples(struct scrub *s)
{
	const uint64_t now_ns = store_mono_ns(s->t->store);
	struct tier_watch *w = &s->t->watch;
	uint32_t count;
	enum vs_err err;

	w->is_idle = is_idle(s->t, &s->st);
	count = w->is_idle ? 1 : SAMPLE_PACKS;
	if (w->is_idle && now_ns < w->backup_sampled_ns + SURVEY_S * TIER_NS_PER_S)
		return s->st.packs ? next_pack_in_turn(s) : next_part(s);
	w->backup_sampled_ns = now_ns;
	err = sample_backup(s);
	for (uint32_t i = 0; !err && i < count && i < s->st.packs; i++)
		err = next_pack_in_turn(s);
	return err;
}

static enum vs_err verify_content(struct scrub *s)
{
	const uint64_t now_ns = store_mono_ns(s->t->store);
	struct tier_watch *w = &s->t->watch;
	enum vs_err err = VS_OK;

	if (s->st.packs &&
	    now_ns - w->verified_pack_ns >= CONTENT_PASS_S * TIER_NS_PER_S / s->st.packs) {
		err = next_pack_in_turn(s);
		if (!is_bucket_failure(err))
			w->verified_pack_ns = now_ns;
	}
	return err ? err : next_part(s);
}

static enum vs_err step_if_due(struct tier *t, const struct tier_state *st, enum depth depth)
{
	const bool samples = depth == DEPTH_SAMPLE;
	struct scrub_pace *pace = samples ? &t->watch.samples : &t->watch.content;
	struct scrub *s;
	enum vs_err err;

	if (st->mode != TIER_ACTIVE || bucket_is_down(t) || store_mono_ns(t->store) < pace->due_ns)
		return VS_OK;
	s = scrub_new(t, st, depth, &pace->at);
	if (!s)
		return VS_ERR_NOMEM;
	err = samples ? take_samples(s) : verify_content(s);
	free(s);
	pace->due_ns = store_mono_ns(t->store) + (samples ? PROBE_NS : CONTENT_S * TIER_NS_PER_S);
	return bucket_note_check(t, samples ? BUCKET_CHECK_SAMPLES : BUCKET_CHECK_CONTENT, err,
				 &pace->due_ns);
}

/* At a random place, or a node that restarts often would never reach the later objects. */
static void begin_pacing(struct tier *t, const struct tier_state *st)
{
	struct tier_watch *w = &t->watch;

	w->samples.at.pack.index = tier_random(t) % (st->next.index + 1);
	w->samples.at.part = tier_random(t);
	w->content.at = w->samples.at;
	/* A start downloads nothing. */
	w->busy_ns = w->verified_pack_ns = store_mono_ns(t->store);
	w->content.due_ns = w->verified_pack_ns + CONTENT_S * TIER_NS_PER_S;
}

/* A former leader repeats a check that has failed, or each handover would hide the failure. */
static bool leads_check(struct tier *t, enum bucket_check check)
{
	return !t->group.prepare || !t->store->follows || bucket_owes_check(t, check);
}

static enum vs_err survey_if_due(struct tier *t, const struct tier_state *st)
{
	const uint64_t now_ns = store_mono_ns(t->store);
	struct tier_watch *w = &t->watch;
	const uint64_t pages = 1 + (st->packs + w->manifest.count) / LISTING_PAGE_OBJECTS;

	if (!t->listed || st->mode != TIER_ACTIVE || now_ns < w->survey_ns || bucket_is_down(t) ||
	    !(w->is_idle || bucket_owes_check(t, BUCKET_CHECK_LISTING)))
		return VS_OK;
	w->survey_ns = now_ns + pages * SURVEY_S * TIER_NS_PER_S;
	return bucket_note_check(t, BUCKET_CHECK_LISTING, tier_scrub_listing(t), &w->survey_ns);
}

/* A download that breaks off each time is not repeated at the speed of the line. */
static enum vs_err recheck_faults(struct tier *t)
{
	const uint64_t before = bucket_download_progress(t);
	uint64_t pause_s;

	bucket_recheck(t);
	pause_s = 1 + (bucket_download_progress(t) - before) / RECHECK_BYTES_PER_S;
	t->watch.recheck_ns = store_mono_ns(t->store) +
			      (pause_s < TIER_PROBE_MS / 1000 ? pause_s * TIER_NS_PER_S : PROBE_NS);
	return bucket_is_down(t) ? VS_OK : tier_repair_step(t);
}

enum vs_err tier_step_watch(struct tier *t, bool *more)
{
	const uint64_t now_ns = store_mono_ns(t->store);
	struct tier_state st;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	*more = false;
	tier_secure_step(t);
	if (!err && st.mode != TIER_ACTIVE)
		bucket_forget_checks(t, BUCKET_CHECK_LISTING, BUCKET_CHECK_CONTENT);
	if (err || st.mode == TIER_NONE || !t->probed || bucket_is_wrong(t))
		return err;
	if (!t->watch.content.due_ns)
		begin_pacing(t, &st);
	err = step_if_due(t, &st, DEPTH_SAMPLE);
	if (!err && now_ns >= t->watch.recheck_ns)
		err = recheck_faults(t);
	if (!err && leads_check(t, BUCKET_CHECK_LISTING))
		err = survey_if_due(t, &st);
	if (!err && leads_check(t, BUCKET_CHECK_CONTENT))
		err = step_if_due(t, &st, DEPTH_CONTENT);
	return err ? err : tier_faults_store(t);
}
