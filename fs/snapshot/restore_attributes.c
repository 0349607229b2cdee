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
	/* The extended attribute that next_difference has found; len 0: that side lacks it. */
	struct key name;
	struct key_pair xattr[2];
};

static enum vs_err VS_MUST_USE load(struct pair *p)
{
	enum vs_err err = object_get(p->fs->keys, p->id[1], &p->raw, &p->copy);

	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
	return object_get(p->fs->keys, p->id[0], &p->raw, &p->live);
}

static struct bytes name_of(const struct key_pair *xattr)
{
	return key_name(key_bytes(&xattr->key));
}

static bool is_named(const struct pair *p, const char *name)
{
	return !bytes_cmp(key_bytes(&p->name), bytes_text(name));
}

/* A restore must not bring back what was revoked, lift a block, or let objects expire. */
static bool stays_live(const struct pair *p)
{
	return is_named(p, VFS_XATTR_POLICY) || is_named(p, VFS_XATTR_PUBLIC) ||
	       is_named(p, VFS_XATTR_MARK) || is_named(p, VFS_XATTR_ACCESS_BLOCK) ||
	       is_named(p, VFS_XATTR_LIFECYCLE) || is_named(p, VERSIONING_XATTR) ||
	       (p->lacks_settings && bytes_starts(key_bytes(&p->name), bytes_text(SETTINGS)));
}

/* Advance p->name to the next extended attribute in which they differ.  VS_ERR_END. */
static enum vs_err VS_MUST_USE next_difference(struct pair *p)
{
	struct key_pair *x = p->xattr;

	do {
		int order;

		for (int side = 0; side < 2; side++) {
			struct key prefix, first;
			enum vs_err err;

			key_u64(&prefix, KEY_XATTR, p->id[side]);
			key_u64_name(&first, KEY_XATTR, p->id[side], key_bytes(&p->name));
			key_advance(&first);
			err = keyspace_first(p->fs->keys, &prefix, &first, &x[side]);
			if (err && err != VS_ERR_END)
				return err;
			x[side].len = err ? 0 : x[side].len;
		}
		if (!x[0].len && !x[1].len)
			return VS_ERR_END;
		order = !x[0].len ? 1 : !x[1].len ? -1 : bytes_cmp(name_of(&x[0]), name_of(&x[1]));
		key_set(&p->name, name_of(&x[order > 0]));
		if (order)
			x[order < 0].len = 0;
	} while (stays_live(p) || !bytes_cmp(pair_value(&x[0]), pair_value(&x[1])));
	return VS_OK;
}

static enum vs_err VS_MUST_USE compare_acls(struct pair *p, bool *differ)
{
	enum vs_err err;

	*differ = false;
	for (p->name.len = 0; !(err = next_difference(p));)
		*differ |= is_named(p, ACL_ACCESS);
	return err == VS_ERR_END ? VS_OK : err;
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

static enum vs_err VS_MUST_USE txn_narrow(struct pair *p, struct txn *t)
{
	bool acls_differ = false;
	enum vs_err err = load(p);
	uint32_t allowed = p->copy.mode;

	if (!err)
		err = compare_acls(p, &acls_differ);
	if (err || (!acls_differ && has_same_access(p)))
		return err;
	/* Without bits for the group, the kernel ignores an ACL. */
	if (acls_differ || (p->live.flags & OBJECT_HAS_ACL) || p->live.gid != p->copy.gid)
		allowed &= S_IRWXU;
	if (p->live.uid != p->copy.uid)
		allowed = 0;
	if (p->live.mode & PERMISSIONS & ~allowed) {
		p->live.mode &= ~PERMISSIONS | allowed;
		txn_put_live(p, t);
	}
	return VS_OK;
}

enum vs_err restore_narrow_access(struct fs *fs, uint64_t live, uint64_t copy)
{
	struct pair p = {.fs = fs, .id = {live, copy}};
	struct update u;
	enum vs_err err;

	update_begin(&u, fs, NULL, NULL);
	do
		err = txn_narrow(&p, &u.txn);
	while (update_again(&u, &err));
	vfs_changed(fs, live, bytes_of("", 0), 0);
	return err == VS_ERR_NOENT ? VS_ERR_COND : err;
}

enum vs_err restore_would_narrow(struct fs *fs, uint64_t live, uint64_t copy, bool *out)
{
	struct pair p = {.fs = fs, .id = {live, copy}};
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	err = txn_narrow(&p, &t);
	*out = !txn_is_empty(&t);
	txn_fini(&t);
	return err == VS_ERR_NOENT ? VS_ERR_COND : err;
}

/* Add the change of the attribute that next_difference has found. */
static void txn_copy_xattr(struct pair *p, struct txn *t)
{
	const uint32_t flag = is_named(p, ACL_ACCESS)    ? OBJECT_HAS_ACL
			      : is_named(p, ACL_DEFAULT) ? OBJECT_HAS_DEFACL
							 : 0;
	struct chunk_id chunk;
	struct key k, ref;

	key_u64_name(&k, KEY_XATTR, p->id[0], key_bytes(&p->name));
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
}

/* One extended attribute after `after`, or at last the fields of the record. */
static enum vs_err VS_MUST_USE txn_step(struct pair *p, struct txn *t, const struct key *after,
					bool *is_last)
{
	enum vs_err err = load(p);

	p->name = *after;
	if (!err)
		err = next_difference(p);
	*is_last = err == VS_ERR_END;
	if (err && !*is_last)
		return err;
	if (*is_last && has_same_access(p) &&
	    !((p->live.flags ^ p->copy.flags) & OBJECT_USER_FLAGS))
		return VS_OK;
	if (*is_last) {
		p->live.mode = p->copy.mode;
		p->live.uid = p->copy.uid;
		p->live.gid = p->copy.gid;
		p->live.flags = (p->live.flags & ~(uint32_t)OBJECT_USER_FLAGS) |
				(p->copy.flags & OBJECT_USER_FLAGS);
	} else {
		txn_copy_xattr(p, t);
	}
	txn_put_live(p, t);
	return VS_OK;
}

enum vs_err restore_attributes(const struct restore *r, uint64_t live, uint64_t copy)
{
	struct pair p = {.fs = r->fs, .id = {live, copy}, .lacks_settings = r->lacks_settings};
	enum vs_err err = VS_OK;

	for (bool is_last = false; !err && !is_last;) {
		const struct key after = p.name;
		struct update u;

		update_begin(&u, r->fs, NULL, NULL);
		do
			err = txn_step(&p, &u.txn, &after, &is_last);
		while (update_again(&u, &err));
	}
	/* A program has removed the directory since. */
	return err == VS_ERR_NOENT ? VS_OK : err;
}
