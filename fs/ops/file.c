/*
 * file: open files: read, write, commit on close and fsync,
 * allocation and holes.  What a draft is: data.h.
 */
#include "fs/coherence/contest.h"
#include "fs/coherence/handover.h"
#include "fs/coherence/lock_loss.h"
#include "fs/coherence/mapping.h"
#include "fs/coherence/merge.h"
#include "fs/coherence/notify.h"
#include "fs/coherence/replace.h"
#include "fs/coherence/version.h"
#include "fs/coherence/view.h"
#include "fs/draft/reserve.h"
#include "fs/ops/ops.h"
#include "fs/ops/writeback.h"
#include "fs/record/atime.h"
#include "fs/record/hold.h"
#include "fs/record/space.h"
#include "fs/record/unreported.h"

enum { READ_ROUNDS_MAX = 1000, DIRTY_ROUNDS_MAX = 3 };

/* --- reading */

static size_t clip(uint64_t size, uint64_t off, size_t len)
{
	if (off >= size)
		return 0;
	return size - off < len ? (size_t)(size - off) : len;
}

/*
 * Read what is committed, with no claim.  The content may be dropped under the
 * read, and then shows holes: what was read counts only if the record still
 * names the content (V7).
 */
static enum vs_err VS_MUST_USE read_clean(struct fs *fs, struct vfs_handle *h, uint64_t off,
					  void *buf, size_t len, size_t *got)
{
	struct object_raw raw;
	struct object o, after;
	enum vs_err err = version_get(fs, h, off, &raw, &o);

	for (uint32_t round = 0; round < READ_ROUNDS_MAX && !err; round++) {
		enum vs_err read_err;

		*got = clip(o.size, off, len);
		if (!*got)
			return VS_OK;
		read_err = draft_read(fs, NULL, &o, off, buf, *got);
		if (!(h->flags & VFS_OPEN_NOATIME))
			atime_note(fs, h->inode->id, &o, h->inode);
		if (o.flags & OBJECT_INLINE)
			return read_err;
		err = version_get(fs, h, off, &raw, &after);
		if (err || (after.content == o.content && after.size >= o.size &&
			    (read_err != VS_ERR_STALE || after.change == o.change)))
			return err ? err : read_err;
		o = after;
	}
	return err ? err : VS_ERR_INTERNAL;
}

/*
 * Read the draft of the claimed inode; again when another node changed what lies under it.
 * VS_ERR_CHANGED: that went on, so the draft was committed.
 */
static enum vs_err VS_MUST_USE read_dirty(struct fs *fs, struct inode *i, uint64_t off, void *buf,
					  size_t len, size_t *got)
{
	struct draft *d = inode_draft(i);
	struct object_raw raw;
	struct object o;
	enum vs_err err, read_err;
	uint32_t rounds = 0;

	do {
		if (++rounds > DIRTY_ROUNDS_MAX) {
			err = commit_draft(fs, i, NULL);
			if (err != VS_ERR_NOSPC && err != VS_ERR_BUSY) /* reads go on (P7) */
				return err ? err : VS_ERR_CHANGED;
		}
		err = draft_rebase(fs, i);
		if (!err)
			err = merge_fix_appends(fs, i, off + len);
		if (!err)
			err = record_get(fs, i->id, &raw, &o);
		if (err)
			return err == VS_ERR_NOENT ? guard_outcome(fs, i, err) : err;
		*got = clip(d->size, off, len);
		d->exposed |= d->written.count && off + len > d->written.v->start;
		read_err = *got ? draft_read(fs, i, &o, off, buf, *got) : VS_OK;
		err = merge_check(fs, i);
	} while (err == VS_ERR_CHANGED);
	return err ? err : read_err;
}

/* Whether what the handle wrote or saw is missing, or the lock that it reads under has gone. */
static bool is_lost(struct fs *fs, const struct vfs_handle *h)
{
	if (h->locks)
		guard_check_locks(fs, h->inode);
	if (h->loss == LOSS_CRASHED || h->loss == LOSS_DROPPED ||
	    (h->saw_draft && handle_is_incomplete(h)) || unreported_blocks(fs, h))
		return true;
	return handle_is_lost(h) &&
	       (h->locks || ((h->flags & VFS_OPEN_WRITE) && !mapping_fails_at_close(h)));
}

enum vs_err vfs_read(struct fs *fs, struct vfs_handle *h, uint64_t off, void *buf, size_t len,
		     size_t *got)
{
	struct inode *i = h->inode;
	bool dirty = inode_draft(i) && !(h->flags & VFS_OPEN_COMMITTED);
	enum vs_err err = VS_OK;

	*got = 0;
	if (off > OBJECT_SIZE_MAX || len > OBJECT_SIZE_MAX - off)
		return VS_ERR_INVAL;
	if (dirty) {
		inode_claim(&fs->table, i);
		merge_await_append(fs, i);
		dirty = inode_draft(i) && inode_draft(i)->changed && !view_hides_draft(fs, h);
		h->saw_draft |= dirty;
		if (dirty)
			err = read_dirty(fs, i, off, buf, len, got);
		inode_unclaim(&fs->table, i);
	}
	if (!dirty || err == VS_ERR_CHANGED)
		err = read_clean(fs, h, off, buf, len, got);
	if (is_lost(fs, h))
		err = VS_ERR_LOST;
	if (err)
		*got = 0;
	else
		version_note_read(fs, h, off, *got);
	return err;
}

/* --- writing */

/* A write that is under way. */
struct write {
	uint64_t off;
	struct bytes data;
	bool full;    /* SPACE_NONE */
	bool through; /* it succeeds only as far as it is stored */
	uint64_t old_size;
	bool was_clean; /* the draft had no other changes to store */
	size_t placed;  /* so many bytes are in the draft, buffered or stored */
};

/* Put the bytes where they belong: whole windows into the store at once, the rest into memory. */
static enum vs_err VS_MUST_USE place_bytes(struct fs *fs, struct inode *i, struct draft *d,
					   struct vfs_call *c, struct write *w)
{
	const uint8_t *buf = w->data.p;
	uint64_t off = w->off;
	size_t len = w->data.len;
	uint32_t window = fs->chunk_bytes;
	enum vs_err err = VS_OK;

	/* not by windows: another node's append would come between the parts of this one */
	if (d->appends && draft_merges(d)) {
		uint64_t most = window < STEP_BYTES / 4 ? window : STEP_BYTES / 4;

		err = draft_write(fs, i, d, c, off, buf, len);
		w->placed = err ? 0 : len;
		return err || d->size - d->written.v->start < most ? err : commit_early(fs, i, c);
	}
	while (len && !err) {
		uint64_t room = window - off % window;
		size_t n = len < room ? len : (size_t)room;
		bool buffered = false;

		/* A gap before off is dealt with by draft_write: it knows how to grow. */
		if (n == window && off <= d->size && d->size % WBUF_BLOCK == 0) {
			err = commit_window(fs, i, d, c, off, buf, &buffered);
		} else {
			const struct wbuf_piece *full;

			err = draft_write(fs, i, d, c, off, buf, n);
			buffered = !err;
			full = err ? NULL : wbuf_full(&d->buf, off);
			if (full && off + n == full->off + window)
				err = commit_window(fs, i, d, c, full->off, NULL, &buffered);
		}
		w->placed += !err || buffered ? n : 0;
		off += n;
		buf += n;
		len -= n;
	}
	return err;
}

/* Store early when too much is dirty. */
static enum vs_err VS_MUST_USE limit_dirty(struct fs *fs, struct inode *i, struct draft *d,
					   struct vfs_call *c)
{
	if (d->buf.count > WBUF_PIECES_MAX / 2 || d->written.count > WBUF_PIECES_MAX / 2)
		return commit_early(fs, i, c);
	if (atomic_load(&fs->dirty_bytes) <= fs->config.dirty_bytes)
		return VS_OK;
	return d->buf.alloc_bytes >= fs->chunk_bytes / 4 ? commit_early(fs, i, c) : VS_OK;
}

/*
 * Whether the write goes to the redo log.  Of new files, only those that may be a database or a log
 * do.  A repeated append may land elsewhere, so it must not have passed the kernel's pages.
 */
static bool is_repeatable(const struct vfs_handle *h, const struct draft *d, uint32_t flags)
{
	return h->entry && !(((h->flags | flags) & VFS_OPEN_APPEND) && h->maps) &&
	       (h->inode->name == NAME_PENDING ? h->maps : !draft_replaces(d));
}

/* stepped: a part of it may be stored already.  False: the log has to end. */
static bool log_write(struct inode *i, uint64_t off, struct bytes data, bool stepped)
{
	const struct draft *d = inode_draft(i);

	if (draft_merges(d) && !d->written.count)
		return true;
	if (!redo_add(i->redo, off, data, d->appends))
		return false;
	if (draft_merges(d) && stepped)
		redo_keep(i->redo, &d->written);
	return true;
}

/* place_bytes, and keep the file's redo log complete or end it. */
static enum vs_err VS_MUST_USE place_and_log(struct fs *fs, struct inode *i, struct vfs_call *c,
					     struct write *w, bool repeatable)
{
	struct draft *d = inode_draft(i);
	const uint64_t base = d->base;
	enum vs_err err;

	if (repeatable && !i->redo && (draft_replaces(d) ? !d->size : !d->changed))
		i->redo = redo_begin(i->id, draft_replaces(d));
	err = place_bytes(fs, i, d, c, w);
	if (!err)
		err = limit_dirty(fs, i, d, c);
	if (!err && i->redo && log_write(i, w->off, w->data, d->base != base))
		return VS_OK;
	/* A commit without an answer would cost the writer its draft (V11). */
	if (!err && repeatable && !draft_replaces(d) && replica_has_leader(fs->replica))
		err = commit_draft(fs, i, c);
	redo_end(&i->redo);
	return err;
}

/* Leave nothing in the buffer.  A replacement stays uncommitted (P2). */
static enum vs_err VS_MUST_USE store_buffer(struct fs *fs, struct inode *i, struct vfs_call *c)
{
	return draft_replaces(inode_draft(i)) ? commit_early(fs, i, c) : commit_draft(fs, i, c);
}

static enum vs_err VS_MUST_USE write_through(struct fs *fs, struct inode *i, struct vfs_call *c,
					     struct write *w)
{
	struct draft *d = inode_draft(i);
	enum vs_err err = draft_write(fs, i, d, c, w->off, w->data.p, w->data.len);

	if (err)
		return err;
	w->placed = w->data.len;
	d->tentative = true;
	err = store_buffer(fs, i, c);
	if ((d = inode_draft(i)))
		d->tentative = false;
	return err;
}

/* Undo what the write has added to the file's end and not stored.  Returns how much of it stays. */
static size_t take_back(struct fs *fs, struct inode *i, const struct write *w)
{
	const struct draft *d = inode_draft(i);
	const uint64_t size = d->size;

	if (d->appends && draft_merges(d)) { /* the end may have moved */
		const uint64_t off = size > w->placed ? size - w->placed : 0;

		draft_take_back(fs, i, off, off);
	} else if (size == w->off + w->placed && !(draft_merges(d) && d->rebased)) {
		draft_take_back(fs, i, w->old_size, w->off);
	}
	return size - d->size < w->placed ? w->placed - (size_t)(size - d->size) : 0;
}

/* Drop a buffer that has only this write, of len bytes.  Returns how many are in the file. */
static size_t drop_unstored(struct fs *fs, struct inode *i, uint64_t off, size_t len)
{
	struct draft *d = inode_draft(i);
	uint64_t end = off + len;

	if (d->state == DATA_SHADOW)
		end = off;
	else if (draft_merges(d) ? d->written.count : d->buf.count)
		end = draft_merges(d) ? d->written.v->start : d->buf.v->off;
	if (draft_replaces(d)) {
		wbuf_clear(&d->buf);
		data_count(fs, i);
	} else {
		data_end(fs, i);
	}
	return clip(end, off, len);
}

/*
 * A write has failed with err.  The file must get exactly the bytes that the result counts, so
 * those that cannot be taken back make a short write.
 */
static enum vs_err VS_MUST_USE cut_short(struct fs *fs, struct inode *i, struct vfs_call *c,
					 struct write *w, uint32_t flags, enum vs_err err)
{
	struct draft *d = inode_draft(i);
	size_t kept;

	if (!d || guard_ends_draft(err))
		return err;
	if (d->state == DATA_LOST)
		return VS_ERR_LOST;
	space_forget(fs);
	kept = take_back(fs, i, w);
	d->stalled = kept != 0;
	if (w->was_clean && (!kept || w->through || (flags & VFS_OPEN_SYNC)))
		kept = drop_unstored(fs, i, w->off, kept);
	if (!kept)
		return err;
	w->data.len = kept;
	err = flags & VFS_OPEN_SYNC ? commit_all(fs, i, c) : VS_OK;
	/* On a single node the kernel places appends, so a repetition overwrites these bytes. */
	return err && (flags & VFS_OPEN_APPEND) && fs->rules->in_place == DATA_MERGING ? VS_ERR_LOST
										       : err;
}

/* On success, w says how much was written, and where. */
static enum vs_err VS_MUST_USE write_claimed(struct fs *fs, struct vfs_call *c,
					     const struct vfs_handle *h, struct write *w,
					     uint32_t flags)
{
	struct inode *i = h->inode;
	uint64_t off = w->off;
	size_t len = w->data.len;
	struct draft *d = NULL;
	bool appends = flags & VFS_OPEN_APPEND;
	enum vs_err err =
		handle_is_lost(h) ? VS_ERR_LOST : replace_before_change(fs, i, !off && !appends);

	/* Accepted bytes go first, so that a failure concerns only this write. */
	if (!err && w->through && inode_draft(i) && !merge_append_is_split(fs, i))
		err = store_buffer(fs, i, c);
	if (!err)
		err = draft_open(fs, i, &d);
	if (!err)
		err = attr_before_write(fs, i, c,
					appends || off == d->size ? OBJECT_IMMUTABLE
								  : OBJECT_PROTECTED);
	if (!err && (d->stalled || (d->written.count && d->appends != appends)))
		err = commit_early(fs, i, c);
	if (err)
		return err;
	d->stalled = false;
	d->appends = appends;
	if (appends)
		w->off = off = d->size;
	w->old_size = d->size;
	w->was_clean = w->through && draft_replaces(d) ? wbuf_empty(&d->buf) : !d->changed;
	if (len > OBJECT_SIZE_MAX - off)
		return VS_ERR_FBIG;
	if (w->full && !reserve_covers(fs, i, d, off, len))
		return VS_ERR_NOSPC;
	if (w->through || !is_repeatable(h, d, flags))
		redo_end(&i->redo);
	/* It is stored with its rest, or by the FSYNC that follows a synchronous write. */
	if (flags & VFS_WRITE_PART)
		return draft_write(fs, i, d, c, off, w->data.p, len);
	err = w->through ? write_through(fs, i, c, w)
			 : place_and_log(fs, i, c, w, is_repeatable(h, d, flags));
	if (!err && draft_merges(inode_draft(i)) && contest_is_open(fs, i->id))
		err = commit_early(fs, i, c);
	if (!err && contest_is_open(fs, i->id))
		err = contest_check_write(fs, i->id);
	if (!err && (flags & VFS_OPEN_SYNC) && commit_is_needed(fs, i))
		err = commit_all(fs, i, c);
	return err ? cut_short(fs, i, c, w, flags, err) : VS_OK;
}

/* Store the bytes of mapped pages that undo no other write. */
static enum vs_err VS_MUST_USE write_back(struct fs *fs, struct vfs_call *c, struct vfs_handle *h,
					  const struct pages *pages, uint64_t off,
					  struct bytes data, bool full)
{
	uint64_t at = off, end = off + data.len;
	enum vs_err err = VS_OK;

	while (!err && at < end) {
		struct span part = pages_next_part(pages, at, end);
		struct write w = {.off = part.start,
				  .data = bytes_of((const uint8_t *)data.p + (part.start - off),
						   (size_t)(part.end - part.start)),
				  .full = full};

		if (w.data.len)
			err = write_claimed(fs, c, h, &w, 0);
		at = part.start + w.data.len;
	}
	return err;
}

static enum vs_err VS_MUST_USE refuse_write(struct fs *fs, const struct inode *i, uint32_t flags,
					    enum vs_err err)
{
	if (flags & VFS_WRITE_CACHED)
		notify_inode(fs, i->id); /* the kernel keeps refused bytes in its pages */
	return err;
}

enum vs_err vfs_write(struct fs *fs, struct vfs_call *c, struct vfs_handle *h, uint64_t off,
		      const void *buf, size_t len, bool place)
{
	const uint32_t flags = h->flags & ~(uint32_t)(place ? VFS_OPEN_APPEND : 0);
	enum vs_err err = VS_OK;

	for (size_t done = 0, n = 0; done < len && !err; done += n)
		err = vfs_write_with(fs, c, h, off + done,
				     bytes_of((const uint8_t *)buf + done, len - done), flags, &n);
	return err;
}

/* None of these failures concerns the draft, which may hold later writes of others. */
static enum vs_err VS_MUST_USE admit_write(struct fs *fs, struct vfs_handle *h)
{
	const enum vs_err err = replace_prepare_change(fs, h->inode);

	if (h->loss == LOSS_NONE)
		return unreported_blocks(fs, h) ? VS_ERR_LOST : err;
	unreported_note_write(fs, h);
	loss_move(h, LOSS_NONE);
	return handle_is_lost(h) ? VS_ERR_LOST : (enum vs_err)atomic_load(&h->inode->err);
}

enum vs_err vfs_write_with(struct fs *fs, struct vfs_call *c, struct vfs_handle *h, uint64_t off,
			   struct bytes data, uint32_t flags, size_t *written)
{
	size_t len = data.len;
	struct inode *i = h->inode;
	const struct pages *pages = NULL;
	struct write w = {.off = off, .data = data};
	enum space_fit fit;
	enum vs_err err, refusal;

	*written = 0;
	if (!len)
		return VS_OK;
	if (off > OBJECT_SIZE_MAX || len > OBJECT_SIZE_MAX - off)
		return VS_ERR_FBIG;
	err = space_admit(fs, len, &fit);
	if (err)
		return err;
	w.full = fit == SPACE_NONE;
	w.through = fit != SPACE_CERTAIN;
	if (w.full) /* an overwrite must not take the space of accepted bytes */
		writeback_relieve(fs, 0);
	guard_check_locks(fs, i);
	inode_claim(&fs->table, i);
	refusal = flags & VFS_WRITE_BACK ? mapping_write_back(fs, h, off, data, &pages)
					 : admit_write(fs, h);
	if (refusal) {
		inode_unclaim(&fs->table, i);
		return refuse_write(fs, i, flags, refusal);
	}
	view_unbind(h);
	h->written = true;
	h->closed = false;
	if (flags & VFS_WRITE_BACK) {
		err = write_back(fs, c, h, pages, off, data, w.full);
	} else {
		err = write_claimed(fs, c, h, &w, flags);
		merge_note_append(fs, i, c, !err && (flags & VFS_WRITE_PART));
		if (!err)
			mapping_written(fs, c, h, off, w.off, w.data, flags & VFS_WRITE_CACHED);
	}
	/* A draft that began after a loss was noticed is tied to no lock epoch. */
	if (!err && c->of_program)
		err = lock_check_lost(fs, i->id);
	err = merge_written(fs, i, err);
	if (err && !(flags & VFS_WRITE_BACK)) {
		unreported_note_write(fs, h);
		loss_move(h, LOSS_NONE);
	}
	inode_unclaim(&fs->table, i);
	*written = err ? 0 : w.data.len;
	if (*written < len)
		return refuse_write(fs, i, flags, err);
	if (atomic_load(&fs->dirty_bytes) > fs->config.dirty_bytes)
		writeback_relieve(fs, fs->config.dirty_bytes);
	return VS_OK;
}

enum vs_err vfs_catch_up(struct fs *fs, struct vfs_handle *h, bool waits)
{
	enum vs_err err;

	/* The kernel answers a read at the size that it gets by itself, with the end of the file.
	 */
	if (h->loss == LOSS_CRASHED || ((h->flags & VFS_OPEN_WRITE) && handle_is_incomplete(h)) ||
	    unreported_blocks(fs, h))
		return VS_ERR_LOST;
	if (!(h->flags & VFS_OPEN_WRITE) || !replica_has_leader(fs->replica))
		return VS_OK;
	inode_claim(&fs->table, h->inode);
	err = waits ? replace_prepare_change(fs, h->inode) : VS_OK;
	if (!err)
		err = replace_catch_up(fs, h->inode, waits);
	inode_unclaim(&fs->table, h->inode);
	return err;
}

/* --- commit points */

/* The error this handle has not been told yet (F93). */
static enum vs_err VS_MUST_USE unseen_error(struct vfs_handle *h)
{
	uint32_t count = atomic_load(&h->inode->err_count);

	if (atomic_exchange(&h->err_seen, count) == count)
		return VS_OK;
	return (enum vs_err)atomic_load(&h->inode->err);
}

/* A descriptor that was opened after a crash reports a loss that no writer has, as on ext4. */
static enum vs_err VS_MUST_USE unseen_crash(const struct inode *i)
{
	enum vs_err err = VS_OK;

	for (struct vfs_handle *h = i->handles; h; h = h->next)
		if (h->loss == LOSS_CRASHED && (h->flags & VFS_OPEN_WRITE) && unseen_error(h))
			err = VS_ERR_LOST;
	return err;
}

/*
 * informs: the writer gets the result.  That of a close may go to a child process or to nobody, so
 * lost writes fail each close until a write or fsync has reported them (P1).
 */
static enum vs_err VS_MUST_USE commit_handle(struct fs *fs, struct vfs_call *c,
					     struct vfs_handle *h, bool informs)
{
	struct inode *i = h->inode;
	enum vs_err err = VS_OK, old;

	inode_claim(&fs->table, i);
	replace_prepare_commit(fs, i);
	merge_await_append(fs, i);
	if (handle_is_lost(h))
		err = VS_ERR_LOST;
	else if (commit_is_needed(fs, i))
		err = commit_all(fs, i, c);
	if (err && !handle_is_lost(h))
		record_note_error(fs, i, err);
	if (!err && h->loss == LOSS_DROPPED)
		err = (enum vs_err)atomic_load(&i->err);
	if (!err && informs && fs->config.resumes && !(h->flags & VFS_OPEN_TRUNC))
		err = unseen_crash(i);
	if (informs && unreported_take(fs, i) && !err)
		err = VS_ERR_LOST;
	if (informs)
		loss_move(h, LOSS_NONE);
	inode_unclaim(&fs->table, i);
	old = unseen_error(h);
	return err ? err : old;
}

enum vs_err vfs_flush(struct fs *fs, struct vfs_call *c, struct vfs_handle *h)
{
	enum vs_err err;

	if (!(h->flags & (VFS_OPEN_WRITE | VFS_OPEN_TRUNC | VFS_OPEN_CREATED)))
		return h->loss == LOSS_CRASHED ? VS_ERR_LOST : VS_OK;
	err = commit_handle(fs, c, h, false);
	h->closed = h->written && !err;
	c->index = atomic_load_explicit(&h->inode->index, memory_order_relaxed);
	return err;
}

enum vs_err vfs_fsync(struct fs *fs, struct vfs_call *c, struct vfs_handle *h)
{
	enum vs_err err = commit_handle(fs, c, h, true);

	/* It may have read another mount's uncommitted version (P1). */
	if (!err && !h->written && !(h->flags & VFS_OPEN_TRUNC))
		err = handover_await_saved(fs, h->inode->id);
	/* What was done to the object before it was opened counts as well. */
	c->index = atomic_load_explicit(&h->inode->index, memory_order_relaxed);
	if (!c->index)
		c->index = replica_last_index(fs->replica);
	return err;
}

enum vs_err vfs_unlock(struct fs *fs, struct vfs_call *c, struct vfs_handle *h,
		       struct object_lock *lock)
{
	enum vs_err err = vfs_flush(fs, c, h);
	enum vs_err unlock_err = lock_drop(fs, c, h->inode->id, lock);

	return err ? err : unlock_err;
}

/* --- space and holes */

/* Bytes [off, end) read as zeros from now on; whole blocks of it become holes. */
static enum vs_err VS_MUST_USE zero_range(struct fs *fs, struct inode *i, struct draft *d,
					  struct vfs_call *c, uint64_t off, uint64_t end)
{
	static const uint8_t zeros[WBUF_BLOCK];
	uint64_t start, stop;
	enum vs_err err = VS_OK;

	if (end > d->size)
		end = d->size;
	if (off >= end)
		return VS_OK;
	start = block_up(off);
	stop = end == d->size ? UINT64_MAX : block_of(end);
	if (start > end || start > stop) /* within one block */
		return draft_write(fs, i, d, c, off, zeros, (size_t)(end - off));
	if (off < start)
		err = draft_write(fs, i, d, c, off, zeros, (size_t)(start - off));
	if (!err && stop < end)
		err = draft_write(fs, i, d, c, stop, zeros, (size_t)(end - stop));
	if (!err && start < stop && start < end)
		err = draft_hole(fs, i, d, c, start, stop);
	return err;
}

struct allocation {
	struct fs *fs;
	struct vfs_call *c;
	struct inode *i;
	uint32_t mode;
	uint64_t off, end;
};

static enum vs_err allocate(void *arg)
{
	const struct allocation *a = arg;
	struct draft *d;
	enum vs_err err = draft_open(a->fs, a->i, &d);

	if (!err)
		err = reserve_change(a->fs, a->i, a->c, a->off, a->end,
				     !(a->mode & VFS_FALLOC_PUNCH_HOLE));
	if (!err && (a->mode & (VFS_FALLOC_PUNCH_HOLE | VFS_FALLOC_ZERO_RANGE)))
		err = zero_range(a->fs, a->i, d, a->c, a->off, a->end);
	if (!err && !(a->mode & VFS_FALLOC_KEEP_SIZE) && a->end > d->size)
		err = draft_resize(a->fs, a->i, d, a->c, a->end);
	if (!err)
		data_touch(a->fs, d);
	return err;
}

enum vs_err vfs_fallocate(struct fs *fs, struct vfs_call *c, struct vfs_handle *h, uint32_t mode,
			  uint64_t off, uint64_t len)
{
	struct inode *i = h->inode;
	bool keep = mode & VFS_FALLOC_KEEP_SIZE, punch = mode & VFS_FALLOC_PUNCH_HOLE;
	struct allocation a = {fs, c, i, mode, off, off + len};
	enum vs_err err;

	if (mode &
	    ~(uint32_t)(VFS_FALLOC_KEEP_SIZE | VFS_FALLOC_PUNCH_HOLE | VFS_FALLOC_ZERO_RANGE))
		return VS_ERR_NOTSUP;
	if (punch && !keep)
		return VS_ERR_NOTSUP;
	if (!len || off > OBJECT_SIZE_MAX)
		return VS_ERR_INVAL;
	if (len > OBJECT_SIZE_MAX - off)
		return VS_ERR_FBIG;
	inode_claim(&fs->table, i);
	err = replace_prepare_change(fs, i);
	if (!err && (mode & ~(uint32_t)VFS_FALLOC_KEEP_SIZE))
		err = attr_before_write(fs, i, c, OBJECT_PROTECTED);
	else if (!err)
		err = attr_before_extend(fs, i, c, OBJECT_IMMUTABLE, keep ? 0 : off + len);
	if (!err)
		err = handle_is_lost(h) ? VS_ERR_LOST : replace_before_change(fs, i, false);
	if (!err)
		err = merge_at_once(fs, i, c, allocate, &a);
	if (!err && (h->flags & VFS_OPEN_SYNC) && commit_is_needed(fs, i))
		err = commit_all(fs, i, c);
	if (!err && (mode & (VFS_FALLOC_PUNCH_HOLE | VFS_FALLOC_ZERO_RANGE)))
		mapping_zeroed(fs, h, off, len);
	inode_unclaim(&fs->table, i);
	return err;
}

enum vs_err vfs_seek(struct fs *fs, struct vfs_handle *h, uint64_t off, bool hole, uint64_t *out)
{
	struct inode *i = h->inode;
	struct object_raw raw;
	struct object o;
	struct draft *d;
	uint64_t size, content = 0;
	enum vs_err err;

	if (h->loss == LOSS_CRASHED)
		return VS_ERR_LOST;
	inode_claim(&fs->table, i);
	d = view_hides_draft(fs, h) ? NULL : inode_draft(i);
	(void)view_content(h, &content);
	err = d && d->changed ? commit_early(fs, i, NULL) : VS_OK;
	if (!err)
		err = draft_rebase(fs, i);
	if (!err)
		err = d ? record_get(fs, i->id, &raw, &o)
			: hold_get_version(fs, i->id, content, &raw, &o);
	if (!err) {
		size = d ? d->size : o.size;
		if (off >= size) {
			err = VS_ERR_NXIO;
		} else if ((o.flags & OBJECT_INLINE) && !draft_is_separate(d)) {
			*out = hole ? size : off;
		} else if (draft_is_separate(d) && !d->content) {
			*out = off;
			err = hole ? VS_OK : VS_ERR_NXIO;
		} else {
			err = object_seek(fs->keys, draft_content(d, &o), size, off, hole, out);
		}
	}
	inode_unclaim(&fs->table, i);
	return err;
}
