/*
 * Comparing the bucket with what the store knows: whether it still has the packs and metadata
 * backups, and whether it holds a later state, which a take-over would delete.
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

	if (listed && (listed->used || (!v->progress && listed->object_len == part->object_len)))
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

/*
 * The survey of the bucket after a start: whether it has every object that the files and the newest
 * metadata backup need.  Anything may have happened to it meanwhile, so health waits for this.
 *
 * Each node makes its own, because it may use another endpoint than the leader.  Findings take the
 * same ways as those of a scrub.  The survey reads listings and one manifest, but no file data.
 */

struct survey {
	struct tier *t;
	struct tier_state st;
	uint64_t backup;  /* the number of the newest, unless it is damaged; or 0 */
	uint64_t *listed; /* the nonces of packs */
	size_t count, cap;
	enum vs_err err;
	struct pack pack;
};

static enum vs_err survey_backup(struct survey *s)
{
	struct catalog c, next;
	enum vs_err err = tier_catalog_get(s->t->store, NULL, &c);
	const struct catalog_entry *newest = err ? NULL : catalog_newest(&c, BACKUP_COMPLETE);
	bool superseded;

	if (!newest)
		return err;
	next = (struct catalog){.count = 1, .entry = {*newest}};
	err = tier_backup_verify(s->t, &s->st, NULL, &next, &superseded);
	if (err || next.entry[0].state == BACKUP_COMPLETE) {
		s->backup = newest->number;
		return err;
	}
	next = c;
	next.entry[newest - c.entry].state = BACKUP_DAMAGED;
	err = tier_catalog_change(s->t, &c, &next);
	if (!err)
		tier_log(s->t, TIER_EVENT_ERROR, "metadata backups are missing from the bucket");
	return err;
}

static void add_listed(void *survey, const char *name, uint64_t len)
{
	struct survey *s = survey;
	struct pack_id id;
	uint32_t bytes;

	if (s->err || !pack_name_parse(s->st.id, name, &id) ||
	    (!pack_recorded_bytes(s->t->store, &id, &bytes) && len < bytes))
		return;
	if (s->count == s->cap) {
		uint64_t *more = realloc(s->listed, (2 * s->cap + 1) * sizeof *more);

		if (!more) {
			s->err = VS_ERR_NOMEM;
			return;
		}
		s->listed = more;
		s->cap = 2 * s->cap + 1;
	}
	s->listed[s->count++] = id.nonce;
}

static int by_nonce(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

static enum vs_err list_packs(struct survey *s)
{
	struct objstore_listing listing = {.each = add_listed, .arg = s};
	enum vs_err err;

	do
		err = bucket_list(s->t, "packs", &listing);
	while (!err && !s->err && *listing.token);
	if (s->count)
		qsort(s->listed, s->count, sizeof *s->listed, by_nonce);
	return err ? err : s->err;
}

/* A pack that is not listed may be newer than the listing, so it is then asked for. */
static bool is_listed(const struct survey *s, const struct pack_id *id)
{
	return s->count && bsearch(&id->nonce, s->listed, s->count, sizeof *s->listed, by_nonce);
}

static enum vs_err survey_packs(struct survey *s)
{
	const struct pack_id *id = &s->pack.id;

	for (struct chunk_id at = {0, 0}; chunk_id_cmp(at, s->st.next) < 0;
	     at = pack_end(&s->pack)) {
		enum vs_err err = s->t->stop ? VS_ERR_INTR : pack_from(s->t->store, at, &s->pack);

		if (err)
			return err == VS_ERR_NOENT ? VS_OK : err;
		err = is_listed(s, id) ? VS_OK : bucket_check_pack(s->t, id);
		if (err == VS_ERR_NOENT) {
			tier_fault_add_damage(s->t, id, 1);
			err = tier_faults_store(s->t);
		}
		/* Health names an object that is refused. */
		if (err && err != VS_ERR_TIER_REFUSED)
			return err;
	}
	return VS_OK;
}

static enum vs_err survey_garbage(void *survey, struct bytes key, struct bytes value)
{
	const struct survey *s = survey;
	struct pack_id id;
	uint64_t naming = 0;
	uint8_t byte;
	enum vs_err err;

	(void)value;
	if (!pack_dead_parse(key, &id) || is_listed(s, &id))
		return VS_OK;
	err = tier_backup_naming(s->t, &id, &naming);
	if (!err && naming >= s->backup)
		err = bucket_get(s->t, &id, 0, &byte, 1);
	if (err == VS_ERR_NOENT)
		return tier_backups_lose_pack(s->t, &id, &naming);
	return err == VS_ERR_TIER_REFUSED ? VS_OK : err;
}

static enum vs_err survey(struct survey *s)
{
	struct tier *t = s->t;
	bool changed = false;
	struct key dead;
	enum vs_err err = tier_state_get(t->store, NULL, &s->st);

	if (err || s->st.mode != TIER_ACTIVE || (!s->st.packs && !tier_has_backups(t)))
		return err;
	/* The original of a copy expires backups that the copy's catalog still lists. */
	if (!t->read_only && !tier_is_shared(t, &s->st)) {
		err = tier_probe(t, &s->st, &changed);
		/* Only the leader's next fence enters another store's marker into the state. */
		if (!err)
			err = changed ? VS_ERR_BUSY : survey_backup(s);
	}
	if (!err)
		err = list_packs(s);
	if (!err)
		err = survey_packs(s);
	/* Last, so that a pack that is retired meanwhile is not missed. */
	tier_key(&dead, TIER_DEAD);
	return err || !s->backup ? err
				 : store_walk(t->store, NULL, &dead, &dead, survey_garbage, s);
}

enum vs_err tier_survey(struct tier *t)
{
	struct survey *s;
	enum vs_err err = t->group.prepare ? t->group.prepare(t->group.arg) : VS_OK;

	if (err)
		return err;
	s = calloc(1, sizeof *s);
	if (!s)
		return VS_ERR_NOMEM;
	s->t = t;
	err = survey(s);
	free(s->listed);
	free(s);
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
