/* Restoring a metadata backup.  There is no store yet, so it opens the bucket by itself. */
#include "engine/tier/tier_restore.h"

#include "engine/store/store_build.h"
#include "engine/tier/tier_backup_int.h"

#include <stdlib.h>

#define CHECKERS 16u

struct tier_restore {
	const struct tier_config *config;
	char *why;
	atomic_bool stop; /* never set: a restore is interrupted between requests */
	struct repository repository;
	struct backup_id id;
	struct manifest manifest;
	const struct vs_progress *progress;
	struct tier_restore_result result;
};

static enum vs_err explain(struct tier_restore *r, enum vs_err err)
{
	if (err == VS_ERR_TIER_DOWN || err == VS_ERR_TIER_REFUSED)
		memcpy(r->why, r->repository.why, OBJSTORE_WHY_MAX);
	r->repository.progress = NULL;
	return err;
}

enum vs_err tier_restore_open(const struct tier_config *config, char *why,
			      struct tier_restore **out)
{
	struct tier_restore *r = calloc(1, sizeof *r);
	enum vs_err err;

	if (!r)
		return VS_ERR_NOMEM;
	r->config = config;
	r->why = why;
	r->repository =
		(struct repository){.keys = config->keys, .retry_for_ms = config->timeout_ms};
	err = config->open(config->arg, &config->address, config->timeout_ms, &r->stop,
			   &r->repository.objects);
	if (!err)
		err = explain(r, repository_list(&r->repository));
	if (err)
		tier_restore_close(r);
	else
		*out = r;
	return err;
}

void tier_restore_close(struct tier_restore *r)
{
	if (!r)
		return;
	repository_fini(&r->repository);
	manifest_fini(&r->manifest);
	free(r);
}

const struct inventory *tier_restore_inventory(const struct tier_restore *r)
{
	return &r->repository.inventory;
}

enum vs_err tier_restore_choose(struct tier_restore *r, const struct listed_backup *b)
{
	const enum vs_err err =
		explain(r, repository_get_manifest(&r->repository, b, &r->manifest));

	r->id = b->id;
	return !err && r->config->keys && !r->manifest.key_id ? VS_ERR_ACCES : err;
}

enum vs_err tier_restore_check(struct tier_restore *r, const struct listed_backup *b,
			       const struct vs_progress *p)
{
	enum vs_err err = tier_restore_choose(r, b);

	r->repository.progress = p;
	if (!err && r->repository.inventory.tier != r->id.tier)
		err = repository_list_parts(&r->repository, r->id.tier);
	return explain(r, err ? err : repository_check(&r->repository, b, 0, UINT64_MAX));
}

/* --- the imported state --- */

struct losses {
	struct store *store;
	uint64_t chunks;
};

static enum vs_err count_lost(void *arg, struct chunk_id id, const struct chunk_record *record)
{
	struct losses *c = arg;

	if (record->place.segment || store_tier_has(c->store, NULL, id))
		return VS_OK;
	c->chunks++;
	store_build_note_lost(c->store, id);
	return VS_OK;
}

struct checker {
	struct tier *t;
	struct pack_check check;
	bool threaded;
	pthread_t thread;
	enum vs_err err;
};

/* Download a pack that the original had found at fault, and the last byte of any other. */
static void *check_pack(void *arg)
{
	struct checker *k = arg;
	struct pack_check *c = &k->check;

	c->missing = false;
	c->bad_count = 0;
	k->err = bucket_check_pack(k->t, &c->pack.id);
	if (k->err == VS_ERR_NOENT || (!k->err && tier_fault_of(k->t, &c->pack.id)))
		k->err = tier_check_pack(k->t, c);
	return NULL;
}

/* Count the outcome, and make it the pack's entry in the new store's list. */
static enum vs_err take_outcome(struct tier_restore *r, const struct checker *k)
{
	const struct pack_check *c = &k->check;
	struct tier_fault f = {.pack = c->pack.id, .len = 1};
	struct txn txn;
	enum vs_err err;

	if (k->err == VS_ERR_TIER_REFUSED) {
		f.kind = FAULT_UNREADABLE;
		r->result.unreadable_packs++;
	} else if (k->err) {
		return k->err;
	} else if (c->bad_count) {
		f.kind = FAULT_DAMAGED;
		f.chunks = c->bad_count;
		++*(c->missing ? &r->result.missing_packs : &r->result.altered_packs);
	} else if (tier_fault_remove(k->t, &f.pack) || !tier_fault_of(k->t, &f.pack)) {
		return VS_OK;
	}
	txn_init(&txn);
	tier_fault_txn(&txn, &f);
	err = tier_load_txn(k->t->store, &txn);
	txn_fini(&txn);
	return err;
}

/* Check the next packs in parallel.  VS_ERR_END. */
static enum vs_err check_batch(struct tier_restore *r, struct tier *t, struct checker *all,
			       struct chunk_id *at)
{
	struct checker *end = all;
	enum vs_err err = VS_OK;

	for (; end < all + CHECKERS && !(err = pack_from(t->store, *at, &end->check.pack)); end++) {
		*at = pack_end(&end->check.pack);
		end->t = t;
		end->threaded = !pthread_create(&end->thread, NULL, check_pack, end);
		if (!end->threaded)
			check_pack(end);
	}
	for (const struct checker *k = all; k < end; k++)
		if (k->threaded)
			pthread_join(k->thread, NULL);
	if (err == VS_ERR_NOENT)
		err = end == all ? VS_ERR_END : VS_OK;
	for (const struct checker *k = all; !err && k < end; k++)
		err = take_outcome(r, k);
	return err;
}

static enum vs_err check_packs(struct tier_restore *r, struct tier *t, uint64_t packs)
{
	struct checker *all = malloc(CHECKERS * sizeof *all);
	struct chunk_id at = {0, 0};
	enum vs_err err = all ? VS_OK : VS_ERR_NOMEM;

	for (uint64_t done = 0; !err; done += CHECKERS)
		err = r->progress->step(r->progress->arg, done < packs ? done : packs, packs)
			      ? check_batch(r, t, all, &at)
			      : VS_ERR_INTR;
	free(all);
	if (!bucket_failing(t, r->why))
		(void)bucket_refuses_objects(t, r->why);
	return err == VS_ERR_END ? VS_OK : err;
}

static enum vs_err examine(struct tier_restore *r, struct store *s, const struct tier_state *st)
{
	struct losses losses = {.store = s};
	struct tier_config passive = *r->config;
	struct tier *t;
	struct txn txn;
	enum vs_err err;

	/* Requests go to the stored address, which must no longer be the original's. */
	txn_init(&txn);
	tier_state_txn(&txn, st, st);
	err = tier_load_txn(s, &txn);
	txn_fini(&txn);
	passive.passive = true;
	if (!err)
		err = tier_open(s, &passive, NULL, &t);
	if (err)
		return err;
	err = tier_walk_chunks(t, (struct chunk_id){0, 0}, count_lost, &losses);
	if (!err)
		err = check_packs(r, t, st->packs);
	if (!err)
		err = tier_backup_note_grants(t, NULL, r->id.number);
	if (!err && losses.chunks)
		err = tier_backup_note_lack(t, r->id.number);
	tier_close(t);
	r->result.lost = losses.chunks;
	return err;
}

static enum vs_err drop_key(void *txn, struct bytes key, struct bytes value)
{
	struct key k;

	(void)value;
	key_set(&k, key);
	txn_del(txn, &k);
	return VS_OK;
}

/* The nodes of the original are gone, and their ids may be used again. */
static enum vs_err forget_nodes(struct store *s, struct txn *txn)
{
	static const enum tier_record records[] = {TIER_ACK,      TIER_HANDOVER,  TIER_KEY,
						   TIER_NEXT_KEY, TIER_RETENTION, TIER_STAMP};
	enum vs_err err = VS_OK;

	for (size_t i = 0; !err && i < sizeof records / sizeof *records; i++) {
		struct key prefix;

		tier_key(&prefix, records[i]);
		err = store_walk(s, NULL, &prefix, &prefix, drop_key, txn);
	}
	return err;
}

static enum vs_err adjust(void *arg, struct store *s)
{
	struct tier_restore *r = arg;
	struct tier_state st;
	struct catalog c;
	struct txn txn;
	enum vs_err err = tier_state_get(s, NULL, &st);

	if (!err && (st.mode != TIER_ACTIVE || st.id != r->id.tier))
		err = VS_ERR_BAD_SNAPSHOT;
	/* A backup from the middle of a rotation names packs with the older key. */
	if (!err)
		err = tier_require_keys(&st, r->config->keys, r->why);
	if (!err)
		err = tier_catalog_get(s, NULL, &c);
	st.address = r->config->address;
	if (!err)
		err = examine(r, s, &st);
	if (err)
		return err;
	/* In the state that it holds, the backup itself is still running. */
	catalog_complete(&c, st.epoch);
	st.missing = r->result.missing_packs;
	txn_init(&txn);
	tier_state_txn(&txn, &st, &st);
	tier_catalog_txn(&txn, &c);
	tier_txn_copy(&txn, &st);
	err = forget_nodes(s, &txn);
	if (!err)
		err = tier_load_txn(s, &txn);
	txn_fini(&txn);
	return err;
}

static enum vs_err import_part(struct tier_restore *r, struct transfer_import *im,
			       const struct manifest_part *part)
{
	struct blob content = {NULL, 0};
	enum vs_err err = repository_get_part(&r->repository, r->id.tier, part, &content);

	if (!err)
		err = transfer_import_part(im, bytes_of(content.p, content.len));
	free(content.p);
	return err;
}

enum vs_err tier_restore_run(struct tier_restore *r, const struct transfer_import_config *import,
			     const struct vs_progress *p, struct tier_restore_result *out)
{
	const struct transfer_import_config config = {.env = import->env,
						      .cache_bytes = import->cache_bytes,
						      .cluster_id = import->cluster_id,
						      .adjust = adjust,
						      .tier_arg = r};
	struct transfer_import_result imported;
	struct transfer_import *im = NULL;
	enum vs_err err = transfer_import_open(&config, &im);

	r->progress = r->repository.progress = p;
	for (size_t i = 0; !err && i < r->manifest.count; i++)
		err = p->step(p->arg, i, r->manifest.count)
			      ? import_part(r, im, &r->manifest.part[i])
			      : VS_ERR_INTR;
	err = explain(r, err);
	if (!err)
		err = transfer_import_finish(im, &imported);
	transfer_import_close(im);
	if (err)
		return err;
	r->result.head = imported.head;
	*out = r->result;
	return VS_OK;
}

enum vs_err tier_restore_settle(struct tier *t)
{
	struct tier_state st;
	enum vs_err err = tier_state_get(t->store, NULL, &st);

	if (!err)
		err = tier_address_save(t, &st);
	return err ? err : tier_check_stamp(t, &st);
}
