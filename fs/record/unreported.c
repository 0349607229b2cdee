#include "fs/record/unreported.h"

#include "fs/record/record_int.h"

/* A handle that locks learns of a loss from its lock, and one that maps from its write-back. */
static bool updates_in_place(const struct vfs_handle *h)
{
	return (h->flags & (VFS_OPEN_MAP | VFS_OPEN_TRUNC | VFS_OPEN_APPEND)) == VFS_OPEN_MAP &&
	       !h->locks && !h->usage;
}

static bool has_lost_update(const struct inode *i)
{
	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		if (h->loss && h->written && !h->closed && updates_in_place(h))
			return true;
	return false;
}

static _Atomic uint64_t *find(struct fs *fs, uint64_t id)
{
	struct records *r = fs->records;

	for (uint32_t n = 0; n < r->unreported_count && n < UNREPORTED_MAX; n++)
		if (r->unreported[n] == id)
			return &r->unreported[n];
	return NULL;
}

void unreported_add(struct fs *fs, const struct inode *i)
{
	struct records *r = fs->records;

	if (has_lost_update(i) && !find(fs, i->id))
		r->unreported[r->unreported_count++ % UNREPORTED_MAX] = i->id;
}

bool unreported_has(struct fs *fs, uint64_t id)
{
	return find(fs, id);
}

bool unreported_take(struct fs *fs, uint64_t id)
{
	_Atomic uint64_t *place = find(fs, id);

	return place && atomic_compare_exchange_strong(place, &id, 0);
}

bool unreported_blocks(struct fs *fs, const struct vfs_handle *h)
{
	return !h->loss && updates_in_place(h) && find(fs, h->inode->id) &&
	       has_lost_update(h->inode);
}
