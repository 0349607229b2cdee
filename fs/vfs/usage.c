#include "fs/vfs/usage.h"

#include "fs/vfs/fs_int.h"

/* The kernel sends RELEASE after close has returned, so a use may end a moment late. */
#define LATE_MS 300u
#define POLL_MS 5u

static struct object_lock lock_of(enum object_usage usage)
{
	bool runs = usage == USAGE_EXECUTE;

	return (struct object_lock){
		.usage = true, .owner = usage, .write = !runs, .start = runs, .end = runs};
}

bool usage_held(const struct inode *i, uint64_t usage)
{
	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		if (h->usage == usage)
			return true;
	return false;
}

enum vs_err usage_begin(struct fs *fs, struct vfs_handle *h, enum object_usage usage)
{
	struct object_lock want = lock_of(usage);
	struct inode *i = h->inode;
	enum vs_err err = VS_OK;

	if (!fs->shared || h->usage)
		return VS_OK;
	inode_claim(&fs->table, i);
	if (!i->locked || !usage_held(i, usage))
		err = lock_change(fs, NULL, i, &want, false);
	if (!err)
		h->usage = usage;
	inode_unclaim(&fs->table, i);
	return err;
}

enum vs_err usage_write_back(struct fs *fs, struct vfs_handle *h)
{
	enum vs_err err;
	bool known;

	inode_claim(&fs->table, h->inode);
	known = usage_held(h->inode, USAGE_MAP);
	inode_unclaim(&fs->table, h->inode);
	err = usage_begin(fs, h, USAGE_MAP);
	if (!known && (err || h->foreign_changes != h->inode->foreign_changes))
		h->lost = true;
	return h->lost ? VS_ERR_LOST : err;
}

void usage_end(struct fs *fs, struct inode *i, enum object_usage usage)
{
	struct object_lock held = lock_of(usage);

	if (usage && !usage_held(i, usage))
		(void)!lock_change(fs, NULL, i, &held, true); /* or lock_sweep does it */
}

struct writing {
	uint64_t session;
	uint32_t usages;
};

static bool excludes(void *arg, const struct object_lock *l)
{
	const struct writing *w = arg;

	return l->usage && l->session != w->session && l->owner <= USAGE_EXECUTE &&
	       (w->usages >> l->owner & 1);
}

enum vs_err usage_check_write(struct fs *fs, uint64_t id, uint32_t usages)
{
	struct writing w = {fs->session, usages};
	struct object_lock l;

	for (uint32_t ms = 0; fs->shared; ms += POLL_MS) {
		enum vs_err err = object_lock_find(fs->store, id, excludes, &w, &l);

		if (err)
			return err == VS_ERR_NOENT ? VS_OK : err;
		if (ms >= LATE_MS)
			return l.owner == USAGE_EXECUTE ? VS_ERR_TXTBSY : VS_ERR_BUSY;
		fs_sleep(fs, POLL_MS);
		err = vfs_fresh(fs);
		if (err)
			return err;
	}
	return VS_OK;
}
