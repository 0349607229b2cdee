/* Finishing the restores that were interrupted, and removing what they have left. */
#include "fs/ops/ops.h"
#include "fs/snapshot/restore_int.h"

#include <stdio.h>
#include <stdlib.h>

/* Its holder renews the mark with each transaction.  A wrong guess only moves the work here. */
#define STALLED_NS (10ull * 1000000000u)

struct resumption {
	struct restore r;
	struct key_pair stored;
	struct restore_record record; /* points into stored */
};

/* The position in the record must not have moved since it was read. */
static enum vs_err take_over(struct resumption *s, const struct staging_mark *mark)
{
	struct staging *g = &s->r.staging;
	struct txn_result result;
	struct object_raw raw;
	struct object top;
	struct key k;
	enum vs_err err = object_get(g->live, g->top, &raw, &top);

	if (!err)
		err = restore_seal_replaced(s->r.fs, g->top, &top, s->r.progress);
	if (err)
		return err;
	staging_txn_take_over(g, &g->txn, mark);
	txn_if_value(&g->txn, &s->stored.key, pair_value(&s->stored));
	/* What is replaced from now on goes to another directory of /.recovered. */
	key_u64(&k, KEY_OBJECT, g->top);
	txn_add(&g->txn, &k, OBJECT_OFF_RDEV, (int64_t)(0 - top.rdev));
	g->txn.use_reserve = true;
	err = keyspace_propose(g->live, &g->txn, &result);
	txn_reset(&g->txn);
	return err;
}

static enum vs_err resume_part(struct resumption *s)
{
	const struct restore_record *record = &s->record;
	struct restore *r = &s->r;
	struct bytes rest = record->rest;

	r->staging.volume = record->volume;
	r->staging.copies = record->copies;
	r->staging.omits_volumes = record->flags & RESTORE_OMITS_VOLUMES;
	r->lacks_settings = record->flags & RESTORE_LACKS_SETTINGS;
	r->dir = record->dir;
	r->above = record->above;
	r->rest = record->rest;
	r->name = object_path_next(&rest);
	r->staging.omits_versioned = !r->name.len;
	r->resumed = record;
	r->is_recorded = r->result.partial = true;
	return restore_finish(r, VS_OK);
}

static enum vs_err resume(struct resumption *s, const struct staging_mark *mark)
{
	const struct restore_record *record = &s->record;
	struct restore *r = &s->r;
	struct fs *fs = r->fs;
	enum vs_err err;

	r->staging = (struct staging){.live = fs->keys, .session = fs->session, .top = record->top};
	txn_init(&r->staging.txn);
	err = take_over(s, mark);
	if (!err)
		err = record->snapshot ? restore_resume_whole(fs, &r->staging, record, r->progress)
				       : resume_part(s);
	staging_fini(&r->staging);
	return err == VS_ERR_COND ? VS_OK : err;
}

static enum vs_err resume_if_abandoned(struct resumption *s)
{
	struct fs *fs = s->r.fs;
	struct staging_mark mark;
	enum vs_err err = staging_get(fs->keys, s->record.top, &mark);

	if (!err && !s->record.snapshot)
		err = object_get(fs->keys, s->record.dir, &(struct object_raw){0},
				 &(struct object){0});
	/* Its volume or its directory has been removed since. */
	if (err == VS_ERR_NOENT)
		return restore_record_cancel(fs->keys, s->record.top);
	return err || restore_is_in_use(fs, &mark, STALLED_NS) ? err : resume(s, &mark);
}

/* One that fails does not hold up the others, but a whole goes on only after its part. */
static enum vs_err resume_all(struct fs *fs, const struct vs_progress *progress)
{
	struct resumption *s = malloc(sizeof *s);
	enum vs_err err = s ? VS_OK : VS_ERR_NOMEM, failure = VS_OK;

	for (int wholes = 0; wholes < 2 && !err && !failure; wholes++) {
		for (uint64_t top = 0;
		     !(err = restore_record_next(fs->keys, top, &s->stored, &s->record));
		     top = s->record.top) {
			s->r = (struct restore){.fs = fs, .progress = progress};
			if ((s->record.snapshot != 0) == wholes && (err = resume_if_abandoned(s)))
				failure = err;
		}
		err = err == VS_ERR_END ? VS_OK : err;
	}
	free(s);
	return err ? err : failure;
}

enum vs_err vfs_restore_sweep(struct fs *fs, const struct vs_progress *progress)
{
	const enum vs_err failure = resume_all(fs, progress);
	const enum vs_err err = restore_discard_abandoned(fs, progress);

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
