/* Whether the bucket holds a later state than the store, which a take-over would delete. */
#include "engine/tier/pack/pack_trailer.h"
#include "engine/tier/tier_backup_int.h"

#include <stdlib.h>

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
	struct tier_place p;
	struct catalog c;
	enum vs_err err = tier_place_list(t, st->id, &p);
	const struct inventory v = p.r.inventory;

	*number = 0;
	if (!err)
		err = tier_catalog_get(t->store, NULL, &c);
	if (!err && v.backup_count && !is_in_catalog(&c, &v.backup[v.backup_count - 1].id))
		*number = v.backup[v.backup_count - 1].id.number;
	repository_fini(&p.r);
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
