
/* unreported: the files whose loss no program has seen. */
#include "fs/record/loss.h"
#include "fs/record/record_int.h"

/* Added to an id in the ring. */
#define UPDATES (UINT64_C(1) << 63)
#define REPORT_ONLY (UINT64_C(1) << 62) /* it blocks no handle */
#define NO_QUOTA (UINT64_C(1) << 61)    /* this and the next: the cause, if it was lack of space */
#define NO_SPACE (UINT64_C(1) << 60)
#define CAUSE (NO_QUOTA | NO_SPACE)

/* A handle that locks is stopped by the loss of its lock, and one that maps by its faults. */
static bool is_unguarded(const struct vfs_handle *h)
{
	return !h->locks && !h->use;
}

static bool updates_in_place(const struct vfs_handle *h)
{
	return (h->flags & (VFS_OPEN_MAP | VFS_OPEN_TRUNC | VFS_OPEN_APPEND)) == VFS_OPEN_MAP;
}

static struct handle_table_losses *losses(struct fs *fs)
{
	return handle_table_is_open() ? &handle_table_memory()->losses : &fs->records->losses;
}

static _Atomic uint64_t *find(struct fs *fs, uint64_t entry)
{
	struct handle_table_losses *r = losses(fs);

	for (uint32_t n = 0; n < r->count && n < HANDLE_TABLE_LOSSES; n++)
		if ((r->file[n] & ~CAUSE) == entry)
			return &r->file[n];
	return NULL;
}

/* The error to report; VS_OK if there is no such entry. */
static enum vs_err take(struct fs *fs, uint64_t entry)
{
	_Atomic uint64_t *place = find(fs, entry);
	uint64_t found = place ? *place : 0;

	if ((found & ~CAUSE) != entry || !atomic_compare_exchange_strong(place, &found, 0))
		return VS_OK;
	return found & NO_QUOTA ? VS_ERR_DQUOT : found & NO_SPACE ? VS_ERR_NOSPC : VS_ERR_LOST;
}

static void remember(struct fs *fs, uint64_t id, uint64_t kind, enum vs_err cause)
{
	const uint64_t entry = id | kind;
	struct handle_table_losses *r = losses(fs);

	vs_assert(!(id & (UPDATES | REPORT_ONLY | CAUSE)));
	if (!find(fs, entry))
		r->file[r->count++ % HANDLE_TABLE_LOSSES] = entry |
							    (cause == VS_ERR_DQUOT ? NO_QUOTA : 0) |
							    (cause == VS_ERR_NOSPC ? NO_SPACE : 0);
}

static void add(struct fs *fs, struct vfs_handle *h)
{
	h->lost_writes = true;
	remember(fs, h->inode->id, updates_in_place(h) ? UPDATES : 0,
		 handle_explain(h, VS_ERR_LOST));
}

/* The kernel fails an msync without a request, so this must not block a program that was told. */
void unreported_add_stores(struct fs *fs, const struct inode *i, enum vs_err cause)
{
	remember(fs, i->id, REPORT_ONLY, cause);
}

void unreported_add(struct fs *fs, struct inode *i)
{
	for (struct vfs_handle *h = i->handles; h; h = h->next) {
		if (!h->loss || !h->written || h->closed)
			continue;
		if (is_unguarded(h))
			add(fs, h);
		else
			unreported_add_stores(fs, i, handle_explain(h, VS_ERR_LOST));
	}
}

static enum vs_err take_file(struct fs *fs, uint64_t id)
{
	const enum vs_err updates = take(fs, id | UPDATES);
	const enum vs_err report = take(fs, id | REPORT_ONLY);
	const enum vs_err writes = take(fs, id);

	return writes ? writes : updates ? updates : report;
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

enum vs_err unreported_take(struct fs *fs, struct inode *i)
{
	if (!losses(fs)->count)
		return VS_OK;
	for (struct vfs_handle *h = i->handles; h; h = h->next)
		h->lost_writes = false;
	return take_file(fs, i->id);
}

enum vs_err unreported_check_whole(struct fs *fs, struct inode *i)
{
	enum vs_err err = VS_ERR_LOST;

	if (!handles_are_incomplete(i))
		return unreported_take(fs, i);
	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		err = handle_explain(h, err);
	return err;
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
