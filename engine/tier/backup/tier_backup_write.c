/*
 * Writing one metadata backup: enter it in the catalog, pin the state, upload the parts that the
 * newest backup lacks, upload the manifest, and mark it complete.  Every object has a new random
 * name, so an interruption harms no earlier backup.
 */
#include "engine/tier/tier_backup_int.h"
#include "engine/tier/tier_deferred_int.h"
#include "engine/transfer/transfer.h"

#include <inttypes.h>
#include <stdlib.h>

#define VERIFY_EVERY 24u        /* backups, until each shared part has been read back */
#define SMALL_BYTES (16u << 20) /* of parts, which each backup reads back in full */

struct backup {
	struct tier *t;
	struct backup_id id;
	struct inventory inventory;
	struct manifest base; /* sorted by digest */
	struct manifest manifest;
	uint64_t lost;     /* damaged chunks */
	bool is_partial;   /* it omits the deferred chunks */
	bool verifies_all; /* shared parts */
};

static int by_digest(const void *a, const void *b)
{
	return memcmp(((const struct manifest_part *)a)->digest,
		      ((const struct manifest_part *)b)->digest, MANIFEST_DIGEST_LEN);
}

/* Whether the base is small, or a backup after it was asked for. */
static bool is_worth_verifying(const struct backup *b, const struct catalog_entry *base)
{
	uint64_t requested, bytes = 0;

	for (size_t i = 0; i < b->base.count; i++)
		bytes += b->base.part[i].object_len;
	return bytes <= SMALL_BYTES ||
	       (!tier_number_get(b->t->store, TIER_REQUEST, REQUEST_BACKUP, &requested) &&
		requested > base->number);
}

/* Without a usable base, or after a change of the key, all parts are uploaded. */
static enum vs_err load_base(struct backup *b, const struct catalog *c)
{
	const struct catalog_entry *newest = catalog_newest(c, BACKUP_COMPLETE);
	enum vs_err err =
		newest ? tier_manifest_get(b->t, &b->inventory, newest, &b->base) : VS_ERR_NOENT;

	if (err || b->base.key_id != b->manifest.key_id)
		manifest_fini(&b->base);
	else
		qsort(b->base.part, b->base.count, sizeof *b->base.part, by_digest);
	b->verifies_all = newest && is_worth_verifying(b, newest);
	return tier_manifest_is_unusable(err) || err == VS_ERR_TIER_REFUSED ? VS_OK : err;
}

/*
 * A listing also shows objects that are archived, so read from each part.  Read all of it at least
 * now and then, or a damaged part that never changes would spoil every later backup.
 */
static enum vs_err check_shared(const struct backup *b, const struct manifest_part *part)
{
	char name[MANIFEST_NAME_MAX];
	uint8_t byte;

	if (b->verifies_all || part->nonce % VERIFY_EVERY == b->id.number % VERIFY_EVERY)
		return tier_part_verify(b->t, b->id.tier, part);
	manifest_part_name(b->id.tier, part->nonce, name);
	return bucket_get_object(b->t, name, 0, &byte, 1);
}

/* The part with the same content, if the bucket still returns it. */
static const struct manifest_part *find_in_base(const struct backup *b,
						const struct manifest_part *part)
{
	const struct manifest_part *old =
		b->base.count ? bsearch(part, b->base.part, b->base.count, sizeof *part, by_digest)
			      : NULL;
	const struct listed_part *listed = old ? inventory_part(&b->inventory, old->nonce) : NULL;

	if (!listed || listed->object_len != old->object_len)
		return NULL;
	return check_shared(b, old) ? NULL : old;
}

/* Older backups expire in favour of this one, so the server's receipt is not enough. */
static enum vs_err put_and_compare(struct tier *t, const char *name, struct blob object)
{
	uint8_t *copy = malloc(object.len);
	enum vs_err err = copy ? bucket_put(t, name, bytes_of(object.p, object.len)) : VS_ERR_NOMEM;

	if (!err)
		err = bucket_get_object(t, name, 0, copy, (uint32_t)object.len);
	if (!err && memcmp(copy, object.p, object.len) != 0)
		err = VS_ERR_BAD_SNAPSHOT;
	free(copy);
	return err;
}

static enum vs_err add_part(struct backup *b, struct bytes content)
{
	struct manifest_part part = {.nonce = tier_random(b->t)};
	const struct manifest_part *old;
	char name[MANIFEST_NAME_MAX];
	struct blob object;
	enum vs_err err = manifest_digest(content, part.digest);

	if (err)
		return err;
	old = find_in_base(b, &part);
	if (old)
		return manifest_add(&b->manifest, old);
	manifest_part_name(b->id.tier, part.nonce, name);
	err = envelope_seal(b->t->config.keys, b->manifest.key_id, name, content, &object);
	if (err)
		return err;
	part.object_len = (uint32_t)object.len;
	err = put_and_compare(b->t, name, object);
	free(object.p);
	return err ? err : manifest_add(&b->manifest, &part);
}

static bool is_abandoned(const struct tier *t)
{
	return t->stop || t->read_only || t->store->follows;
}

static void count_lost(void *backup, const struct store_chunk *c, enum vs_err err)
{
	(void)c;
	(void)err;
	((struct backup *)backup)->lost++;
}

static enum vs_err add_parts(struct backup *b, const struct store_pin *pin)
{
	const struct transfer_export_config config = {.features = FRAME_FEATURES,
						      .keep_tier = true,
						      .part_bytes = b->t->config.pack_bytes / 8,
						      .lost = count_lost,
						      .arg = b};
	struct transfer_export *x = NULL;
	uint8_t *buf = malloc(TRANSFER_PART_MAX);
	enum vs_err err = buf ? transfer_export_open(b->t->store, pin, &config, &x) : VS_ERR_NOMEM;

	for (size_t len = 1; !err && len;) {
		const uint64_t began_ms = tier_now_ms();

		err = is_abandoned(b->t) ? VS_ERR_COND : transfer_export_part(x, buf, &len);
		if (!err && len)
			err = add_part(b, bytes_of(buf, len));
		/* The pin keeps segments from being evicted, but only until this loop ends. */
		tier_cache_excuse(b->t, began_ms);
	}
	transfer_export_close(x);
	free(buf);
	return err;
}

/* Read the pinned state of the tier, which must have this backup's entry and key. */
static enum vs_err check_pin(const struct backup *b, const struct store_pin *pin,
			     struct tier_state *st)
{
	const struct catalog_entry *running;
	struct catalog c;
	enum vs_err err = tier_catalog_get(b->t->store, pin, &c);

	if (!err)
		err = tier_state_get(b->t->store, pin, st);
	if (err)
		return err;
	running = catalog_newest(&c, BACKUP_RUNNING);
	return running && running->nonce == b->id.nonce && st->mode == TIER_ACTIVE &&
			       st->id == b->id.tier && st->key[0].id == b->manifest.key_id
		       ? VS_OK
		       : VS_ERR_COND;
}

/* Data that the bucket refuses must not cost all other files their backup. */
static enum vs_err add_parts_without_deferred(struct backup *b, const struct store_pin *pin)
{
	enum vs_err err;

	b->manifest.count = 0;
	b->lost = 0;
	b->is_partial = true;
	b->t->backups.partial = pin;
	err = add_parts(b, pin);
	b->t->backups.partial = NULL;
	if (!err)
		tier_log(b->t, TIER_EVENT_ERROR,
			 "metadata backup %" PRIu64 " lacks the file data that the bucket refuses",
			 b->id.number);
	return err;
}

static enum vs_err upload_state(struct backup *b, struct tier_state *pinned)
{
	struct tier *t = b->t;
	const uint64_t start_ns = store_mono_ns(t->store);
	struct store_pin *pin;
	enum vs_err err;

	t->backups.pins = 1;
	err = store_pin(t->store, true, &pin);
	if (!err) {
		err = check_pin(b, pin, pinned);
		if (!err)
			err = tier_backup_note_grants(t, pin, b->id.number);
		if (!err)
			err = add_parts(b, pin);
		if ((err == VS_ERR_TIER_REFUSED || err == VS_ERR_TIER_DOWN) &&
		    !bucket_was_full(t, start_ns) &&
		    tier_check_deferred(t, (struct chunk_id){0, 0}, pinned->next) ==
			    VS_ERR_TIER_REFUSED)
			err = add_parts_without_deferred(b, pin);
		store_unpin(t->store, pin);
	}
	t->backups.pins = 0;
	return err;
}

static enum vs_err upload_manifest(struct backup *b)
{
	char name[MANIFEST_NAME_MAX];
	struct blob object;
	enum vs_err err;

	manifest_name(&b->id, name);
	err = manifest_seal(&b->manifest, b->t->config.keys, name, &object);
	if (err)
		return err;
	err = put_and_compare(b->t, name, object);
	free(object.p);
	return err;
}

/* The number also exceeds those of a store that this one has taken over from. */
static enum vs_err begin(struct backup *b, struct catalog *c)
{
	const struct inventory *v = &b->inventory;
	uint64_t listed = v->backup_count ? v->backup[v->backup_count - 1].id.number : 0;
	struct catalog next = *c;

	b->id.number = c->next > listed ? c->next : listed + 1;
	b->id.time_s = tier_now_s(b->t);
	b->id.nonce = tier_random(b->t);
	catalog_begin(&next, b->id.number, b->id.time_s, b->id.nonce);
	next.keep_s = tier_backup_keep_s(b->t, c);
	return tier_catalog_change(b->t, c, &next);
}

static enum vs_err run(struct backup *b, struct catalog *c)
{
	struct tier_state pinned = {.epoch = 0};
	struct catalog next = *c;
	enum vs_err recorded, err = load_base(b, c);

	if (!err)
		err = tier_backup_note_key(b->t, b->manifest.key_id, b->id.number);
	if (!err)
		err = upload_state(b, &pinned);
	if (!err && (b->lost || b->is_partial))
		err = tier_backup_note_lack(b->t, b->id.number);
	if (!err)
		err = upload_manifest(b);
	/* The next leader, or the next start, finds the entry and lets it expire. */
	if (err && is_abandoned(b->t))
		return VS_ERR_COND;
	if (err)
		catalog_fail(&next, err);
	else
		catalog_complete(&next, pinned.epoch);
	recorded = tier_catalog_change(b->t, c, &next);
	return err ? err : recorded;
}

enum vs_err tier_backup_write(struct tier *t, const struct tier_state *st, struct catalog *c)
{
	struct backup b = {.t = t, .id.tier = st->id, .inventory.tier = st->id};
	enum vs_err err = tier_write_key(t, st, &b.manifest.key_id);

	if (!err)
		err = tier_inventory(t, &b.inventory);
	if (!err)
		err = begin(&b, c);
	if (!err)
		err = run(&b, c);
	if (!err && b.lost)
		tier_log(t, TIER_EVENT_ERROR,
			 "metadata backup %" PRIu64 " lacks %" PRIu64
			 " chunks that are damaged and in no pack; run 'veristore-admin scrub'",
			 b.id.number, b.lost);
	manifest_fini(&b.manifest);
	manifest_fini(&b.base);
	inventory_fini(&b.inventory);
	return err;
}
