/*
 * place: whole files that appear at once: written without a name (vfs_tmpfile),
 * then given one.  For writers that are no FUSE user and may stop half-way
 * (objects put by the admin tool): a reader finds the old file or the new one,
 * whole.
 */
#include "fs/ops/ops.h"
#include "fs/record/hold.h"

/* The name that is to be given, and what has it. */
struct place {
	uint64_t dir, cookie;
	struct bytes name;
	struct object_entry e;
	bool there;
	struct inode *i; /* of what is there, claimed */
	struct object_raw raw;
	struct object o;
};

/* The new file takes over what belongs to the name: owner and permissions. */
static void inherit(struct object *o, const struct object *old)
{
	if (!S_ISREG(old->mode))
		return;
	o->uid = old->uid;
	o->gid = old->gid;
	o->mode = S_IFREG | (old->mode & 0777);
	/* with an ACL these bits were its mask: the group itself may have had less */
	if (old->flags & OBJECT_HAS_ACL)
		o->mode &= ~(uint32_t)S_IRWXG;
}

static enum vs_err VS_MUST_USE place_build(struct fs *fs, struct inode *i, struct place *p,
					   struct txn *t)
{
	struct object_entry e = {i->id, p->cookie, S_IFREG >> 12};
	int64_t now = fs_now(fs);
	struct object_raw raw;
	struct object o;
	enum vs_err err = record_get(fs, i->id, &raw, &o);

	if (!err)
		err = dir_txn_change(fs, t, p->dir, DIR_ADD | (p->there ? DIR_REMOVE : 0), now);
	if (!err && p->there) {
		err = record_get(fs, p->e.object, &p->raw, &p->o);
		if (err == VS_ERR_NOENT)
			err = pending_make_way(fs, p->e.object);
	}
	if (err)
		return err;
	if (p->there) {
		inherit(&o, &p->o);
		object_txn_relink(t, p->dir, p->name, &p->e, i->id, e.type, now);
		err = dir_txn_drop_name(fs, t, p->i, &p->raw, &p->o, now, false);
	} else {
		object_txn_link(t, p->dir, p->name, &e, now);
	}
	o.nlink = 1;
	o.ctime_ns = now;
	record_txn_put(t, i->id, &o, &raw);
	hold_txn_remove(fs, t, KEY_UNLINKED, i->id);
	return err;
}

/* Claim the new file and the present one, which the caller releases, and build the transaction. */
static enum vs_err VS_MUST_USE attempt(struct fs *fs, struct update *u, uint64_t id,
				       struct place *p)
{
	struct object_raw raw;
	struct object o;
	enum vs_err err = record_get(fs, p->dir, &raw, &o);

	if (err || !S_ISDIR(o.mode))
		return err ? err : VS_ERR_NOTDIR;
	err = record_lookup(fs, p->dir, p->name, &p->e);
	p->there = !err;
	if (err && err != VS_ERR_NOENT)
		return err;
	if (p->there && p->e.type == S_IFDIR >> 12)
		return VS_ERR_ISDIR;
	err = inode_take2(&fs->table, id, p->there ? p->e.object : 0, &u->inode, &p->i);
	if (!err)
		err = commit_all(fs, u->inode, u->call);
	return err ? err : place_build(fs, u->inode, p, &u->txn);
}

static void unclaim(struct fs *fs, struct update *u, struct place *p)
{
	if (u->inode)
		inode_give(&fs->table, u->inode);
	if (p->i)
		inode_give(&fs->table, p->i);
	u->inode = p->i = NULL;
}

enum vs_err vfs_place(struct fs *fs, struct vfs_call *c, struct vfs_handle *h, uint64_t dir,
		      struct bytes name, uint64_t *replaced)
{
	struct place p = {.dir = dir, .name = name};
	struct update u;
	enum vs_err err = h->lost ? VS_ERR_LOST : dir_check_name(name);

	if (!err)
		err = keyspace_new_ids(fs->keys, 1, &p.cookie);
	if (err)
		return err;
	update_begin(&u, fs, c, NULL);
	do {
		unclaim(fs, &u, &p);
		err = attempt(fs, &u, vfs_handle_id(h), &p);
	} while (update_again(&u, &err));
	if (!err && u.inode->name == NAME_TEMPORARY)
		name_move(&fs->table, u.inode, NAME_LINKED);
	if (!err && p.there)
		dir_name_dropped(fs, p.i, &p.o, false);
	unclaim(fs, &u, &p);
	*replaced = p.there ? p.e.object : 0;
	return err;
}
