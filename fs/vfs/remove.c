/* remove: unlink and rmdir, and what becomes of an object that loses a name. */
#include "fs/vfs/deferred.h"
#include "fs/vfs/orphan.h"

#include <stdlib.h>

enum vs_err dir_txn_drop_name(struct fs *fs, struct txn *t, struct inode *i,
			      const struct object_raw *raw, struct object *o, int64_t now,
			      bool keep)
{
	struct draft *d = inode_draft(i);
	enum vs_err err;

	if (o->flags & OBJECT_PROTECTED)
		return VS_ERR_PERM;
	t->use_reserve = true;
	fs_txn_settle(t, i->id, o);
	keep |= fs->shared; /* another node may have it open */
	if (o->nlink > 1 || i->opens || keep) {
		o->nlink -= o->nlink ? 1 : 0;
		o->ctime_ns = now;
		o->change++;
		object_txn_put(t, i->id, o, raw);
		if (!o->nlink)
			orphan_txn_hold(fs, t, KEY_UNLINKED, i->id, i->id, true);
		return VS_OK;
	}
	o->nlink = 0;
	err = object_txn_delete(fs->keys, t, i->id, raw, o);
	return !err && d ? draft_txn_drop(fs, t, d) : err;
}

void dir_name_dropped(struct fs *fs, struct inode *i, const struct object *o, bool keep)
{
	struct draft *d = inode_draft(i);

	/* A pending object with other names cannot be: link commits it. */
	i->pending = false;
	if (o->nlink)
		return;
	if (keep) {
		inode_hold(&fs->table, i);
		i->known = true;
		atomic_fetch_add(&fs->known, 1);
	}
	if (i->opens || keep) {
		i->unlinked = true;
		return;
	}
	fs_dropped(fs, o->alloc_bytes + (d ? d->alloc_bytes : 0));
	(void)committer_drop_atime(fs, i);
	if (d)
		d->listed = false;
	draft_forget(fs, i);
}

/* Remove a name of something that is no directory; i is claimed. */
static enum vs_err VS_MUST_USE unlink_claimed(struct fs *fs, struct vfs_call *c, uint64_t dir,
					      struct bytes name, const struct object_entry *e,
					      struct inode *i)
{
	int64_t now = fs_now(fs);
	struct object_raw raw;
	struct object o;
	struct txn t;
	enum vs_err err = fs_get(fs, e->object, &raw, &o);

	/* It went between the look at the name and the claim, or is not to be seen. */
	if (err)
		return err == VS_ERR_NOENT && !fs_is_foreign(fs, e->object) ? VS_ERR_COND : err;
	if (S_ISDIR(o.mode))
		return VS_ERR_ISDIR;
	txn_init(&t);
	object_txn_unlink(&t, dir, name, e, now);
	err = dir_txn_change(fs, &t, dir, DIR_REMOVE, now);
	if (!err)
		err = dir_txn_drop_name(fs, &t, i, &raw, &o, now, false);
	if (!err)
		err = fs_propose(fs, &t, c, i);
	txn_fini(&t);
	if (!err)
		dir_name_dropped(fs, i, &o, false);
	return err;
}

typedef enum vs_err (*remove_fn)(struct fs *fs, struct vfs_call *c, uint64_t dir, struct bytes name,
				 const struct object_entry *e, struct inode *i);

/* Look the name up, claim its object and remove it, until the conditions hold. */
static enum vs_err VS_MUST_USE remove_name(struct fs *fs, struct vfs_call *c, uint64_t dir,
					   struct bytes name, remove_fn remove_claimed)
{
	uint32_t rounds = 0;
	enum vs_err err;

	do {
		struct object_entry e;
		struct inode *i;

		err = fs_lookup(fs, dir, name, &e);
		if (err)
			break;
		err = inode_take(&fs->table, e.object, &i);
		if (err)
			break;
		err = remove_claimed(fs, c, dir, name, &e, i);
		inode_give(&fs->table, i);
	} while (fs_again(&err, &rounds));
	return err;
}

enum vs_err vfs_unlink(struct fs *fs, struct vfs_call *c, uint64_t dir, struct bytes name)
{
	return remove_name(fs, c, dir, name, unlink_claimed);
}

enum vs_err dir_remove_pending(struct fs *fs, uint64_t id)
{
	uint8_t v[16 + KEY_NAME_MAX];
	uint32_t rounds = 0;
	struct object_entry e;
	struct object_raw raw;
	struct object o;
	struct bytes name;
	struct key k;
	struct txn t;
	size_t len;
	enum vs_err err;

	if (deferred_cancel(fs, id))
		return VS_OK;
	fs_key_pending(fs, &k, id);
	err = keyspace_get(fs->keys, &k, v, sizeof v, &len);
	if (err == VS_ERR_NOENT) /* it was recovered, or another node committed it */
		return VS_OK;
	if (err || len <= 16 || len > sizeof v)
		return err ? err : VS_ERR_CORRUPT_VALUE;
	name = bytes_of(v + 16, len - 16);
	txn_init(&t);
	do {
		txn_reset(&t);
		t.use_reserve = true;
		err = object_get(fs->keys, id, &raw, &o);
		if (!err && !o.session) /* another node made it a real one */
			break;
		if (!err)
			err = fs_lookup(fs, get_le64(v), name, &e);
		if (!err)
			err = object_txn_delete(fs->keys, &t, id, &raw, &o);
		if (!err) {
			txn_del(&t, &k);
			object_txn_unlink(&t, get_le64(v), name, &e, fs_now(fs));
			err = fs_propose(fs, &t, NULL, NULL);
		}
	} while (fs_again(&err, &rounds));
	txn_fini(&t);
	if (!err)
		notify_entry(fs, get_le64(v), name);
	return err;
}

void dir_removed(struct fs *fs, struct inode *i, const struct object *o)
{
	struct object *ghost = malloc(sizeof *ghost);

	if (!ghost)
		return;
	*ghost = *o;
	ghost->nlink = ghost->entries = 0;
	ghost->ctime_ns = fs_now(fs);
	ghost->tail = bytes_of(NULL, 0);
	inode_hold(&fs->table, i);
	i->ghost = ghost;
	i->known = true;
	atomic_fetch_add(&fs->known, 1);
}

/* Remove the directory e names; i is claimed. */
static enum vs_err VS_MUST_USE rmdir_claimed(struct fs *fs, struct vfs_call *c, uint64_t dir,
					     struct bytes name, const struct object_entry *e,
					     struct inode *i)
{
	struct object_raw raw;
	struct object o;
	struct key k;
	struct txn t;
	enum vs_err err = cache_fresh_child(fs, e->object);

	if (!err)
		err = fs_get(fs, e->object, &raw, &o);
	/* It went between the look at the name and the claim, or is not to be seen. */
	if (err)
		return err == VS_ERR_NOENT && !fs_is_foreign(fs, e->object) ? VS_ERR_COND : err;
	if (!S_ISDIR(o.mode))
		return VS_ERR_NOTDIR;
	txn_init(&t);
	err = o.flags & OBJECT_PROTECTED ? VS_ERR_PERM
					 : dir_txn_change(fs, &t, dir, DIR_REMOVE, fs_now(fs));
	if (!err && o.entries)
		err = fs_refuse_not_empty(fs, e->object);
	err = fs_confirm_refusal(fs, dir, name, e, err);
	key_u64(&k, KEY_ENTRY, e->object);
	txn_if_empty(&t, &k);
	object_txn_unlink(&t, dir, name, e, fs_now(fs));
	dir_txn_nlink(&t, dir, -1);
	if (!err)
		err = object_txn_delete(fs->keys, &t, e->object, &raw, &o);
	if (!err)
		err = fs_propose(fs, &t, c, NULL);
	txn_fini(&t);
	if (!err)
		dir_removed(fs, i, &o);
	return err;
}

enum vs_err vfs_rmdir(struct fs *fs, struct vfs_call *c, uint64_t dir, struct bytes name)
{
	return remove_name(fs, c, dir, name, rmdir_claimed);
}
