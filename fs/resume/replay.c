#include "fs/resume/replay.h"

_Static_assert(LEDGER_BLOCK_BYTES == WBUF_BLOCK, "a step stores all of a logged block or none");

static enum vs_err VS_MUST_USE write_blocks(struct fs *fs, struct inode *i,
					    const struct ledger_entry *log)
{
	struct draft *d;
	enum vs_err err = draft_open(fs, i, &d);

	for (const struct ledger_block *b = NULL; !err && (b = redo_next(log, b));) {
		if (!b->len)
			continue;
		/* Equal bytes at the end of the file may be those of another mount. */
		if (b->appends && log->redo.proposed)
			return VS_ERR_LOST;
		d->appends = b->appends;
		err = draft_write(fs, i, d, NULL, b->appends ? d->size : b->off, b->bytes, b->len);
		if (!err && b->last)
			(void)data_note_end(fs, d);
	}
	return err;
}

/* Drop b if record o has its block of the file as the draft has it. */
static enum vs_err VS_MUST_USE drop_if_stored(struct fs *fs, struct inode *i,
					      const struct object *o, struct ledger_block *b)
{
	const uint64_t off = block_of(b->off), left = inode_draft(i)->size - off;
	const size_t len = left < WBUF_BLOCK ? (size_t)left : WBUF_BLOCK;
	uint8_t stored[WBUF_BLOCK], wanted[WBUF_BLOCK];
	enum vs_err err;

	if (off + len > o->size)
		return VS_OK;
	err = draft_read(fs, NULL, o, off, stored, len);
	if (!err)
		err = draft_read(fs, i, o, off, wanted, len);
	if (!err && !memcmp(stored, wanted, len))
		b->len = 0;
	return err;
}

/*
 * The worker died during a step.  Other mounts may have seen its bytes, and storing them again
 * could undo their answer.  After a further change of the record, the file no longer shows them.
 */
static enum vs_err VS_MUST_USE drop_stored(struct fs *fs, struct inode *i,
					   const struct ledger_entry *log)
{
	struct object_raw raw;
	struct object o;
	enum vs_err err = record_get(fs, i->id, &raw, &o);

	for (struct ledger_block *b = NULL; !err && (b = redo_next(log, b));)
		err = b->len ? drop_if_stored(fs, i, &o, b) : VS_OK;
	if (!err)
		err = record_get(fs, i->id, &raw, &o);
	return !err && o.change > log->redo.proposed ? VS_ERR_LOST : err;
}

enum vs_err replay_log(struct fs *fs, struct inode *i, struct ledger_entry *log)
{
	enum vs_err err = write_blocks(fs, i, log);

	if (err || !log->redo.proposed)
		return err;
	err = drop_stored(fs, i, log);
	if (err)
		return err;
	log->redo.proposed = 0;
	data_end(fs, i);
	return write_blocks(fs, i, log);
}
