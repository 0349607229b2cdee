/*
 * commit: storing a draft: its dirty bytes become chunks, its extents, size and
 * times one transaction.
 *
 * A step is one transaction.  It carries runs of dirty bytes (each becomes a
 * chunk of the entry's data) and puts extents for them into the draft's
 * content.  For a draft in place the record changes with each step.  For a
 * replacement steps before the last leave the record alone: their extents go
 * to a content that is listed under 'N' for this session; the last step puts
 * the content into the record and drops the old one (P2, V2).  A draft in place
 * that one step cannot carry becomes such a replacement first (draft_shadow).
 */
#include "fs/vfs/aside.h"
#include "fs/vfs/merge.h"
#include "fs/vfs/orphan.h"
#include "fs/vfs/reserve.h"
#include "fs/vfs/usage.h"

#include <stdlib.h>

struct run {
	uint64_t off;
	uint32_t len; /* a multiple of WBUF_BLOCK but for a run that ends the file */
	const uint8_t *p;
};

struct step {
	struct fs *fs;
	struct inode *i;
	struct draft *d;
	const struct run *run;
	uint32_t count;
	const struct object_extent *clone; /* extents of chunks that are there already */
	uint32_t clones;
	bool final;             /* the commit: everything dirty is in it */
	bool settle;            /* and a pending file becomes a real one */
	bool cut;               /* remove extents behind the end of the file, too */
	uint64_t fresh;         /* a new content id for the record; 0: none needed so far */
	uint64_t dropped_bytes; /* of the content it replaces */
	uint64_t change;        /* the record's, after the step */
};

static uint64_t block_up(uint64_t off)
{
	return (off + WBUF_BLOCK - 1) & ~(uint64_t)(WBUF_BLOCK - 1);
}

/* --- extents */

struct extents {
	struct object_extent *e; /* room for max */
	uint32_t count, max;
	uint64_t to;
	bool more;
	enum vs_err err;
};

static bool take_extent(void *arg, struct bytes key, struct bytes value)
{
	struct extents *x = arg;
	struct object_extent e;

	x->err = object_extent_decode(key, value, &e);
	if (x->err || e.start >= x->to)
		return false;
	x->more = x->count == x->max;
	if (!x->more)
		x->e[x->count++] = e;
	return !x->more;
}

enum vs_err commit_extents(struct fs *fs, uint64_t content, uint64_t from, uint64_t to,
			   struct object_extent *e, uint32_t max, uint32_t *count, bool *more)
{
	struct extents x = {.e = e, .max = max, .to = to};
	struct key prefix, first;
	enum vs_err err;

	key_u64(&prefix, KEY_EXTENT, content);
	key_u64_u64(&first, KEY_EXTENT, content, from + 1);
	err = keyspace_scan(fs->keys, &prefix, &first, take_extent, &x);
	*count = x.count;
	*more = x.more;
	return err ? err : x.err;
}

/* --- one step */

/* The data of the transaction: the runs as they stand when they are neighbours, else a copy. */
static enum vs_err VS_MUST_USE step_data(const struct step *s, struct txn *t, uint8_t **own)
{
	bool joined = true;
	size_t total = 0;

	for (uint32_t n = 0; n < s->count; n++) {
		if (n && s->run[n].p != s->run[n - 1].p + s->run[n - 1].len)
			joined = false;
		total += s->run[n].len;
	}
	vs_assert(total <= REPLICA_DATA_MAX);
	if (joined) {
		t->data = bytes_of(s->count ? s->run[0].p : NULL, total);
		return VS_OK;
	}
	*own = malloc(total);
	if (!*own)
		return VS_ERR_NOMEM;
	total = 0;
	for (uint32_t n = 0; n < s->count; n++) {
		memcpy(*own + total, s->run[n].p, s->run[n].len);
		total += s->run[n].len;
	}
	t->data = bytes_of(*own, total);
	return VS_OK;
}

/* Chunks and extents for the runs, in content. */
static enum vs_err VS_MUST_USE step_runs(const struct step *s, struct txn *t, uint64_t content,
					 int64_t *delta)
{
	struct object_extent e[FS_BATCH_RUNS];
	uint32_t at = 0;
	bool to_end;

	vs_assert(s->count <= FS_BATCH_RUNS);
	if (!s->count)
		return VS_OK;
	for (uint32_t n = 0; n < s->count; n++) {
		const struct run *r = &s->run[n];

		e[n] = (struct object_extent){.start = r->off,
					      .end = r->off + r->len,
					      .data_off = at};
		txn_chunk(t, at, r->len, 1);
		at += r->len;
	}
	to_end = s->cut && e[s->count - 1].end >= s->d->size;
	return object_txn_extents(s->fs->keys, t, content, e, s->count, to_end, FS_CUT_EXTENTS * 4,
				  delta);
}

/* Extents of shared chunks. */
static enum vs_err VS_MUST_USE step_clones(const struct step *s, struct txn *t, uint64_t content,
					   int64_t *delta)
{
	enum vs_err err = VS_OK;

	for (uint32_t n = 0; n < s->clones && !err; n++) {
		const struct object_extent *e = &s->clone[n];
		struct key k;
		uint32_t len;

		/* another node may have written over the source */
		if (s->fs->shared &&
		    keyspace_chunk_len(s->fs->keys, e->index, e->data_off, &len) == VS_ERR_NOENT)
			return VS_ERR_CHANGED;
		key_chunk(&k, e->index, e->data_off);
		txn_ref(t, &k, 1);
		err = object_txn_extent(s->fs->keys, t, content, e->start, block_up(e->end), e,
					FS_CUT_EXTENTS, delta);
	}
	return err;
}

/* A truncation: the extents behind the new end, unless a run has taken them away. */
static enum vs_err VS_MUST_USE step_cut(const struct step *s, struct txn *t, uint64_t content,
					const struct object *o, int64_t *delta)
{
	const struct run *last = s->count ? &s->run[s->count - 1] : NULL;

	if (!s->cut || !s->final || s->d->replace || o->size <= s->d->size)
		return VS_OK;
	if (last && last->off + last->len >= s->d->size)
		return VS_OK;
	return object_txn_extent(s->fs->keys, t, content, block_up(s->d->size), UINT64_MAX, NULL,
				 FS_CUT_EXTENTS, delta);
}

/* What is kept for the file follows the record's content. */
static enum vs_err VS_MUST_USE step_reserve(const struct step *s, struct txn *t,
					    const struct object *o)
{
	struct object_extent e[FS_BATCH_RUNS];

	if (!(o->flags & OBJECT_RESERVED) || (s->d->replace && !s->final))
		return VS_OK;
	for (uint32_t n = 0; n < s->count; n++)
		e[n] = (struct object_extent){.start = s->run[n].off,
					      .end = s->run[n].off + s->run[n].len};
	return reserve_txn_stored(s->fs, t, s->i->id, o->content, s->count ? e : s->clone,
				  s->count ? s->count : s->clones, s->d->replace);
}

/* No other node can have opened it. */
static bool is_private(const struct object *o)
{
	return o->session && !(o->flags & OBJECT_SHOWN);
}

static bool fits_inline(const struct step *s, const struct object *o)
{
	return s->final && s->d->size <= OBJECT_INLINE_MAX && draft_unstored(s->d, o);
}

/* The content the runs go to; the record's old one is dropped when it is another. */
static enum vs_err VS_MUST_USE step_content(struct step *s, struct txn *t, struct object *o)
{
	struct draft *d = s->d;
	bool has_readers = s->fs->shared && o->size && o->content; /* maybe, elsewhere */
	uint64_t old = o->content;
	struct key k;

	if (s->final && draft_replaces(d))
		has_readers |= aside_txn_previous(s->fs, t, s->i, o);
	if (!d->replace || (fits_inline(s, o) && !o->alloc_bytes && !has_readers))
		return VS_OK;
	if (!d->content && !s->fresh) {
		enum vs_err err = keyspace_new_ids(s->fs->keys, 1, &s->fresh);

		if (err)
			return err;
	}
	if (s->final && has_readers) {
		orphan_txn_version(s->fs, t, s->i->id, o);
		old = 0;
	}
	o->content = d->content ? d->content : s->fresh;
	key_u64_u64(&k, KEY_PENDING_CONTENT, s->fs->session, o->content);
	if (!s->final) {
		if (!d->listed)
			orphan_txn_hold(s->fs, t, KEY_PENDING_CONTENT, o->content, s->i->id, false);
		return VS_OK;
	}
	if (d->listed)
		txn_del(t, &k);
	s->dropped_bytes = o->alloc_bytes;
	return old ? object_txn_drop_content(s->fs->keys, t, old) : VS_OK;
}

/* Size, times, flags of the record after the step. */
static void step_record(const struct step *s, struct txn *t, struct object *o, int64_t delta)
{
	const struct draft *d = s->d;
	uint64_t end = s->count ? s->run[s->count - 1].off + s->run[s->count - 1].len : 0;

	if (s->clones)
		end = s->clone[s->clones - 1].end;
	if (d->replace)
		o->alloc_bytes = d->alloc_bytes;
	o->alloc_bytes += (uint64_t)delta;
	if (s->final)
		o->size = d->size;
	else if (end > o->size)
		o->size = end;
	o->flags &= ~(uint32_t)OBJECT_INLINE;
	o->tail = bytes_of(NULL, 0);
	if (d->mtime_ns != DRAFT_NO_TIME)
		o->mtime_ns = d->mtime_ns;
	if (d->ctime_ns > o->ctime_ns)
		o->ctime_ns = d->ctime_ns;
	if (d->atime_ns != DRAFT_NO_TIME)
		o->atime_ns = d->atime_ns;
	if (s->final && s->settle)
		fs_txn_settle(t, s->i->id, o);
	if (s->final && s->settle && s->i->aside)
		object_txn_aside(t, s->fs->session, s->i->id, NULL);
	o->rdev = 0; /* readers see this commit, not an older unfinished version (P4) */
	o->change++;
}

static enum vs_err VS_MUST_USE step_build(struct step *s, struct txn *t, struct object_raw *raw,
					  uint8_t **own, int64_t *delta)
{
	uint8_t small[OBJECT_INLINE_MAX];
	struct object o;
	bool inl;
	enum vs_err err = fs_get(s->fs, s->i->id, raw, &o);

	if (!err)
		err = merge_txn_guard(s->fs, t, s->i, &o);
	if (!err && !is_private(&o) && (s->final || !s->d->replace))
		err = usage_txn_unmapped(s->fs, t, s->i);
	if (err)
		return err;
	inl = fits_inline(s, &o);
	err = step_content(s, t, &o);
	if (!err && !inl)
		err = step_data(s, t, own);
	if (!err && !inl)
		err = step_runs(s, t, o.content, delta);
	if (!err)
		err = step_clones(s, t, o.content, delta);
	if (!err && !inl)
		err = step_cut(s, t, o.content, &o, delta);
	if (!err)
		err = step_reserve(s, t, &o);
	if (err || (s->d->replace && !s->final))
		return err;
	/* Works on a full disk, too: it takes next to nothing, or gives back more. */
	if (s->final && (!s->count || (o.size > s->d->size && t->data.len <= WBUF_BLOCK)))
		t->use_reserve = true;
	step_record(s, t, &o, *delta);
	if (inl && s->d->size) {
		memset(small, 0, sizeof small);
		wbuf_read(&s->d->buf, 0, small, s->d->size);
		o.flags |= OBJECT_INLINE;
		o.tail = bytes_of(small, s->d->size);
	}
	object_txn_put(t, s->i->id, &o, raw);
	s->change = o.change;
	return VS_OK;
}

/* Build and propose until the conditions hold.  VS_ERR_TOOBIG: take fewer runs; _CHANGED. */
static enum vs_err VS_MUST_USE step_do(struct step *s, struct vfs_call *c)
{
	struct object_raw raw;
	uint32_t rounds = 0;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	do {
		uint8_t *own = NULL;
		int64_t delta = 0;

		txn_reset(&t);
		t.data = bytes_of(NULL, 0);
		t.use_reserve = false;
		err = step_build(s, &t, &raw, &own, &delta);
		if (!err && !txn_is_empty(&t))
			err = fs_propose(s->fs, &t, c, s->i);
		if (!err && s->d->replace && !s->final) {
			if (!s->d->content)
				s->d->content = s->fresh;
			s->d->listed = true;
			s->d->alloc_bytes += (uint64_t)delta;
		}
		free(own);
	} while (fs_again(&err, &rounds));
	txn_fini(&t);
	if (err)
		return merge_outcome(s->fs, s->i, err);
	s->d->base = s->change;
	fs_dropped(s->fs, s->dropped_bytes);
	if (s->change && !s->i->pending && !draft_replaces(s->d))
		tidy_note(s->fs, s->i->id, s->change, s->count);
	if (!s->count)
		return VS_OK;
	return spans_set(&s->d->written, s->run->off,
			 s->run[s->count - 1].off + s->run[s->count - 1].len, false);
}

/* --- choosing runs */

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

		if (p->off >= d->size || bytes + p->len > FS_BATCH_BYTES)
			break;
		run[n].off = p->off;
		run[n].len = p->len;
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
	struct run run[FS_BATCH_RUNS];
	uint32_t max = FS_BATCH_RUNS, len_max = FS_BATCH_BYTES, pieces;
	struct draft *d = inode_draft(i);
	struct step s = {
		.fs = fs, .i = i, .d = d, .run = run, .cut = true, .settle = reach == REACH_ALL};
	enum vs_err err = VS_OK;

	for (;;) {
		choose(d, max, len_max, run, &s.count, &pieces);
		s.final = final && pieces == d->buf.count;
		if (!s.count && !s.final)
			break;
		err = s.final ? VS_OK : draft_shadow(fs, i, d, c, run->off);
		if (err)
			return err;
		err = step_do(&s, c);
		if (err == VS_ERR_CHANGED)
			return merge_outcome(fs, i, merge_refresh(fs, i));
		/* Short of tree pages: a smaller transaction needs fewer; in a group they are not
		 * asked for. */
		if ((err != VS_ERR_TOOBIG && (err != VS_ERR_NOSPC || fs->shared)) ||
		    !step_less(&s, &max, &len_max))
			break;
	}
	if (err)
		return err;
	if (s.count && !pieces)
		err = wbuf_drop(&d->buf, run->off, run->off + run->len);
	else
		wbuf_drop_first(&d->buf, pieces);
	draft_count(fs, i);
	*done = final ? s.final : wbuf_empty(&d->buf);
	/* Too much lay behind the new end: it goes now, unseen. */
	if (!err && s.final && !s.cut && !d->replace)
		err = commit_cut(fs, i, d, c, block_up(d->size), UINT64_MAX);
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
	struct run run = {off, fs->chunk_bytes, buf};
	struct step s = {.fs = fs, .i = i, .d = d, .run = &run, .count = 1};
	struct object_raw raw;
	struct object o;
	enum vs_err err = fs_get(fs, i->id, &raw, &o);

	vs_assert(off % fs->chunk_bytes == 0);
	/* A file that is in its record becomes one of extents as a whole. */
	if (!err && !d->replace && (o.flags & OBJECT_INLINE)) {
		err = commit_early(fs, i, c);
		if (!err && !buf)
			return VS_OK;
	}
	/* The record's size must not grow over bytes that are only in the buffer. */
	if (!err && !d->replace && off + run.len > o.size && d->buf.count && d->buf.v->off < off) {
		err = commit_early(fs, i, c);
		if (!err && !buf)
			return VS_OK;
	}
	if (!err)
		err = draft_shadow(fs, i, d, c, off);
	if (err)
		return err;
	if (!buf)
		run.p = wbuf_full(&d->buf, off)->p;
	d->changed = true;
	d->mtime_ns = d->ctime_ns = fs_now(fs);
	err = step_do(&s, c);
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
	draft_count(fs, i);
	return err;
}

uint32_t commit_clones_max(struct fs *fs)
{
	uint32_t n = (keyspace_changes_max(fs->keys) - 8) / 4;

	return n < FS_CLONE_EXTENTS ? n : FS_CLONE_EXTENTS;
}

enum vs_err commit_clone(struct fs *fs, struct inode *i, struct draft *d, struct vfs_call *c,
			 const struct object_extent *e, uint32_t count)
{
	struct step s = {.fs = fs, .i = i, .d = d, .clone = e, .clones = count};

	vs_assert(count && count <= FS_CLONE_EXTENTS);
	d->changed = true;
	return step_do(&s, c);
}

/* The commit of an object without draft: only the pending mark goes. */
static enum vs_err VS_MUST_USE settle(struct fs *fs, struct inode *i, struct vfs_call *c)
{
	struct object_raw raw;
	struct object o;
	uint32_t rounds = 0;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	do {
		txn_reset(&t);
		err = fs_get(fs, i->id, &raw, &o);
		if (!err && (o.session || i->aside)) {
			if (i->aside)
				object_txn_aside(&t, fs->session, i->id, NULL);
			fs_txn_settle(&t, i->id, &o);
			o.change++;
			object_txn_put(&t, i->id, &o, &raw);
			err = fs_propose(fs, &t, c, i);
		}
	} while (fs_again(&err, &rounds));
	txn_fini(&t);
	return merge_outcome(fs, i, err);
}

static enum vs_err VS_MUST_USE commit(struct fs *fs, struct inode *i, struct vfs_call *c,
				      enum reach reach)
{
	struct draft *d = inode_draft(i);
	bool done = false;
	enum vs_err err = VS_OK;

	/* A use may have begun since the write.  A program keeps a replaced version (view.h). */
	if (d && d->changed)
		err = usage_check_write(fs, i->id, d->replace ? 1u << USAGE_MAP : USAGE_ANY);
	while (d && d->changed && !done && !err)
		err = store_front(fs, i, c, reach, &done);
	if (!err && !done && i->pending && reach == REACH_ALL)
		err = settle(fs, i, c);
	if (err)
		return err;
	atomic_fetch_add(&fs->commits, done);
	if (done) {
		atomic_store(&fs->last_error, VS_OK);
		i->truncator = NULL;
	}
	if (reach == REACH_ALL)
		i->pending = i->aside = false;
	/* The record has it all now: forget the draft, not what is stored. */
	if (d)
		d->listed = false;
	draft_forget(fs, i);
	if (i->pending)
		inode_dirty(&fs->table, i);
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

/* --- holes */

static enum vs_err VS_MUST_USE cut_once(struct fs *fs, struct inode *i, struct draft *d,
					struct vfs_call *c, uint64_t from, uint64_t stop)
{
	struct object_raw raw;
	struct object o;
	uint32_t rounds = 0;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	do {
		int64_t delta = 0;

		txn_reset(&t);
		t.use_reserve = true;
		err = fs_get(fs, i->id, &raw, &o);
		if (!err)
			err = merge_txn_guard(fs, &t, i, &o);
		if (!err && !is_private(&o) && !d->replace)
			err = usage_txn_unmapped(fs, &t, i);
		if (!err)
			err = object_txn_extent(fs->keys, &t, draft_content(d, &o), from, stop,
						NULL, FS_CUT_EXTENTS, &delta);
		if (!err && !d->replace && (o.flags & OBJECT_RESERVED))
			err = reserve_txn_cut(fs, &t, i->id, o.content, from, stop);
		if (!err && !d->replace) {
			o.alloc_bytes += (uint64_t)delta;
			o.change++;
			object_txn_put(&t, i->id, &o, &raw);
		}
		if (!err && !txn_is_empty(&t))
			err = fs_propose(fs, &t, c, i);
		if (!err && d->replace)
			d->alloc_bytes += (uint64_t)delta;
		if (!err)
			d->base = o.change;
	} while (fs_again(&err, &rounds));
	txn_fini(&t);
	return merge_outcome(fs, i, err);
}

enum vs_err commit_cut(struct fs *fs, struct inode *i, struct draft *d, struct vfs_call *c,
		       uint64_t from, uint64_t to)
{
	struct object_extent e[FS_CUT_EXTENTS];
	uint32_t max = FS_CUT_EXTENTS;
	struct object_raw raw;
	struct object o;
	enum vs_err err = fs_get(fs, i->id, &raw, &o);

	vs_assert(from % WBUF_BLOCK == 0);
	while (!err && from < to) {
		uint64_t stop = to;
		uint32_t count;
		bool more;

		err = commit_extents(fs, draft_content(d, &o), from, to, e, max, &count, &more);
		if (err || !count)
			break;
		if (more)
			stop = e[count - 1].end;
		err = cut_once(fs, i, d, c, from, stop);
		if ((err == VS_ERR_NOSPC || err == VS_ERR_TOOBIG) && count > 1) {
			/* short of tree pages or cache: a smaller transaction needs less */
			max = count / 2;
			err = VS_OK;
		} else {
			from = stop;
		}
	}
	return err;
}
