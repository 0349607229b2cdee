/*
 * Writing one metadata backup: enter it in the catalog, pin the state, upload the parts that the
 * newest backup lacks, upload the manifest, and mark it complete.
 */
#include "engine/base/clock.h"
#include "engine/repository/backup_writer.h"
#include "engine/tier/tier_backup_int.h"
#include "engine/tier/tier_deferred_int.h"
#include "engine/transfer/transfer.h"

#include <inttypes.h>
#include <stdlib.h>

#define VERIFY_EVERY 24u        /* backups, until each shared part has been read back */
#define SMALL_BYTES (16u << 20) /* of parts, which each backup reads back in full */

struct backup {
	struct tier *t;
	struct tier_place place;
	struct backup_writer writer;
	uint64_t lost;   /* damaged chunks */
	bool is_partial; /* it omits the deferred chunks */
};

/* Whether the base is small, or a backup after it was asked for. */
static bool is_worth_verifying(struct tier *t, const struct manifest *base, uint64_t number)
{
	uint64_t requested, bytes = 0;

	for (size_t i = 0; i < base->count; i++)
		bytes += base->part[i].object_len;
	return bytes <= SMALL_BYTES ||
	       (!tier_number_get(t->store, TIER_REQUEST, REQUEST_BACKUP, &requested) &&
		requested > number);
}

/* Without a usable base, or after a change of the key, all parts are uploaded. */
static enum vs_err load_base(struct backup *b, const struct catalog *c)
{
	const struct catalog_entry *newest = catalog_newest(c, BACKUP_COMPLETE);
	struct manifest base = {.part = NULL};
	enum vs_err err = newest ? tier_manifest_get(&b->place, newest, &base) : VS_ERR_NOENT;

	if (!err && base.key_id == b->writer.manifest.key_id)
		err = backup_writer_build_on(&b->writer, &base,
					     is_worth_verifying(b->t, &base, newest->number)
						     ? 1
						     : VERIFY_EVERY,
					     1);
	manifest_fini(&base);
	return repository_is_unusable(err) || err == VS_ERR_TIER_REFUSED ? VS_OK : err;
}

static bool is_abandoned(const struct tier *t)
{
	return t->stop || t->read_only || t->store->follows;
}

static bool goes_on(void *tier, uint64_t done, uint64_t total)
{
	(void)done;
	(void)total;
	return !is_abandoned(tier);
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

	b->writer.salt = tier_random(b->t);
	for (size_t len = 1; !err && len;) {
		const uint64_t began_ms = clock_mono_ms();

		err = transfer_export_part(x, buf, &len);
		if (!err && len)
			err = backup_writer_put(&b->writer, b->writer.manifest.count,
						bytes_of(buf, len));
		/* The pin keeps segments from being evicted, but only until this loop ends. */
		tier_cache_excuse(b->t, began_ms);
	}
	transfer_export_close(x);
	free(buf);
	return backup_writer_flush(&b->writer, err);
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
	return running && running->nonce == b->writer.id.nonce && st->mode == TIER_ACTIVE &&
			       st->id == b->writer.id.tier &&
			       st->key[0].id == b->writer.manifest.key_id
		       ? VS_OK
		       : VS_ERR_COND;
}

/* Data that the bucket refuses must not cost all other files their backup. */
static enum vs_err add_parts_without_deferred(struct backup *b, const struct store_pin *pin)
{
	enum vs_err err;

	b->writer.manifest.count = 0;
	b->lost = 0;
	b->is_partial = true;
	b->t->backups.partial = pin;
	err = add_parts(b, pin);
	b->t->backups.partial = NULL;
	if (!err)
		tier_log(b->t, TIER_EVENT_ERROR,
			 "metadata backup %" PRIu64 " lacks the file data that the bucket refuses",
			 b->writer.id.number);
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
			err = tier_backup_note_grants(t, pin, b->writer.id.number);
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

/* The number also exceeds those of a store that this one has taken over from. */
static enum vs_err begin(struct backup *b, struct catalog *c)
{
	const struct inventory *v = &b->place.r.inventory;
	uint64_t listed = v->backup_count ? v->backup[v->backup_count - 1].id.number : 0;
	struct catalog next = *c;

	b->writer.id.number = c->next > listed ? c->next : listed + 1;
	b->writer.id.time_s = tier_now_s(b->t);
	b->writer.id.nonce = tier_random(b->t);
	catalog_begin(&next, b->writer.id.number, b->writer.id.time_s, b->writer.id.nonce);
	next.keep_s = tier_backup_keep_s(b->t, c);
	return tier_catalog_change(b->t, c, &next);
}

static enum vs_err run(struct backup *b, struct catalog *c)
{
	struct tier_state pinned = {.epoch = 0};
	struct catalog next = *c;
	enum vs_err recorded, err = load_base(b, c);

	if (!err)
		err = tier_backup_note_key(b->t, b->writer.manifest.key_id, b->writer.id.number);
	if (!err)
		err = upload_state(b, &pinned);
	if (!err && (b->lost || b->is_partial))
		err = tier_backup_note_lack(b->t, b->writer.id.number);
	if (!err)
		err = backup_writer_finish(&b->writer, &(struct listed_backup){.object_len = 0});
	/* The next leader, or the next start, finds the entry and lets it expire. */
	if (err == VS_ERR_INTR || (err && is_abandoned(b->t)))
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
	const struct vs_progress progress = {goes_on, t};
	/* Older backups expire in favour of this one, so the server's receipt is not enough. */
	struct backup b = {.t = t, .writer = {&b.place.r, .id.tier = st->id, .compares = true}};
	enum vs_err err = tier_write_key(t, st, &b.writer.manifest.key_id);

	if (!err)
		err = tier_place_list(t, st->id, &b.place);
	b.place.r.progress = &progress;
	/* Waiting does not help with data that the bucket is known to fail on. */
	if (!tier_check_deferred(t, (struct chunk_id){0, 0}, st->next))
		b.place.r.retry_for_ms = t->config.timeout_ms;
	if (!err)
		err = begin(&b, c);
	if (!err)
		err = run(&b, c);
	if (!err && b.lost)
		tier_log(t, TIER_EVENT_ERROR,
			 "metadata backup %" PRIu64 " lacks %" PRIu64
			 " chunks that are damaged and in no pack; run 'veristore-admin scrub'",
			 b.writer.id.number, b.lost);
	backup_writer_fini(&b.writer);
	repository_fini(&b.place.r);
	return err;
}
