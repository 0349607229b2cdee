/*
 * Adding a backup to a repository, and deleting those that have expired.  Every object gets a new
 * random name, so an interruption harms no earlier backup.
 */
#include "engine/repository/repository_int.h"

#include "engine/base/assert.h"
#include "engine/repository/series.h"
#include "engine/transfer/range_plan.h"
#include "engine/transfer/transfer.h"

#include <openssl/rand.h>
#include <stdlib.h>

/* Backups until each shared part has been read back; else a damaged one would spoil them all. */
#define VERIFY_EVERY 128u

_Static_assert(RANGE_DATA_BYTES <= TRANSFER_PART_FULL, "the frames of a range fit one part");

struct writing {
	struct repository *r;
	struct repository_job *job;
	struct stored_backup base; /* its index is empty if there is none */
	struct ranges index;
	struct transfer_export *export;
	struct manifest range_parts, manifest;
	uint8_t *buf; /* TRANSFER_PART_MAX bytes */
};

/* --- the base --- */

static bool is_unreadable(enum vs_err err)
{
	return err == VS_ERR_BAD_SNAPSHOT || err == VS_ERR_NO_KEY || err == VS_ERR_NEWER_FORMAT;
}

/* VS_ERR_BAD_SNAPSHOT if the part must not be used again. */
static enum vs_err check_shared(const struct writing *w, const struct manifest_part *part)
{
	const struct listed_part *listed = inventory_part(&w->r->inventory, part->nonce);
	const struct vs_progress *p = w->r->progress;
	struct blob content = {NULL, 0};
	enum vs_err err;

	if (!listed || listed->object_len != part->object_len)
		return VS_ERR_BAD_SNAPSHOT;
	if (part->nonce % VERIFY_EVERY != w->job->id.number % VERIFY_EVERY)
		return VS_OK;
	err = p->step(p->arg, 0, 0) ? repository_get_part(w->r, w->job->id.tier, part, &content)
				    : VS_ERR_INTR;
	free(content.p);
	return err;
}

static enum vs_err mark_lacking(struct writing *w, size_t i)
{
	const struct range r = ranges_get(&w->base.index, i);
	enum vs_err err = VS_OK;

	for (size_t n = 0; !err && n < repository_parts_of(&r); n++)
		err = check_shared(w, &w->base.manifest.part[w->base.first_part[i] + n]);
	if (!is_unreadable(err))
		return err;
	ranges_add_flags(&w->base.index, i, RANGE_LACKING);
	return VS_OK;
}

/* The series before a new one may be that of the store from which this one was copied. */
static enum vs_err require_plain_place(const struct writing *w)
{
	struct manifest m = {.part = NULL};
	const enum vs_err err = repository_get_manifest(w->r, &w->r->newest, &m);
	const bool is_encrypted = err == VS_ERR_NO_KEY || m.key_id;

	manifest_fini(&m);
	return is_encrypted ? VS_ERR_NO_KEY : is_unreadable(err) ? VS_OK : err;
}

/* Without a readable backup, or after a change of the key, everything is written. */
static enum vs_err load_base(struct writing *w)
{
	const struct inventory *v = &w->r->inventory;
	enum vs_err err =
		v->backup_count
			? stored_backup_open(w->r, &v->backup[v->backup_count - 1], &w->base)
			: VS_OK;

	if (w->r->newest.object_len && !w->job->key_id && !w->job->is_plain)
		return require_plain_place(w);
	if (err || w->base.manifest.key_id != w->job->key_id) {
		const bool was_encrypted = err == VS_ERR_NO_KEY || w->base.manifest.key_id;

		stored_backup_fini(&w->base);
		if (was_encrypted && !w->job->key_id && !w->job->is_plain)
			return VS_ERR_NO_KEY;
		return is_unreadable(err) ? VS_OK : err;
	}
	for (size_t i = 0; !err && i < w->base.index.count; i++)
		err = mark_lacking(w, i);
	return err;
}

/* --- writing --- */

static enum vs_err put_object(struct writing *w, const char *name, struct blob object)
{
	const struct vs_progress *p = w->r->progress;
	const enum vs_err err = p->step(p->arg, w->job->written_bytes, 0)
					? repository_put(w->r, name, bytes_of(object.p, object.len))
					: VS_ERR_INTR;

	w->job->written_bytes += object.len;
	free(object.p);
	return err;
}

static enum vs_err add_part(struct writing *w, struct manifest *m, size_t len)
{
	const struct bytes content = bytes_of(w->buf, len);
	struct manifest_part part;
	char name[MANIFEST_NAME_MAX];
	struct blob object;
	enum vs_err err = RAND_bytes((uint8_t *)&part.nonce, sizeof part.nonce) == 1
				  ? manifest_digest(content, part.digest)
				  : VS_ERR_NOMEM;

	if (err)
		return err;
	manifest_part_name(w->job->id.tier, part.nonce, name);
	err = envelope_seal(w->r->keys, w->job->key_id, name, content, &object);
	if (err)
		return err;
	part.object_len = (uint32_t)object.len;
	err = put_object(w, name, object);
	return err ? err : manifest_add(m, &part);
}

/* A kept range shares all parts with the base, and a thinned one the last, which has the data. */
static enum vs_err share_parts(struct writing *w, const struct range *r)
{
	const size_t i = ranges_find(&w->base.index, r->start);
	const struct range old = ranges_get(&w->base.index, i);
	const size_t count = repository_parts_of(&old);
	enum vs_err err = VS_OK;

	vs_assert(count && !bytes_cmp(old.start, r->start) && !bytes_cmp(old.end, r->end));
	for (size_t n = r->flags & RANGE_KEPT ? 0 : count - 1; !err && n < count; n++)
		err = manifest_add(&w->range_parts,
				   &w->base.manifest.part[w->base.first_part[i] + n]);
	return err;
}

static enum vs_err add_range(struct writing *w, size_t i)
{
	const struct range r = ranges_get(&w->index, i);
	const uint64_t lost_before = w->job->lost_chunks;
	enum vs_err err = VS_OK;
	size_t len;

	if (range_is_written(&r)) {
		err = transfer_export_range(w->export, i, w->buf, &len);
		if (!err)
			err = add_part(w, &w->range_parts, len);
	}
	if (w->job->lost_chunks > lost_before)
		ranges_add_flags(&w->index, i, RANGE_LACKING);
	return !err && r.size_kib && r.flags & (RANGE_KEPT | RANGE_THINNED) ? share_parts(w, &r)
									    : err;
}

static enum vs_err add_index(struct writing *w)
{
	struct frame_head head = *transfer_export_head(w->export);
	enum vs_err err = transfer_uncount_tier(w->job->store, w->job->pin, &head.counters);
	size_t skip = FRAME_HEAD_LEN;

	frame_head_encode(&head, w->buf);
	for (size_t off = 0, len; !err && off < w->index.len; off += len, skip = 0) {
		len = w->index.len - off < TRANSFER_PART_FULL ? w->index.len - off
							      : TRANSFER_PART_FULL;
		memcpy(w->buf + skip, w->index.buf + off, len);
		err = add_part(w, &w->manifest, skip + len);
	}
	return err;
}

static enum vs_err add_manifest(struct writing *w)
{
	char name[MANIFEST_NAME_MAX];
	struct blob object;
	enum vs_err err = add_index(w);

	for (size_t i = 0; !err && i < w->range_parts.count; i++)
		err = manifest_add(&w->manifest, &w->range_parts.part[i]);
	manifest_name(&w->job->id, name);
	if (!err)
		err = manifest_seal(&w->manifest, w->r->keys, name, &object);
	if (err)
		return err;
	w->job->listed = (struct listed_backup){w->job->id, (uint32_t)object.len};
	return put_object(w, name, object);
}

static void count_lost(void *job, const struct store_chunk *c, enum vs_err err)
{
	(void)c;
	(void)err;
	((struct repository_job *)job)->lost_chunks++;
}

enum vs_err repository_write(struct repository *r, struct repository_job *job)
{
	struct writing w = {.r = r,
			    .job = job,
			    .manifest.key_id = job->key_id,
			    .buf = malloc(TRANSFER_PART_MAX)};
	const struct range_plan plan = {job->store, job->pin, &w.base.index, 0, r->progress};
	const struct transfer_export_config config = {.features = FRAME_FEATURES,
						      .ranges = &w.index,
						      .lost = count_lost,
						      .arg = job};
	enum vs_err err = w.buf ? load_base(&w) : VS_ERR_NOMEM;

	vs_assert(job->id.tier && job->id.tier == r->inventory.tier);
	if (!err)
		err = range_plan_make(&plan, &w.index);
	if (!err)
		err = transfer_export_open(job->store, job->pin, &config, &w.export);
	for (size_t i = 0; !err && i < w.index.count; i++)
		err = add_range(&w, i);
	if (!err)
		err = add_manifest(&w);
	transfer_export_close(w.export);
	manifest_fini(&w.manifest);
	manifest_fini(&w.range_parts);
	ranges_fini(&w.index);
	stored_backup_fini(&w.base);
	free(w.buf);
	return err;
}

/* --- deleting --- */

static enum vs_err remove_object(struct repository *r, const char *name)
{
	return r->progress->step(r->progress->arg, 0, 0) ? repository_remove(r, name) : VS_ERR_INTR;
}

static enum vs_err mark_used(struct repository *r, const struct listed_backup *b)
{
	struct manifest m = {.part = NULL};
	const enum vs_err err = r->progress->step(r->progress->arg, 0, 0)
					? repository_get_manifest(r, b, &m)
					: VS_ERR_INTR;

	for (size_t i = 0; !err && i < m.count; i++) {
		struct listed_part *part = inventory_part(&r->inventory, m.part[i].nonce);

		if (part)
			part->used = true;
	}
	manifest_fini(&m);
	return err;
}

/* While a kept manifest cannot be read, as without an older key, any part may be one of its own. */
static enum vs_err remove_unused_parts(struct repository *r, const struct listed_backup *kept,
				       size_t count)
{
	struct inventory *v = &r->inventory;
	enum vs_err err = VS_OK;

	for (size_t i = 0; i < v->part_count; i++)
		v->part[i].used = false;
	for (size_t i = 0; !err && i < count; i++)
		err = mark_used(r, &kept[i]);
	if (err)
		return is_unreadable(err) ? VS_OK : err;
	for (size_t i = 0; !err && i < v->part_count; i++) {
		char name[MANIFEST_NAME_MAX];

		manifest_part_name(v->tier, v->part[i].nonce, name);
		if (!v->part[i].used)
			err = remove_object(r, name);
	}
	return err;
}

/* Each jump of the clock makes a backup due, so the counts alone would expire others early. */
static void keep_young(struct keyspace *ks, const struct backup_schedule *s,
		       const struct listed_backup *backups, size_t count, bool *is_kept)
{
	for (size_t i = 0; i < count; i++) {
		const uint64_t lifetime_s = backup_schedule_lifetime_s(s, backups, i);

		is_kept[i] |= lifetime_s && !series_has_expired(ks, &backups[i].id, lifetime_s);
	}
}

enum vs_err repository_prune(struct repository *r, const struct backup_schedule *s,
			     const struct repository_job *job)
{
	const struct inventory *v = &r->inventory;
	const size_t count = v->backup_count + 1;
	struct listed_backup *all;
	size_t kept = 0;
	enum vs_err err;
	bool *is_kept;

	vs_assert(v->tier);
	if (!job)
		return remove_unused_parts(r, v->backup, v->backup_count);
	all = calloc(count, sizeof *all);
	is_kept = malloc(count * sizeof *is_kept);
	err = all && is_kept ? VS_OK : VS_ERR_NOMEM;
	for (size_t i = 0; !err && i < count; i++)
		all[i] = i < v->backup_count ? v->backup[i] : job->listed;
	if (!err) {
		backup_schedule_retain(s, all, count, is_kept);
		keep_young(store_keyspace(job->store), s, all, count, is_kept);
	}
	for (size_t i = 0; !err && i < count; i++) {
		char name[MANIFEST_NAME_MAX];

		manifest_name(&all[i].id, name);
		if (is_kept[i])
			all[kept++] = all[i];
		else
			err = remove_object(r, name);
	}
	if (!err && kept < count)
		err = remove_unused_parts(r, all, kept);
	free(all);
	free(is_kept);
	return err;
}
