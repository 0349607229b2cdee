/*
 * Comparing the bucket with what the store knows: whether it still has the metadata backups of the
 * catalog, and whether it holds a later state, which a take-over would delete.
 *
 * A backup that lacks an object, or has an altered one, is marked as damaged.  It then no longer
 * counts, no later backup shares its parts, and the leader makes a new one at once.
 */
#include "engine/tier/tier_backup_int.h"

/* --- backups --- */

struct verification {
	struct tier *t;
	struct inventory inventory; /* a part is `used` once it has been read back */
	const struct vs_progress *progress;
};

/* VS_ERR_NOENT, _BAD_SNAPSHOT: it is damaged. */
static enum vs_err verify_part(struct verification *v, const struct manifest_part *part)
{
	struct listed_part *listed = inventory_part(&v->inventory, part->nonce);
	enum vs_err err;

	if (!listed || listed->object_len != part->object_len)
		return VS_ERR_NOENT;
	if (!v->progress || listed->used)
		return VS_OK;
	if (!v->progress->step(v->progress->arg, 0, 0))
		return VS_ERR_INTR;
	err = tier_part_verify(v->t, v->inventory.tier, part);
	listed->used = !err;
	return err;
}

static enum vs_err verify_objects(struct verification *v, const struct catalog_entry *e)
{
	struct manifest m = {.part = NULL};
	enum vs_err err = tier_manifest_get(v->t, &v->inventory, e, &m);

	for (size_t i = 0; !err && i < m.count; i++)
		err = verify_part(v, &m.part[i]);
	manifest_fini(&m);
	return err;
}

static enum vs_err verify_backup(struct verification *v, struct catalog_entry *e)
{
	enum vs_err err = verify_objects(v, e);

	/* One mismatch may be a fault of the network.  Parts that have passed are not read again.
	 */
	if (err == VS_ERR_BAD_SNAPSHOT)
		err = verify_objects(v, e);
	if (err == VS_ERR_NOENT || err == VS_ERR_BAD_SNAPSHOT)
		e->state = BACKUP_DAMAGED;
	/* One with a key that was rotated out cannot be checked here. */
	return tier_manifest_is_unusable(err) ? VS_OK : err;
}

/* Whether the bucket's newest manifest is not of a complete backup, as after a take-over. */
static bool is_superseded(const struct inventory *v, const struct catalog *c)
{
	const struct catalog_entry *newest = catalog_newest(c, BACKUP_COMPLETE);

	return v->backup_count &&
	       (!newest || v->backup[v->backup_count - 1].id.number > newest->number);
}

enum vs_err tier_backup_verify(struct tier *t, const struct tier_state *st,
			       const struct vs_progress *read_back, struct catalog *c,
			       bool *superseded)
{
	struct verification v = {t, {.tier = st->id}, read_back};
	enum vs_err err = tier_inventory(t, &v.inventory);

	for (uint32_t i = 0; !err && i < c->count; i++) {
		if (c->entry[i].state == BACKUP_COMPLETE)
			err = verify_backup(&v, &c->entry[i]);
		/* Health names that object.  A scrub must not call it verified. */
		if (err == VS_ERR_TIER_REFUSED && !read_back)
			err = VS_OK;
	}
	if (!err)
		*superseded = is_superseded(&v.inventory, c);
	inventory_fini(&v.inventory);
	return err;
}

/* --- the risks of a take-over --- */

/* Packs of another copy may hold the data of those that this store misses. */
static enum vs_err count_replaced_packs(struct tier *t, const struct tier_state *st, uint64_t *out)
{
	struct pack_census c = {.store = t->store, .tier = st->id};
	struct objstore_listing listing = {.each = pack_census_add, .arg = &c};
	enum vs_err err;

	do
		err = bucket_list(t, "packs", &listing);
	while (!err && *listing.token);
	*out = c.unknown && c.recorded < st->packs ? st->packs - c.recorded : 0;
	return err ? err : c.err;
}

static bool is_in_catalog(const struct catalog *c, const struct backup_id *id)
{
	for (uint32_t i = 0; i < c->count; i++)
		if (c->entry[i].nonce == id->nonce)
			return true;
	return false;
}

static enum vs_err find_newer_backup(struct tier *t, const struct tier_state *st, uint64_t *number)
{
	struct inventory v = {.tier = st->id};
	struct catalog c;
	enum vs_err err = tier_inventory(t, &v);

	*number = 0;
	if (!err)
		err = tier_catalog_get(t->store, NULL, &c);
	if (!err && v.backup_count && !is_in_catalog(&c, &v.backup[v.backup_count - 1].id))
		*number = v.backup[v.backup_count - 1].id.number;
	inventory_fini(&v);
	return err;
}

enum vs_err tier_take_over_risks(struct tier *t, struct tier_risks *out)
{
	struct tier_state st, after;
	enum vs_err err;

	/* A pack that was retired during the listing looks missing. */
	do {
		err = tier_state_get(t->store, NULL, &st);
		if (err || st.mode == TIER_NONE)
			return err ? err : VS_ERR_NOTSUP;
		err = count_replaced_packs(t, &st, &out->missing_packs);
		if (!err)
			err = tier_state_get(t->store, NULL, &after);
	} while (!err && out->missing_packs && after.packs < st.packs);
	return err ? err : find_newer_backup(t, &st, &out->newer_backup);
}
