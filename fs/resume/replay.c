#include "fs/resume/replay.h"

#include "fs/draft/receipt.h"

_Static_assert(LEDGER_BLOCK_BYTES == WBUF_BLOCK, "a step stores all of a logged block or none");

/*
 * The step is conditional on the record, so after one more change it cannot arrive any more.
 * *cancelled: this call has made that change.
 */
static enum vs_err VS_MUST_USE cancel_step(struct fs *fs, const struct ledger_redo *r,
					   bool *cancelled)
{
	struct object_raw raw;
	struct object o;
	struct update u;
	enum vs_err err;

	update_begin(&u, fs, NULL, NULL);
	do {
		u.txn.use_reserve = true;
		err = record_get(fs, r->id, &raw, &o);
		*cancelled = !err && o.change < r->proposed;
		if (*cancelled)
			record_txn_put(&u.txn, r->id, &o, &raw);
	} while (update_again(&u, &err));
	return err;
}

/* The offsets of appends may have changed since they were logged. */
static bool has_appends(const struct ledger_entry *log)
{
	for (const struct ledger_block *b = NULL; (b = redo_next(log, b));)
		if (b->len && b->appends)
			return true;
	return false;
}

static enum vs_err VS_MUST_USE drop_if_stored(struct fs *fs, struct ledger_entry *log, bool *stored)
{
	const struct ledger_redo *r = &log->redo;
	const enum vs_err err = receipt_find(fs, r->receipt, r->id, r->proposed, stored);

	if (err || !*stored)
		return err;
	if (r->stores.end != UINT64_MAX && has_appends(log))
		return VS_ERR_LOST;
	redo_drop(log, r->stores);
	return VS_OK;
}

enum vs_err replay_settle(struct fs *fs, struct ledger_entry *log, uint64_t *own_change)
{
	bool cancelled = false, stored = false;
	enum vs_err err = log->redo.proposed ? cancel_step(fs, &log->redo, &cancelled) : VS_OK;

	if (!err && log->redo.proposed && !cancelled)
		err = drop_if_stored(fs, log, &stored);
	if (err)
		return err;
	*own_change = cancelled || stored ? log->redo.proposed : 0;
	log->redo.proposed = 0;
	return VS_OK;
}

enum vs_err replay_log(struct fs *fs, struct inode *i, const struct ledger_entry *log)
{
	struct draft *d;
	enum vs_err err = draft_open(fs, i, &(struct record_copy){0}, &d);

	vs_assert(!log->redo.proposed);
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
