/*
 * The catalog of metadata backups in the store, and the garbage packs that they keep.
 *
 * A backup enters the catalog before its state is pinned.  So one that begins after the collector
 * has seen a pack as garbage cannot name it, and neither can one from before the pack's epoch.
 * The pack is kept for all others (E47).  No clock takes part in this.
 */
#include "engine/tier/tier_backup_int.h"
#include "engine/tier/tier_deferred_int.h"

#include <inttypes.h>

#define KEEP_DEFAULT_S 86400u
#define FAULTS_CHECKED 1024u /* by one status */
#define FIRST_S 300u
#define OVERDUE_SLACK_S 10u
#define STARTING_S 600u /* a node that was stopped has this long to catch up, at most */

_Static_assert(CATALOG_BYTES_MAX <= TREE_VALUE_MAX, "the catalog is one value");

enum vs_err tier_catalog_get(struct store *s, const struct store_pin *pin, struct catalog *out)
{
	struct key_pair pair;
	struct key k;
	enum vs_err err;

	*out = (struct catalog){.next = 0};
	tier_key(&k, TIER_CATALOG);
	err = store_find(s, pin, &k, &pair);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	return catalog_decode(pair_value(&pair), out);
}

void tier_catalog_txn(struct txn *txn, const struct catalog *c)
{
	uint8_t buf[CATALOG_BYTES_MAX];
	struct key k;

	tier_key(&k, TIER_CATALOG);
	txn_put(txn, &k, catalog_encode(c, buf));
}

enum vs_err tier_catalog_change(struct tier *t, struct catalog *c, const struct catalog *next)
{
	uint8_t buf[CATALOG_BYTES_MAX];
	struct txn txn;
	struct key k;
	enum vs_err err;

	tier_key(&k, TIER_CATALOG);
	txn_init(&txn);
	if (c->next)
		txn_if_value(&txn, &k, catalog_encode(c, buf));
	else
		txn_if_absent(&txn, &k);
	tier_catalog_txn(&txn, next);
	err = tier_commit(t, &txn, NULL, NULL);
	if (!err)
		*c = *next;
	return err;
}

/* Mark the complete backups that this node has found damaged.  False: there are none. */
static bool add_findings(const struct tier *t, struct catalog *c)
{
	bool any = false;

	for (uint32_t i = 0; i < CATALOG_ENTRIES_MAX && i < t->backups.damaged_count; i++)
		any |= catalog_condemn(c, t->backups.damaged[i]);
	return any;
}

enum vs_err tier_catalog_view(struct tier *t, struct catalog *out)
{
	const enum vs_err err = tier_catalog_get(t->store, NULL, out);

	if (!err)
		(void)add_findings(t, out);
	return err;
}

enum vs_err tier_catalog_store_findings(struct tier *t)
{
	struct catalog c, next;
	enum vs_err err;

	if (t->read_only || !t->backups.damaged_count)
		return VS_OK;
	do {
		err = tier_catalog_get(t->store, NULL, &c);
		next = c;
		if (!err && add_findings(t, &next))
			err = tier_catalog_change(t, &c, &next);
	} while (err == VS_ERR_COND && !t->stop);
	return err;
}

enum vs_err tier_backups_condemn(struct tier *t, const struct catalog *found)
{
	struct tier_backups *b = &t->backups;
	struct catalog c;
	const enum vs_err err = tier_catalog_view(t, &c);

	for (uint32_t i = 0; !err && i < found->count; i++) {
		const struct catalog_entry *e = &found->entry[i];

		if (e->state != BACKUP_DAMAGED || !catalog_condemn(&c, e->nonce))
			continue;
		b->damaged[b->damaged_count++ % CATALOG_ENTRIES_MAX] = e->nonce;
		tier_log(t, TIER_EVENT_ERROR,
			 "objects of metadata backup %" PRIu64 " are missing or altered",
			 e->number);
	}
	return err ? err : tier_catalog_store_findings(t);
}

uint64_t tier_now_s(struct tier *t)
{
	return tier_now_ns(t) / TIER_NS_PER_S;
}

/* The longest of the members applies, so that a change of leader deletes nothing. */
uint32_t tier_backup_keep_s(const struct tier *t, const struct catalog *c)
{
	const uint32_t stored_s = c->keep_s ? c->keep_s : KEEP_DEFAULT_S;
	uint32_t ids[TIER_MEMBERS_MAX];
	const uint32_t count = t->group.members ? t->group.members(t->group.arg, ids) : 0;
	uint32_t keep_s = t->config.backup_keep_s ? t->config.backup_keep_s : stored_s;

	for (uint32_t i = 0; i < count; i++) {
		const uint32_t announced_s = tier_retention_get(t->store, ids[i]);
		const uint32_t wanted_s = announced_s ? announced_s : stored_s;

		if (ids[i] != t->group.self && wanted_s > keep_s)
			keep_s = wanted_s;
	}
	return keep_s;
}

static uint64_t backup_time_s(const struct tier_state *st, const struct catalog *c)
{
	const struct catalog_entry *newest = catalog_newest(c, BACKUP_COMPLETE);

	return newest ? newest->time_s : st->since_ns / TIER_NS_PER_S;
}

uint64_t tier_backup_every_s(const struct tier *t)
{
	uint32_t ids[TIER_MEMBERS_MAX];
	const uint32_t count = t->group.members ? t->group.members(t->group.arg, ids) : 0;
	uint64_t every_s = t->config.backup_s;

	for (uint32_t i = 0; i < count; i++) {
		uint64_t wanted_s = 0;

		if (ids[i] != t->group.self &&
		    !tier_number_get(t->store, TIER_INTERVAL, ids[i], &wanted_s) && wanted_s &&
		    (!every_s || wanted_s < every_s))
			every_s = wanted_s;
	}
	return every_s;
}

uint64_t tier_backup_interval_s(const struct tier *t, const struct catalog *c)
{
	const uint64_t every_s = tier_backup_every_s(t);

	return every_s < FIRST_S || catalog_newest(c, BACKUP_COMPLETE) ? every_s : FIRST_S;
}

uint64_t tier_backup_distance_s(struct tier *t, const struct tier_state *st,
				const struct catalog *c)
{
	const uint64_t now_s = tier_now_s(t), last_s = backup_time_s(st, c);

	return now_s > last_s ? now_s - last_s : last_s - now_s;
}

enum vs_err tier_backups_need(struct tier *t, const struct pack_id *id, struct txn *txn,
			      bool *needed)
{
	uint64_t before = 0;
	struct catalog c;
	enum vs_err err = tier_number_or_zero(t->store, TIER_KEPT, id->nonce, &before);

	if (!err)
		err = tier_catalog_get(t->store, NULL, &c);
	if (err)
		return err;
	*needed = catalog_may_name(&c, id->epoch, before ? before : c.next);
	if (!before)
		tier_number_put(txn, TIER_KEPT, id->nonce, c.next ? c.next : 1);
	return VS_OK;
}

enum vs_err tier_backups_renew(struct tier *t)
{
	struct catalog c;
	const enum vs_err err = tier_catalog_get(t->store, NULL, &c);

	if (err || !c.count || t->read_only)
		return err;
	return tier_commit_number(t, NULL, TIER_REQUEST, REQUEST_BACKUP, c.next);
}

/* Mark the complete backups that may name a garbage pack; *newest is the last of them, or 0. */
static enum vs_err mark_naming(struct tier *t, const struct pack_id *id, struct catalog *c,
			       uint64_t *newest)
{
	uint64_t before = 0;
	enum vs_err err = tier_number_or_zero(t->store, TIER_KEPT, id->nonce, &before);

	*newest = 0;
	if (id->first.data_off == CONTROL_OFF)
		return err;
	for (struct catalog_entry *e = c->entry; !err && e < c->entry + c->count; e++) {
		if (e->state != BACKUP_COMPLETE || e->epoch < id->epoch ||
		    (before && e->number >= before))
			continue;
		e->state = BACKUP_DAMAGED;
		*newest = e->number;
	}
	return err;
}

enum vs_err tier_backup_naming(struct tier *t, const struct pack_id *id, uint64_t *newest)
{
	struct catalog c;
	enum vs_err err = tier_catalog_view(t, &c);

	return err ? err : mark_naming(t, id, &c, newest);
}

/* Keep later backups from seeming to name it.  VS_ERR_NOENT: the collector has deleted it. */
static enum vs_err close_garbage(struct tier *t, const struct pack_id *id)
{
	struct key_pair pair;
	struct key dead;
	struct txn txn;
	bool needed;
	enum vs_err err;

	pack_dead_key(&dead, id);
	txn_init(&txn);
	txn_if_present(&txn, &dead);
	err = store_find(t->store, NULL, &dead, &pair);
	if (!err)
		err = tier_backups_need(t, id, &txn, &needed);
	if (!err && txn.changes && !t->read_only)
		return tier_commit(t, &txn, NULL, NULL);
	txn_fini(&txn);
	return err;
}

enum vs_err tier_backups_lose_pack(struct tier *t, const struct pack_id *id, uint64_t *newest)
{
	struct catalog c;
	enum vs_err err;

	*newest = 0;
	do
		err = close_garbage(t, id);
	while (err == VS_ERR_COND && !t->stop);
	if (!err)
		err = tier_catalog_view(t, &c);
	if (!err)
		err = mark_naming(t, id, &c, newest);
	if (!err)
		err = tier_backups_condemn(t, &c);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	return tier_backups_renew(t);
}

static bool newest_needs_garbage(struct tier *t, const struct catalog *c, const struct pack_id *id)
{
	const struct catalog_entry *newest = catalog_newest(c, BACKUP_COMPLETE);
	struct key_pair pair;
	struct key dead;
	uint64_t naming;

	pack_dead_key(&dead, id);
	return newest && store_find(t->store, NULL, &dead, &pair) != VS_ERR_NOENT &&
	       (tier_backup_naming(t, id, &naming) || naming >= newest->number);
}

enum vs_err tier_backups_outlive_fault(struct tier *t, const struct tier_fault *f)
{
	uint64_t naming = 0, requested = 0;
	struct catalog c;
	enum vs_err err = tier_catalog_get(t->store, NULL, &c);

	/* A backup that is running may name the pack too. */
	if (err || catalog_count(&c, BACKUP_RUNNING))
		return err;
	if (!newest_needs_garbage(t, &c, &f->pack))
		return tier_fault_remove(t, &f->pack);
	if (f->kind != FAULT_UNREADABLE)
		return tier_backups_lose_pack(t, &f->pack, &naming);
	err = close_garbage(t, &f->pack);
	if (!err)
		err = tier_backup_naming(t, &f->pack, &naming);
	if (!err)
		err = tier_number_or_zero(t->store, TIER_REQUEST, REQUEST_BACKUP, &requested);
	return err || requested > naming ? err : tier_backups_renew(t);
}

static bool newest_needs_faulty_garbage(struct tier *t, const struct catalog *c)
{
	struct key at = {.len = 0};
	struct tier_fault f;

	for (uint32_t i = 0; i < FAULTS_CHECKED && !tier_fault_next(t, &at, &f); i++)
		if (newest_needs_garbage(t, c, &f.pack))
			return true;
	return false;
}

bool tier_has_backups(struct tier *t)
{
	struct catalog c;

	return tier_catalog_get(t->store, NULL, &c) || c.count;
}

bool tier_backups_are_dropped(struct tier *t, const struct catalog *c)
{
	const struct catalog_entry *newest = catalog_newest(c, BACKUP_COMPLETE);
	uint64_t below = 0;

	return !tier_number_or_zero(t->store, TIER_REQUEST, REQUEST_DROP, &below) &&
	       (newest ? newest->number : 0) < below;
}

bool tier_backup_lacks_data(struct tier *t, const struct catalog *c)
{
	const struct catalog_entry *newest = catalog_newest(c, BACKUP_COMPLETE);
	uint64_t number;

	return newest && !tier_number_get(t->store, TIER_REQUEST, REQUEST_LACKING, &number) &&
	       newest->number <= number;
}

/* The number of the first backup that is known to need only the current key. */
static uint64_t first_with_sole_key(struct tier *t, const struct tier_state *st)
{
	uint64_t number = 0;

	return st->key[0].id && tier_number_get(t->store, TIER_SOLE_KEY, st->key[0].id, &number)
		       ? UINT64_MAX
		       : number;
}

static uint64_t first_encrypted(struct tier *t)
{
	uint64_t number;

	return tier_number_get(t->store, TIER_REQUEST, REQUEST_ENCRYPTED, &number) ? UINT64_MAX
										   : number;
}

bool tier_backup_lags_key(struct tier *t, const struct tier_state *st, const struct catalog *c)
{
	const struct catalog_entry *newest = catalog_newest(c, BACKUP_COMPLETE);

	return newest && newest->number < (tier_stale_packs(st) ? first_encrypted(t)
								: first_with_sole_key(t, st));
}

enum vs_err tier_backup_note_key(struct tier *t, uint64_t key_id, uint64_t number)
{
	struct tier_state st;
	struct txn txn;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	if (!err && key_id && first_encrypted(t) > number)
		err = tier_commit_number(t, NULL, TIER_REQUEST, REQUEST_ENCRYPTED, number);
	if (err || st.key[0].id != key_id || tier_stale_packs(&st) ||
	    first_with_sole_key(t, &st) <= number)
		return err;
	txn_init(&txn);
	tier_number_put(&txn, TIER_SOLE_KEY, key_id, number);
	return tier_commit(t, &txn, NULL, NULL);
}

static void key_status(struct tier *t, const struct tier_state *st, const struct catalog *c,
		       struct tier_backup_status *out)
{
	const bool is_own = st->key[0].id == keyring_id(t->config.keys, 0);
	const uint64_t first = is_own ? first_with_sole_key(t, st) : UINT64_MAX;
	uint64_t recorded;

	for (uint32_t i = 0; i < c->count; i++)
		out->old_key_count += catalog_is_kept(&c->entry[i]) && c->entry[i].number < first;
	out->may_need_old_key = st->mode == TIER_ACTIVE && tier_backup_lags_key(t, st, c);
	/* A follower waits for the leader's record of the key. */
	out->needs_old_key = out->may_need_old_key &&
			     (!t->store->follows || t->read_only ||
			      !tier_number_get(t->store, TIER_SOLE_KEY, st->key[0].id, &recorded));
	/* Encryption has not begun, but a restore with this key refuses a plain backup. */
	out->needs_old_key |= st->mode == TIER_ACTIVE && !st->key[0].id &&
			      keyring_id(t->config.keys, 0) && catalog_newest(c, BACKUP_COMPLETE);
}

void tier_backup_status(struct tier *t, const struct tier_state *st, struct tier_backup_status *out)
{
	const uint64_t every_s = tier_backup_every_s(t), now_s = tier_now_s(t);
	const uint64_t up_s = (store_mono_ns(t->store) - t->backups.opened_ns) / TIER_NS_PER_S;
	struct catalog c;
	enum vs_err err = tier_catalog_view(t, &c);
	uint64_t time_s;

	if (err)
		c = (struct catalog){.error = err};
	key_status(t, st, &c, out);
	time_s = backup_time_s(st, &c);
	out->count = catalog_count(&c, BACKUP_COMPLETE);
	out->damaged = catalog_count_unreplaced(&c) + newest_needs_faulty_garbage(t, &c);
	out->replaced = catalog_count(&c, BACKUP_DAMAGED) - catalog_count_unreplaced(&c);
	out->lacks_data = tier_backup_lacks_data(t, &c);
	out->undeleted = catalog_count(&c, BACKUP_EXPIRED);
	out->read_only = t->read_only;
	out->scheduled = every_s != 0;
	out->superseded = t->backups.superseded;
	out->time_s = out->count ? time_s : 0;
	out->age_s = now_s > time_s ? now_s - time_s : 0;
	out->keep_s = tier_backup_keep_s(t, &c);
	out->error = c.error == VS_ERR_COND ? VS_OK : c.error;
	if (!every_s || st->mode != TIER_ACTIVE)
		return;
	out->dropped = tier_backups_are_dropped(t, &c);
	out->overdue = tier_backup_distance_s(t, st, &c) >
			       2 * tier_backup_interval_s(t, &c) + OVERDUE_SLACK_S &&
		       (out->error || t->read_only || up_s > every_s || up_s > STARTING_S);
}

/* --- what the bucket has --- */

static struct tier *tier_of(struct objstore *o, char *why)
{
	*why = 0; /* the bucket keeps the reasons */
	return ((struct tier_place *)o)->t;
}

static enum vs_err put(struct objstore *o, const char *name, struct bytes data, bool *confirmed,
		       char *why)
{
	*confirmed = true;
	return bucket_put(tier_of(o, why), name, data);
}

static enum vs_err get(struct objstore *o, const char *name, uint32_t off, void *buf, uint32_t len,
		       char *why)
{
	return bucket_get_object(tier_of(o, why), name, off, buf, len);
}

static enum vs_err erase(struct objstore *o, const char *name, char *why)
{
	return bucket_remove(tier_of(o, why), name);
}

static enum vs_err list(struct objstore *o, struct objstore_listing *listing, char *why)
{
	return bucket_list_prefix(tier_of(o, why), listing);
}

void tier_place_init(struct tier *t, struct tier_place *p)
{
	*p = (struct tier_place){.objects = {.put = put, .get = get, .remove = erase, .list = list},
				 .t = t,
				 .r = {.objects = &p->objects, .keys = t->config.keys}};
}

enum vs_err tier_place_list(struct tier *t, uint64_t tier, struct tier_place *p)
{
	enum vs_err err;

	tier_place_init(t, p);
	err = repository_list(&p->r);
	return err ? err : repository_choose_series(&p->r, tier);
}

void tier_manifest_name(uint64_t tier, const struct catalog_entry *e, char name[MANIFEST_NAME_MAX])
{
	manifest_name(&(struct backup_id){tier, e->number, e->time_s, e->nonce}, name);
}

enum vs_err tier_place_find(struct tier_place *p, const struct catalog_entry *e,
			    const struct listed_backup **out)
{
	char name[MANIFEST_NAME_MAX];
	enum vs_err err;

	*out = inventory_backup(&p->r.inventory, e->nonce);
	if (*out)
		return VS_OK;
	tier_manifest_name(p->r.inventory.tier, e, name);
	err = bucket_find(p->t, name);
	return err ? err : VS_ERR_TIER_REFUSED;
}

enum vs_err tier_manifest_get(struct tier_place *p, const struct catalog_entry *e,
			      struct manifest *out)
{
	const struct listed_backup *listed;
	const enum vs_err err = tier_place_find(p, e, &listed);

	return err ? err : repository_get_manifest(&p->r, listed, out);
}
