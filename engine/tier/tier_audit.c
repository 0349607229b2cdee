/*
 * Comparing the bucket with what the store knows: whether it still has the metadata backups of the
 * catalog, and whether it holds a later state, which a take-over would delete.
 *
 * A backup that lacks an object, or has an altered one, is marked as damaged.  It then no longer
 * counts, no later backup shares its parts, and the leader makes a new one at once.  It is
 * retained like any other, because the bucket may return its objects again.
 */
#include "engine/pack/pack_trailer.h"
#include "engine/tier/tier_backup_int.h"

#include <stdlib.h>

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

	if (listed && (listed->used || (!v->progress && !listed->written &&
					part->nonce != v->t->watch.missed_part &&
					listed->object_len == part->object_len)))
		return VS_OK;
	if (v->progress && !v->progress->step(v->progress->arg, 0, 0))
		return VS_ERR_INTR;
	err = tier_part_verify(v->t, v->inventory.tier, part);
	if (listed)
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

struct data_search {
	struct tier *t;
	uint64_t tier;
	struct pack pack;
	const uint8_t *tables[PACK_CHUNKS];
	uint8_t tail[PACK_TRAILER_MAX];
	enum vs_err err; /* VS_ERR_EXIST: later data was found */
};

/*
 * Chunk ids only grow, so a pack whose last chunk this store has holds nothing later.  Such packs
 * come from rewrites, and from uploads that failed or are under way.
 */
static enum vs_err check_last_chunk(struct data_search *s, const struct pack_id *id,
				    uint32_t object_len)
{
	const uint32_t len = object_len < PACK_TRAILER_MAX ? object_len : PACK_TRAILER_MAX;
	const struct pack_entry *last;
	uint8_t value[CHUNK_VALUE_MAX];
	struct chunk_record c;
	enum vs_err err = bucket_get(s->t, id, object_len - len, s->tail, len);

	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	if (pack_trailer_parse(s->tier, id, s->t->config.keys,
			       (struct pack_tail){s->tail, len, object_len}, &s->pack, s->tables) ||
	    !s->pack.count)
		return VS_ERR_EXIST;
	last = &s->pack.entry[s->pack.count - 1];
	if (store_chunk_get(s->t->store, last->id.index, last->id.data_off, value, &c) ||
	    c.len != last->len)
		return VS_ERR_EXIST;
	return memcmp(c.table, s->tables[s->pack.count - 1],
		      sizeof(uint32_t) * ((c.len + CHECKSUM_BLOCK - 1) / CHECKSUM_BLOCK))
		       ? VS_ERR_EXIST
		       : VS_OK;
}

static void search_pack(void *arg, const char *name, uint64_t len)
{
	struct data_search *s = arg;
	struct key_pair pair;
	struct pack_id id;
	struct key dead;

	if (s->err || !len || !pack_name_parse(s->tier, name, &id))
		return;
	pack_dead_key(&dead, &id);
	s->err = pack_is_recorded(s->t->store, &id);
	if (s->err == VS_ERR_NOENT)
		s->err = store_find(s->t->store, NULL, &dead, &pair);
	if (s->err == VS_ERR_NOENT)
		s->err = check_last_chunk(s, &id, (uint32_t)len);
}

static enum vs_err find_later_data(struct tier *t, const struct tier_state *st, bool *found)
{
	struct objstore_listing listing = {.each = search_pack};
	struct data_search *s;
	bool changed = false;
	enum vs_err err;

	*found = false;
	if (!tier_is_shared(t, st) && !tier_probe(t, st, &changed) && !changed)
		return VS_OK;
	listing.arg = s = calloc(1, sizeof *s);
	if (!s)
		return VS_ERR_NOMEM;
	s->t = t;
	s->tier = st->id;
	do
		err = bucket_list(t, "packs", &listing);
	while (!err && !s->err && *listing.token);
	*found = s->err == VS_ERR_EXIST;
	if (!err && !*found)
		err = s->err;
	free(s);
	return err;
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
	if (!err)
		err = find_later_data(t, &st, &out->later_data);
	return err ? err : find_newer_backup(t, &st, &out->newer_backup);
}
