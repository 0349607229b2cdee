#include "fs/vfs/merge.h"

#include "fs/vfs/orphan.h"

#define APPEND_REST_MS 1000u
#define NO_BASE UINT64_MAX
#define PART (4 * WBUF_BLOCK) /* bytes laid over at a time */

/* Make d empty and in place; *old has what it had, for drop. */
static void take_out(struct fs *fs, struct draft *d, struct draft *old)
{
	*old = *d;
	inode_draft_init(d, fs->chunk_bytes);
	d->base = NO_BASE;
	d->counted = old->counted;
}

static void drop(struct fs *fs, struct inode *i, struct draft *old)
{
	wbuf_fini(&old->buf);
	spans_clear(&old->written);
	draft_count(fs, i);
}

bool merge_is_incomplete(const struct inode *i)
{
	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		if (h->incomplete && (i->nameless || (h->flags & VFS_OPEN_WRITE)))
			return true;
	return false;
}

void merge_give_up(struct fs *fs, struct inode *i, enum vs_err err)
{
	struct draft *d = inode_draft(i), old;

	/* what is stored of it is swept when nothing here stands for it (orphan.c) */
	if ((i->pending && !i->append) || i->nameless || (d && d->replace)) {
		for (struct vfs_handle *h = i->handles; h; h = h->next)
			h->lost = h->incomplete = true;
		i->pending = i->aside = false;
	}
	if (d) {
		take_out(fs, d, &old);
		drop(fs, i, &old);
	} else if (!i->pending) {
		committer_clean(fs, i);
	}
	fs_note_error(fs, i, err);
}

enum vs_err merge_outcome(struct fs *fs, struct inode *i, enum vs_err err)
{
	if (!fs->shared)
		return err;
	if (err == VS_ERR_NOENT)
		err = VS_ERR_LOST;
	if (err == VS_ERR_LOST || err == VS_ERR_NO_QUORUM || err == VS_ERR_DIVERGED)
		merge_give_up(fs, i, err); /* V11 */
	return err;
}

/* --- conditions --- */

static enum vs_err VS_MUST_USE require(struct fs *fs, struct txn *t, enum key_kind kind,
				       uint64_t id)
{
	struct key k;
	enum vs_err err = fs_session_key(fs, &k, kind, id);

	txn_if_present(t, &k);
	return err == VS_ERR_NOENT ? VS_ERR_LOST : err;
}

enum vs_err merge_txn_locks(struct fs *fs, struct txn *t, struct inode *i)
{
	enum vs_err err = i->locked ? require(fs, t, KEY_LOCK_HOLDER, i->id) : VS_OK;

	if (err == VS_ERR_LOST) {
		for (struct vfs_handle *h = i->handles; h; h = h->next)
			h->lost = true;
		i->locked = false;
	}
	return err;
}

enum vs_err merge_txn_guard(struct fs *fs, struct txn *t, struct inode *i, const struct object *o)
{
	const struct draft *d = inode_draft(i);
	enum vs_err err = merge_txn_locks(fs, t, i);

	if (err || !fs->shared)
		return err;
	if (!d->replace)
		return o->change == d->base ? VS_OK : VS_ERR_CHANGED; /* V10 */
	if (!d->listed)
		return VS_OK;
	err = require(fs, t, KEY_PENDING_CONTENT, d->content);
	orphan_txn_changed(fs, t, d->content);
	return err;
}

enum vs_err merge_check(struct fs *fs, struct inode *i)
{
	struct object_raw raw;
	struct object o;
	struct txn unused;
	enum vs_err err;

	if (!fs->shared)
		return VS_OK;
	txn_init(&unused);
	err = fs_get(fs, i->id, &raw, &o);
	if (!err)
		err = merge_txn_guard(fs, &unused, i, &o);
	txn_fini(&unused);
	return merge_outcome(fs, i, err);
}

/* --- a draft over another record --- */

static enum vs_err VS_MUST_USE write_again(struct fs *fs, struct inode *i, struct draft *d,
					   const struct draft *old)
{
	uint8_t buf[PART];
	enum vs_err err = VS_OK;

	for (uint32_t n = 0; n < old->written.count; n++) {
		const struct span *s = &old->written.v[n];

		for (uint64_t off = s->start; off < s->end && !err; off += PART) {
			size_t len = s->end - off < PART ? (size_t)(s->end - off) : PART;
			uint64_t to = old->appends ? d->size : off;

			wbuf_read(&old->buf, off, buf, len);
			err = len > OBJECT_SIZE_MAX - to
				      ? VS_ERR_FBIG
				      : draft_write(fs, i, d, NULL, to, buf, len);
		}
	}
	return err;
}

enum vs_err merge_refresh(struct fs *fs, struct inode *i)
{
	struct draft *d = inode_draft(i), old;
	struct object_raw raw;
	struct object o;
	enum vs_err err;

	if (!d || !merge_needed(fs, d))
		return VS_OK;
	err = fs_get(fs, i->id, &raw, &o);
	if (err || o.change == d->base)
		return err;
	if (d->once)
		return VS_ERR_CHANGED;
	take_out(fs, d, &old);
	err = draft_load(d, &o);
	if (!err)
		err = write_again(fs, i, d, &old);
	d->appends = old.appends;
	d->atime_ns = old.atime_ns;
	d->mtime_ns = d->changed ? old.mtime_ns : DRAFT_NO_TIME;
	drop(fs, i, &old);
	if (err)
		merge_give_up(fs, i, err);
	return err;
}

void merge_note_append(struct fs *fs, struct inode *i, const struct vfs_call *c, bool part)
{
	i->append_thread = c->thread;
	i->append_until_ms = part ? fs_now_ms(fs) + APPEND_REST_MS : 0;
}

void vfs_write_ended(struct vfs_handle *h, uint32_t thread)
{
	uint64_t until_ms = h->inode->append_until_ms;

	if (until_ms && h->inode->append_thread == thread)
		atomic_compare_exchange_strong(&h->inode->append_until_ms, &until_ms, 0);
}

bool merge_append_is_split(struct fs *fs, const struct inode *i)
{
	return i->append_until_ms && fs_now_ms(fs) < i->append_until_ms;
}

void merge_await_append(struct fs *fs, struct inode *i)
{
	while (merge_append_is_split(fs, i)) {
		inode_unclaim(&fs->table, i);
		fs_sleep(fs, 1);
		inode_claim(&fs->table, i);
	}
}

enum vs_err merge_fix_appends(struct fs *fs, struct inode *i)
{
	const struct draft *d = inode_draft(i);
	enum vs_err err = d && merge_needed(fs, d) && d->appends && d->written.count
				  ? commit_early(fs, i, NULL)
				  : VS_OK;

	return err == VS_ERR_NOSPC || err == VS_ERR_BUSY ? VS_OK : err; /* reads go on (P7) */
}

enum vs_err merge_at_once(struct fs *fs, struct inode *i, struct vfs_call *c,
			  enum vs_err (*change)(void *arg), void *arg)
{
	struct draft *d = inode_draft(i);
	enum vs_err err;

	if (!fs->shared || (d && d->replace)) {
		while ((err = change(arg)) == VS_ERR_CHANGED)
			;
		return err;
	}
	err = commit_draft(fs, i, c);
	while (!err && !(err = draft_open(fs, i, &d))) {
		d->once = true;
		err = change(arg);
		if (!err)
			err = commit_draft(fs, i, c);
		if (err)
			draft_forget(fs, i);
		if (err != VS_ERR_CHANGED)
			break;
		err = VS_OK;
	}
	return err;
}
