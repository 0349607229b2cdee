/* handle: opening and releasing files. */
#include "fs/vfs/merge.h"
#include "fs/vfs/orphan.h"
#include "fs/vfs/reserve.h"

#include <stdlib.h>

enum vs_err handle_new(struct fs *fs, struct inode *i, uint32_t flags, struct vfs_handle **out)
{
	struct vfs_handle *h = calloc(1, sizeof *h);

	if (!h)
		return VS_ERR_NOMEM;
	h->inode = i;
	h->flags = flags;
	atomic_init(&h->err_seen, atomic_load(&i->err_count));
	h->next = i->handles;
	if (h->next)
		h->next->prev = h;
	i->handles = h;
	i->opens++;
	atomic_fetch_add(&fs->handles, 1);
	*out = h;
	return VS_OK;
}

/* Take h, of a claimed inode, away; its reference becomes the caller's. */
static void handle_end(struct fs *fs, struct vfs_handle *h)
{
	struct inode *i = h->inode;

	vs_assert(i->opens > 0);
	if (h->prev)
		h->prev->next = h->next;
	else
		i->handles = h->next;
	if (h->next)
		h->next->prev = h->prev;
	i->opens--;
	atomic_fetch_sub(&fs->handles, 1);
	free(h);
}

uint64_t vfs_handle_id(const struct vfs_handle *h)
{
	return h->inode->id;
}

uint32_t vfs_handle_flags(const struct vfs_handle *h)
{
	return h->flags;
}

void vfs_handle_noatime(struct vfs_handle *h, bool noatime)
{
	if (noatime)
		h->flags |= VFS_OPEN_NOATIME;
	else
		h->flags &= ~(uint32_t)VFS_OPEN_NOATIME;
}

/* With other nodes the record may say what this one was never told, or got no answer for. */
static enum vs_err VS_MUST_USE open_shared(struct fs *fs, struct inode *i, const struct object *o,
					   uint32_t flags)
{
	if (!o->nlink)
		return orphan_claim(fs, i, i->id);
	i->unlinked = i->nameless = false;
	if (o->session && (flags & VFS_OPEN_WRITE))
		i->pending = true;
	return VS_OK;
}

enum vs_err vfs_open(struct fs *fs, struct vfs_call *c, uint64_t id, uint32_t open_flags,
		     struct vfs_handle **h)
{
	struct object_raw raw;
	struct object o;
	struct inode *i;
	enum vs_err err = inode_take(&fs->table, id, &i);

	if (err)
		return err;
	err = fs_get(fs, id, &raw, &o);
	if (err == VS_ERR_NOENT)
		err = VS_ERR_STALE;
	if (!err && !S_ISREG(o.mode))
		err = S_ISDIR(o.mode) ? VS_ERR_ISDIR : VS_ERR_NXIO;
	if (!err && (open_flags & VFS_OPEN_WRITE) &&
	    (o.flags & (open_flags & VFS_OPEN_APPEND ? OBJECT_IMMUTABLE : OBJECT_PROTECTED)))
		err = VS_ERR_PERM;
	if (!err && fs->shared)
		err = open_shared(fs, i, &o, open_flags);
	if (!err)
		err = handle_new(fs, i, open_flags, h);
	if (!err && (open_flags & VFS_OPEN_TRUNC)) {
		err = attr_before_write(fs, i, c, OBJECT_PROTECTED);
		if (!err && (o.flags & OBJECT_RESERVED))
			err = reserve_change(fs, i, c, 0, UINT64_MAX, false);
		if (!err)
			err = draft_replace(fs, i, c);
		if (err)
			handle_end(fs, *h);
	}
	if (err)
		inode_give(&fs->table, i);
	else
		inode_unclaim(&fs->table, i);
	return err;
}

/* Failing leaves it to the end of the session. */
static void delete_now(struct fs *fs, struct inode *i)
{
	struct draft *d = inode_draft(i);
	struct object_raw raw;
	struct object o;
	uint32_t rounds = 0;
	struct key k;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	do {
		txn_reset(&t);
		t.use_reserve = true;
		err = object_get(fs->store, i->id, &raw, &o);
		if (!err)
			err = object_txn_let_go(fs->store, &t, i->id, &raw, &o);
		if (!err && d)
			err = draft_txn_drop(fs, &t, d);
		if (!err) {
			fs_key_unlinked(fs, &k, i->id);
			txn_del(&t, &k);
			err = fs_propose(fs, &t, NULL, NULL);
		}
	} while (fs_again(&err, &rounds));
	txn_fini(&t);
	if (!err)
		fs_dropped(fs, o.alloc_bytes);
	if (!err && d)
		d->listed = false;
}

/* The last user of an object without name is gone: so is the object, or it is swept (orphan.h). */
static void delete_unlinked(struct fs *fs, struct inode *i)
{
	if (!fs->shared)
		delete_now(fs, i);
	(void)committer_drop_atime(fs, i);
	draft_forget(fs, i);
}

/* What could not be committed when the last handle went was reported; a pending file vanishes. */
static void give_up(struct fs *fs, struct inode *i)
{
	bool pending = i->pending;

	draft_forget(fs, i);
	i->pending = false;
	if (pending && dir_remove_pending(fs, i->id))
		fs_note_error(fs, i, VS_ERR_NOSPC);
	/* The kernel has pages and a size of what is not there. */
	notify_inode(fs, i->id);
}

void vfs_release(struct fs *fs, struct vfs_handle *h)
{
	struct inode *i = h->inode;
	struct draft *d;
	enum vs_err err = VS_OK;

	inode_claim(&fs->table, i);
	handle_end(fs, h);
	d = inode_draft(i);
	if (!i->opens && i->unlinked) {
		if (!i->known)
			delete_unlinked(fs, i);
	} else if (!i->opens && fs->ending && (i->pending || (d && draft_replaces(d)))) {
		give_up(fs, i);
	} else if (!i->opens && (i->pending || d)) {
		err = commit_all(fs, i, NULL);
		if (err)
			give_up(fs, i);
	}
	inode_give(&fs->table, i);
	committer_limit_atimes(fs);
}

void vfs_forget(struct fs *fs, uint64_t id)
{
	struct inode *i = atomic_load(&fs->known) ? inode_find(&fs->table, id) : NULL;

	if (!i)
		return;
	inode_claim(&fs->table, i);
	if (i->known) {
		i->known = false;
		atomic_fetch_sub(&fs->known, 1);
		if (!i->opens && !i->ghost)
			delete_unlinked(fs, i);
		inode_put(&fs->table, i);
	}
	inode_give(&fs->table, i);
}
