/*
 * When the leader writes and deletes metadata backups, and the commands that ask it to.
 *
 * A store that may be a copy does neither: its backups would hide those of the original (E44).
 */
#include "engine/base/clock.h"
#include "engine/tier/tier_backup_int.h"
#include "engine/tier/tier_deferred_int.h"

#define RETRY_S 60u
#define REVIEW_NS (TIER_NS_PER_S / 4)
#define VERIFY_GRACES 8u /* grace periods between checks that the backups are still there */
#define BACKLOG_BYTES (256u << 20) /* data that is not in a pack yet would be uploaded twice */

/*
 * Deleting metadata backups.
 *
 * A sweep lists the bucket, and then commits a catalog in which no backup runs.  Whatever it has
 * listed that no complete backup uses is then garbage for good, because a later backup shares only
 * the parts of a complete one.  Manifests go first, and the entries that keep the packs go last,
 * so an interrupted sweep leaves no manifest that cannot be restored (E48).
 */

/*
 * The number from which backups stay whatever their age.  One that is thought to be damaged may be
 * intact, so it stays until there is a later one.
 */
static uint64_t first_spared(const struct catalog *c)
{
	const struct catalog_entry *newest = catalog_newest(c, BACKUP_COMPLETE);

	if (!newest)
		newest = catalog_newest(c, BACKUP_DAMAGED);
	return newest ? newest->number : UINT64_MAX;
}

static bool is_old(struct tier *t, const struct catalog *c, const struct catalog_entry *e)
{
	return expiry_is_due(t->store->expiry, EXPIRY_BACKUP, e->nonce, e->time_s * TIER_NS_PER_S,
			     tier_backup_keep_s(t, c) * TIER_NS_PER_S);
}

void tier_backups_age(struct tier *t)
{
	struct catalog c;

	if (!tier_catalog_get(t->store, NULL, &c))
		for (uint32_t i = 0; i < c.count; i++)
			(void)is_old(t, &c, &c.entry[i]);
}

enum vs_err tier_backup_plan(struct tier *t, const struct tier_state *st, const struct catalog *c,
			     struct catalog *next)
{
	const uint64_t spared = st->mode == TIER_DETACHED ? UINT64_MAX : first_spared(c);
	uint64_t below = 0;
	enum vs_err err = tier_number_or_zero(t->store, TIER_REQUEST, REQUEST_DROP, &below);

	*next = *c;
	catalog_fail(next, VS_ERR_COND);
	for (struct catalog_entry *e = next->entry; e < next->entry + next->count; e++)
		if (catalog_is_kept(e) &&
		    ((is_old(t, c, e) && e->number < spared) || e->number < below))
			e->state = BACKUP_EXPIRED;
	return err;
}

static bool is_kept(const struct catalog *c, const struct backup_id *id)
{
	for (uint32_t i = 0; i < c->count; i++)
		if (c->entry[i].nonce == id->nonce)
			return catalog_is_kept(&c->entry[i]);
	return false;
}

/* A listing may omit the manifest of an expired backup, which must not outlive its parts. */
static enum vs_err remove_unlisted(struct tier_place *p, const struct catalog_entry *e)
{
	const struct listed_backup *listed;
	char name[MANIFEST_NAME_MAX];
	const enum vs_err err = catalog_is_kept(e) ? VS_OK : tier_place_find(p, e, &listed);

	tier_manifest_name(p->r.inventory.tier, e, name);
	return !err || err == VS_ERR_NOENT ? VS_OK : bucket_remove(p->t, name);
}

static bool is_writable(void *tier, uint64_t done, uint64_t total)
{
	(void)done;
	(void)total;
	return !((const struct tier *)tier)->read_only;
}

/* Any part may belong to a kept backup that the listing lacks, until that expires. */
static enum vs_err remove_parts(struct tier_place *p, const struct catalog *c)
{
	const struct listed_backup *listed;
	enum vs_err err = VS_OK;

	for (uint32_t i = 0; !err && i < c->count; i++)
		if (catalog_is_kept(&c->entry[i]))
			err = tier_place_find(p, &c->entry[i], &listed);
	return err == VS_ERR_NOENT ? VS_OK : err ? err : repository_remove_unused(&p->r);
}

/* Delete all objects that no kept backup of *planned uses, and update *c. */
static enum vs_err remove_expired(struct tier *t, const struct tier_state *st, struct catalog *c,
				  struct catalog *planned)
{
	const struct vs_progress progress = {is_writable, t};
	struct tier_place p;
	const struct inventory *v = &p.r.inventory;
	enum vs_err removed = VS_OK, err = tier_place_list(t, st->id, &p);

	vs_assert(!catalog_count(planned, BACKUP_RUNNING));
	p.r.progress = &progress;
	if (!err)
		err = tier_catalog_change(t, c, planned);
	for (uint32_t i = 0; !err && i < c->count; i++)
		err = remove_unlisted(&p, &c->entry[i]);
	for (size_t i = 0; i < v->backup_count; i++)
		v->backup[i].is_expired = !is_kept(c, &v->backup[i].id);
	if (!err)
		removed = repository_remove_expired(&p.r);
	if (!err && (!removed || removed == VS_ERR_TIER_REFUSED)) {
		const enum vs_err of_parts = remove_parts(&p, c);

		removed = of_parts ? of_parts : removed;
	}
	planned->count = 0;
	for (const struct catalog_entry *e = c->entry; e < c->entry + c->count; e++)
		if (e->state != BACKUP_EXPIRED || inventory_backup(v, e->nonce))
			planned->entry[planned->count++] = *e;
	repository_fini(&p.r);
	if (!err && (!removed || removed == VS_ERR_TIER_REFUSED) && planned->count < c->count)
		err = tier_catalog_change(t, c, planned);
	return err ? err : removed == VS_ERR_INTR ? VS_ERR_COND : removed;
}

/* --- the schedule --- */

/*
 * A backup right after a drop would keep the packs that the drop was meant to free.  The wait
 * begins with the first call.
 */
static bool may_replace_dropped(struct tier *t)
{
	const uint64_t settle_s = 2 * tier_grace_s(t) + RETRY_S, now_ns = store_mono_ns(t->store);
	const uint64_t every_s = tier_backup_every_s(t);
	const uint64_t wait_s = settle_s < every_s ? settle_s : every_s;

	if (!t->backups.replace_ns)
		t->backups.replace_ns = now_ns + wait_s * TIER_NS_PER_S;
	return now_ns >= t->backups.replace_ns;
}

/* A request lasts until a backup completes, because the newest may still grant withdrawn access. */
static bool is_owed(struct tier *t, const struct catalog *c)
{
	const struct catalog_entry *newest = catalog_newest(c, BACKUP_COMPLETE);
	uint64_t number, dropped = 0;

	return newest && !tier_number_get(t->store, TIER_REQUEST, REQUEST_BACKUP, &number) &&
	       !tier_number_or_zero(t->store, TIER_REQUEST, REQUEST_DROP, &dropped) &&
	       newest->number >= dropped && newest->number < number;
}

/* The pause bounds the attempts, should a chunk fail that is not known to be damaged. */
static bool can_add_lacking_data(struct tier *t, const struct tier_state *st,
				 const struct catalog *c)
{
	return tier_backup_lacks_data(t, c) && tier_backup_distance_s(t, st, c) >= RETRY_S &&
	       !store_damage(t->store).chunks &&
	       !tier_check_deferred(t, (struct chunk_id){0, 0}, st->next);
}

static bool is_scheduled(struct tier *t, const struct tier_state *st, const struct catalog *c)
{
	const uint64_t every_s = tier_backup_every_s(t), age_s = tier_backup_distance_s(t, st, c);

	if (every_s && tier_backups_are_dropped(t, c))
		return may_replace_dropped(t);
	if (every_s && c->error && c->error != VS_ERR_COND)
		return true;
	if (catalog_count_unreplaced(c) || t->backups.superseded ||
	    tier_backup_lags_key(t, st, c) || is_owed(t, c) || can_add_lacking_data(t, st, c))
		return true;
	return every_s && age_s >= tier_backup_interval_s(t, c) &&
	       (age_s >= every_s + every_s / 2 || tier_pending_bytes(t, st) <= BACKLOG_BYTES);
}

static bool is_requested(struct tier *t, const struct catalog *c)
{
	uint64_t number;

	return !tier_number_get(t->store, TIER_REQUEST, REQUEST_BACKUP, &number) &&
	       number >= c->next;
}

/*
 * Whether this node may change the bucket (E44 to E46).  The state shows another store's marker
 * only after the next fence, so look at the bucket.
 */
static enum vs_err check_owner(struct tier *t, const struct tier_state *st)
{
	bool changed = false;
	uint64_t key_id;
	enum vs_err err = tier_write_key(t, st, &key_id);

	if (!err)
		err = tier_probe(t, st, &changed);
	return !err && changed ? VS_ERR_PERM : err;
}

static enum vs_err back_up(struct tier *t, const struct tier_state *st, struct catalog *c)
{
	enum vs_err err = check_owner(t, st);

	if (!err)
		err = tier_backup_write(t, st, c);
	if (err && err != VS_ERR_COND && err != t->backups.logged && !t->stop)
		tier_log(t, TIER_EVENT_ERROR, "cannot back up the metadata: %s",
			 tier_backup_error_text(err));
	t->backups.logged = err;
	t->backups.swept = false;
	if (err)
		return err;
	t->backups.replace_ns = 0;
	t->backups.superseded = false;
	return VS_OK;
}

static bool is_running(void *tier, uint64_t done, uint64_t total)
{
	(void)done;
	(void)total;
	return !((const struct tier *)tier)->stop;
}

/*
 * Read the newest backup back before others expire, if it would be the only one or may be
 * unreadable.  If that fails, they stay until it has been replaced.
 */
static enum vs_err check_successor(struct tier *t, const struct tier_state *st,
				   const struct catalog *c, const struct catalog *planned)
{
	const uint32_t left = catalog_count(planned, BACKUP_COMPLETE);
	struct catalog found = {.count = 1};
	enum vs_err err;

	if (st->mode != TIER_ACTIVE || !left || left == catalog_count(c, BACKUP_COMPLETE) ||
	    (left > 1 && !bucket_refuses_reads(t)))
		return VS_OK;
	*found.entry = *catalog_newest(planned, BACKUP_COMPLETE);
	err = tier_backup_verify(t, st, &(struct vs_progress){is_running, t}, &found,
				 &(bool){false});
	if (err == VS_ERR_TIER_REFUSED)
		(void)!tier_backups_renew(t); /* or the next attempt does */
	if (err || found.entry->state == BACKUP_COMPLETE)
		return err;
	err = tier_backups_condemn(t, &found);
	return err ? err : VS_ERR_COND;
}

static enum vs_err sweep(struct tier *t, const struct tier_state *st, struct catalog *c)
{
	struct catalog planned;
	enum vs_err err = tier_backup_plan(t, st, c, &planned);

	if (err || (!c->count && !t->backups.leftover) ||
	    (t->backups.swept && !catalog_count(&planned, BACKUP_EXPIRED)))
		return err;
	err = check_owner(t, st);
	if (!err)
		err = check_successor(t, st, c, &planned);
	if (!err)
		err = remove_expired(t, st, c, &planned);
	t->backups.swept = !err;
	t->backups.leftover = err != VS_OK;
	return err;
}

/* Each attempt costs listings and a checkpoint, so one that failed is not repeated at once. */
static enum vs_err rest_after(struct tier *t, enum vs_err err, uint64_t *until_ns)
{
	const uint64_t every_s = tier_backup_every_s(t);

	if (err && err != VS_ERR_COND)
		*until_ns = store_mono_ns(t->store) +
			    (every_s && every_s < RETRY_S ? every_s : RETRY_S) * TIER_NS_PER_S;
	return vs_err_stops(err) || vs_err_class(err) == VS_CLASS_RETRY ? err : VS_OK;
}

static enum vs_err verify(struct tier *t, const struct tier_state *st)
{
	struct tier_backups *b = &t->backups;
	bool superseded = b->superseded;
	const enum vs_err checked = tier_backups_check(t, st, CHECK_ALL, &superseded);
	const enum vs_err err = rest_after(t, checked, &b->verify_ns);

	b->superseded = superseded;
	if (!checked)
		b->verify_ns =
			store_mono_ns(t->store) + VERIFY_GRACES * tier_grace_s(t) * TIER_NS_PER_S;
	(void)bucket_note_check(t, BUCKET_CHECK_BACKUPS, checked, &b->verify_ns);
	return err;
}

static enum vs_err announce_options(struct tier *t)
{
	uint64_t every_s = 0;
	struct txn txn;

	if (!t->group.members ||
	    (tier_retention_get(t->store, t->group.self) == t->config.backup_keep_s &&
	     !tier_number_or_zero(t->store, TIER_INTERVAL, t->group.self, &every_s) &&
	     every_s == t->config.backup_s))
		return VS_OK;
	txn_init(&txn);
	tier_number_put(&txn, TIER_INTERVAL, t->group.self, t->config.backup_s);
	tier_retention_put(&txn, t->group.self, t->config.backup_keep_s);
	return tier_commit(t, &txn, NULL, NULL);
}

/* A start without the option must not go back to an earlier, shorter retention. */
static enum vs_err store_retention(struct tier *t)
{
	struct catalog c, next;
	enum vs_err err = tier_catalog_get(t->store, NULL, &c);

	if (err || !c.next || tier_backup_keep_s(t, &c) <= c.keep_s)
		return err;
	next = c;
	next.keep_s = tier_backup_keep_s(t, &c);
	return tier_catalog_change(t, &c, &next);
}

/* A review reads every grant.  Health does not depend on it, because a status makes its own. */
static enum vs_err review_if_due(struct tier *t, uint64_t now_ns)
{
	if (t->store->follows || now_ns < t->backups.review_ns)
		return VS_OK;
	t->backups.review_ns = now_ns + REVIEW_NS;
	return tier_backups_review_grants(t);
}

static enum vs_err update_records(struct tier *t, const struct tier_state *st, uint64_t now_ns)
{
	enum vs_err err = tier_catalog_store_findings(t);

	if (!err && st->mode == TIER_ACTIVE)
		err = announce_options(t);
	if (!err && !t->store->follows)
		err = store_retention(t);
	return err || st->mode != TIER_ACTIVE ? err : review_if_due(t, now_ns);
}

enum vs_err tier_step_backup(struct tier *t, bool *more)
{
	const uint64_t now_ns = store_mono_ns(t->store);
	struct tier_backups *b = &t->backups;
	struct tier_state st;
	struct catalog c;
	bool is_fenced;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	*more = false;
	if (!err && st.mode != TIER_NONE)
		tier_backups_age(t);
	if (!err && st.mode != TIER_NONE && !t->read_only)
		err = update_records(t, &st, now_ns);
	/* A read-only node has no leader that would verify the backups for it. */
	if (err || st.mode == TIER_NONE || (t->store->follows && !t->read_only) ||
	    tier_is_shared(t, &st)) {
		bucket_forget_checks(t, BUCKET_CHECK_BACKUPS, BUCKET_CHECK_BACKUPS);
		b->swept = false;
		b->superseded = false;
		b->verify_ns = b->replace_ns = 0;
		return err;
	}
	/* A fence comes after the check for a copied directory. */
	is_fenced = st.epoch && t->begun_epoch == st.epoch;
	if (atomic_exchange(&b->doubted, false))
		b->verify_ns = 0;
	if (st.mode == TIER_ACTIVE && now_ns >= b->verify_ns && (t->read_only || is_fenced))
		err = verify(t, &st);
	if (err || t->read_only || !is_fenced)
		return err;
	err = tier_catalog_get(t->store, NULL, &c);
	if (err)
		return err;
	if (st.mode == TIER_ACTIVE && t->marked_epoch == st.epoch &&
	    (is_requested(t, &c) || (is_scheduled(t, &st, &c) && now_ns >= b->write_ns))) {
		err = back_up(t, &st, &c);
		if (err && is_requested(t, &c))
			return vs_err_stops(err) ? err : VS_ERR_BUSY;
		if (err)
			return rest_after(t, err, &b->write_ns);
		/* Eviction needs time without a pin, however short the interval is. */
		b->write_ns = 2 * store_mono_ns(t->store) - now_ns;
	}
	if (now_ns < b->sweep_ns || tier_is_held(t))
		return VS_OK;
	return rest_after(t, sweep(t, &st, &c), &b->sweep_ns);
}

const char *tier_backup_error_text(enum vs_err err)
{
	if (err == VS_ERR_PERM)
		return "another copy of this store may use the bucket; see 'tier take-over'";
	if (err == VS_ERR_TIER_REFUSED)
		return "the bucket was full or refused access";
	if (err == VS_ERR_BAD_SNAPSHOT)
		return "the bucket returns other data than it was sent";
	return vs_err_text(err);
}

/* --- commands --- */

/* Ask for something that concerns all backups so far, and set *number to that of the next. */
static enum vs_err request(struct tier *t, enum backup_request what, uint64_t *number)
{
	struct tier_state st;
	struct catalog c;
	struct txn txn;
	uint64_t key_id;
	enum vs_err err = t->read_only ? VS_ERR_ROFS : tier_state_get(t->store, NULL, &st);

	if (!err && (what == REQUEST_BACKUP ? st.mode != TIER_ACTIVE : st.mode == TIER_NONE))
		err = VS_ERR_INVAL;
	/* The markers are left to the leader: a follower may not know its newest one yet. */
	if (!err)
		err = tier_is_shared(t, &st) ? VS_ERR_PERM : tier_write_key(t, &st, &key_id);
	/* A later review would not know that this backup lacks what is withdrawn by now. */
	if (!err && what == REQUEST_BACKUP)
		err = tier_backups_review_grants(t);
	if (!err)
		err = tier_catalog_get(t->store, NULL, &c);
	if (err)
		return err;
	*number = c.next;
	txn_init(&txn);
	tier_number_put(&txn, TIER_REQUEST, what, c.next);
	return tier_commit(t, &txn, NULL, NULL);
}

/* Wait for a backup with at least that number.  VS_ERR_COND: ask again. */
static enum vs_err await_backup(struct tier *t, uint64_t number, const struct vs_progress *p)
{
	for (uint64_t idle_since_ms = clock_mono_ms();;) {
		const struct catalog_entry *newest;
		struct tier_state st;
		struct catalog c;
		enum vs_err err = tier_catalog_get(t->store, NULL, &c);

		newest = err ? NULL : catalog_newest(&c, BACKUP_COMPLETE);
		if (err || (newest && newest->number >= number))
			return err;
		if (catalog_count(&c, BACKUP_RUNNING) && !bucket_failing(t, NULL))
			idle_since_ms = clock_mono_ms();
		else if (c.next > number && !catalog_count(&c, BACKUP_RUNNING))
			return c.error ? c.error : VS_ERR_COND;
		err = tier_state_get(t->store, NULL, &st);
		if (err || st.mode != TIER_ACTIVE || t->read_only || tier_is_shared(t, &st))
			return err ? err : VS_ERR_COND;
		if (tier_has_waited_too_long(t, idle_since_ms))
			return VS_ERR_TIER_DOWN;
		if (!p->step(p->arg, 0, 0) || !tier_sleep(t, TIER_POLL_MS))
			return VS_ERR_INTR;
	}
}

enum vs_err tier_back_up(struct tier *t, const struct vs_progress *p)
{
	enum vs_err err;

	do {
		uint64_t number = 0;

		err = request(t, REQUEST_BACKUP, &number);
		if (!err)
			err = await_backup(t, number, p);
	} while (err == VS_ERR_COND && !t->stop);
	return err;
}

enum vs_err tier_drop_backups(struct tier *t)
{
	uint64_t number;

	return request(t, REQUEST_DROP, &number);
}
