/* Life cycle, background threads and status of the tier. */
#include "engine/base/clock.h"
#include "engine/tier/bucket/bucket_reply.h"
#include "engine/tier/bucket/lookups.h"
#include "engine/tier/tier_backup_int.h"
#include "engine/tier/tier_deferred_int.h"
#include "engine/tier/tier_readers.h"

#include <stdio.h>
#include <stdlib.h>

#define IDLE_MS 1000u
#define QUIET_AFTER_MS 2000u /* without a change of the state */
#define QUIET_POLL_MS 250u
#define ATTACH_WAIT_MS 3000u
#define PROOF_WAIT_MS 5000u
#define PROBE_FAILING_MS 1000u
#define PROBES_PER_RETENTION 16u
#define DATA_PER_METADATA 400u /* bytes of large files that a byte of the tree can describe */

/* --- the bucket step --- */

static enum vs_err refuse_own_bucket(struct tier *t)
{
	char why[OBJSTORE_WHY_MAX] = "";
	enum vs_err err = tier_check_not_self(t, why);

	t->is_own_bucket = err == VS_ERR_EXIST;
	return bucket_note(t, TIER_ATTACHING, err,
			   t->is_own_bucket ? "tier-endpoint= leads to this file system's own S3 "
					      "endpoint, so no tier is attached"
					    : why);
}

static bool is_to_attach(const struct tier *t)
{
	return *t->config.address.url && *t->config.attachment == TIER_ATTACHMENT_PENDING;
}

bool tier_is_detached(const struct tier_state *st, enum tier_attachment attachment)
{
	return st->mode == TIER_DETACHED ||
	       (st->mode == TIER_NONE && attachment != TIER_ATTACHMENT_PENDING);
}

static void settle_attachment(struct tier *t, enum tier_attachment outcome)
{
	if (*t->config.attachment == TIER_ATTACHMENT_PENDING)
		*t->config.attachment = (uint8_t)outcome;
}

static enum vs_err attach(struct tier *t)
{
	const struct tier_state none = {.mode = TIER_NONE};
	const struct tier_state next = tier_new_state(t);
	char why[OBJSTORE_WHY_MAX] = "";
	/* A mistyped address must not become the store's. */
	enum vs_err err = tier_check_bucket(t->store, &t->config, &t->stop, why);

	/* There was only one attempt, so any failure is reported at once. */
	if (bucket_note(t, TIER_READING, err ? VS_ERR_TIER_REFUSED : VS_OK, why))
		return err;
	err = t->group.prepare ? t->group.prepare(t->group.arg) : VS_OK;
	if (!err)
		err = refuse_own_bucket(t);
	if (!err)
		err = tier_change(t, &none, &next);
	if (!err)
		tier_log(t, TIER_EVENT_INFO, "file data now goes to %s", next.address.url);
	return err;
}

/*
 * A backup reads a pinned state, whose packs may have become garbage since.  Those of a
 * metadata backup are kept by its entry in the catalog.
 */
static enum vs_err hold_for_pins(struct tier *t, const struct tier_state *st)
{
	const uint64_t now_ns = store_mono_ns(t->store);
	const bool held = tier_is_held(t); /* asking lets the hold age on followers too */
	struct txn txn;
	enum vs_err err;

	if ((held && now_ns < t->renew_hold_ns) ||
	    (store_pins_now(t->store).count <= t->backups.pins && !tier_readers_need_hold(t)))
		return VS_OK;
	txn_init(&txn);
	err = tier_txn_hold(t, &txn, TIER_HOLD_NS);
	if (!err)
		err = tier_commit(t, &txn, st, NULL);
	if (!err)
		t->renew_hold_ns = now_ns + TIER_HOLD_NS / 2;
	return err;
}

/* An outage counts as age until it is noticed, so that must take a small part of any retention. */
static uint64_t probe_interval_ms(const struct tier *t)
{
	const uint64_t ms = t->config.retention_s * UINT64_C(1000) / PROBES_PER_RETENTION;

	if (!ms || ms > TIER_PROBE_MS)
		return TIER_PROBE_MS;
	return ms > PROBE_FAILING_MS ? ms : PROBE_FAILING_MS;
}

/* Keep the health of an idle node up to date, and answer the marker of a copy. */
static void probe(struct tier *t, const struct tier_state *st)
{
	const bool troubled = bucket_failing(t, NULL) || bucket_fails_check(t, NULL) ||
			      bucket_refuses_objects(t, NULL);
	struct tier_state own = *st;
	bool changed = false;

	/* Another endpoint than the leader's may lead to an old copy of the bucket. */
	bucket_address(t, &own);
	if (st->epoch != t->probed_epoch && strcmp(own.address.endpoint, st->address.endpoint) != 0)
		t->probed_ms = 0;
	t->probed_epoch = st->epoch;
	if (t->probed_ms &&
	    clock_mono_ms() - t->probed_ms < (troubled ? PROBE_FAILING_MS : probe_interval_ms(t)))
		return;
	(void)bucket_note_check(t, BUCKET_CHECK_OWNERS, tier_probe(t, st, &changed), NULL);
	if (changed)
		t->collector.unmarked_ns = 0;
	t->collector.fenced &= !changed;
	t->probed_ms = clock_mono_ms();
}

static enum vs_err lead(struct tier *t, struct tier_state *st, bool *more)
{
	struct tier_collector *c = &t->collector;
	uint64_t start_ns = store_mono_ns(t->store), took_ns;
	enum vs_err collected, err;

	if (st->mode == TIER_DETACHING)
		return tier_detach_finish(t, st);
	collected = tier_collect(t, st, more);
	took_ns = store_mono_ns(t->store) - start_ns;
	/* While both have work, the collector gets a third of the time. */
	if (*more && took_ns < c->credit_ns) {
		c->credit_ns -= took_ns;
		return VS_OK;
	}
	/* Uploads go on when collecting fails, for example without permission to delete. */
	start_ns += took_ns;
	err = tier_state_get(t->store, NULL, st);
	/* First, or new data would take the space that a recall has freed. */
	if (!err && c->fenced)
		err = tier_upload_deferred(t, more);
	if (!err)
		err = tier_state_get(t->store, NULL, st);
	if (!err && st->mode == TIER_ACTIVE && c->fenced && st->epoch == c->epoch)
		err = tier_upload(t, st, tier_collect_due_ns(t), more);
	c->credit_ns = (store_mono_ns(t->store) - start_ns) / 2;
	return err || *more ? err : collected;
}

/* A member serves its cluster, but a copy that is only read must not disturb its original. */
static bool update_read_only(struct tier *t)
{
	t->read_only = t->config.passive ||
		       (t->mounted_read_only && (!t->group.prepare || tier_is_copy(t)));
	return t->read_only;
}

/*
 * After a crash, a member decides about its address from its checkpoint, before it has a leader.
 * So that has to show the end of a tier.  After a failure, the next step tries again.
 */
static void checkpoint_detach(struct tier *t, const struct tier_state *st)
{
	const bool has_ended = st->mode == TIER_DETACHED || st->mode == TIER_NONE;

	if (st->mode != t->seen_mode && (!has_ended || !store_checkpoint(t->store, NULL)))
		t->seen_mode = st->mode;
}

enum vs_err tier_step_bucket(struct tier *t, bool *more)
{
	const bool read_only = update_read_only(t), followed = t->store->follows;
	struct tier_state st;
	bool keyless;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	*more = false;
	if (!err && !read_only) {
		checkpoint_detach(t, &st);
		err = tier_address_save(t, &st);
	}
	if (err || (st.mode == TIER_NONE && (!is_to_attach(t) || t->is_own_bucket || read_only)))
		return err;
	if (st.mode == TIER_NONE) {
		*more = true;
		return attach(t);
	}
	settle_attachment(t, TIER_ATTACHMENT_DONE);
	t->attached = true;
	(void)bucket_note(t, TIER_ATTACHING,
			  *t->config.address.url &&
					  strcmp(t->config.address.url, st.address.url) != 0
				  ? VS_ERR_TIER_REFUSED
				  : VS_OK,
			  "this node's tier= option is ignored: the cluster has another tier");
	if (read_only || st.mode != TIER_ACTIVE || t->store->follows)
		(void)bucket_note(t, TIER_UPLOADING, VS_OK, "");
	/* The stamp comes first, because a request may hang. */
	err = read_only ? VS_OK : tier_check_stamp(t, &st);
	if (!err)
		err = tier_faults_store(t);
	if (!err)
		err = tier_keys_step(t, &st);
	probe(t, &st);
	if ((err && err != VS_ERR_NO_KEY) || read_only || update_read_only(t))
		return err;
	/* Only a check of the stamp as the leader finds a copy, and must come before any write. */
	*more = followed && !t->store->follows;
	if (*more)
		return VS_OK;
	keyless = err == VS_ERR_NO_KEY && st.mode == TIER_ACTIVE;
	err = hold_for_pins(t, &st);
	if (err || !(t->store->follows || keyless))
		return err ? err : lead(t, &st, more);
	t->collector = (struct tier_collector){.phase = COLLECT_IDLE};
	err = keyless ? VS_OK : tier_handover_answer(t, &st); /* E46 */
	tier_upload_forget(t);
	bucket_resign(t);
	return err;
}

/* --- the cache step --- */

enum vs_err tier_step_cache(struct tier *t, bool *more)
{
	struct tier_recall recall;
	struct tier_state st;
	enum vs_err err;

	*more = false;
	err = tier_cache_trim(t, &st, &recall, more);
	if (!err && st.mode == TIER_ACTIVE)
		err = tier_recall_answer(t, &recall);
	if (!err && st.mode == TIER_DETACHING)
		err = tier_detach_local(t, &st);
	/* Not in the bucket step, which may hang in a request. */
	if (!err && st.mode == TIER_ACTIVE)
		err = tier_handover_ask(t, &st);
	if (!err && st.mode == TIER_ACTIVE)
		err = tier_cache_watch_uploads(t);
	if (!err && st.mode == TIER_ACTIVE)
		err = tier_cache_announce_writers(t);
	if (!err && st.mode == TIER_ACTIVE)
		err = bucket_announce_failure(t, &st);
	if (!err)
		err = tier_damage_log_files(t);
	return err ? err : tier_refill_step(t, &st);
}

/* --- threads --- */

/* When a thread last saw the state change. */
struct activity {
	uint64_t index, ms;
};

static uint32_t poll_ms(struct tier *t, struct activity *seen)
{
	const uint64_t index = store_last_index(t->store), now_ms = clock_mono_ms();

	if (!t->attached && !*t->config.address.url && !t->opened_active)
		return IDLE_MS;
	if (index != seen->index || tier_has_waiting_writers(t))
		*seen = (struct activity){index, now_ms};
	return now_ms - seen->ms < QUIET_AFTER_MS ? TIER_POLL_MS : QUIET_POLL_MS;
}

static void run(struct tier *t, enum vs_err (*step)(struct tier *t, bool *more))
{
	enum vs_err reported = VS_OK;
	uint32_t failures = 0, pause_ms = 0;
	struct activity seen = {0, clock_mono_ms()};

	while (tier_sleep(t, pause_ms)) {
		bool more;
		enum vs_err err = store_stop_if_fatal(t->store, step(t, &more));

		failures = err ? failures + 1 : 0;
		if (err)
			pause_ms = bucket_backoff_ms(t, failures);
		else if (more)
			pause_ms = 0;
		else
			pause_ms = poll_ms(t, &seen);
		if (err && err != reported && !t->stop && t->attached &&
		    vs_err_class(err) != VS_CLASS_RETRY) {
			tier_log(t, TIER_EVENT_ERROR, "background work failed: %s",
				 vs_err_text(err));
			reported = err;
		}
	}
}

static void *bucket_main(void *t)
{
	run(t, tier_step_bucket);
	return NULL;
}

static void *cache_main(void *t)
{
	run(t, tier_step_cache);
	return NULL;
}

static void *backup_main(void *t)
{
	run(t, tier_step_backup);
	return NULL;
}

/* Anything may have happened to the bucket before a start, so health waits for the listing. */
static enum vs_err list_and_watch(struct tier *t, bool *more)
{
	enum vs_err err = VS_OK, watched;

	if (!t->listed && t->probed && !bucket_is_down(t) &&
	    store_mono_ns(t->store) >= t->watch.listing_ns) {
		err = bucket_note_check(t, BUCKET_CHECK_LISTING, tier_scrub_listing(t),
					&t->watch.listing_ns);
		t->listed = !err;
	}
	watched = tier_step_watch(t, more);
	t->watched = t->listed;
	return watched ? watched : err;
}

static void *watch_main(void *t)
{
	run(t, list_and_watch);
	(void)!tier_faults_store(t); /* the next start would not know of them */
	return NULL;
}

/* --- life cycle --- */

static enum vs_err find(void *arg, const struct store_pin *pin, struct chunk_id id)
{
	struct tier *t = arg;
	struct pack_range range;
	uint32_t off;
	enum vs_err err = pack_range_from(t->store, pin, id, 0, &range);

	if (pin && pin == t->backups.partial && tier_is_deferred(t, id))
		return VS_OK;
	return err || pack_range_find(&range, id, &off) ? err : VS_ERR_NOENT;
}

static bool active(void *arg, const struct store_pin *pin)
{
	struct tier *t = arg;
	struct tier_state st;

	return !tier_state_get(t->store, pin, &st) && st.mode == TIER_ACTIVE;
}

/* The check before an eviction. */
static enum vs_err look_up(void *arg, const char *name)
{
	struct tier *t = arg;
	struct tier_state st;
	struct pack_id id;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	if (err || !*name)
		return err ? err
			   : bucket_list(t, "owners", &(struct objstore_listing){.each = NULL});
	return pack_name_parse(st.id, name, &id) ? tier_prove_pack(t, &id) : VS_ERR_COND;
}

static bool is_down(void *tier)
{
	return bucket_is_down(tier);
}

enum vs_err tier_open(struct store *s, const struct tier_config *config,
		      const struct tier_group *group, struct tier **out)
{
	static const struct store_tier_ops ops = {
		find, active, tier_download, tier_cache_touch, tier_wait_for_space, is_down};
	struct tier *t = calloc(1, sizeof *t);
	struct tier_state st;
	enum vs_err err;

	vs_assert(config->pack_bytes <= PACK_BYTES && config->timeout_ms);
	if (!t)
		return VS_ERR_NOMEM;
	t->store = s;
	t->config = *config;
	t->read_only = config->passive;
	if (!config->attachment)
		t->config.attachment = &t->own_attachment;
	if (!tier_state_get(s, NULL, &st) && st.mode == TIER_DETACHED)
		settle_attachment(t, TIER_ATTACHMENT_IGNORED);
	t->backups.opened_ns = store_mono_ns(s);
	if (!config->pack_bytes)
		t->config.pack_bytes = PACK_BYTES;
	if (group)
		t->group = *group;
	mutex_init(&t->mutex);
	cond_init(&t->stopping);
	t->opened_active = active(t, NULL);
	store_keep_rebuild_space(s, t->opened_active);
	t->faults = tier_faults_new();
	t->damage = tier_damage_new();
	t->bucket = bucket_new();
	t->cache = tier_cache_new();
	t->pinned = tier_pinned_new();
	t->lookups = lookups_new(look_up, t, clock_mono_ms);
	err = t->lookups && t->pinned && t->faults && t->damage && t->bucket && t->cache
		      ? downloads_new(t)
		      : VS_ERR_NOMEM;
	if (!err)
		err = store_set_tier(s, &ops, t);
	if (err)
		tier_close(t);
	else
		*out = t;
	return err;
}

static bool checks_bucket(const struct tier *t)
{
	return !t->config.passive || t->config.monitored;
}

enum vs_err tier_start(struct tier *t)
{
	/* A passive tier has no cache to manage. */
	static void *(*const mains[])(void *) = {bucket_main, backup_main, watch_main, cache_main};
	const uint32_t count = sizeof mains / sizeof *mains - t->config.passive;

	if (!checks_bucket(t))
		return VS_OK;
	if (!t->config.passive && downloads_start(t->downloads))
		return VS_ERR_NOMEM;
	for (; t->threads < count; t->threads++)
		if (pthread_create(&t->thread[t->threads], NULL, mains[t->threads], t))
			return VS_ERR_NOMEM;
	if (t->group.prepare || t->read_only || !is_to_attach(t))
		return VS_OK;
	/* So that a new mount reports its tier, or why it has none, at once. */
	for (uint64_t end_ms = clock_mono_ms() + ATTACH_WAIT_MS;
	     !t->attached && !bucket_failing(t, NULL) && clock_mono_ms() < end_ms;)
		(void)tier_sleep(t, 1);
	return VS_OK;
}

void tier_set_read_only(struct tier *t, bool read_only)
{
	t->mounted_read_only = read_only;
	(void)update_read_only(t);
}

void tier_cancel(struct tier *t)
{
	mutex_lock(&t->mutex);
	t->stop = true;
	cond_broadcast(&t->stopping);
	mutex_unlock(&t->mutex);
}

void tier_join(struct tier *t)
{
	tier_cancel(t);
	while (t->threads)
		pthread_join(t->thread[--t->threads], NULL);
	tier_collect_forget(t);
	lookups_join(t->lookups);
	if (t->downloads)
		downloads_join(t->downloads);
}

void tier_close(struct tier *t)
{
	tier_join(t);
	(void)!store_set_tier(t->store, NULL, NULL);
	if (t->downloads)
		downloads_free(t->downloads);
	tier_upload_forget(t);
	manifest_fini(&t->watch.manifest);
	tier_cache_free(t->cache);
	lookups_free(t->lookups);
	tier_pinned_free(t->pinned);
	bucket_free(t->bucket);
	tier_faults_free(t->faults);
	tier_damage_free(t->damage);
	cond_fini(&t->stopping);
	mutex_fini(&t->mutex);
	free(t);
}

/* --- status --- */

/* Whether eviction, which frees whole segments, can make space for writers. */
static bool can_take_data(struct tier *t)
{
	struct store_space space;

	return !tier_stalled(t) && !bucket_is_silent(t) && !bucket_fails_leader(t) &&
	       !env_shortage(t->store->env) && !store_space(t->store, &space) &&
	       space.avail_bytes + space.live_bytes > space.segment_bytes;
}

void tier_status(struct tier *t, struct tier_status *out)
{
	uint64_t local;

	*out = (struct tier_status){0};
	bucket_counters(t, out);
	if (tier_state_get(t->store, NULL, &out->state))
		return;
	out->lacks_data = tier_lacks_data(t, &out->state);
	out->attaching = out->state.mode == TIER_NONE && is_to_attach(t);
	if (out->state.mode != TIER_NONE)
		tier_backup_status(t, &out->state, &out->backups);
	out->detached = tier_is_detached(&out->state, *t->config.attachment);
	out->backups.outdated = out->state.mode != TIER_NONE && tier_backup_is_outdated(t);
	out->copy = out->state.mode != TIER_NONE && tier_is_copy(t);
	if (out->detached) {
		out->rotating = out->backups.old_key_count != 0; /* none is renewed */
		if (*t->config.attachment == TIER_ATTACHMENT_IGNORED && *t->config.address.url)
			snprintf(out->error, sizeof out->error,
				 "tier= has no effect after a detach; start without it, or again "
				 "once 'tier status' shows no tier");
		else if (out->state.mode == TIER_DETACHED)
			(void)bucket_refuses_objects(t, out->error);
		tier_collect_status(t, out);
		return;
	}
	if (!tier_require_keys(&out->state, t->config.keys, out->error))
		(void)bucket_failing(t, out->error);
	if (out->state.mode == TIER_NONE)
		return;
	out->writable = out->state.mode == TIER_ACTIVE && !*out->error && can_take_data(t);
	if (!*out->error && bucket_is_silent(t))
		snprintf(out->error, sizeof out->error, "the server does not answer");
	if (!*out->error && !bucket_wastes_uploads(t, out->error))
		(void)bucket_refuses_objects(t, out->error);
	tier_faults_status(t, out);
	if (!*out->error)
		(void)bucket_fails_check(t, out->error);
	if (!*out->error && bucket_is_full(t))
		snprintf(out->error, sizeof out->error, BUCKET_FULL);
	if (!*out->error &&
	    tier_check_deferred(t, (struct chunk_id){0, 0}, out->state.next) == VS_ERR_TIER_REFUSED)
		snprintf(out->error, sizeof out->error,
			 "it refuses the data of some files, or that data is damaged on the nodes; "
			 "the leader's log names them, unless the bucket was full");
	if (!*out->error && t->isolating)
		snprintf(out->error, sizeof out->error,
			 "it keeps failing on some data; later uploads wait until that is found");
	tier_collect_status(t, out);
	bucket_address(t, &out->state);
	out->versioned = bucket_is_versioned(t);
	if (out->state.mode == TIER_ACTIVE && !*out->error)
		out->other_key_node = tier_other_key_node(t);
	out->rotating = out->state.key[0].id != keyring_id(t->config.keys, 0) ||
			tier_stale_packs(&out->state) || out->backups.may_need_old_key;
	out->state.rival = tier_rival(t, &out->state);
	out->grace_s = tier_grace_s(t);
	out->pending_bytes = tier_pending_bytes(t, &out->state);
	out->remote_bytes = tier_remote_bytes(t);
	local = store_data_bytes(t->store).local;
	out->cached_bytes = local > out->pending_bytes ? local - out->pending_bytes : 0;
}

static bool needs_proof(struct tier *t)
{
	struct tier_state st;

	return checks_bucket(t) && !tier_state_get(t->store, NULL, &st) && st.mode != TIER_NONE &&
	       st.mode != TIER_DETACHED;
}

bool tier_is_unproven(struct tier *t)
{
	return !t->listed && needs_proof(t);
}

void tier_await_proof(struct tier *t)
{
	uint64_t none = 0;

	if (t->watched || !needs_proof(t))
		return;
	atomic_compare_exchange_strong(&t->unproven_ms, &none, clock_mono_ms());
	while (!t->watched && !bucket_is_down(t) &&
	       clock_mono_ms() < t->unproven_ms + PROOF_WAIT_MS && tier_sleep(t, 1))
		;
}

uint32_t tier_unusable_kinds(struct tier *t)
{
	const uint32_t files = 1u << EXPIRY_RECOVERED | 1u << EXPIRY_RECOVERED_WRITE |
			       1u << EXPIRY_UPLOAD | 1u << EXPIRY_SNAPSHOT;
	struct tier_status s = {.damaged = 0};

	if (tier_state_get(t->store, NULL, &s.state) || s.state.mode == TIER_NONE ||
	    s.state.mode == TIER_DETACHED)
		return 0;
	if (bucket_is_down(t) || !bucket_has_answered(t, 2 * probe_interval_ms(t)))
		return files | 1u << EXPIRY_BACKUP;
	/*
	 * An old version may be in a faulty pack, or be what replaces a file that is.  Backups age
	 * on, because only their expiry removes an object of theirs that stays unreadable.
	 */
	tier_faults_status(t, &s);
	if (*s.error || s.damaged || s.state.missing)
		return files;
	return tier_require_keys(&s.state, t->config.keys, NULL) ? files : 0;
}

const char *tier_mode_name(enum tier_mode mode)
{
	static const char *const names[] = {"none", "active", "detaching", "detached"};

	return names[mode];
}

void tier_space(struct tier *t, struct store_space *space)
{
	uint64_t remote = tier_remote_bytes(t), local = space->avail_bytes + space->live_bytes;
	uint64_t more;

	space->used_bytes += remote;
	space->total_bytes += remote;
	if (tier_is_all_reserved(t, space)) {
		tier_deduct_reserved(t, space);
		return;
	}
	if (!t->attached || bucket_is_silent(t) || !active(t, NULL) || bucket_failing(t, NULL) ||
	    bucket_fails_leader(t) || tier_stalled(t))
		return;
	/* Data passes through the disk, so metadata cannot have the last segment. */
	if (local <= t->store->segment_bytes)
		return;
	more = (local - t->store->segment_bytes) * DATA_PER_METADATA;
	space->avail_bytes += more;
	space->total_bytes += more;
}
