/* commit: storing a draft, in as few steps as it takes. */
#include "engine/object/object_recover.h"
#include "fs/draft/draft.h"

#define SHADOW_EXTENTS 8192u /* of the largest file that gets a shadow */

/* Whether content has more than SHADOW_EXTENTS extents. */
static enum vs_err VS_MUST_USE too_many(struct fs *fs, uint64_t content, bool *out)
{
	struct object_extent e[STEP_CLONES];
	uint32_t count, total = 0;
	uint64_t at = 0;
	bool more = true;

	while (more && total <= SHADOW_EXTENTS) {
		enum vs_err err = object_extents(fs->keys, content, at, UINT64_MAX, e, STEP_CLONES,
						 &count, &more);

		if (err)
			return err;
		total += count;
		at = count ? e[count - 1].end : at;
	}
	*out = total > SHADOW_EXTENTS;
	return VS_OK;
}

/* Share the chunks of content, up to the end of the file, with the draft's own. */
static enum vs_err VS_MUST_USE share_all(struct fs *fs, struct inode *i, struct draft *d,
					 struct vfs_call *c, uint64_t content)
{
	struct object_extent e[STEP_CLONES];
	uint64_t at = 0, end = draft_stored_end(d, d->size);
	uint32_t count;
	bool more = true;

	while (more && at < end) {
		enum vs_err err = object_extents(fs->keys, content, at, end, e, step_clones_max(fs),
						 &count, &more);

		if (err || !count)
			return err;
		if (e[count - 1].end > end)
			e[count - 1].end = end;
		at = e[count - 1].end;
		err = step_clone(fs, i, d, c, e, count);
		if (err)
			return err;
	}
	return VS_OK;
}

enum vs_err commit_shadow(struct fs *fs, struct inode *i, struct draft *d, struct vfs_call *c,
			  uint64_t off)
{
	struct object_raw raw;
	struct object o;
	bool large = false;
	enum vs_err err;

	if (d->state != DATA_IN_PLACE || i->name != NAME_LINKED)
		return VS_OK;
	err = record_get(fs, i->id, &raw, &o);
	if (err || off >= block_of(o.size) || draft_unstored(d, &o))
		return err;
	err = too_many(fs, o.content, &large);
	if (err)
		return err;
	data_move(d, large ? DATA_IN_STEPS : DATA_SHADOW);
	if (large)
		return VS_OK;
	err = share_all(fs, i, d, c, o.content);
	d->tail_clean |= !err;
	if (!err || d->state == DATA_LOST)
		return err;
	(void)data_drop_content(fs, d); /* or the end of the session does it */
	d->content = d->alloc_bytes = 0;
	data_move(d, DATA_IN_STEPS);
	return vs_err_class(err) == VS_CLASS_SPACE ? VS_OK : err;
}

/*
 * Fill run[] from the first pieces of the buffer; *pieces = how many were taken
 * as a whole.  Of a piece longer than len_max only the beginning is taken, alone.
 */
static void choose(const struct draft *d, uint32_t max, uint32_t len_max, struct run *run,
		   uint32_t *count, uint32_t *pieces)
{
	uint32_t n = 0, i;
	uint64_t bytes = 0;

	for (i = 0; i < d->buf.count && n < max; i++) {
		const struct wbuf_piece *p = &d->buf.v[i];

		if (p->off >= d->size || bytes + p->len > STEP_BYTES)
			break;
		run[n].off = p->off;
		run[n].len = p->len;
		run[n].skip = p->skip;
		if (d->size - p->off < p->len)
			run[n].len = (uint32_t)(d->size - p->off);
		run[n++].p = p->p;
		bytes += p->len;
		if (run[n - 1].len > len_max) {
			run[n - 1].len = len_max;
			break;
		}
	}
	*count = n;
	*pieces = i;
}

/* What to try when a step was too large: less of what it has. */
static bool step_less(struct step *s, uint32_t *max, uint32_t *len_max)
{
	const struct run *r = s->run;

	if (s->cut && s->final) { /* what lies behind the end can go later */
		s->cut = false;
	} else if (s->count > 1) {
		*max = s->count / 2;
	} else if (s->count && r->len > WBUF_BLOCK) {
		*len_max = (r->len / 2 + WBUF_BLOCK - 1) & ~(WBUF_BLOCK - 1);
	} else {
		return false;
	}
	return true;
}

enum reach {
	REACH_BYTES, /* commit_early */
	REACH_DRAFT, /* commit_draft */
	REACH_ALL,   /* commit_all */
};

/* Store from the front of the buffer: one step; *done when nothing is left. */
static enum vs_err VS_MUST_USE store_front(struct fs *fs, struct inode *i, struct vfs_call *c,
					   enum reach reach, bool *done)
{
	bool final = reach != REACH_BYTES;
	struct run run[STEP_RUNS];
	uint32_t max = STEP_RUNS, len_max = STEP_BYTES, pieces;
	struct draft *d = inode_draft(i);
	struct step s = {
		.fs = fs, .i = i, .d = d, .run = run, .cut = true, .settle = reach == REACH_ALL};
	enum vs_err err = VS_OK;

	for (;;) {
		choose(d, max, len_max, run, &s.count, &pieces);
		s.final = final && pieces == d->buf.count;
		if (!s.count && !s.final)
			break;
		err = s.final ? VS_OK : commit_shadow(fs, i, d, c, run->off);
		if (err)
			return err;
		err = step_run(&s, c);
		if (err == VS_ERR_CHANGED)
			return guard_outcome(fs, i, draft_rebase(fs, i));
		/* One node may be short of tree pages only, and a smaller step needs fewer. */
		if ((err != VS_ERR_TOOBIG &&
		     (err != VS_ERR_NOSPC || fs->rules->in_place == DATA_MERGING)) ||
		    !step_less(&s, &max, &len_max))
			break;
	}
	if (err)
		return err;
	if (s.count && !pieces)
		err = wbuf_drop(&d->buf, run->off, run->off + run->len);
	else
		wbuf_drop_first(&d->buf, pieces);
	data_count(fs, i);
	*done = final ? s.final : wbuf_empty(&d->buf);
	/* Too much lay behind the new end: it goes now, unseen. */
	if (!err && s.final && !s.cut && !draft_is_separate(d))
		err = step_cut(fs, i, d, c, d->size, UINT64_MAX);
	return err == VS_ERR_CHANGED ? VS_OK : err;
}

enum vs_err commit_early(struct fs *fs, struct inode *i, struct vfs_call *c)
{
	struct draft *d = inode_draft(i);
	bool done = !d || wbuf_empty(&d->buf);
	enum vs_err err = VS_OK;

	while (!done && !err)
		err = store_front(fs, i, c, REACH_BYTES, &done);
	return err;
}

enum vs_err commit_window(struct fs *fs, struct inode *i, struct draft *d, struct vfs_call *c,
			  uint64_t off, const void *buf)
{
	struct run run = {.off = off, .len = fs->chunk_bytes, .p = buf};
	struct step s = {.fs = fs, .i = i, .d = d, .run = &run, .count = 1};
	struct object_raw raw;
	struct object o;
	enum vs_err err = record_get(fs, i->id, &raw, &o);

	vs_assert(off % fs->chunk_bytes == 0);
	/*
	 * A file that is in its record becomes one of extents as a whole.  And the record's size
	 * must not grow over bytes that are only in the buffer.
	 */
	if (!err && !draft_is_separate(d) &&
	    ((o.flags & OBJECT_INLINE) ||
	     (off + run.len > o.size && d->buf.count && d->buf.v->off < off))) {
		err = commit_early(fs, i, c);
		if (!err && !buf)
			return VS_OK;
	}
	if (!err)
		err = commit_shadow(fs, i, d, c, off);
	if (err)
		return err;
	if (!buf)
		run.p = wbuf_full(&d->buf, off)->p;
	data_touch(fs, d);
	err = step_run(&s, c);
	/* Many small extents stand there: it is stored from the buffer, in parts.  So it is merged,
	 * too. */
	if (err == VS_ERR_TOOBIG || err == VS_ERR_CHANGED)
		return buf ? draft_write(fs, i, d, c, off, buf, run.len) : VS_OK;
	if (err)
		return err;
	if (off + run.len > d->size)
		d->size = off + run.len;
	err = wbuf_drop(&d->buf, off, off + run.len);
	if (wbuf_empty(&d->buf))
		d->buf.next_off = off + run.len;
	data_count(fs, i);
	return err;
}

/* The commit of a file without changes only ends its pending state. */
static enum vs_err VS_MUST_USE settle(struct fs *fs, struct inode *i, struct vfs_call *c)
{
	struct object_raw raw;
	struct object o;
	struct update u;
	enum vs_err err;

	update_begin(&u, fs, c, i);
	do {
		err = record_get(fs, i->id, &raw, &o);
		if (!err && i->aside)
			object_txn_aside(&u.txn, fs->session, i->id, NULL);
		if (!err && (o.session || i->aside)) {
			fs->rules->txn_appear(fs, &u.txn, i->id, &o);
			record_txn_settle(&u.txn, i->id, &o);
			record_txn_put(&u.txn, i->id, &o, &raw);
		}
	} while (update_again(&u, &err));
	return guard_outcome(fs, i, err);
}

static enum vs_err VS_MUST_USE commit(struct fs *fs, struct inode *i, struct vfs_call *c,
				      enum reach reach)
{
	struct draft *d = inode_draft(i);
	bool done = false;
	enum vs_err err = VS_OK;

	if (d && d->changed)
		err = fs->rules->admit(fs, i);
	while (d && d->changed && !done && !err)
		err = store_front(fs, i, c, reach, &done);
	if (!err && !done && name_is_pending(i) && reach == REACH_ALL)
		err = settle(fs, i, c);
	if (err)
		return err;
	atomic_fetch_add(&fs->commits, done);
	if (done) {
		atomic_store(&fs->last_error, VS_OK);
		i->truncator = NULL;
	}
	if (reach == REACH_ALL) {
		name_settle(&fs->table, i);
		i->aside = false;
	}
	data_end(fs, i);
	return VS_OK;
}

enum vs_err commit_all(struct fs *fs, struct inode *i, struct vfs_call *c)
{
	return commit(fs, i, c, REACH_ALL);
}

enum vs_err commit_draft(struct fs *fs, struct inode *i, struct vfs_call *c)
{
	return commit(fs, i, c, REACH_DRAFT);
}
