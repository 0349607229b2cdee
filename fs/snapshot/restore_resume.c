/* Finishing the restores that were interrupted, and removing what they have left. */
#include "fs/ops/ops.h"
#include "fs/snapshot/restore_int.h"

#include <stdio.h>

/* Its holder renews the mark with each transaction.  A wrong guess only moves the work here. */
#define STALLED_NS (10ull * 1000000000u)

/* stored: the record, which must be as it was read. */
static enum vs_err take_over(struct restore *r, const struct key_pair *stored,
			     const struct staging_mark *mark)
{
	struct staging *g = &r->staging;
	struct object_raw raw;
	struct object top;
	struct key k;
	enum vs_err err = object_get(g->live, g->top, &raw, &top);

	if (!err)
		err = restore_seal_replaced(r->fs, g->top, &top, r->progress);
	if (err)
		return err;
	staging_txn_take_over(g, &g->txn, mark);
	txn_if_value(&g->txn, &stored->key, pair_value(stored));
	/* What is replaced from now on goes to another directory of /.recovered. */
	key_u64(&k, KEY_OBJECT, g->top);
	txn_add(&g->txn, &k, OBJECT_OFF_RDEV, (int64_t)(0 - top.rdev));
	g->txn.use_reserve = true;
	err = keyspace_propose(g->live, &g->txn, &(struct txn_result){0});
	txn_reset(&g->txn);
	return err;
}

static enum vs_err resume_if_abandoned(struct fs *fs, const struct restore_record *record,
				       const struct key_pair *stored,
				       const struct vs_progress *progress)
{
	struct restore r = {.fs = fs,
			    .progress = progress,
			    .copies_all = true,
			    .is_resumed = true,
			    .has_no_caller = true,
			    .staging = {.live = fs->keys,
					.session = fs->session,
					.volume = record->volume,
					.top = record->top,
					.copies = record->copies,
					.progress = progress},
			    .result.partial = true,
			    .dir = record->dir,
			    .above = record->above,
			    .rest = record->rest,
			    .lacks_settings = record->lacks_settings,
			    .is_recorded = true};
	struct bytes rest = record->rest;
	struct staging_mark mark;
	enum vs_err err = staging_get(fs->keys, record->top, &mark);

	if (!err && !record->snapshot)
		err = object_get(fs->keys, record->dir, &(struct object_raw){0},
				 &(struct object){0});
	/* Its volume or its directory has been removed since. */
	if (err == VS_ERR_NOENT)
		return restore_record_cancel(fs->keys, record->top);
	if (err || restore_is_in_use(fs, &mark, STALLED_NS))
		return err;
	r.name = object_path_next(&rest);
	txn_init(&r.staging.txn);
	err = take_over(&r, stored, &mark);
	if (!err)
		err = record->snapshot ? restore_resume_whole(fs, &r.staging, record, progress)
				       : restore_finish(&r, VS_OK);
	staging_fini(&r.staging);
	return err == VS_ERR_COND ? VS_OK : err;
}

/* Of the wholes, or of the others.  One that fails does not hold up the rest. */
static enum vs_err resume_all(struct fs *fs, bool wholes, const struct vs_progress *progress)
{
	struct restore_record record = {.top = 0};
	struct key_pair stored;
	enum vs_err err, failure = VS_OK;

	while (!(err = restore_record_next(fs->keys, record.top, &stored, &record)))
		if ((record.snapshot != 0) == wholes &&
		    (err = resume_if_abandoned(fs, &record, &stored, progress)))
			failure = err;
	return err == VS_ERR_END ? failure : err;
}

enum vs_err vfs_restore_sweep(struct fs *fs, const struct vs_progress *progress)
{
	enum vs_err failure = resume_all(fs, false, progress), err;

	/* A whole goes on only after its part. */
	if (!failure)
		failure = resume_all(fs, true, progress);
	err = restore_discard_abandoned(fs, progress);
	return failure ? failure : err;
}

enum vs_err vfs_restore_find_unfinished(struct fs *fs, uint64_t snapshot, char *path, size_t cap)
{
	struct restore_record record = {.top = 0};
	struct key_pair stored;
	struct bytes whole;
	enum vs_err err;

	do
		err = restore_record_next(fs->keys, record.top, &stored, &record);
	while (!err && snapshot && record.snapshot != snapshot);
	if (err)
		return err == VS_ERR_END ? VS_ERR_NOENT : err;
	whole = restore_record_path(&record);
	while (bytes_starts(whole, bytes_text("/")))
		whole = bytes_of((const char *)whole.p + 1, whole.len - 1);
	snprintf(path, cap, "/%.*s", (int)whole.len, (const char *)whole.p);
	return VS_OK;
}
