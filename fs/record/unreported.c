#include "fs/record/unreported.h"

#include "fs/record/record_int.h"

/* Added to an id in the ring. */
#define UPDATES (UINT64_C(1) << 63)
#define REPORT_ONLY (UINT64_C(1) << 62) /* it blocks no handle */

/* A handle that locks is stopped by the loss of its lock, and one that maps by its faults. */
static bool is_unguarded(const struct vfs_handle *h)
{
	return !h->locks && !h->usage;
}

static bool updates_in_place(const struct vfs_handle *h)
{
	return (h->flags & (VFS_OPEN_MAP | VFS_OPEN_TRUNC | VFS_OPEN_APPEND)) == VFS_OPEN_MAP;
}

static struct ledger_losses *losses(struct fs *fs)
{
	return ledger_is_open() ? ledger_losses() : &fs->records->losses;
}

static _Atomic uint64_t *find(struct fs *fs, uint64_t entry)
{
	struct ledger_losses *r = losses(fs);

	for (uint32_t n = 0; n < r->count && n < LEDGER_LOSSES; n++)
		if (r->file[n] == entry)
			return &r->file[n];
	return NULL;
}

static bool take(struct fs *fs, uint64_t entry)
{
	_Atomic uint64_t *place = find(fs, entry);

	return place && atomic_compare_exchange_strong(place, &entry, 0);
}

static void remember(struct fs *fs, uint64_t id, uint64_t kind)
{
	const uint64_t entry = id | kind;
	struct ledger_losses *r = losses(fs);

	vs_assert(!(id & (UPDATES | REPORT_ONLY)));
	if (!find(fs, entry))
		r->file[r->count++ % LEDGER_LOSSES] = entry;
}

static void add(struct fs *fs, struct vfs_handle *h)
{
	h->lost_writes = true;
	remember(fs, h->inode->id, updates_in_place(h) ? UPDATES : 0);
}

/* The kernel fails an msync without a request, so this must not block a program that was told. */
void unreported_add_stores(struct fs *fs, const struct inode *i)
{
	remember(fs, i->id, REPORT_ONLY);
}

void unreported_add(struct fs *fs, struct inode *i)
{
	for (struct vfs_handle *h = i->handles; h; h = h->next) {
		if (!h->loss || !h->written || h->closed)
			continue;
		if (is_unguarded(h))
			add(fs, h);
		else
			unreported_add_stores(fs, i);
	}
}

static bool take_file(struct fs *fs, uint64_t id)
{
	const bool updates = take(fs, id | UPDATES);
	const bool report = take(fs, id | REPORT_ONLY);

	return take(fs, id) || updates || report;
}

/* A database would repeat only that write, so the loss of updates stays. */
void unreported_note_write(struct fs *fs, struct vfs_handle *h)
{
	if (!updates_in_place(h) && atomic_exchange(&h->lost_writes, false))
		(void)take(fs, h->inode->id);
}

/* The last close counts, because an earlier one may be that of a child process. */
void unreported_note_close(struct fs *fs, struct vfs_handle *h, bool told)
{
	if (h->lost_writes && told)
		(void)take_file(fs, h->inode->id);
	else if (h->lost_writes)
		add(fs, h);
	else if (told)
		(void)take(fs, h->inode->id | REPORT_ONLY);
}

bool unreported_take(struct fs *fs, struct inode *i)
{
	if (!losses(fs)->count)
		return false;
	for (struct vfs_handle *h = i->handles; h; h = h->next)
		h->lost_writes = false;
	return take_file(fs, i->id);
}

bool unreported_has_updates(struct fs *fs, uint64_t id)
{
	return find(fs, id | UPDATES);
}

bool unreported_blocks(struct fs *fs, const struct vfs_handle *h)
{
	if (h->lost_writes || !(h->flags & VFS_OPEN_MAP) || !is_unguarded(h))
		return false;
	if (unreported_has_updates(fs, h->inode->id))
		return h->saw_draft || updates_in_place(h);
	return h->saw_draft && find(fs, h->inode->id);
}
