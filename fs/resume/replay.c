#include "fs/resume/replay.h"

#include "fs/coherence/handover.h"

#include <stdlib.h>

_Static_assert(LEDGER_BLOCK_BYTES == WBUF_BLOCK, "a step stores all of a logged block or none");

static enum vs_err VS_MUST_USE write_blocks(struct fs *fs, struct inode *i,
					    const struct ledger_entry *log)
{
	struct draft *d;
	enum vs_err err = draft_open(fs, i, &d);

	for (const struct ledger_block *b = NULL; !err && (b = redo_next(log, b));) {
		if (!b->len)
			continue;
		d->appends = b->appends;
		err = draft_write(fs, i, d, NULL, b->appends ? d->size : b->off, b->bytes, b->len);
		if (!err && b->last)
			(void)data_note_end(fs, d);
	}
	return err;
}

/* Take the blocks of a range, which is buffered, off `written` if record o has them already. */
static enum vs_err VS_MUST_USE drop_if_stored(struct fs *fs, struct draft *d,
					      const struct object *o, uint64_t off, size_t len)
{
	uint8_t *stored = malloc(len), wanted[WBUF_BLOCK];
	enum vs_err err = stored ? draft_read(fs, NULL, o, off, stored, len) : VS_ERR_NOMEM;

	for (size_t at = 0, n; !err && at < len; at += n) {
		n = len - at < WBUF_BLOCK ? len - at : WBUF_BLOCK;
		memcpy(wanted, stored + at, n);
		wbuf_read(&d->buf, off + at, wanted, n);
		if (off + at + n <= o->size && !memcmp(stored + at, wanted, n))
			err = spans_set(&d->written, off + at, off + at + n, false);
	}
	free(stored);
	return err;
}

/*
 * The worker died during a step.  Other mounts may have seen its bytes, and storing them again
 * could undo their answer.  After a further change of the record, the file no longer shows them.
 */
static enum vs_err VS_MUST_USE drop_stored(struct fs *fs, struct inode *i, struct ledger_entry *log)
{
	/* Nobody else writes a file that this mount maps. */
	const bool is_exclusive = handover_is_mapped(fs, i->id) && !handover_find_mapper(fs, i->id);
	struct draft *d = inode_draft(i);
	struct object_raw raw;
	struct object o;
	enum vs_err err = record_get(fs, i->id, &raw, &o);

	/* On a client each read is a round trip, so only what the step may have stored is read. */
	for (uint32_t n = 0;
	     !err && !is_exclusive && o.change == log->redo.proposed && n < d->buf.count; n++) {
		const struct wbuf_piece *p = &d->buf.v[n];
		const uint64_t end = p->off + p->len < d->size ? p->off + p->len : d->size;

		if (p->off < end && p->off < log->redo.to && end > log->redo.from)
			err = drop_if_stored(fs, d, &o, p->off, (size_t)(end - p->off));
	}
	if (!err)
		err = record_get(fs, i->id, &raw, &o);
	if (err || o.change > log->redo.proposed)
		return err ? err : VS_ERR_LOST;
	redo_keep(log, &d->written);
	return VS_OK;
}

/*
 * The worker died during a step with appends.  If the record is unchanged, the step has not
 * happened, and changing the record makes sure that it never will.  Otherwise, equal bytes at the
 * end of the file may be those of another mount.
 */
static enum vs_err VS_MUST_USE cancel_step(struct fs *fs, struct inode *i, struct ledger_entry *log)
{
	struct object_raw raw;
	struct object o;
	struct update u;
	enum vs_err err;

	update_begin(&u, fs, NULL, NULL);
	do {
		u.txn.use_reserve = true;
		err = record_get(fs, i->id, &raw, &o);
		if (!err && o.change >= log->redo.proposed)
			err = VS_ERR_LOST;
		if (!err)
			record_txn_put(&u.txn, i->id, &o, &raw);
	} while (update_again(&u, &err));
	if (!err)
		log->redo.proposed = 0;
	return err;
}

static bool has_appends(const struct ledger_entry *log)
{
	for (const struct ledger_block *b = NULL; (b = redo_next(log, b));)
		if (b->len && b->appends)
			return true;
	return false;
}

enum vs_err replay_log(struct fs *fs, struct inode *i, struct ledger_entry *log)
{
	enum vs_err err = log->redo.proposed && has_appends(log) ? cancel_step(fs, i, log) : VS_OK;

	if (!err)
		err = write_blocks(fs, i, log);
	if (err || !log->redo.proposed)
		return err;
	err = drop_stored(fs, i, log);
	if (err)
		return err;
	log->redo.proposed = 0;
	data_end(fs, i);
	return write_blocks(fs, i, log);
}
