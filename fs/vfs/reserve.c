/*
 * reserve: space that fallocate keeps for a file (object_reserve.h).
 *
 * What is kept counts against what others may write, not against this file.
 * `held` follows the content of the record: steps in place change it with the
 * extents, a new content is looked at as a whole when it becomes the record's.
 */
#include "fs/vfs/reserve.h"

enum { BATCH = 128 };

static uint64_t least(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static uint64_t block_of(uint64_t off)
{
	return off & ~(uint64_t)(WBUF_BLOCK - 1);
}

static uint64_t block_up(uint64_t off)
{
	return block_of(off + WBUF_BLOCK - 1);
}

static uint64_t most(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

/* Bytes stored in [from, to) of a content; 0: there is none. */
static enum vs_err VS_MUST_USE stored_in(struct fs *fs, uint64_t content, uint64_t from,
					 uint64_t to, uint64_t *bytes)
{
	struct object_extent e[BATCH];
	bool more = content != 0;
	uint32_t count;

	*bytes = 0;
	while (more && from < to) {
		enum vs_err err = commit_extents(fs, content, from, to, e, BATCH, &count, &more);

		if (err)
			return err;
		for (uint32_t n = 0; n < count; n++) {
			/* the last one may end inside a block, which it has for itself */
			uint64_t end = least(block_up(e[n].end), to);

			*bytes += end - most(e[n].start, from);
			from = end;
		}
	}
	return VS_OK;
}

/* What of [from, to) is in the ranges of r: stored bytes and holes. */
static enum vs_err VS_MUST_USE look(struct fs *fs, const struct reserve *r, uint64_t content,
				    uint64_t from, uint64_t to, uint64_t *stored, uint64_t *holes)
{
	*stored = *holes = 0;
	for (uint32_t n = 0; n < r->count; n++) {
		uint64_t start = most(r->range[n].start, from), end = least(r->range[n].end, to),
			 part;
		enum vs_err err;

		if (start >= end)
			continue;
		err = stored_in(fs, content, start, end, &part);
		if (err)
			return err;
		*stored += part;
		*holes += end - start - part;
	}
	return VS_OK;
}

static enum vs_err VS_MUST_USE count_held(struct fs *fs, struct reserve *r, uint64_t content)
{
	uint64_t stored;

	return look(fs, r, content, 0, UINT64_MAX, &stored, &r->held);
}

enum vs_err reserve_txn_stored(struct fs *fs, struct txn *t, uint64_t id, uint64_t content,
			       const struct object_extent *e, uint32_t count, bool afresh)
{
	struct reserve old, now;
	enum vs_err err = object_reserve_get(fs->keys, id, &old);

	if (err || !old.count)
		return err;
	now = old;
	if (afresh)
		err = count_held(fs, &now, content);
	for (uint32_t n = 0; n < count && !err; n++) {
		uint64_t stored, holes, end = block_up(e[n].end);

		err = look(fs, &now, content, e[n].start, end, &stored, &holes);
		now.held -= least(now.held, holes);
	}
	/* all of it was written: that bytes are there is enough from now on */
	if (!now.held)
		now.count = 0;
	return err ? err : object_txn_reserve(fs->keys, t, id, &old, &now);
}

enum vs_err reserve_txn_cut(struct fs *fs, struct txn *t, uint64_t id, uint64_t content,
			    uint64_t from, uint64_t to)
{
	struct reserve old, now;
	uint64_t stored = 0, holes;
	enum vs_err err = object_reserve_get(fs->keys, id, &old);

	if (err || !old.count)
		return err;
	now = old;
	err = look(fs, &now, content, from, to, &stored, &holes);
	now.held += stored;
	return err ? err : object_txn_reserve(fs->keys, t, id, &old, &now);
}

/* One evaluation of reserve_change. */
static enum vs_err VS_MUST_USE build(struct fs *fs, struct inode *i, struct txn *t, uint64_t from,
				     uint64_t to, bool keep)
{
	const struct draft *d = inode_draft(i);
	struct reserve old, now;
	struct object_raw raw;
	struct object o;
	enum vs_err err = fs_get(fs, i->id, &raw, &o);

	if (err || (!keep && !(o.flags & OBJECT_RESERVED)))
		return err;
	err = object_reserve_get(fs->keys, i->id, &old);
	if (err)
		return err;
	now = old;
	if (keep)
		reserve_add(&now, from, to);
	else
		reserve_cut(&now, from, to);
	err = count_held(fs, &now, d ? draft_content(d, &o) : o.content);
	if (!err && now.held > old.held)
		err = fs_space_check(fs, now.held - old.held);
	if (!err && keep && !(o.flags & OBJECT_RESERVED)) {
		o.flags |= OBJECT_RESERVED;
		o.change++;
		object_txn_put(t, i->id, &o, &raw);
	}
	t->use_reserve = !keep;
	return err ? err : object_txn_reserve(fs->keys, t, i->id, &old, &now);
}

void reserve_attr(struct fs *fs, uint64_t id, const struct object *o, uint64_t alloc_bytes,
		  struct vfs_attr *out)
{
	struct reserve r;

	if ((o->flags & OBJECT_RESERVED) && !object_reserve_get(fs->keys, id, &r))
		out->blocks = most(out->blocks, (alloc_bytes + r.held) / 512);
}

enum vs_err reserve_change(struct fs *fs, struct inode *i, struct vfs_call *c, uint64_t from,
			   uint64_t to, bool keep)
{
	uint32_t rounds = 0;
	struct txn t;
	enum vs_err err;

	from = keep ? block_of(from) : block_up(from);
	to = keep ? block_up(to) : block_of(to);
	if (from >= to)
		return VS_OK;
	txn_init(&t);
	do {
		txn_reset(&t);
		err = build(fs, i, &t, from, to, keep);
		if (!err && !txn_is_empty(&t))
			err = fs_propose(fs, &t, c, i);
	} while (fs_again(&err, &rounds));
	txn_fini(&t);
	/* others look again how much there is */
	atomic_store_explicit(&fs->space_budget, 0, memory_order_relaxed);
	return err;
}

bool reserve_covers(struct fs *fs, struct inode *i, const struct draft *d, uint64_t off, size_t len)
{
	uint64_t from = block_of(off);
	uint64_t to = block_up(off + len);
	uint64_t stored, kept, holes;
	struct reserve r = {.count = 0};
	struct object_raw raw;
	struct object o;

	if (fs_get(fs, i->id, &raw, &o))
		return false;
	if ((o.flags & OBJECT_INLINE) && off + len <= o.size)
		return true;
	if (((o.flags & OBJECT_RESERVED) && object_reserve_get(fs->keys, i->id, &r)) ||
	    stored_in(fs, draft_content(d, &o), from, to, &stored) ||
	    look(fs, &r, draft_content(d, &o), from, to, &kept, &holes))
		return false;
	return stored + holes == to - from;
}
