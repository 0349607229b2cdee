#include "fs/draft/metadata.h"

struct dropping {
	struct keyspace *keys;
	struct txn *txn;
	uint64_t id;
};

static enum vs_err drop_one(void *arg, struct bytes key, struct bytes value)
{
	const struct dropping *d = arg;

	(void)value;
	if (d->txn->changes >= keyspace_changes_max(d->keys) / 2)
		return VS_ERR_TOOBIG;
	return object_txn_xattr(d->keys, d->txn, d->id, key_name(key), bytes_of(NULL, 0));
}

static enum vs_err VS_MUST_USE drop_all(struct dropping *d, const char *prefix)
{
	struct key k;

	key_u64_name(&k, KEY_XATTR, d->id, bytes_text(prefix));
	return keyspace_walk(d->keys, &k, &k, drop_one, d);
}

enum vs_err metadata_txn_drop(struct fs *fs, struct txn *t, uint64_t id)
{
	struct dropping d = {fs->keys, t, id};
	enum vs_err err = drop_all(&d, VFS_XATTR_DIGEST);

	if (!err)
		err = drop_all(&d, VFS_XATTR_METADATA);
	if (!err)
		err = drop_all(&d, VFS_XATTR_STAMP);
	return err == VS_ERR_TOOBIG ? VS_OK : err;
}

void metadata_keep(struct inode *i)
{
	const struct draft *d = inode_draft(i);

	if (d && d->changed)
		return;
	i->old_metadata = false;
	i->only_reserved = true;
}

enum vs_err metadata_before_set(struct fs *fs, struct vfs_call *c, struct inode *i,
				struct bytes name)
{
	const struct draft *d = inode_draft(i);
	struct object_raw raw;
	struct object o;
	struct update u;
	enum vs_err err;

	if (!i->old_metadata || !d || !d->changed ||
	    (!bytes_starts(name, bytes_text(VFS_XATTR_METADATA)) &&
	     !bytes_starts(name, bytes_text(VFS_XATTR_STAMP))))
		return VS_OK;
	update_begin(&u, fs, c, i);
	do {
		err = record_get(fs, i->id, &raw, &o);
		if (!err)
			err = metadata_txn_drop(fs, &u.txn, i->id);
		if (!err)
			record_txn_put(&u.txn, i->id, &o, &raw);
	} while (update_again(&u, &err));
	i->old_metadata = err != VS_OK;
	return err;
}
