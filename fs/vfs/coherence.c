/*
 * coherence: what is different when other nodes change the same file system.
 *
 * Before an operation looks at anything, vfs_fresh makes sure that this node has
 * applied all that was acknowledged anywhere (P4).  The kernel keeps no names
 * and no attributes, and pages only from open to open.
 *
 * What another session has pending is invisible, but its name is taken.  Who
 * wants the name without insisting on a new file makes it real: from then on it
 * is an empty file that somebody is writing.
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

	return fs->shared && !object_get(fs->store, id, &raw, &o) && !fs_visible(fs, &o);
}

/* Make it a file like others, as if its maker had committed it empty. */
static enum vs_err VS_MUST_USE settle_foreign(struct fs *fs, uint64_t id)
{
	struct object_raw raw;
	struct object o;
	uint32_t rounds = 0;
	struct key k;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	do {
		txn_reset(&t);
		err = object_get(fs->store, id, &raw, &o);
		if (err || !o.session || o.session == fs->session)
			break;
		key_u64_u64(&k, KEY_PENDING, o.session, id);
		txn_del(&t, &k);
		o.session = 0;
		o.change++;
		object_txn_put(&t, id, &o, &raw);
		err = fs_propose(fs, &t, NULL, NULL);
	} while (fs_again(&err, &rounds));
	txn_fini(&t);
	return err;
}

enum vs_err fs_make_way(struct fs *fs, uint64_t id)
{
	enum vs_err err = settle_foreign(fs, id);

	/* it may have gone with its session */
	return err && err != VS_ERR_NOENT ? err : VS_ERR_COND;
}

enum vs_err vfs_reveal(struct fs *fs, uint64_t dir, struct bytes name)
{
	struct object_entry e;
	enum vs_err err = fs->shared ? object_lookup(fs->store, dir, name, &e) : VS_ERR_EXIST;

	return err ? err : settle_foreign(fs, e.object);
}
