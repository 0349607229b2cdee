/* Dividing a state into the parts of a scheduled backup. */
#include "engine/base/assert.h"
#include "engine/repository/backup_writer.h"
#include "engine/repository/stored_backup.h"
#include "engine/transfer/range_plan.h"
#include "engine/transfer/transfer.h"

#include <stdlib.h>

/* Of the shared parts; else a damaged one would spoil all later backups. */
#define READ_EVERY 128u
#define TOUCHED_MAX 32u /* of them, since a listing does not show every refusal */

_Static_assert(RANGE_DATA_BYTES <= TRANSFER_PART_FULL, "the frames of a range fit one part");

struct writing {
	struct backup_writer writer;
	struct stored_backup_job *job;
	struct stored_backup base; /* its index is empty if there is none */
	struct ranges index;
	struct transfer_export *export;
	uint8_t *buf; /* TRANSFER_PART_MAX bytes */
};

/* Without a readable backup, or after a change of the key, everything is written. */
static enum vs_err load_base(struct writing *w)
{
	struct repository *r = w->writer.repository;
	const struct inventory *v = &r->inventory;
	const struct manifest *base = &w->base.manifest;
	enum vs_err err = v->backup_count
				  ? stored_backup_open(r, &v->backup[v->backup_count - 1], &w->base)
				  : VS_ERR_NOENT;

	if (err || base->key_id != w->job->key_id) {
		stored_backup_fini(&w->base);
		return repository_is_unusable(err) || err == VS_ERR_TIER_REFUSED ? VS_OK : err;
	}
	err = backup_writer_build_on(&w->writer, base, w->job->reads_base ? 1 : READ_EVERY,
				     base->count / TOUCHED_MAX + 1);
	for (size_t i = 0; !err && i < w->base.index.count; i++) {
		const struct range range = ranges_get(&w->base.index, i);

		for (size_t n = 0; n < stored_backup_parts_of(&range); n++)
			if (!backup_writer_find(&w->writer, &base->part[w->base.first_part[i] + n]))
				ranges_add_flags(&w->base.index, i, RANGE_LACKING);
	}
	return err;
}

/* A kept range shares all parts with the base, and a thinned one the last, which has the data. */
static enum vs_err share_parts(struct writing *w, const struct range *r)
{
	const size_t i = ranges_find(&w->base.index, r->start);
	const struct range old = ranges_get(&w->base.index, i);
	const size_t count = stored_backup_parts_of(&old);
	enum vs_err err = VS_OK;

	vs_assert(count && !bytes_cmp(old.start, r->start) && !bytes_cmp(old.end, r->end));
	for (size_t n = r->flags & RANGE_KEPT ? 0 : count - 1; !err && n < count; n++)
		err = manifest_add(
			&w->writer.manifest,
			backup_writer_find(&w->writer,
					   &w->base.manifest.part[w->base.first_part[i] + n]));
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
			err = backup_writer_put(&w->writer, w->writer.manifest.count,
						bytes_of(w->buf, len));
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
		err = backup_writer_put(&w->writer, off / TRANSFER_PART_FULL,
					bytes_of(w->buf, skip + len));
	}
	return err;
}

/* The index is written last, because it marks the ranges that lack data. */
static enum vs_err add_parts(struct writing *w)
{
	enum vs_err err = VS_OK;

	for (size_t off = 0; !err && off < w->index.len; off += TRANSFER_PART_FULL)
		err = manifest_add(&w->writer.manifest, &(struct manifest_part){.nonce = 0});
	for (size_t i = 0; !err && i < w->index.count; i++)
		err = add_range(w, i);
	return backup_writer_flush(&w->writer, err ? err : add_index(w));
}

/* The place may have lost objects meanwhile.  The first listing stays: only that may be deleted. */
static enum vs_err check_parts(const struct backup_writer *w)
{
	struct repository now = *w->repository;
	enum vs_err err;

	now.inventory = (struct inventory){.tier = 0};
	err = repository_list_parts(&now, w->id.tier);
	for (size_t i = 0; !err && i < w->manifest.count; i++)
		if (!repository_has_part(&now, &w->manifest.part[i]))
			err = repository_get_part(&now, w->id.tier, &w->manifest.part[i], NULL);
	memcpy(w->repository->why, now.why, sizeof now.why);
	inventory_fini(&now.inventory);
	return err;
}

static void count_lost(void *job, const struct store_chunk *c, enum vs_err err)
{
	(void)c;
	(void)err;
	((struct stored_backup_job *)job)->lost_chunks++;
}

enum vs_err stored_backup_write(struct repository *r, struct stored_backup_job *job)
{
	struct writing w = {.writer = {r, job->id, job->salt, .manifest.key_id = job->key_id},
			    .job = job,
			    .buf = malloc(TRANSFER_PART_MAX)};
	const struct range_plan plan = {job->store, job->pin, &w.base.index, 0, r->progress};
	const struct transfer_export_config config = {.features = FRAME_FEATURES,
						      .ranges = &w.index,
						      .lost = count_lost,
						      .arg = job};
	enum vs_err err = w.buf ? load_base(&w) : VS_ERR_NOMEM;

	vs_assert(r->progress && job->id.tier && job->id.tier == r->inventory.tier);
	if (!err)
		err = range_plan_make(&plan, &w.index);
	if (!err)
		err = transfer_export_open(job->store, job->pin, &config, &w.export);
	if (!err)
		err = add_parts(&w);
	if (!err)
		err = check_parts(&w.writer);
	if (!err)
		err = backup_writer_finish(&w.writer, &job->listed);
	job->written_bytes = w.writer.written_bytes;
	transfer_export_close(w.export);
	backup_writer_fini(&w.writer);
	ranges_fini(&w.index);
	stored_backup_fini(&w.base);
	free(w.buf);
	return err;
}
