/* Verifying all packs and metadata backups; sampling them. */
#include "engine/store/chunk/chunk_read.h"
#include "engine/tier/tier_backup_int.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define NAMED_MAX 65536u
#define CONFLICTS_MAX 16u
#define SAMPLE_PACKS 16u /* in each TIER_PROBE_MS; they cost about as much as the probe */
#define SAMPLE_OTHERS 4u /* parts of the newest backup, and garbage packs that it names */
#define PROBE_NS (TIER_PROBE_MS * (TIER_NS_PER_S / 1000))
#define RECHECK_BYTES_PER_S (128u << 10)

struct scrub {
	struct tier *t;
	struct store_scrub_result *result;
	struct pack_check check;
	const struct vs_progress *progress;
	struct object_chunk bad[NAMED_MAX];
	uint32_t bad_count;
	bool missing, refused;
};

static void report_spoilt(struct scrub *c, uint64_t backup)
{
	if (backup && !c->result->errors++)
		snprintf(c->result->first_error, sizeof c->result->first_error,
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
static void report_damage(struct scrub *c, const struct tier_state *st)
{
	const struct pack_check *k = &c->check;
	char name[PACK_NAME_MAX];

	pack_name(st->id, &k->pack.id, name);
	if (!c->result->errors)
		snprintf(c->result->first_error, sizeof c->result->first_error, "pack %s is %s",
			 name,
			 k->missing       ? "missing or truncated"
			 : k->bad_trailer ? "damaged at its end"
					  : "altered");
	c->result->errors += k->bad_count + k->bad_trailer;
	c->missing |= k->missing;
	for (uint32_t i = 0; i < k->bad_count && c->bad_count < NAMED_MAX; i++)
		if (!has_intact_copy(c->t->store, k->bad[i]))
			c->bad[c->bad_count++] = k->bad[i];
}

/* VS_ERR_COND: the pack or the epoch changed meanwhile. */
static enum vs_err scrub_pack(struct scrub *c, const struct tier_state *st)
{
	struct pack_check *k = &c->check;
	uint64_t spoilt;
	enum vs_err err = tier_check_pack(c->t, k);

	if (err)
		return err;
	c->result->chunks += k->evicted;
	c->result->bytes += k->missing ? 0 : k->pack.bytes;
	err = tier_mend_pack(c->t, k, &spoilt);
	c->result->mended += err ? 0 : k->bad_count + k->bad_trailer;
	if (err == VS_ERR_CORRUPT_CHUNK && (k->bad_count || k->bad_trailer)) {
		report_damage(c, st);
		return VS_OK;
	}
	if (err == VS_ERR_CORRUPT_CHUNK)
		err = tier_backup_naming(c->t, &k->pack.id, &spoilt);
	if (!err && !k->bad_count && !tier_is_shared(c->t, st))
		report_spoilt(c, spoilt);
	return err;
}

/* One object's failure does not end the scrub. */
static enum vs_err go_past_refusal(struct scrub *c, enum vs_err err)
{
	c->refused |= err == VS_ERR_TIER_REFUSED;
	return err == VS_ERR_TIER_REFUSED && !bucket_is_down(c->t) ? tier_faults_store(c->t) : err;
}

static enum vs_err scrub_garbage_pack(void *arg, struct bytes key, struct bytes value)
{
	struct scrub *c = arg;
	struct pack_id id;
	uint64_t backup = 0;
	bool damaged = false;
	enum vs_err err =
		pack_dead_parse(key, &id) ? tier_backup_naming(c->t, &id, &backup) : VS_OK;

	(void)value;
	if (err || !backup)
		return err;
	if (!c->progress->step(c->progress->arg, 0, 0))
		return VS_ERR_INTR;
	err = tier_check_garbage(c->t, &id, &damaged);
	if (!err && damaged)
		err = tier_backups_lose_pack(c->t, &id, &backup);
	if (!err && damaged)
		report_spoilt(c, backup);
	return go_past_refusal(c, err);
}

static enum vs_err scrub_packs(struct scrub *c, const struct tier_state *st,
			       const struct vs_progress *p)
{
	struct chunk_id at = {0, 0};
	uint32_t conflicts = 0;
	uint64_t done = 0;

	while (chunk_id_cmp(at, st->next) < 0) {
		enum vs_err err = pack_from(c->t->store, at, &c->check.pack);

		if (err == VS_ERR_NOENT)
			break;
		if (!err)
			err = scrub_pack(c, st);
		if (err == VS_ERR_COND && conflicts++ < CONFLICTS_MAX)
			continue;
		err = go_past_refusal(c, err);
		if (err)
			return err;
		conflicts = 0;
		at = pack_end(&c->check.pack);
		done += c->check.pack.bytes;
		if (!p->step(p->arg, done, done > st->bytes ? done : st->bytes))
			return VS_ERR_INTR;
	}
	return VS_OK;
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

static enum vs_err scrub_backups(struct tier *t, const struct tier_state *st,
				 const struct vs_progress *p, struct store_scrub_result *result)
{
	struct catalog found, now;
	bool superseded;
	enum vs_err err = tier_catalog_view(t, &found);

	/* The original of a copy expires backups that the copy's catalog still lists. */
	if (err || !found.count || tier_is_shared(t, st))
		return err;
	err = tier_backup_verify(t, st, p, &found, &superseded);
	/* The periodic check takes the failure over, since other requests may succeed. */
	if (err) {
		(void)bucket_note_check(t, BUCKET_CHECK_BACKUPS, err, NULL);
		t->backups.doubted = true;
		return err;
	}
	err = tier_catalog_view(t, &now);
	if (err)
		return err;
	count_damaged(&found, &now, result);
	return tier_backups_condemn(t, &now);
}

/* What the scrub found replaces what listings found before. */
static void publish(const struct scrub *c)
{
	struct tier *t = c->t;
	struct tier_state st, next;

	if (c->missing || t->read_only || tier_state_get(t->store, NULL, &st) || !st.missing)
		return;
	next = st;
	next.missing = 0;
	(void)!tier_change(t, &st, &next); /* otherwise the next listing corrects it */
}

enum vs_err tier_scrub(struct tier *t, const struct vs_progress *p,
		       struct store_scrub_result *result,
		       void (*damaged)(void *arg, const char *path), void *arg)
{
	struct tier_state st;
	struct scrub *c;
	struct key dead;
	bool changed, refused;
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
	c = calloc(1, sizeof *c);
	if (!c)
		return VS_ERR_NOMEM;
	c->t = t;
	c->result = result;
	c->progress = p;
	tier_key(&dead, TIER_DEAD);
	/* Backups come first: those that a repair outdates are replaced, and are no finding. */
	err = go_past_refusal(c, scrub_backups(t, &st, p, result));
	if (!err)
		err = scrub_packs(c, &st, p);
	if (!err && !tier_is_shared(t, &st))
		err = store_walk(t->store, NULL, &dead, &dead, scrub_garbage_pack, c);
	refused = c->refused;
	if (!err && !refused)
		publish(c);
	if (!err && c->bad_count)
		err = object_names(t->store, NULL, c->bad, c->bad_count, damaged, arg);
	free(c);
	return !err && refused && !result->errors ? VS_ERR_TIER_REFUSED : err;
}

/*
 * Keeping health true for packs that nobody reads.  A listing shows neither that a pack is archived
 * nor that the server fails on it, so each node reads a byte of every pack in turn, and of all
 * else that the newest metadata backup needs.
 *
 * This has its own thread, so that an object whose requests hang holds up no other work.
 */

/* A download that breaks off each time is not repeated at the speed of the line. */
static enum vs_err recheck(struct tier *t)
{
	const uint64_t before = bucket_download_progress(t);
	uint64_t pause_s;

	bucket_recheck(t);
	pause_s = 1 + (bucket_download_progress(t) - before) / RECHECK_BYTES_PER_S;
	t->watch.recheck_ns = store_mono_ns(t->store) +
			      (pause_s < TIER_PROBE_MS / 1000 ? pause_s * TIER_NS_PER_S : PROBE_NS);
	return bucket_is_down(t) ? VS_OK : tier_mend_step(t);
}

static enum vs_err sample_next(struct tier *t, const struct tier_state *st, struct pack *p,
			       uint32_t len)
{
	enum vs_err err = pack_from(t->store, t->watch.next, p);

	if (err == VS_ERR_NOENT)
		err = pack_from(t->store, (struct chunk_id){0, 0}, p);
	if (err)
		return err;
	t->watch.next = pack_end(p);
	err = bucket_check_pack_end(t, &p->id, len);
	if (err != VS_ERR_NOENT)
		return err == VS_ERR_TIER_REFUSED ? VS_OK : err;
	/* These have no effect if the pack was retired meanwhile. */
	tier_fault_add_damage(t, &p->id, 1);
	tier_report_lost_pack(t, st);
	return VS_OK;
}

static enum vs_err load_manifest(struct tier *t, uint64_t tier, const struct catalog_entry *e)
{
	struct tier_watch *w = &t->watch;
	struct inventory v = {.tier = tier};
	enum vs_err err = tier_inventory(t, &v);

	manifest_fini(&w->manifest);
	if (!err)
		err = tier_manifest_get(t, &v, e, &w->manifest);
	inventory_fini(&v);
	if (err)
		manifest_fini(&w->manifest);
	if (err == VS_ERR_NO_KEY || err == VS_ERR_NEWER_FORMAT)
		err = VS_OK;
	w->backup = err ? 0 : e->nonce;
	w->backup_number = e->number;
	return err;
}

static enum vs_err sample_metadata(struct tier *t, uint64_t tier, const struct catalog_entry *e)
{
	struct tier_watch *w = &t->watch;
	char name[MANIFEST_NAME_MAX];
	uint8_t buf[OBJSTORE_PACKET_BYTES];
	enum vs_err err;

	tier_manifest_name(tier, e, name);
	err = bucket_get_object(t, name, 0, buf, 1);
	if (!err && w->backup != e->nonce)
		err = load_manifest(t, tier, e);
	for (size_t i = 0; !err && i < SAMPLE_OTHERS && i < w->manifest.count; i++) {
		const struct manifest_part *part =
			&w->manifest.part[w->next_part++ % w->manifest.count];
		const uint32_t len = part->object_len < sizeof buf ? part->object_len : sizeof buf;

		manifest_part_name(tier, part->nonce, name);
		err = bucket_get_object(t, name, part->object_len - len, buf, len);
		if (err == VS_ERR_NOENT)
			w->missed_part = part->nonce;
	}
	if (!tier_manifest_is_unusable(err))
		return err == VS_ERR_TIER_REFUSED ? VS_OK : err;
	t->backups.doubted = true;
	return VS_OK;
}

struct garbage_sample {
	struct tier *t;
	const struct catalog_entry *newest;
	struct pack_id id[SAMPLE_OTHERS];
	uint32_t count;
};

static bool is_needed(const struct garbage_sample *g, const struct pack_id *id)
{
	uint64_t number;

	return !tier_backup_naming(g->t, id, &number) && number == g->newest->number;
}

static enum vs_err choose_garbage(void *arg, struct bytes key, struct bytes value)
{
	struct garbage_sample *g = arg;
	struct pack_id *id = &g->id[g->count];

	(void)value;
	key_set(&g->t->watch.next_garbage, key);
	key_advance(&g->t->watch.next_garbage);
	g->count += pack_dead_parse(key, id) && is_needed(g, id);
	return g->count == SAMPLE_OTHERS ? VS_ERR_END : VS_OK;
}

/* No file needs these packs any more, so a new backup makes up for a lost one. */
static enum vs_err sample_garbage(struct tier *t, const struct catalog_entry *newest)
{
	struct garbage_sample g = {.t = t, .newest = newest};
	struct key prefix, *next = &t->watch.next_garbage;
	enum vs_err err;
	uint8_t byte;

	tier_key(&prefix, TIER_DEAD);
	err = next->len ? store_walk(t->store, NULL, &prefix, next, choose_garbage, &g) : VS_OK;
	if (!err && !g.count)
		err = store_walk(t->store, NULL, &prefix, &prefix, choose_garbage, &g);
	for (uint32_t i = 0; !err && i < g.count; i++) {
		err = bucket_get(t, &g.id[i], 0, &byte, 1);
		if (err == VS_ERR_NOENT)
			return tier_backups_lose_pack(t, &g.id[i], &(uint64_t){0});
	}
	return err == VS_ERR_TIER_REFUSED ? VS_OK : err;
}

static enum vs_err sample_backup(struct tier *t, const struct tier_state *st)
{
	struct catalog c;
	enum vs_err err = tier_catalog_view(t, &c);
	const struct catalog_entry *newest = err ? NULL : catalog_newest(&c, BACKUP_COMPLETE);

	if (!newest) {
		manifest_fini(&t->watch.manifest);
		return err;
	}
	err = sample_metadata(t, st->id, newest);
	return err || tier_is_shared(t, st) ? err : sample_garbage(t, newest);
}

static enum vs_err sample(struct tier *t, const struct tier_state *st)
{
	struct pack *p = malloc(sizeof *p);
	enum vs_err err = p ? sample_backup(t, st) : VS_ERR_NOMEM;

	/* Or a node that restarts often would never reach the later packs. */
	if (!t->watch.sample_ns)
		t->watch.next.index = tier_random(t) % (st->next.index + 1);
	for (uint32_t i = 0, len = OBJSTORE_PACKET_BYTES;
	     !err && i < SAMPLE_PACKS && i < st->packs && !t->stop; i++) {
		err = sample_next(t, st, p, len);
		/* One large read shows that the link carries full packets. */
		if (!err && p->bytes >= len)
			len = 1;
	}
	free(p);
	t->watch.sample_ns = store_mono_ns(t->store) + PROBE_NS;
	return bucket_note_check(t, BUCKET_CHECK_SAMPLES, err == VS_ERR_NOENT ? VS_OK : err,
				 &t->watch.sample_ns);
}

enum vs_err tier_step_watch(struct tier *t, bool *more)
{
	const uint64_t now_ns = store_mono_ns(t->store);
	struct tier_state st;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	*more = false;
	tier_secure_step(t);
	if (!err && st.mode != TIER_ACTIVE)
		bucket_forget_checks(t, BUCKET_CHECK_SURVEY, BUCKET_CHECK_PART);
	if (err || st.mode == TIER_NONE || !t->probed || bucket_is_wrong(t))
		return err;
	if (st.mode == TIER_ACTIVE && !bucket_is_down(t) && now_ns >= t->watch.sample_ns)
		err = sample(t, &st);
	if (!err && now_ns >= t->watch.recheck_ns)
		err = recheck(t);
	if (!err && st.mode == TIER_ACTIVE && !bucket_is_down(t))
		err = tier_patrol_step(t, &st);
	return err ? err : tier_faults_store(t);
}
