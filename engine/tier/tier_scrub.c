/* Verifying packs and metadata backups, and replacing damaged ones. */
#include "engine/tier/tier_backup_int.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define NAMED_MAX 65536u
#define CONFLICTS_MAX 16u

struct scrub {
	struct tier *t;
	struct store_scrub_result *result;
	struct pack pack;
	uint8_t data[PACK_BYTES];
	struct object_chunk bad[NAMED_MAX + PACK_CHUNKS];
	uint32_t bad_count;
	bool missing, refused;
};

/* Put the live chunks that do not verify behind c->bad_count, and count them in *bad. */
static enum vs_err compare(struct scrub *c, bool present, uint32_t *bad)
{
	const uint8_t *data = c->data;

	for (uint32_t i = 0; i < c->pack.count; data += c->pack.entry[i++].len) {
		const struct pack_entry *e = &c->pack.entry[i];
		uint8_t value[CHUNK_VALUE_MAX];
		struct chunk_record rec;
		enum vs_err err =
			store_chunk_get(c->t->store, e->id.index, e->id.data_off, value, &rec);

		if (err == VS_ERR_NOENT)
			continue;
		if (err)
			return err;
		c->result->chunks += !rec.place.segment;
		if (!present || rec.len != e->len || !chunk_matches(data, rec.len, rec.table))
			c->bad[c->bad_count + (*bad)++] =
				(struct object_chunk){e->id.index, e->id.data_off};
	}
	return VS_OK;
}

enum vs_err tier_verify_entry(struct tier *t, uint64_t index)
{
	struct store_scrub_result unused = {.errors = 0};
	struct scrub *c = calloc(1, sizeof *c);
	struct chunk_id at = {index, 0};
	enum vs_err err;

	if (!c)
		return VS_ERR_NOMEM;
	c->t = t;
	c->result = &unused;
	while (!(err = pack_from(t->store, at, &c->pack)) && c->pack.id.first.index <= index) {
		uint32_t bad = 0;

		err = tier_read_pack(t, &c->pack.id, &c->pack.layout, 0, c->data, c->pack.bytes);
		if (!err || err == VS_ERR_NOENT)
			err = compare(c, !err, &bad);
		if (err && err != VS_ERR_TIER_REFUSED)
			break;
		while (bad--)
			tier_damage_add(t,
					(struct chunk_id){c->bad[bad].index, c->bad[bad].data_off});
		at = pack_end(&c->pack);
	}
	free(c);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

/* The leader may have begun the current epoch without getting its marker into the bucket. */
static enum vs_err replace_pack(struct scrub *c)
{
	struct tier_state st;
	enum vs_err err = tier_state_get(c->t->store, NULL, &st);

	if (!err)
		err = st.mode == TIER_ACTIVE ? tier_mark_epoch(c->t, &st) : VS_ERR_COND;
	return err ? err : tier_repack(c->t, &st, &c->pack, 1);
}

/* VS_ERR_COND: the pack or the epoch changed meanwhile. */
static enum vs_err scrub_pack(struct scrub *c, const struct tier_state *st)
{
	char name[PACK_NAME_MAX];
	uint32_t bad = 0;
	enum vs_err err =
		tier_read_pack(c->t, &c->pack.id, &c->pack.layout, 0, c->data, c->pack.bytes);
	bool present = !err;

	if (!err || err == VS_ERR_NOENT)
		err = compare(c, present, &bad);
	c->result->bytes += present ? c->pack.bytes : 0;
	if (err || !bad)
		return err;
	if (!c->t->read_only && st->mode == TIER_ACTIVE) {
		err = replace_pack(c);
		c->result->mended += err ? 0 : bad;
		if (!err)
			return tier_backups_renew(c->t);
		if (err != VS_ERR_CORRUPT_CHUNK)
			return err;
	}
	pack_name(st->id, &c->pack.id, name);
	if (!c->result->errors)
		snprintf(c->result->first_error, sizeof c->result->first_error, "pack %s is %s",
			 name, present ? "altered" : "missing or truncated");
	c->result->errors += bad;
	c->missing |= !present;
	c->bad_count = c->bad_count + bad < NAMED_MAX ? c->bad_count + bad : NAMED_MAX;
	return VS_OK;
}

static enum vs_err scrub_packs(struct scrub *c, const struct tier_state *st,
			       const struct vs_progress *p)
{
	struct chunk_id at = {0, 0};
	uint32_t conflicts = 0;
	uint64_t done = 0;

	while (chunk_id_cmp(at, st->next) < 0) {
		enum vs_err err = pack_from(c->t->store, at, &c->pack);

		if (err == VS_ERR_NOENT)
			break;
		if (!err)
			err = scrub_pack(c, st);
		if (err == VS_ERR_COND && conflicts++ < CONFLICTS_MAX)
			continue;
		c->refused |= err == VS_ERR_TIER_REFUSED;
		if (err && (err != VS_ERR_TIER_REFUSED || bucket_failing(c->t, NULL)))
			return err;
		conflicts = 0;
		at = pack_end(&c->pack);
		done += c->pack.bytes;
		if (!p->step(p->arg, done, done > st->bytes ? done : st->bytes))
			return VS_ERR_INTR;
	}
	return VS_OK;
}

/* Copy the marks of `found` to the backups that are still complete, and count those as errors. */
static bool mark_damaged(const struct catalog *found, struct catalog *now,
			 struct store_scrub_result *result)
{
	bool any = false;

	for (struct catalog_entry *e = now->entry; e < now->entry + now->count; e++) {
		const struct catalog_entry *f = found->entry;

		while (f < found->entry + found->count && f->nonce != e->nonce)
			f++;
		if (f == found->entry + found->count || f->state != BACKUP_DAMAGED ||
		    !catalog_is_kept(e))
			continue;
		if (!result->errors++)
			snprintf(result->first_error, sizeof result->first_error,
				 "metadata backup %" PRIu64 " in the bucket is missing or altered",
				 e->number);
		any |= e->state == BACKUP_COMPLETE;
		e->state = BACKUP_DAMAGED;
	}
	return any;
}

static enum vs_err scrub_backups(struct tier *t, const struct tier_state *st,
				 const struct vs_progress *p, struct store_scrub_result *result)
{
	const struct store_scrub_result before = *result;
	struct catalog found, now, next;
	bool superseded;
	enum vs_err err = tier_catalog_get(t->store, NULL, &found);

	/* The original of a copy expires backups that the copy's catalog still lists. */
	if (err || !found.count || tier_is_shared(t, st))
		return err;
	err = tier_backup_verify(t, st, p, &found, &superseded);
	if (err)
		return err;
	do {
		*result = before;
		err = tier_catalog_get(t->store, NULL, &now);
		next = now;
		if (!err && mark_damaged(&found, &next, result) && !t->read_only)
			err = tier_catalog_change(t, &now, &next);
	} while (err == VS_ERR_COND && !t->stop);
	return err;
}

/* What the scrub found replaces what reads and listings found before. */
static void publish(const struct scrub *c)
{
	struct tier *t = c->t;
	struct tier_state st, next;

	tier_damage_replace(t, c->bad, c->bad_count);
	if (c->missing || t->read_only || tier_state_get(t->store, NULL, &st) || !st.missing)
		return;
	next = st;
	next.missing = 0;
	(void)!tier_change(t, &st, &next); /* otherwise the next listing corrects it */
}

enum vs_err tier_scrub(struct tier *t, const struct vs_progress *p,
		       struct store_scrub_result *result,
		       void (*damaged)(void *arg, const char *path), void *arg)
{
	struct tier_state st;
	struct scrub *c;
	bool changed, refused;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	/* The scrub of the store reports damaged pages. */
	if (err || st.mode == TIER_NONE || st.mode == TIER_DETACHED)
		return err == VS_ERR_CORRUPT_PAGE ? VS_OK : err;
	err = tier_require_keys(&st, t->config.keys, NULL);
	/* In the wrong bucket every pack would seem lost, and be uploaded there. */
	if (!err)
		err = tier_probe(t, &st, &changed);
	if (err)
		return err;
	c = calloc(1, sizeof *c);
	if (!c)
		return VS_ERR_NOMEM;
	c->t = t;
	c->result = result;
	err = scrub_packs(c, &st, p);
	refused = c->refused;
	if (!err && !refused)
		publish(c);
	if (!err && c->bad_count)
		err = object_names(t->store, NULL, c->bad, c->bad_count, damaged, arg);
	free(c);
	if (!err)
		err = scrub_backups(t, &st, p, result);
	return !err && refused && !result->errors ? VS_ERR_TIER_REFUSED : err;
}
