/*
 * coherence: what is different when other nodes change the same file system.
 *
 * Before an operation looks at anything, vfs_fresh makes sure that this node has
 * applied all that was acknowledged anywhere (P4).  A mount avoids most
 * of these barriers with a read lease (cache.h).
 *
 * What another session has pending is invisible until it is saved (aside.h) or an
 * operation collides with it.  So no call fails because of a name that cannot be seen.
 */
#include "fs/vfs/fs_int.h"

enum vs_err vfs_fresh(struct fs *fs)
{
	return fs->shared ? replica_barrier(fs->replica) : VS_OK;
}

bool vfs_shared(const struct fs *fs)
{
	return fs->shared;
}

bool fs_is_foreign(struct fs *fs, uint64_t id)
{
	struct object_raw raw;
	struct object o;

	return fs->shared && !object_get(fs->keys, id, &raw, &o) && !fs_visible(fs, &o);
}

enum vs_err fs_reveal(struct fs *fs, uint64_t id, bool settle)
{
	struct object_raw raw;
	struct object o;
	uint32_t rounds = 0;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	do {
		txn_reset(&t);
		err = fs_get(fs, id, &raw, &o);
		if (err == VS_ERR_NOENT)
			err = object_get(fs->keys, id, &raw, &o);
		if (err || !o.session || o.session == fs->session ||
		    (!settle && fs_visible(fs, &o)))
			break;
		t.use_reserve = true;
		o.flags |= OBJECT_SHOWN;
		if (settle)
			fs_txn_settle(&t, id, &o);
		o.change++;
		object_txn_put(&t, id, &o, &raw);
		err = fs_propose(fs, &t, NULL, NULL);
	} while (fs_again(&err, &rounds));
	txn_fini(&t);
	return err;
}

enum vs_err fs_refuse_existing(struct fs *fs, uint64_t id)
{
	enum vs_err err = fs->shared ? fs_reveal(fs, id, false) : VS_OK;

	if (!err)
		return VS_ERR_EXIST;
	return err == VS_ERR_NOENT ? VS_ERR_COND : err;
}

enum vs_err fs_refuse_not_empty(struct fs *fs, uint64_t dir)
{
	struct object_entry e = {0};
	struct key prefix, k;
	enum vs_err err;

	if (!fs->shared)
		return VS_ERR_NOTEMPTY;
	key_u64(&prefix, KEY_ENTRY, dir);
	k = prefix;
	err = object_first_key(fs->keys, &prefix, &k);
	if (!err)
		err = object_lookup(fs->keys, dir, bytes_of(k.b + prefix.len, k.len - prefix.len),
				    &e);
	if (!err)
		err = fs_reveal(fs, e.object, false);
	if (!err)
		return VS_ERR_NOTEMPTY;
	return err == VS_ERR_NOENT || err == VS_ERR_END ? VS_ERR_COND : err;
}

enum vs_err fs_confirm_refusal(struct fs *fs, uint64_t dir, struct bytes name,
			       const struct object_entry *e, enum vs_err err)
{
	struct object_entry now = {0};
	enum vs_err lookup_err;

	if (!err || !fs->shared)
		return err;
	lookup_err = fs_lookup(fs, dir, name, &now);
	if (lookup_err && lookup_err != VS_ERR_NOENT)
		return lookup_err;
	return now.object == (e ? e->object : 0) ? err : VS_ERR_COND;
}

enum vs_err fs_make_way(struct fs *fs, uint64_t id)
{
	enum vs_err err = fs_reveal(fs, id, false);

	/* it may have gone with its session */
	return err && err != VS_ERR_NOENT ? err : VS_ERR_COND;
}

enum vs_err vfs_reveal(struct fs *fs, uint64_t dir, struct bytes name)
{
	struct object_entry e = {0};
	enum vs_err err = fs->shared ? fs_lookup(fs, dir, name, &e) : VS_ERR_EXIST;

	return err ? err : fs_reveal(fs, e.object, true);
}
