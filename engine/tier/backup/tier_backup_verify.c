/*
 * Whether the bucket still has the metadata backups of the catalog.
 *
 * A backup that lacks an object, or has an altered one, is marked as damaged.  It then no longer
 * counts, no later backup shares its parts, and the leader makes a new one at once.  It is
 * retained like any other, because the bucket may return its objects again.
 */
#include "engine/tier/tier_backup_int.h"

static enum vs_err verify_backup(struct tier_place *p, struct catalog_entry *e)
{
	const uint64_t suspect = p->t->watch.suspect_part;
	const struct listed_backup *listed;
	enum vs_err err = tier_place_find(p, e, &listed);

	if (!err)
		err = p->r.progress ? repository_check(&p->r, listed, 0, UINT64_MAX)
				    : repository_check(&p->r, listed, suspect, suspect);
	if (err == VS_ERR_NOENT || err == VS_ERR_BAD_SNAPSHOT)
		e->state = BACKUP_DAMAGED;
	/* One with a key that was rotated out cannot be checked here. */
	return repository_is_unusable(err) ? VS_OK : err;
}

/* A restore takes the newest manifest.  After a crash or a take-over, that may be unrecorded. */
static bool is_superseded(const struct inventory *v, const struct catalog *c)
{
	uint64_t newest = 0;

	for (uint32_t i = 0; i < c->count; i++)
		if (catalog_is_kept(&c->entry[i]))
			newest = c->entry[i].number;
	return v->backup_count && v->backup[v->backup_count - 1].id.number > newest;
}

enum vs_err tier_backup_verify(struct tier *t, const struct tier_state *st,
			       const struct vs_progress *read_back, struct catalog *c,
			       bool *superseded)
{
	struct tier_place p;
	enum vs_err err = tier_place_list(t, st->id, &p);

	p.r.progress = read_back;
	for (uint32_t i = 0; !err && i < c->count; i++) {
		if (c->entry[i].state == BACKUP_COMPLETE)
			err = verify_backup(&p, &c->entry[i]);
		/* Health names that object.  A scrub must not call it verified. */
		if (err == VS_ERR_TIER_REFUSED && !read_back)
			err = VS_OK;
	}
	if (!err)
		*superseded = is_superseded(&p.r.inventory, c);
	repository_fini(&p.r);
	return err;
}

enum vs_err tier_backups_check(struct tier *t, const struct tier_state *st, enum backup_check which,
			       bool *superseded)
{
	const struct catalog_entry *newest;
	bool changed = false;
	struct catalog c;
	enum vs_err err = tier_is_shared(t, st) ? VS_OK : tier_probe(t, st, &changed);

	/* The original of a copy expires backups that the copy's catalog still lists. */
	if (err || tier_is_shared(t, st))
		return err;
	err = changed ? VS_ERR_COND : tier_catalog_view(t, &c);
	newest = err ? NULL : catalog_newest(&c, BACKUP_COMPLETE);
	if (newest && which == CHECK_NEWEST)
		c = (struct catalog){.count = 1, .entry = {*newest}};
	if (!err)
		err = tier_backup_verify(t, st, NULL, &c, superseded);
	return err ? err : tier_backups_condemn(t, &c);
}
