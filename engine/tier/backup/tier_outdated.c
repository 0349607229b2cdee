/*
 * Metadata backups that a restore must not use any more, mostly because access was withdrawn.
 *
 * Every grant that a backup holds has a record.  A record that no longer matches the store is
 * exchanged for a request, so it does not matter who has changed the store, or how.
 */
#include "engine/manifest/access_grant.h"
#include "engine/tier/tier_backup_int.h"

#define GRANT_VERSION 1u
#define GRANT_BATCH 32u

static void txn_outdate(struct txn *txn, const struct catalog *c)
{
	tier_number_put(txn, TIER_REQUEST, REQUEST_OUTDATED, c->next);
	if (c->count)
		tier_number_put(txn, TIER_REQUEST, REQUEST_BACKUP, c->next);
}

enum vs_err tier_outdate_backups(struct tier *t)
{
	struct catalog c;
	struct txn txn;
	const enum vs_err err = t->read_only ? VS_ERR_ROFS : tier_catalog_get(t->store, NULL, &c);

	if (err || !c.count)
		return err;
	txn_init(&txn);
	txn_outdate(&txn, &c);
	return tier_commit(t, &txn, NULL, NULL);
}

/* A restore builds its store without a log. */
static enum vs_err store_note(struct tier *t, struct txn *txn)
{
	enum vs_err err;

	if (!t->store->building)
		return tier_commit(t, txn, NULL, NULL);
	err = tier_load_txn(t->store, txn);
	txn_fini(txn);
	return err;
}

static enum vs_err note_grant(void *tier, struct bytes grant, uint64_t digest)
{
	uint8_t value[1 + TREE_KEY_MAX] = {GRANT_VERSION};
	struct tier *t = tier;
	struct key_pair pair;
	struct txn txn;
	struct key k;
	enum vs_err err;

	tier_record_key(&k, TIER_GRANT, digest);
	err = store_find(t->store, NULL, &k, &pair);
	if (err != VS_ERR_NOENT)
		return err;
	memcpy(value + 1, grant.p, grant.len);
	txn_init(&txn);
	txn_put(&txn, &k, bytes_of(value, 1 + grant.len));
	return store_note(t, &txn);
}

enum vs_err tier_backup_note_grants(struct tier *t, const struct store_pin *pin, uint64_t number)
{
	struct store_view view;
	struct txn txn;
	struct keyspace *pinned = store_view(&view, t->store, pin);
	enum vs_err err = access_grant_walk_keys(pinned, note_grant, t);

	if (!err)
		err = access_grant_walk_public(pinned, note_grant, t);
	if (err)
		return err;
	txn_init(&txn);
	tier_number_put(&txn, TIER_REQUEST, REQUEST_NOTED, number);
	return store_note(t, &txn);
}

enum vs_err tier_backup_note_lack(struct tier *t, uint64_t number)
{
	struct txn txn;

	txn_init(&txn);
	tier_number_put(&txn, TIER_REQUEST, REQUEST_LACKING, number);
	return store_note(t, &txn);
}

struct review {
	struct store *store;
	struct txn *txn;
};

static enum vs_err drop_if_withdrawn(void *arg, struct bytes key, struct bytes value)
{
	const struct review *r = arg;
	const uint8_t *v = value.p;
	uint64_t digest = 0;
	struct key k;
	enum vs_err err = VS_OK;

	/* A record that cannot be understood matches nothing. */
	if (value.len && *v == GRANT_VERSION)
		err = access_grant_digest(store_keyspace(r->store), bytes_of(v + 1, value.len - 1),
					  &digest);
	tier_record_key(&k, TIER_GRANT, digest);
	if (err || !bytes_cmp(key, key_bytes(&k)))
		return err;
	key_set(&k, key);
	txn_del(r->txn, &k);
	return r->txn->changes < GRANT_BATCH ? VS_OK : VS_ERR_END;
}

/* Add changes to txn if the newest backup has to be replaced.  One without recorded grants has. */
static enum vs_err find_withdrawn(struct tier *t, const struct catalog *c, struct txn *txn)
{
	const struct catalog_entry *newest = catalog_newest(c, BACKUP_COMPLETE);
	uint64_t noted = 0;
	struct key prefix;
	const enum vs_err err = tier_number_or_zero(t->store, TIER_REQUEST, REQUEST_NOTED, &noted);

	if (err)
		return err;
	if (newest && noted < newest->number)
		tier_number_put(txn, TIER_REQUEST, REQUEST_NOTED, newest->number);
	tier_key(&prefix, TIER_GRANT);
	return store_walk(t->store, NULL, &prefix, &prefix, drop_if_withdrawn,
			  &(struct review){t->store, txn});
}

enum vs_err tier_backups_review_grants(struct tier *t)
{
	uint8_t buf[CATALOG_BYTES_MAX];
	struct catalog c;
	struct txn txn;
	struct key k;
	enum vs_err err = tier_catalog_get(t->store, NULL, &c);

	if (err || !c.next)
		return err;
	txn_init(&txn);
	err = find_withdrawn(t, &c, &txn);
	if (err || !txn.changes) {
		txn_fini(&txn);
		return err;
	}
	/* A backup that has begun meanwhile may have been pinned before the withdrawal. */
	tier_key(&k, TIER_CATALOG);
	txn_if_value(&txn, &k, catalog_encode(&c, buf));
	txn_outdate(&txn, &c);
	return tier_commit(t, &txn, NULL, NULL);
}

/* Without a complete backup, any other may be restored until a sweep has deleted its manifest. */
static const struct catalog_entry *oldest_candidate(const struct catalog *c)
{
	const struct catalog_entry *newest = catalog_newest(c, BACKUP_COMPLETE);

	return newest || !c->count ? newest : c->entry;
}

/* A review replaces a complete backup whose grants are unknown; any other can only be deleted. */
static bool has_unknown_grants(struct tier *t, const struct catalog_entry *e)
{
	uint64_t noted = 0;

	return e->state != BACKUP_COMPLETE && e->state != BACKUP_RUNNING &&
	       (tier_number_or_zero(t->store, TIER_REQUEST, REQUEST_NOTED, &noted) ||
		noted < e->number);
}

bool tier_backup_is_outdated(struct tier *t)
{
	struct catalog c;
	const struct catalog_entry *restored =
		tier_catalog_get(t->store, NULL, &c) ? NULL : oldest_candidate(&c);
	uint64_t below = 0;
	struct txn txn;
	bool outdated;

	txn_init(&txn);
	/* In this order, because a review may turn a record into a request meanwhile. */
	outdated = restored &&
		   (find_withdrawn(t, &c, &txn) || txn.changes ||
		    tier_number_or_zero(t->store, TIER_REQUEST, REQUEST_OUTDATED, &below) ||
		    restored->number < below || has_unknown_grants(t, restored));
	txn_fini(&txn);
	return outdated;
}
