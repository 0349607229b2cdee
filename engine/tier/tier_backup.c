/*
 * When the leader writes and deletes metadata backups, and the commands that ask it to.
 *
 * A store that may be a copy does neither: its backups would hide those of the original (E44).
 */
#include "engine/tier/tier_backup_int.h"

#define RETRY_S 60u
#define VERIFY_GRACES 8u /* grace periods between checks that the backups are still there */
#define BACKLOG_BYTES (256u << 20) /* data that is not in a pack yet would be uploaded twice */

/* A backup right after a drop would keep the packs that the drop was meant to free. */
static bool may_replace_dropped(struct tier *t)
{
	const uint64_t settle_s = 2 * tier_grace_s(t) + RETRY_S, now_ns = store_mono_ns(t->store);
	const uint64_t wait_s = settle_s < t->config.backup_s ? settle_s : t->config.backup_s;

	if (!t->backups.replace_ns)
		t->backups.replace_ns = now_ns + wait_s * TIER_NS_PER_S;
	return now_ns >= t->backups.replace_ns;
}

static bool is_scheduled(struct tier *t, const struct tier_state *st, const struct catalog *c)
{
	const uint64_t every_s = t->config.backup_s, age_s = tier_backup_distance_s(t, st, c);

	if (every_s && tier_backups_are_dropped(t, c))
		return may_replace_dropped(t);
	if (every_s && c->error && c->error != VS_ERR_COND)
		return true;
	if (catalog_count_unreplaced(c) || t->backups.superseded || tier_backup_lags_key(t, st, c))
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

/* A leader of an older release would delete the packs of a backup. */
static enum vs_err check_members(struct tier *t)
{
	return tier_may_frame(t) ? VS_OK : VS_ERR_NOTSUP;
}

static enum vs_err back_up(struct tier *t, const struct tier_state *st, struct catalog *c)
{
	enum vs_err err = check_members(t);

	if (!err)
		err = check_owner(t, st);
	if (!err)
		err = tier_backup_write(t, st, c);
	if (err && err != VS_ERR_COND && err != t->backups.logged && !t->stop)
		tier_log(t, TIER_EVENT_ERROR, "cannot back up the metadata: %s",
			 tier_backup_error_text(err));
	t->backups.logged = err;
	t->backups.swept = false;
	if (!err)
		t->backups.replace_ns = 0;
	t->backups.superseded &= err != VS_OK;
	return err;
}

static enum vs_err verify(struct tier *t, const struct tier_state *st, struct catalog *c)
{
	struct catalog next = *c;
	enum vs_err err = check_owner(t, st);

	if (!err)
		err = tier_backup_verify(t, st, NULL, &next, &t->backups.superseded);
	if (!err && catalog_count(&next, BACKUP_DAMAGED) > catalog_count(c, BACKUP_DAMAGED)) {
		tier_log(t, TIER_EVENT_ERROR, "metadata backups are missing from the bucket");
		err = tier_catalog_change(t, c, &next);
	}
	if (!err)
		t->backups.verify_ns =
			store_mono_ns(t->store) + VERIFY_GRACES * tier_grace_s(t) * TIER_NS_PER_S;
	return err;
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
		err = tier_backup_sweep(t, st, c, &planned);
	t->backups.swept = !err;
	t->backups.leftover = err != VS_OK;
	return err;
}

/* Each attempt costs listings and a checkpoint, so one that failed is not repeated at once. */
static enum vs_err rest_after(struct tier *t, enum vs_err err, uint64_t *until_ns)
{
	const uint64_t every_s = t->config.backup_s;

	if (err && err != VS_ERR_COND)
		*until_ns = store_mono_ns(t->store) +
			    (every_s && every_s < RETRY_S ? every_s : RETRY_S) * TIER_NS_PER_S;
	return vs_err_stops(err) || vs_err_class(err) == VS_CLASS_RETRY ? err : VS_OK;
}

static enum vs_err announce_retention(struct tier *t)
{
	uint64_t announced_s = 0;
	struct txn txn;
	enum vs_err err =
		tier_number_or_zero(t->store, TIER_RETENTION, t->group.self, &announced_s);

	if (err || !t->group.members || announced_s == t->config.backup_keep_s)
		return err;
	txn_init(&txn);
	tier_number_put(&txn, TIER_RETENTION, t->group.self, t->config.backup_keep_s);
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

enum vs_err tier_step_backup(struct tier *t, bool *more)
{
	const uint64_t now_ns = store_mono_ns(t->store);
	struct tier_backups *b = &t->backups;
	struct tier_state st;
	struct catalog c;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	*more = false;
	if (!err && st.mode != TIER_NONE)
		tier_backups_age(t);
	if (!err && st.mode == TIER_ACTIVE && !t->read_only)
		err = announce_retention(t);
	if (!err && st.mode != TIER_NONE && !t->read_only && !t->store->follows)
		err = store_retention(t);
	if (err || st.mode == TIER_NONE || t->read_only || t->store->follows ||
	    tier_is_shared(t, &st)) {
		b->swept = b->superseded = false;
		b->verify_ns = b->replace_ns = 0;
		return err;
	}
	/* A fence comes after the check for a copied directory. */
	if (t->begun_epoch != st.epoch || !st.epoch)
		return VS_OK;
	err = tier_catalog_get(t->store, NULL, &c);
	if (err)
		return err;
	if (atomic_exchange(&b->doubted, false))
		b->verify_ns = 0;
	if (st.mode == TIER_ACTIVE && now_ns >= b->verify_ns && tier_may_frame(t))
		err = rest_after(t, verify(t, &st, &c), &b->verify_ns);
	if (err)
		return err;
	if (st.mode == TIER_ACTIVE && t->marked_epoch == st.epoch &&
	    (is_requested(t, &c) || (now_ns >= b->write_ns && is_scheduled(t, &st, &c)))) {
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
	if (err == VS_ERR_NOTSUP)
		return "the cluster must reach feature level 3 first; upgrade every node";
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
	if (!err && what == REQUEST_BACKUP)
		err = check_members(t);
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
	for (uint64_t idle_since_ms = tier_now_ms();;) {
		const struct catalog_entry *newest;
		struct tier_state st;
		struct catalog c;
		enum vs_err err = tier_catalog_get(t->store, NULL, &c);

		newest = err ? NULL : catalog_newest(&c, BACKUP_COMPLETE);
		if (err || (newest && newest->number >= number))
			return err;
		if (catalog_count(&c, BACKUP_RUNNING) && !bucket_failing(t, NULL))
			idle_since_ms = tier_now_ms();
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
