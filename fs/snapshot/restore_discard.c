/* Removing the staging directory of a restore, with the replaced tree or the unfinished copy. */
#include "fs/snapshot/restore.h"

#include "engine/snapshot/staging.h"
#include "fs/vfs/fs_int.h"

/* Another node's restore counts as dead after this long.  A wrong guess only makes it fail. */
#define ABANDONED_NS (60ull * 1000000000u)
#define CONFLICTS_MAX 1000u /* in a row, with programs that still work in the replaced tree */

/* Empty the mark, so that no further transaction of the restore applies.  VS_ERR_NOENT: gone. */
static enum vs_err release(struct fs *fs, const struct key *mark)
{
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	t.use_reserve = true;
	txn_if_present(&t, mark);
	txn_put(&t, mark, bytes_of("", 0));
	err = fs_propose(fs, &t, NULL, NULL);
	txn_fini(&t);
	return err == VS_ERR_COND ? VS_ERR_NOENT : err;
}

/* Remove the first entry of *dir, or move *dir down to it.  VS_ERR_END: there is none. */
static enum vs_err remove_first(struct fs *fs, uint64_t *dir)
{
	struct vfs_call call = {.uid = 0};
	struct store_pair pair;
	struct object_entry e = {0};
	struct object_raw raw;
	struct object o;
	struct bytes name;
	struct key prefix;
	enum vs_err err;

	key_u64(&prefix, KEY_ENTRY, *dir);
	err = store_first(fs->store, NULL, &prefix, &prefix, &pair);
	if (!err)
		err = object_entry_decode(pair_value(&pair), &e);
	if (!err)
		err = object_get(fs->store, e.object, &raw, &o);
	if (err)
		return err;
	if (o.session && o.session != fs->session)
		return fs_make_way(fs, e.object);
	if (o.flags & OBJECT_PROTECTED)
		return vfs_set_flags(fs, &call, e.object, 0);
	if (S_ISDIR(o.mode) && o.entries) {
		*dir = e.object;
		return VS_OK;
	}
	name = key_name(key_bytes(&pair.key));
	err = S_ISDIR(o.mode) ? vfs_rmdir(fs, &call, *dir, name)
			      : vfs_unlink(fs, &call, *dir, name);
	if (err)
		return err;
	vfs_changed(fs, *dir, name, e.object);
	/* The kernel may never have known the directory, and then sends no FORGET. */
	if (S_ISDIR(o.mode))
		vfs_forget(fs, e.object);
	return VS_OK;
}

static enum vs_err remove_top(struct fs *fs, const struct key *mark, uint64_t top)
{
	struct key k;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	t.use_reserve = true;
	key_u64(&k, KEY_ENTRY, top);
	txn_if_empty(&t, &k);
	key_u64(&k, KEY_OBJECT, top);
	txn_del(&t, &k);
	txn_del(&t, mark);
	err = fs_propose(fs, &t, NULL, NULL);
	txn_fini(&t);
	return err;
}

enum vs_err vfs_restore_discard(struct fs *fs, uint64_t top, const struct store_progress *progress)
{
	uint64_t dir = top, removed = 0;
	uint32_t conflicts = 0;
	struct key mark;
	enum vs_err err;

	key_u64(&mark, KEY_STAGING, top);
	err = release(fs, &mark);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	while (conflicts < CONFLICTS_MAX) {
		uint64_t before = dir;

		if (progress && !progress->step(progress->arg, removed, 0))
			return VS_ERR_INTR;
		err = remove_first(fs, &dir);
		if (err == VS_ERR_END && dir == top)
			return remove_top(fs, &mark, top);
		if (err == VS_ERR_END || err == VS_ERR_COND || vs_err_class(err) == VS_CLASS_USER) {
			/* Never go up through `parent`: the directory may have been moved out. */
			dir = top;
			conflicts++;
		} else if (err) {
			return err;
		} else if (dir == before) {
			removed++;
			conflicts = 0;
		}
	}
	return VS_ERR_BUSY;
}

struct sweep {
	struct fs *fs;
	const struct store_progress *progress;
};

static enum vs_err sweep_mark(void *arg, struct bytes key, struct bytes value)
{
	const struct sweep *w = arg;
	const uint8_t *mark = value.p;

	if (value.len == STAGING_MARK_LEN && (w->fs->shared || get_le64(mark) == w->fs->session) &&
	    store_now_ns(w->fs->store) < get_le64(mark + 8) + ABANDONED_NS)
		return VS_OK;
	return vfs_restore_discard(w->fs, key_id(key), w->progress);
}

enum vs_err vfs_restore_sweep(struct fs *fs, const struct store_progress *progress)
{
	struct sweep w = {fs, progress};

	return store_walk_kind(fs->store, NULL, KEY_STAGING, sweep_mark, &w);
}
