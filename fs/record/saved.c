#include "fs/record/saved.h"

#include "fs/record/hold.h"
#include "fs/record/record_int.h"

/* A slot is only a hint, so files may share it. */
void saved_note_dir(struct fs *fs, uint64_t id, uint64_t dir)
{
	atomic_store_explicit(&fs->records->dir_hint[id % DIR_HINTS], dir, memory_order_relaxed);
}

struct object_saved saved_of(struct fs *fs, enum saved_kind kind, uint64_t file)
{
	return (struct object_saved){.kind = kind,
				     .file = file,
				     .dir = fs->records->dir_hint[file % DIR_HINTS]};
}

enum vs_err saved_end(struct fs *fs, struct inode *i, bool recover)
{
	struct update u;
	struct key k;
	enum vs_err err;

	if (!i->has_saved)
		return VS_OK;
	update_begin(&u, fs, NULL, NULL);
	do {
		u.txn.use_reserve = true;
		err = hold_find(fs, &k, KEY_RECOVERED, i->id);
		if (!err)
			err = object_txn_recover(fs->keys, &u.txn, fs->session, i->id, recover);
	} while (update_again(&u, &err));
	if (err && err != VS_ERR_NOENT)
		return err;
	i->has_saved = false;
	return VS_OK;
}

enum vs_err saved_txn_touch(struct fs *fs, struct txn *t, const struct inode *i, int64_t mtime_ns)
{
	struct object_saved a;
	const enum vs_err err =
		i->has_saved ? object_saved_get(fs->keys, fs->session, i->id, &a) : VS_ERR_NOENT;

	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	a.mtime_ns = mtime_ns;
	object_txn_saved(t, fs->session, i->id, &a);
	return VS_OK;
}

bool saved_txn_previous(struct fs *fs, struct txn *t, struct inode *i, const struct object *o)
{
	struct object_saved a = saved_of(fs, SAVED_PREVIOUS, i->id);

	if (!i->truncator || !fs->config.recovered_s || !o->size || !o->content || !o->nlink ||
	    o->session)
		return false;
	i->truncator->previous = o->content;
	object_txn_saved(t, fs->session, o->content, &a);
	return true;
}

enum vs_err saved_drop_previous(struct fs *fs, uint64_t version)
{
	struct update u;
	struct key k;
	enum vs_err err;

	update_begin(&u, fs, NULL, NULL);
	do {
		u.txn.use_reserve = true;
		u.txn.lazy = fs->has_owners && fs->config.durability == FS_DURABILITY_FSYNC;
		err = hold_find(fs, &k, KEY_RECOVERED, version);
		txn_del(&u.txn, &k);
		if (!err)
			err = hold_txn_release(fs, &u.txn, KEY_UNLINKED, version);
	} while (update_again(&u, &err));
	return err == VS_ERR_NOENT ? VS_OK : err;
}
