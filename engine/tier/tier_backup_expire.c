/*
 * Deleting metadata backups.
 *
 * A sweep lists the bucket, and then commits a catalog in which no backup runs.  Whatever it has
 * listed that no complete backup uses is then garbage for good, because a later backup shares only
 * the parts of a complete one.  Manifests go first, and the entries that keep the packs go last,
 * so an interrupted sweep leaves no manifest that cannot be restored (E48).
 */
#include "engine/tier/tier_backup_int.h"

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

/* A refusal concerns that object only, and sets *refused. */
static enum vs_err remove_object(struct tier *t, const char *name, bool *refused)
{
	enum vs_err err = bucket_remove(t, name);

	*refused |= err == VS_ERR_TIER_REFUSED;
	return err == VS_ERR_TIER_REFUSED ? VS_OK : err;
}

/* A listing may omit the manifest of an expired backup, which must not outlive its parts. */
static enum vs_err remove_unlisted(struct tier *t, const struct inventory *v,
				   const struct catalog_entry *e)
{
	char name[MANIFEST_NAME_MAX];
	enum vs_err err;

	if (catalog_is_kept(e) || inventory_backup(v, e->nonce))
		return VS_OK;
	tier_manifest_name(v->tier, e, name);
	err = bucket_find(t, name);
	return err == VS_ERR_NOENT ? VS_OK : bucket_remove(t, name);
}

/* Leaves in *v the manifests that remain. */
static enum vs_err remove_manifests(struct tier *t, struct inventory *v, const struct catalog *c,
				    bool *refused)
{
	enum vs_err err = VS_OK;
	size_t left = 0;

	for (size_t i = 0; !err && i < v->backup_count; i++) {
		char name[MANIFEST_NAME_MAX];
		bool remains = is_kept(c, &v->backup[i].id);

		manifest_name(&v->backup[i].id, name);
		if (!remains) {
			err = remove_object(t, name, &remains);
			*refused |= remains;
		}
		if (remains)
			v->backup[left++] = v->backup[i];
	}
	v->backup_count = left;
	return err;
}

static enum vs_err mark_parts(struct tier *t, struct inventory *v, const struct catalog_entry *e)
{
	struct manifest m = {.part = NULL};
	enum vs_err err = tier_manifest_get(t, v, e, &m);

	for (size_t i = 0; !err && i < m.count; i++) {
		struct listed_part *listed = inventory_part(v, m.part[i].nonce);

		if (listed)
			listed->used = true;
	}
	manifest_fini(&m);
	return err;
}

static enum vs_err remove_parts(struct tier *t, struct inventory *v, const struct catalog *c,
				bool *refused)
{
	enum vs_err err = VS_OK;

	for (uint32_t i = 0; !err && i < c->count; i++)
		if (catalog_is_kept(&c->entry[i]))
			err = mark_parts(t, v, &c->entry[i]);
	for (size_t i = 0; !err && i < v->backup_count; i++)
		if (!is_kept(c, &v->backup[i].id))
			err = mark_parts(t, v,
					 &(struct catalog_entry){.nonce = v->backup[i].id.nonce});
	*refused |= err == VS_ERR_TIER_REFUSED;
	/* Any part may belong to a manifest that cannot be read, until its backup expires. */
	if (tier_manifest_is_unusable(err) || err == VS_ERR_TIER_REFUSED)
		return VS_OK;
	for (size_t i = 0; !err && i < v->part_count; i++) {
		char name[MANIFEST_NAME_MAX];

		manifest_part_name(v->tier, v->part[i].nonce, name);
		if (!v->part[i].used)
			err = t->read_only ? VS_ERR_COND : remove_object(t, name, refused);
	}
	return err;
}

enum vs_err tier_backup_sweep(struct tier *t, const struct tier_state *st, struct catalog *c,
			      struct catalog *planned)
{
	struct inventory v = {.tier = st->id};
	bool refused = false;
	enum vs_err err = tier_inventory(t, &v);

	vs_assert(!catalog_count(planned, BACKUP_RUNNING));
	if (!err)
		err = tier_catalog_change(t, c, planned);
	for (uint32_t i = 0; !err && i < c->count; i++)
		err = remove_unlisted(t, &v, &c->entry[i]);
	if (!err)
		err = remove_manifests(t, &v, c, &refused);
	if (!err)
		err = remove_parts(t, &v, c, &refused);
	planned->count = 0;
	for (const struct catalog_entry *e = c->entry; e < c->entry + c->count; e++)
		if (e->state != BACKUP_EXPIRED || inventory_backup(&v, e->nonce))
			planned->entry[planned->count++] = *e;
	inventory_fini(&v);
	if (!err && planned->count < c->count)
		err = tier_catalog_change(t, c, planned);
	return !err && refused ? VS_ERR_TIER_REFUSED : err;
}
