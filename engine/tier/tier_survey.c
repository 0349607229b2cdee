/*
 * The survey of the bucket after a start: whether it has every object that the files and the newest
 * metadata backup need.  Anything may have happened to it meanwhile, so health waits for this.
 *
 * Each node makes its own, because it may use another endpoint than the leader.  Findings take the
 * same ways as those of a scrub.  The survey reads listings and metadata, and a byte of a pack.
 */
#include "engine/tier/tier_backup_int.h"

#include <stdlib.h>

struct survey {
	struct tier *t;
	struct tier_state st;
	uint64_t backup;  /* the number of the newest complete one; or 0 */
	uint64_t *listed; /* the nonces of packs */
	size_t count, cap;
	enum vs_err err;
	struct pack pack;
};

static enum vs_err survey_backup(struct survey *s)
{
	const struct catalog_entry *newest;
	struct catalog c;
	bool superseded = false;
	enum vs_err err = tier_backups_check(s->t, &s->st, CHECK_NEWEST, &superseded);

	/* Only the backup step can tell whether that manifest is of a backup under way. */
	if (superseded && !s->t->backups.superseded) {
		s->t->backups.doubted = true;
		return VS_ERR_BUSY;
	}
	if (!err)
		err = tier_catalog_view(s->t, &c);
	if (err || tier_is_shared(s->t, &s->st))
		return err;
	newest = catalog_newest(&c, BACKUP_COMPLETE);
	s->backup = newest ? newest->number : 0;
	return VS_OK;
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
	bool has_read = false; /* a listing does not show that its objects can be read */

	for (struct chunk_id at = {0, 0}; chunk_id_cmp(at, s->st.next) < 0;
	     at = pack_end(&s->pack)) {
		enum vs_err err = s->t->stop ? VS_ERR_INTR : pack_from(s->t->store, at, &s->pack);

		if (err)
			return err == VS_ERR_NOENT ? VS_OK : err;
		err = has_read && is_listed(s, id) ? VS_OK : bucket_check_pack(s->t, id);
		has_read = true;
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
	struct key dead;
	enum vs_err err = tier_state_get(t->store, NULL, &s->st);

	if (err || s->st.mode != TIER_ACTIVE || (!s->st.packs && !tier_has_backups(t)))
		return err;
	err = survey_backup(s);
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
