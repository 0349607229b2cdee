/*
 * Importing a backup into a new tier.  Chunks come in the order of their ids, so they fill packs as
 * the uploader would.  The records go straight into the store that is being built.
 */
#include "engine/tier/pack/pack_trailer.h"
#include "engine/tier/tier_int.h"
#include "engine/tier/tier_restore.h"

#include <stdlib.h>

#define PARALLEL 4u

struct slot {
	struct tier *t;
	const struct pack_encoding *how;
	struct pack pack; /* no chunks: the slot is free */
	bool sending;
	pthread_t thread;
	enum vs_err err;
	uint8_t data[PACK_BYTES];
};

struct tier_import {
	const struct tier_config *config;
	char *why;
	struct tier *t; /* NULL until there is a store */
	struct tier_state st;
	struct pack_encoding how;
	bool complete;
	uint32_t filling;
	struct slot slot[PARALLEL];
};

/* Load txn and the state into the store, and free txn. */
static enum vs_err save(struct tier_import *im, struct store *s, struct txn *txn)
{
	enum vs_err err;

	tier_state_txn(txn, &im->st, &im->st);
	err = tier_load_txn(s, txn);
	txn_fini(txn);
	return err;
}

static enum vs_err attach(struct tier_import *im, struct store *s)
{
	struct txn txn;
	enum vs_err err;

	if (im->t)
		return VS_OK;
	err = tier_open(s, im->config, NULL, &im->t);
	if (err)
		return err;
	im->st = tier_new_state(im->t);
	im->st.epoch = 1;
	im->how = (struct pack_encoding){im->st.id, true, im->config->keys, im->st.key[0].id};
	txn_init(&txn);
	return save(im, s, &txn);
}

static void *send_pack(void *arg)
{
	struct slot *slot = arg;
	uint8_t *object = malloc(slot->pack.bytes + PACK_OVERHEAD_MAX);
	char name[PACK_NAME_MAX];
	size_t len = 0;

	pack_name(slot->how->tier, &slot->pack.id, name);
	slot->err = object ? pack_encode(slot->how, &slot->pack, slot->data, object, &len)
			   : VS_ERR_NOMEM;
	if (!slot->err)
		slot->err = bucket_put(slot->t, name, bytes_of(object, len));
	free(object);
	return NULL;
}

static enum vs_err await_slot(struct slot *slot)
{
	if (slot->sending)
		pthread_join(slot->thread, NULL);
	slot->sending = false;
	return slot->err;
}

/* Send the pack that was being filled, and record the oldest one to get its slot. */
static enum vs_err advance(struct tier_import *im)
{
	struct slot *slot = &im->slot[im->filling];
	struct txn txn;
	enum vs_err err;

	if (slot->pack.count) {
		slot->t = im->t;
		slot->how = &im->how;
		slot->pack.id =
			(struct pack_id){im->st.epoch, tier_random(im->t), slot->pack.entry[0].id};
		slot->sending = !pthread_create(&slot->thread, NULL, send_pack, slot);
		if (!slot->sending)
			return VS_ERR_NOMEM;
	}
	im->filling = (im->filling + 1) % PARALLEL;
	slot = &im->slot[im->filling];
	err = await_slot(slot);
	if (err || !slot->pack.count)
		return err;
	txn_init(&txn);
	pack_txn_add(&txn, &slot->pack, &im->st);
	tier_number_put(&txn, TIER_NEWEST, 0, im->st.epoch);
	im->st.next = pack_end(&slot->pack);
	slot->pack.count = slot->pack.bytes = 0;
	return save(im, im->t->store, &txn);
}

static enum vs_err explain(struct tier_import *im, enum vs_err err)
{
	if (err && im->t)
		(void)bucket_failing(im->t, im->why);
	return err;
}

static enum vs_err offload(void *arg, struct store *s, const struct store_chunk *c,
			   const void *data)
{
	struct tier_import *im = arg;
	struct slot *slot = &im->slot[im->filling];
	enum vs_err err = attach(im, s);

	if (!err && slot->pack.count &&
	    (slot->pack.count == PACK_CHUNKS ||
	     slot->pack.bytes + c->len > im->t->config.pack_bytes))
		err = advance(im);
	if (err)
		return explain(im, err);
	slot = &im->slot[im->filling];
	memcpy(slot->data + slot->pack.bytes, data, c->len);
	slot->pack.entry[slot->pack.count++] = (struct pack_entry){{c->index, c->data_off}, c->len};
	slot->pack.bytes += c->len;
	return VS_OK;
}

/* As after any uploads, a marker of a later epoch identifies the bucket (E45). */
static enum vs_err adjust(void *arg, struct store *s)
{
	struct tier_import *im = arg;
	enum vs_err err = attach(im, s);
	uint64_t marker;
	struct txn txn;

	for (uint32_t i = 0; !err && i < PARALLEL; i++)
		err = advance(im);
	if (err)
		return explain(im, err);
	marker = tier_random(im->t);
	txn_init(&txn);
	tier_number_put(&txn, TIER_MARKER, marker, ++im->st.epoch);
	if (im->config->grace_s)
		tier_number_put(&txn, TIER_GRACE, 0, im->config->grace_s);
	err = save(im, s, &txn);
	if (!err)
		err = tier_put_marker(im->t, &im->st, marker);
	im->complete = !err;
	return explain(im, err);
}

enum vs_err tier_import_open(const struct tier_config *config, char *why,
			     struct transfer_import_config *import, struct tier_import **out)
{
	struct tier_import *im = calloc(1, sizeof *im);

	if (!im)
		return VS_ERR_NOMEM;
	im->config = config;
	im->why = why;
	import->offload = offload;
	import->adjust = adjust;
	import->tier_arg = im;
	*out = im;
	return VS_OK;
}

struct removal {
	struct tier *t;
	enum vs_err err;
};

static void remove_pack(void *arg, const char *name, uint64_t len)
{
	struct removal *r = arg;

	(void)len;
	if (!r->err)
		r->err = bucket_remove(r->t, name);
}

/* The folder has a new random name, so all that it holds is this import's. */
static enum vs_err remove_packs(struct tier *t)
{
	struct removal r = {t, VS_OK};
	struct objstore_listing listing = {.each = remove_pack, .arg = &r};
	enum vs_err err;

	do
		err = bucket_list(t, "packs", &listing);
	while (!err && !r.err && *listing.token);
	return err ? err : r.err;
}

uint64_t tier_import_close(struct tier_import *im)
{
	uint64_t left = 0;

	if (!im)
		return 0;
	for (uint32_t i = 0; i < PARALLEL; i++)
		(void)await_slot(&im->slot[i]);
	if (im->t && !im->complete && remove_packs(im->t))
		left = im->st.id;
	if (im->t)
		tier_close(im->t);
	free(im);
	return left;
}
