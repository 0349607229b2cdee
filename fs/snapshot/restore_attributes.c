/* Giving a directory that keeps its identity in a restore the attributes of its copy. */
#include "engine/object/object_acl.h"
#include "engine/object/object_versions.h"
#include "fs/ops/ops.h"
#include "fs/snapshot/restore_int.h"

#define PERMISSIONS 0777u
#define SETTINGS "trusted.veristore."

/* A live directory and its copy. */
struct pair {
	struct fs *fs;
	uint64_t id[2];
	bool lacks_settings;   /* the copy was written through a mount, which takes none */
	struct object_raw raw; /* of the live one */
	struct object live, copy;
	struct key_pair xattr[2]; /* from load_xattr; len 0: that side lacks it */
};

static enum vs_err VS_MUST_USE load(struct pair *p)
{
	enum vs_err err = object_get(p->fs->keys, p->id[1], &p->raw, &p->copy);

	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
	return object_get(p->fs->keys, p->id[0], &p->raw, &p->live);
}

static enum vs_err VS_MUST_USE load_xattr(struct pair *p, struct bytes name, bool *differ)
{
	for (int side = 0; side < 2; side++) {
		struct key k;
		enum vs_err err;

		key_u64_name(&k, KEY_XATTR, p->id[side], name);
		err = keyspace_find(p->fs->keys, &k, &p->xattr[side]);
		if (err == VS_ERR_NOENT)
			p->xattr[side].len = 0;
		else if (err)
			return err;
	}
	*differ = bytes_cmp(pair_value(&p->xattr[0]), pair_value(&p->xattr[1])) != 0;
	return VS_OK;
}

/* A restore must not bring back what was revoked, lift a block, or let objects expire. */
static bool stays_live(const struct pair *p, struct bytes key)
{
	return key_makes_public(key) || key_is_xattr(key, VFS_XATTR_MARK) ||
	       key_is_xattr(key, VFS_XATTR_ACCESS_BLOCK) ||
	       key_is_xattr(key, VFS_XATTR_LIFECYCLE) || key_is_xattr(key, VERSIONING_XATTR) ||
	       (p->lacks_settings && bytes_starts(key_name(key), bytes_text(SETTINGS)));
}

static bool has_same_access(const struct pair *p)
{
	return p->live.mode == p->copy.mode && p->live.uid == p->copy.uid &&
	       p->live.gid == p->copy.gid;
}

static void txn_put_live(struct pair *p, struct txn *t)
{
	p->live.ctime_ns = fs_now(p->fs);
	record_txn_put(t, p->id[0], &p->live, &p->raw);
}

enum vs_err restore_txn_narrow(struct fs *fs, struct txn *t, uint64_t live, uint64_t copy)
{
	struct pair p = {.fs = fs, .id = {live, copy}};
	bool acls_differ = false;
	enum vs_err err = load(&p);
	uint32_t allowed = p.copy.mode;

	if (!err)
		err = load_xattr(&p, bytes_text(ACL_ACCESS), &acls_differ);
	if (err || (!acls_differ && has_same_access(&p)))
		return err;
	/* Without bits for the group, the kernel ignores an ACL. */
	if (acls_differ || (p.live.flags & OBJECT_HAS_ACL) || p.live.gid != p.copy.gid)
		allowed &= S_IRWXU;
	if (p.live.uid != p.copy.uid)
		allowed = 0;
	if (p.live.mode & PERMISSIONS & ~allowed) {
		p.live.mode &= ~PERMISSIONS | allowed;
		txn_put_live(&p, t);
	}
	return VS_OK;
}

/* key: that of the attribute on either side. */
static enum vs_err VS_MUST_USE txn_copy_xattr(struct pair *p, struct txn *t, struct bytes key)
{
	const uint32_t flag = key_is_xattr(key, ACL_ACCESS)    ? OBJECT_HAS_ACL
			      : key_is_xattr(key, ACL_DEFAULT) ? OBJECT_HAS_DEFACL
							       : 0;
	struct chunk_id chunk;
	struct key k, ref;
	bool differ = false;
	enum vs_err err = load(p);

	if (!err)
		err = load_xattr(p, key_name(key), &differ);
	if (err || !differ)
		return err;
	key_u64_name(&k, KEY_XATTR, p->id[0], key_name(key));
	for (int side = 1; side >= 0; side--) {
		if (!key_references(key_bytes(&k), pair_value(&p->xattr[side]), &chunk))
			continue;
		key_chunk(&ref, chunk.index, chunk.data_off);
		txn_ref(t, &ref, side ? 1 : -1);
	}
	if (p->xattr[1].len)
		txn_put(t, &k, pair_value(&p->xattr[1]));
	else
		txn_del(t, &k);
	p->live.flags = (p->live.flags & ~flag) | (p->copy.flags & flag) | OBJECT_HAS_XATTR;
	txn_put_live(p, t);
	return VS_OK;
}

static enum vs_err copy_xattr(void *arg, struct bytes key, struct bytes value)
{
	struct pair *p = arg;
	struct update u;
	enum vs_err err;

	(void)value;
	update_begin(&u, p->fs, NULL, NULL);
	do
		err = stays_live(p, key) ? VS_OK : txn_copy_xattr(p, &u.txn, key);
	while (update_again(&u, &err));
	return err;
}

static enum vs_err VS_MUST_USE txn_copy_fields(struct pair *p, struct txn *t)
{
	const enum vs_err err = load(p);
	const uint32_t flags = (p->live.flags ^ p->copy.flags) & OBJECT_USER_FLAGS;

	if (err || (has_same_access(p) && !flags))
		return err;
	p->live.mode = p->copy.mode;
	p->live.uid = p->copy.uid;
	p->live.gid = p->copy.gid;
	p->live.flags ^= flags;
	txn_put_live(p, t);
	return VS_OK;
}

enum vs_err restore_attributes(struct restore *r, uint64_t live, uint64_t copy)
{
	struct pair p = {.fs = r->fs, .id = {live, copy}, .lacks_settings = r->lacks_settings};
	enum staging_role role = STAGING_CHANGES;
	enum vs_err err = staging_get_role(r->fs->keys, copy, live, &role);
	struct update u;

	r->has_missed |= role == STAGING_OUTDATED;
	if (err || role == STAGING_OUTDATED)
		return err;
	err = keyspace_walk_id(r->fs->keys, KEY_XATTR, live, copy_xattr, &p);
	if (!err)
		err = keyspace_walk_id(r->fs->keys, KEY_XATTR, copy, copy_xattr, &p);
	if (!err) {
		update_begin(&u, r->fs, NULL, NULL);
		do
			err = txn_copy_fields(&p, &u.txn);
		while (update_again(&u, &err));
	}
	/* A program has removed the directory since. */
	return err == VS_ERR_NOENT ? VS_OK : err;
}
