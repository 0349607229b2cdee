/* handle: opening and releasing files. */
#include "fs/vfs/aside.h"
#include "fs/vfs/lock_cache.h"
#include "fs/vfs/merge.h"
#include "fs/vfs/orphan.h"
#include "fs/vfs/reserve.h"
#include "fs/vfs/usage.h"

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
	if (i->truncator == h)
		i->truncator = NULL;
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
	if (!o->session || !(flags & VFS_OPEN_WRITE))
		return VS_OK;
	/* What this node writes must not vanish with the session of the file's creator. */
	if (o->session != fs->session)
		return fs_reveal(fs, i->id, true);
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
	if (!err && (open_flags & VFS_OPEN_WRITE))
		err = usage_check_write(fs, id, 1u << USAGE_EXECUTE);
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
		else if (!i->truncator)
			i->truncator = *h;
	}
	if (err)
		inode_give(&fs->table, i);
	else
		inode_unclaim(&fs->table, i);
	return err;
}

/* The kernel checks no permissions after a create.  True only where its check is sure to pass. */
static bool surely_permitted(const struct vfs_call *c, const struct object *dir,
			     const struct object *o, uint32_t access)
{
	if (c->uid == o->uid)
		return (o->mode >> 6 & access) == access;
	if ((dir->mode & S_ISVTX) || (o->flags & OBJECT_HAS_ACL))
		return false;
	if (attr_in_group(c, o->gid))
		return (o->mode >> 3 & access) == access;
	return (o->mode >> 3 & o->mode & access) == access;
}

enum vs_err vfs_open_existing(struct fs *fs, struct vfs_call *c, uint64_t dir, struct bytes name,
			      uint32_t open_flags, bool reads, struct vfs_handle **h,
			      struct vfs_attr *out)
{
	uint32_t access = (reads ? S_IROTH : 0) |
			  (open_flags & (VFS_OPEN_WRITE | VFS_OPEN_TRUNC) ? S_IWOTH : 0);
	struct object_raw raw;
	struct object parent, o;
	enum vs_err err = vfs_reveal(fs, dir, name);

	if (!err)
		err = vfs_fresh(fs);
	if (!err)
		err = vfs_lookup(fs, dir, name, out);
	if (!err)
		err = fs_get(fs, dir, &raw, &parent);
	if (!err)
		err = fs_get(fs, out->id, &raw, &o);
	if (err)
		return err;
	if (!S_ISREG(o.mode) || !surely_permitted(c, &parent, &o, access))
		return VS_ERR_STALE;
	if (open_flags & VFS_OPEN_TRUNC)
		out->size = 0;
	out->volatile_ = true;
	return vfs_open(fs, c, out->id, open_flags, h);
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
		err = object_get(fs->keys, i->id, &raw, &o);
		if (!err)
			err = object_txn_let_go(fs->keys, &t, i->id, &raw, &o);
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
	(void)!aside_end(fs, i, false); /* or the sweep does it */
	if (!fs->shared)
		delete_now(fs, i);
	(void)committer_drop_atime(fs, i);
	draft_forget(fs, i);
}

/* What could not be committed when the last handle went was reported; a pending file vanishes. */
static void give_up(struct fs *fs, struct inode *i)
{
	bool pending = i->pending;

	(void)!aside_end(fs, i, fs->ending || fs->shared); /* or the sweep does it */
	i->aside = false;

	draft_forget(fs, i);
	i->pending = false;
	if (pending && dir_remove_pending(fs, i->id))
		fs_note_error(fs, i, VS_ERR_NOSPC);
	/* The kernel has pages and a size of what is not there. */
	notify_inode(fs, i->id);
}

/* The mount ends, and the file's writer has not finished. */
static bool is_cut_short(struct fs *fs, struct vfs_handle *h)
{
	return fs->ending && !h->closed;
}

void vfs_release(struct fs *fs, struct vfs_handle *h)
{
	struct inode *i = h->inode;
	struct draft *d;
	enum vs_err err = VS_OK;

	inode_claim(&fs->table, i);
	lock_release(fs, h);
	if (h->previous && !is_cut_short(fs, h))
		(void)aside_drop_previous(fs, h->previous);
	view_close(i, h);
	usage_end(fs, i, h);
	handle_end(fs, h);
	if (!i->opens)
		(void)lock_cache_end(fs, i);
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
