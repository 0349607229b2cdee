#include "fs/vfs/aside.h"

#include "fs/vfs/merge.h"

/* A slot is only a hint, so files may share it. */
void aside_note_dir(struct fs *fs, uint64_t id, uint64_t dir)
{
	atomic_store_explicit(&fs->dir_hint[id % FS_DIR_HINTS], dir, memory_order_relaxed);
}

static struct object_aside aside_of(struct fs *fs, enum aside_kind kind, uint64_t file)
{
	return (struct object_aside){.kind = kind,
				     .file = file,
				     .dir = fs->dir_hint[file % FS_DIR_HINTS]};
}

/* --- unfinished versions --- */

static enum vs_err VS_MUST_USE publish(struct fs *fs, struct inode *i)
{
	const struct draft *d = inode_draft(i);
	struct object_aside a = aside_of(fs, d ? ASIDE_NEXT : ASIDE_PENDING, i->id);
	struct object_raw raw;
	struct object o;
	struct txn t;
	enum vs_err err = fs_get(fs, i->id, &raw, &o);

	if (err)
		return err;
	txn_init(&t);
	if (d) {
		a.content = d->content;
		a.size = d->size;
		a.mtime_ns = d->mtime_ns;
		o.rdev = fs->session;
		err = merge_txn_guard(fs, &t, i, &o);
	}
	object_txn_aside(&t, fs->session, i->id, &a);
	if (fs->shared) {
		o.flags |= o.session ? OBJECT_SHOWN : 0;
		o.change++;
		object_txn_put(&t, i->id, &o, &raw);
	}
	i->aside = true; /* also when the outcome is unknown */
	if (!err)
		err = fs_propose(fs, &t, NULL, NULL);
	txn_fini(&t);
	return err;
}

static enum vs_err VS_MUST_USE save(struct fs *fs, struct inode *i)
{
	struct draft *d = inode_draft(i);
	bool replaces = d && draft_replaces(d);
	uint32_t rounds = 0;
	enum vs_err err;

	if (i->aside && (!d || !d->changed || d->saved_ctime_ns == d->ctime_ns))
		return VS_OK;
	err = replaces ? commit_early(fs, i, NULL) : commit_draft(fs, i, NULL);
	if (err)
		return err;
	do
		err = publish(fs, i);
	while (fs_again(&err, &rounds));
	if (!err && replaces)
		d->saved_ctime_ns = d->ctime_ns;
	return err;
}

static bool save_is_due(struct fs *fs, struct inode *i)
{
	const struct draft *d = inode_draft(i);

	if (i->unlinked || committer_commits(i) || !(i->pending || (d && draft_replaces(d))))
		return false;
	return fs->ending || fs_now_ms(fs) - i->saved_ms >=
				     fs->config.commit_ms - fs->config.commit_ms / FS_TICKS;
}

void aside_run(struct fs *fs)
{
	struct inode_walk w = {0};
	struct inode *i;

	/* A save without an answer would cost the writer its draft (V11). */
	if (!fs->config.recovered_s || (!fs->ending && !fs_has_leader(fs)))
		return;
	while ((i = inode_next_dirty(&fs->table, &w))) {
		enum vs_err err = VS_OK;

		inode_claim(&fs->table, i);
		if (save_is_due(fs, i)) {
			i->saved_ms = fs_now_ms(fs);
			err = save(fs, i);
		}
		/* Until the mount ends the data stays in the draft, and the close reports errors.
		 */
		if (err && fs->ending)
			fs_note_error(fs, i, err);
		inode_give(&fs->table, i);
	}
}

enum vs_err aside_end(struct fs *fs, struct inode *i, bool recover)
{
	struct draft *d = inode_draft(i);
	uint32_t rounds = 0;
	struct key k;
	struct txn t;
	enum vs_err err;

	if (!i->aside)
		return VS_OK;
	txn_init(&t);
	do {
		txn_reset(&t);
		t.use_reserve = true;
		err = fs_session_key(fs, &k, KEY_RECOVERED, i->id);
		if (!err)
			err = object_txn_recover(fs->keys, &t, fs->session, i->id, recover);
		if (!err)
			err = fs_propose(fs, &t, NULL, NULL);
	} while (fs_again(&err, &rounds));
	txn_fini(&t);
	/* The content may belong to a recovered file now. */
	if (recover && d && d->listed && fs_session_key(fs, &k, KEY_PENDING_CONTENT, d->content))
		d->listed = false;
	if (err && err != VS_ERR_NOENT)
		return err;
	i->aside = false;
	return VS_OK;
}

enum vs_err aside_view(struct fs *fs, uint64_t id, struct object_raw *raw, struct object *o)
{
	while (fs->shared && S_ISREG(o->mode) && o->rdev) {
		uint64_t change = o->change;
		struct object_aside a;
		enum vs_err err = object_aside_get(fs->keys, o->rdev, id, &a);

		if (!err && a.kind == ASIDE_NEXT)
			err = object_aside_view(fs->keys, o->rdev, &a, o);
		if (err != VS_ERR_NOENT)
			return err;
		/* It was committed or given up after the record was read. */
		err = fs_get(fs, id, raw, o);
		if (err || o->change == change)
			return err;
	}
	return VS_OK;
}

/* --- previous versions --- */

bool aside_txn_previous(struct fs *fs, struct txn *t, struct inode *i, const struct object *o)
{
	struct object_aside a = aside_of(fs, ASIDE_PREVIOUS, i->id);

	if (!i->truncator || !fs->config.recovered_s || !o->size || !o->content || !o->nlink ||
	    o->session)
		return false;
	i->truncator->previous = o->content;
	object_txn_aside(t, fs->session, o->content, &a);
	return true;
}

enum vs_err aside_drop_previous(struct fs *fs, uint64_t version)
{
	struct key k;
	struct txn t;
	enum vs_err err = fs_session_key(fs, &k, KEY_RECOVERED, version);

	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	txn_init(&t);
	t.use_reserve = true;
	txn_del(&t, &k);
	/* Other nodes may still read it; there the sweep deletes it (orphan.h). */
	fs_key_unlinked(fs, &k, version);
	if (!fs->shared)
		err = object_txn_sweep(fs->keys, &t, &k);
	if (!err)
		err = fs_propose(fs, &t, NULL, NULL);
	txn_fini(&t);
	return err;
}
