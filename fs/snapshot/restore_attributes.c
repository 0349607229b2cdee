/*
 * Giving a directory that keeps its identity in a restore the attributes of its copy.
 *
 * What a program puts below it meanwhile is protected by the permissions that it has then.  So it
 * gets others only while all below it comes from the copy, as the ctimes show (staging.h).
 */
#include "engine/object/object_acl.h"
#include "engine/object/object_versions.h"
#include "fs/ops/ops.h"
#include "fs/snapshot/restore_int.h"

#define PERMISSIONS 0777u
#define SETTINGS "trusted.veristore."
#define NAMES_PER_STEP 1024u
#define CONDITIONS_BYTES_MAX (96u << 10) /* fits the smallest segments */

/* A live directory and its copy. */
struct pair {
	struct restore *r;
	struct snapshot_file f[2]; /* without their records */
	struct object_raw raw;     /* of the live one */
	bool access_differs;
	uint64_t names;    /* that check_name has seen */
	struct txn *opens; /* which depends on them */
};

static enum vs_err VS_MUST_USE load(struct pair *p)
{
	struct keyspace *keys = p->r->fs->keys;
	enum vs_err err = object_get(keys, p->f[1].id, NULL, &p->f[1].o);

	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
	err = object_get(keys, p->f[0].id, &p->raw, &p->f[0].o);
	return err ? err
		   : staging_compare_access((struct keyspace *[]){keys, keys}, p->f,
					    &p->access_differs);
}

static void txn_put_live(struct pair *p, struct txn *t)
{
	p->f[0].o.ctime_ns = fs_now(p->r->fs);
	record_txn_put(t, p->f[0].id, &p->f[0].o, &p->raw);
}

enum vs_err restore_txn_narrow(struct restore *r, struct txn *t, uint64_t live, uint64_t copy)
{
	struct pair p = {.r = r, .f = {{.id = live}, {.id = copy}}};
	struct object *now = &p.f[0].o, *then = &p.f[1].o;
	const enum vs_err err = load(&p);
	uint32_t allowed = now->uid == then->uid ? then->mode : 0;

	/* Without bits for the group, the kernel ignores an ACL. */
	if (((now->flags | then->flags) & OBJECT_HAS_ACL) || now->gid != then->gid)
		allowed &= S_IRWXU;
	if (!err && p.access_differs && (now->mode & PERMISSIONS & ~allowed)) {
		now->mode &= ~PERMISSIONS | allowed;
		txn_put_live(&p, t);
	}
	return err;
}

/* A restore must not bring back what was revoked, lift a block, or let objects expire. */
static bool stays_live(const struct pair *p, struct bytes key)
{
	return key_makes_public(key) || key_is_xattr(key, VFS_XATTR_MARK) ||
	       key_is_xattr(key, VFS_XATTR_ACCESS_BLOCK) ||
	       key_is_xattr(key, VFS_XATTR_LIFECYCLE) || key_is_xattr(key, VERSIONING_XATTR) ||
	       (p->r->lacks_settings && bytes_starts(key_name(key), bytes_text(SETTINGS)));
}

/* The caller puts the live record. */
static enum vs_err VS_MUST_USE txn_copy_xattr(struct pair *p, struct txn *t, struct bytes name)
{
	const uint32_t flag = !bytes_cmp(name, bytes_text(ACL_ACCESS))    ? OBJECT_HAS_ACL
			      : !bytes_cmp(name, bytes_text(ACL_DEFAULT)) ? OBJECT_HAS_DEFACL
									  : 0;
	struct key_pair xattr[2]; /* len 0: that side lacks it */
	struct chunk_id chunk;
	struct key k, ref;

	for (int side = 1; side >= 0; side--) {
		enum vs_err err;

		key_u64_name(&k, KEY_XATTR, p->f[side].id, name);
		err = keyspace_find(p->r->fs->keys, &k, &xattr[side]);
		if (err == VS_ERR_NOENT)
			xattr[side].len = 0;
		else if (err)
			return err;
	}
	if (!bytes_cmp(pair_value(&xattr[0]), pair_value(&xattr[1])))
		return VS_OK;
	for (int side = 1; side >= 0; side--) {
		if (!key_references(key_bytes(&k), pair_value(&xattr[side]), &chunk))
			continue;
		key_chunk(&ref, chunk.index, chunk.data_off);
		txn_ref(t, &ref, side ? 1 : -1);
	}
	if (xattr[1].len)
		txn_put(t, &k, pair_value(&xattr[1]));
	else
		txn_del(t, &k);
	p->f[0].o.flags = (p->f[0].o.flags & ~flag) | (p->f[1].o.flags & flag) | OBJECT_HAS_XATTR;
	return VS_OK;
}

static enum vs_err copy_xattr(void *arg, struct bytes key, struct bytes value)
{
	struct pair *p = arg;
	struct update u;
	enum vs_err err;

	(void)value;
	if (stays_live(p, key) || key_is_xattr(key, ACL_ACCESS))
		return VS_OK;
	update_begin(&u, p->r->fs, NULL, NULL);
	do {
		err = load(p);
		if (!err && !(err = txn_copy_xattr(p, &u.txn, key_name(key))) &&
		    !txn_is_empty(&u.txn))
			txn_put_live(p, &u.txn);
	} while (update_again(&u, &err));
	return err;
}

/* VS_ERR_BUSY: a program has made or changed it.  A common directory is checked by entry. */
static enum vs_err check_name(void *arg, struct snapshot_visit *v)
{
	struct pair *p = arg;
	const struct snapshot_file *f = &v->file[0];
	const bool is_dir = f->id && S_ISDIR(f->o.mode);

	if (v->is_hidden[0] ||
	    (f->id && !(is_dir && v->file[1].id) && f->o.ctime_ns != p->f[1].o.ctime_ns))
		return VS_ERR_BUSY;
	if (is_dir && p->opens->len < CONDITIONS_BYTES_MAX)
		txn_if_value(p->opens, &f->record.key, pair_value(&f->record));
	return ++p->names % NAMES_PER_STEP ? VS_OK : restore_step(p->r);
}

/* All that admits users changes in one step. */
static enum vs_err VS_MUST_USE txn_copy_access(struct pair *p, struct txn *t)
{
	struct object *now = &p->f[0].o, *then = &p->f[1].o;
	const struct snapshot_walk tree = {.view = {p->r->fs->keys, p->r->fs->keys},
					   .dir = {p->f[0].id, p->f[1].id},
					   .visit = check_name,
					   .arg = p,
					   .visits_hidden = true};
	enum vs_err err = load(p);
	const uint32_t flags = (now->flags ^ then->flags) & OBJECT_USER_FLAGS;
	const bool may_widen = now->uid != then->uid || now->gid != then->gid ||
			       ((now->flags | then->flags) & OBJECT_HAS_ACL) ||
			       (then->mode & ~now->mode & PERMISSIONS) ||
			       (now->mode & ~then->mode & S_ISVTX);

	p->opens = t;
	if (!err && p->access_differs && may_widen && !(err = snapshot_walk(&tree)))
		err = txn_copy_xattr(p, t, bytes_text(ACL_ACCESS));
	if (err || (!p->access_differs && !flags))
		return err;
	now->mode = then->mode;
	now->uid = then->uid;
	now->gid = then->gid;
	now->flags ^= flags;
	txn_put_live(p, t);
	return VS_OK;
}

enum vs_err restore_attributes(struct restore *r, uint64_t live, uint64_t copy)
{
	struct pair p = {.r = r, .f = {{.id = live}, {.id = copy}}};
	enum vs_err err = keyspace_walk_id(r->fs->keys, KEY_XATTR, live, copy_xattr, &p);
	struct update u;

	if (!err)
		err = keyspace_walk_id(r->fs->keys, KEY_XATTR, copy, copy_xattr, &p);
	if (!err) {
		update_begin(&u, r->fs, NULL, NULL);
		do
			err = txn_copy_access(&p, &u.txn);
		while (update_again(&u, &err));
	}
	r->has_missed |= err == VS_ERR_BUSY;
	/* A program may have removed the directory since. */
	return err == VS_ERR_NOENT || err == VS_ERR_BUSY ? VS_OK : err;
}
