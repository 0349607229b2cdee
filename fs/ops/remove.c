/* remove: unlink and rmdir, and what becomes of an object that loses a name. */
#include "engine/object/object_removed.h"
#include "engine/object/object_versions.h"
#include "fs/ops/ops.h"
#include "fs/record/atime.h"
#include "fs/record/hold.h"
#include "fs/record/saved.h"
#include "fs/record/space.h"

void dir_supersede(struct vfs_condition condition, struct object *o)
{
	if (!S_ISREG(o->mode))
		return;
	if (o->nlink == 1 && condition.on_content)
		o->flags |= OBJECT_SUPERSEDED;
	else if (condition.on_content)
		o->flags = (o->flags & ~OBJECT_LINK_EPOCH) |
			   ((o->flags + OBJECT_LINK_EPOCH_ONE) & OBJECT_LINK_EPOCH);
}

enum vs_err dir_txn_drop_name(struct fs *fs, struct txn *t, uint64_t dir, struct inode *i,
			      const struct object_raw *raw, struct object *o, int64_t now,
			      bool keep)
{
	enum vs_err err = o->flags & OBJECT_PROTECTED ? VS_ERR_PERM : VS_OK;
	struct key entries;

	if (!err && S_ISDIR(o->mode)) {
		key_u64(&entries, KEY_ENTRY, i->id);
		txn_if_empty(t, &entries);
		return object_txn_delete(fs->keys, t, i->id, raw, o);
	}
	/* A mapping may have begun since files_prepare_removal, or its mount may be silent. */
	if (!err && (o->flags & OBJECT_SUPERSEDED))
		err = guard_txn_unmapped(fs, t, i);
	if (!err && o->nlink == 1)
		err = saved_txn_recover_committed(fs, t, i->id, dir, o);
	if (err)
		return err;
	t->use_reserve = true;
	record_txn_settle(fs, t, i->id, o);
	o->nlink -= o->nlink ? 1 : 0;
	/* A hold would end at once. */
	if (!o->nlink && !i->opens && !keep && !fs->is_shared)
		return object_txn_delete(fs->keys, t, i->id, raw, o);
	o->ctime_ns = now;
	record_txn_put(t, i->id, o, raw);
	if (!o->nlink)
		hold_txn_add(fs, t, KEY_UNLINKED, i->id, i->id,
			     hold_end_of_grace(fs) | (i->opens ? OBJECT_HOLD_WAS_OPEN : 0));
	return VS_OK;
}

/* Drop what is in memory of an object that nobody uses. */
static void discard(struct fs *fs, struct inode *i, uint64_t stored_bytes)
{
	const struct draft *d = inode_draft(i);

	stored_bytes += d ? d->alloc_bytes : 0;
	atime_drop(fs, i);
	data_end(fs, i);
	space_freed(fs, stored_bytes);
}

void dir_name_dropped(struct fs *fs, struct inode *i, const struct object *o, bool keep)
{
	/* Somebody may have it open or work in it, so its attributes stay. */
	if (S_ISDIR(o->mode)) {
		struct object last = *o;

		discard(fs, i, 0);
		last.nlink = last.entries = 0;
		last.ctime_ns = fs_now(fs);
		last.tail = bytes_of(NULL, 0);
		name_keep_ghost(&fs->table, i, &last);
		return;
	}
	/* Under its other name, it still waits for the creator's commit. */
	if (o->nlink && object_is_unfilled(o))
		return;
	/* Only a damaged link count lets a file lose its last name twice. */
	if (o->nlink || i->name == NAME_UNLINKED || i->name == NAME_KEPT)
		name_settle(&fs->table, i);
	else if (keep || i->opens)
		name_move(&fs->table, i, keep ? NAME_KEPT : NAME_UNLINKED);
	else
		discard(fs, i, o->alloc_bytes);
}

/* After a failure here, the sweep or the end of the session deletes it. */
void dir_delete(struct fs *fs, struct inode *i)
{
	struct object o = {0};

	(void)!saved_end(fs, i, false);
	if (!i->ghost && !record_get(fs, i->id, NULL, &o))
		(void)hold_release(fs, KEY_UNLINKED, i->id);
	name_move(&fs->table, i, NAME_LINKED);
	discard(fs, i, o.alloc_bytes);
}

struct removal {
	struct update u; /* its inode is that of the object, and locked */
	uint64_t dir;
	struct bytes name;
	struct object_entry e;
	struct object_raw raw;
	struct object o;
};

/* Look the name up, lock its inode and read its object. */
static enum vs_err VS_MUST_USE load(struct fs *fs, struct removal *r, bool is_dir)
{
	enum vs_err err;

	inode_give(&fs->table, r->u.inode);
	r->u.inode = NULL;
	err = record_lookup(fs, r->dir, r->name, &r->e);
	if (!err)
		err = inode_take(&fs->table, r->e.object, &r->u.inode);
	if (err)
		return err;
	err = is_dir ? cache_fresh_child(fs, r->e.object) : VS_OK;
	if (!err)
		err = record_get(fs, r->e.object, &r->raw, &r->o);
	/* It went between the lookup and inode_take. */
	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_COND : err;
	if (S_ISDIR(r->o.mode) == is_dir)
		return VS_OK;
	return is_dir ? VS_ERR_NOTDIR : VS_ERR_ISDIR;
}

static enum vs_err VS_MUST_USE txn_remove(struct fs *fs, struct removal *r,
					  struct vfs_condition condition)
{
	const bool is_dir = S_ISDIR(r->o.mode);
	const int64_t now = fs_now(fs);
	struct txn *t = &r->u.txn;
	enum vs_err err = dir_check_condition(fs, condition, r->u.inode, &r->o);

	if (err)
		return err;
	err = r->o.flags & OBJECT_PROTECTED ? VS_ERR_PERM
					    : dir_txn_change(fs, t, r->dir, DIR_REMOVE, now);
	if (!err && is_dir && !(err = dir_check_no_volume(fs, r->dir, r->e.object)))
		err = object_txn_if_no_versions(fs->keys, t, r->e.object, &r->o);
	if (err || (is_dir && r->o.entries))
		return dir_confirm_refusal(fs, r->dir, r->name, &r->e, err ? err : VS_ERR_NOTEMPTY);
	dir_supersede(condition, &r->o);
	object_txn_unlink(t, r->dir, r->name, &r->e, now);
	record_txn_nlink(t, r->dir, is_dir ? -1 : 0);
	return dir_txn_drop_name(fs, t, r->dir, r->u.inode, &r->raw, &r->o, now, false);
}

enum vs_err vfs_remove_if(struct fs *fs, struct vfs_call *c, uint64_t dir, struct bytes name,
			  bool is_dir, struct vfs_condition condition, uint64_t *removed)
{
	struct removal r = {.dir = dir, .name = name};
	enum vs_err err;

	if (reply_cache_is_applied(c->cached_reply))
		return VS_OK;
	update_begin(&r.u, fs, c, NULL);
	r.u.is_decisive = true;
	do {
		err = load(fs, &r, is_dir);
		if (!err)
			err = txn_remove(fs, &r, condition);
		err = dir_txn_require_path(fs, &r.u.txn, condition, dir, err);
	} while (update_again(&r.u, &err));
	if (!err) {
		dir_name_dropped(fs, r.u.inode, &r.o, false);
		*removed = r.e.object;
	}
	inode_give(&fs->table, r.u.inode);
	return err;
}

/* Add the removal of a name to t.  False: it is refused, or does not fit. */
static bool txn_one_of_many(struct fs *fs, struct txn *t, const struct vfs_removal *what,
			    struct inode *i, struct object *o)
{
	const uint32_t most = keyspace_changes_max(fs->keys);
	struct removal r = {.u.inode = i, .dir = what->dir, .name = what->name};
	bool fits;

	if (record_lookup(fs, r.dir, r.name, &r.e) || r.e.object != i->id ||
	    record_get(fs, i->id, &r.raw, &r.o) || S_ISDIR(r.o.mode) != what->is_dir)
		return false;
	txn_init(&r.u.txn);
	fits = !txn_remove(fs, &r, what->condition) &&
	       !dir_txn_require_path(fs, &r.u.txn, what->condition, r.dir, VS_OK) && !r.u.txn.bad &&
	       t->changes + r.u.txn.changes <= most / 2 &&
	       t->items + r.u.txn.items <= 2 * most; /* conditions need pages too */
	if (fits)
		txn_append(t, &r.u.txn, NULL);
	txn_fini(&r.u.txn);
	*o = r.o;
	o->tail = bytes_of(NULL, 0);
	return fits;
}

enum vs_err files_remove_many(struct fs *fs, struct vfs_call *c, struct vfs_removal *const *names,
			      uint32_t count)
{
	struct inode *inodes[VFS_REMOVALS_MAX] = {NULL};
	struct object records[VFS_REMOVALS_MAX] = {{0}};
	struct update u;
	enum vs_err err;

	vs_assert(count <= VFS_REMOVALS_MAX);
	for (uint32_t n = 0; n < count; n++)
		if ((n && names[n]->id == names[n - 1]->id) ||
		    inode_take(&fs->table, names[n]->id, &inodes[n]))
			inodes[n] = NULL;
	update_begin(&u, fs, c, NULL);
	do {
		err = VS_OK;
		for (uint32_t n = 0; n < count; n++)
			names[n]->done =
				inodes[n] && !u.rounds &&
				txn_one_of_many(fs, &u.txn, names[n], inodes[n], &records[n]);
		u.txn.use_reserve = true;
	} while (update_again(&u, &err));
	for (uint32_t n = 0; n < count; n++) {
		names[n]->done &= !err;
		if (names[n]->done)
			dir_name_dropped(fs, inodes[n], &records[n], false);
		inode_give(&fs->table, inodes[n]);
	}
	return err == VS_ERR_TOOBIG || err == VS_ERR_NOSPC ? VS_OK : err;
}

enum vs_err vfs_unlink(struct fs *fs, struct vfs_call *c, uint64_t dir, struct bytes name)
{
	return vfs_remove_if(fs, c, dir, name, false, (struct vfs_condition){0}, &(uint64_t){0});
}

enum vs_err vfs_rmdir(struct fs *fs, struct vfs_call *c, uint64_t dir, struct bytes name)
{
	return vfs_remove_if(fs, c, dir, name, true, (struct vfs_condition){0}, &(uint64_t){0});
}
