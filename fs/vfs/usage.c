#include "fs/vfs/usage.h"

#include "fs/vfs/fs_int.h"

#include <stdlib.h>

/* The kernel sends RELEASE after close has returned, so a use may end a moment late. */
#define LATE_MS 300u
#define WRITE_BACK_LATE_MS 2000u /* longer, because a refusal discards what a program stored */
#define POLL_MS 5u

/* The pages of one view, while a handle can map them for writing. */
struct mappable {
	struct mappable *next;
	uint32_t view, handles;
	uint32_t foreign_changes; /* those that `pages` knows of */
	/* The READs since the last cached write: their extent, and their thread unless several. */
	struct span read;
	uint32_t reader;
	uint64_t overtaken, repaired; /* counts cached writes that a READ may have overtaken */
	bool written_back;
	struct pages pages;
};

static uint32_t foreign_changes(const struct fs *fs, const struct inode *i)
{
	return i->foreign_changes + fs->unobserved;
}

/* While this node maps the file, other nodes can change only its attributes. */
static void note_foreign_changes(const struct fs *fs, struct inode *i)
{
	uint32_t count = foreign_changes(fs, i);

	for (struct mappable *m = i->mappable; m; m = m->next) {
		if (m->foreign_changes != count && !(i->locked && usage_held(i, USAGE_MAP)))
			pages_outdate(&m->pages, 0);
		m->foreign_changes = count;
	}
}

/* The pages of h's view, of a claimed inode; NULL: they cannot be written back. */
static struct mappable *mappable_of(const struct fs *fs, const struct vfs_handle *h)
{
	struct mappable *m = h->inode->mappable;

	note_foreign_changes(fs, h->inode);
	while (m && m->view != h->view_number)
		m = m->next;
	return m;
}

/* --- exclusion --- */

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

static enum vs_err VS_MUST_USE begin_claimed(struct fs *fs, struct vfs_handle *h,
					     enum object_usage usage)
{
	struct object_lock want = lock_of(usage);
	struct inode *i = h->inode;
	enum vs_err err = VS_OK;

	if (!fs->shared || h->usage)
		return VS_OK;
	if (!i->locked || !usage_held(i, usage))
		err = lock_change(fs, NULL, i, &want, false);
	note_foreign_changes(fs, i);
	if (!err)
		h->usage = usage;
	return err;
}

enum vs_err usage_begin(struct fs *fs, struct vfs_handle *h, enum object_usage usage)
{
	enum vs_err err;

	if (!fs->shared || h->usage)
		return VS_OK;
	inode_claim(&fs->table, h->inode);
	err = begin_claimed(fs, h, usage);
	inode_unclaim(&fs->table, h->inode);
	return err;
}

static void stop_tracking(struct inode *i, struct mappable *m)
{
	struct mappable *before = i->mappable;

	while (before != m && before->next != m)
		before = before->next;
	if (before == m)
		i->mappable = m->next;
	else
		before->next = m->next;
	pages_fini(&m->pages);
	free(m);
}

void usage_end(struct fs *fs, struct inode *i, struct vfs_handle *h)
{
	struct mappable *m = mappable_of(fs, h);
	enum object_usage usage = h->usage;
	struct object_lock held = lock_of(usage);

	if (h->maps && !--m->handles)
		stop_tracking(i, m);
	h->usage = USAGE_NONE;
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
		enum vs_err err = object_lock_find(fs->keys, id, excludes, &w, &l);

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

enum vs_err usage_txn_unmapped(struct fs *fs, struct txn *t, const struct inode *i)
{
	struct writing w = {fs->session, 1u << USAGE_MAP};
	struct object_lock l;
	enum vs_err err;

	if (!fs->shared || (i->locked && usage_held(i, USAGE_MAP)))
		return VS_OK;
	/* The condition first: a mapping that begins between the two reads then fails it. */
	err = object_txn_if_usage_unchanged(fs->keys, t, i->id);
	if (!err)
		err = object_lock_find(fs->keys, i->id, excludes, &w, &l);
	if (!err)
		return VS_ERR_BUSY;
	return err == VS_ERR_NOENT ? VS_OK : err;
}

/* --- detecting a mapping --- */

void usage_note_read(struct vfs_handle *h)
{
	h->reads = true;
}

bool usage_is_fault(const struct fs *fs, const struct vfs_handle *h)
{
	return fs->shared && h->maps && !h->reads;
}

static bool is_watched(const struct vfs_handle *h)
{
	return h->maps && !(h->flags & VFS_OPEN_DIRECT) && !h->reads && !h->usage;
}

/* Whether the kernel has to send GETATTR before a read, for usage_note_read. */
static bool watches_reads(const struct inode *i)
{
	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		if (is_watched(h))
			return true;
	return false;
}

/* --- the kernel's pages --- */

enum vs_err usage_open(struct fs *fs, struct vfs_handle *h, uint32_t view, bool *keep_pages)
{
	struct inode *i = h->inode;
	struct mappable *m;

	h->view_number = view;
	if (!(h->flags & VFS_OPEN_MAP))
		return VS_OK;
	inode_claim(&fs->table, i);
	m = mappable_of(fs, h);
	if (!m && (m = calloc(1, sizeof *m))) {
		m->view = view;
		m->foreign_changes = foreign_changes(fs, i);
		m->next = i->mappable;
		i->mappable = m;
	}
	if (m) {
		m->handles++;
		h->maps = true;
	}
	inode_unclaim(&fs->table, i);
	if (!m)
		return VS_ERR_NOMEM;
	/* A cached page would be mapped without a request. */
	*keep_pages &= !fs->shared;
	if (fs->shared && is_watched(h))
		notify_view(fs, &(struct view_update){.id = i->id, .view = view});
	return VS_OK;
}

static void note_fill(struct mappable *m, uint32_t thread, uint64_t start, uint64_t end)
{
	pages_fill(&m->pages, start, end);
	m->reader = !m->read.end || m->reader == thread ? thread : 0;
	if (!m->read.end || start < m->read.start)
		m->read.start = start;
	if (end > m->read.end)
		m->read.end = end;
}

bool usage_fill(struct fs *fs, struct vfs_handle *h, uint32_t thread, uint64_t off, uint64_t len)
{
	struct mappable *m;
	bool fragmented;

	if (!h->inode->mappable || !len)
		return false;
	inode_claim(&fs->table, h->inode);
	m = mappable_of(fs, h);
	if (m)
		note_fill(m, thread, off, off + len);
	fragmented = m && pages_are_fragmented(&m->pages);
	inode_unclaim(&fs->table, h->inode);
	return fragmented;
}

/* The claim is released meanwhile.  False: not done. */
static bool drop_pages(struct fs *fs, struct inode *i, struct mappable *m)
{
	struct pages_clock began = m->pages.now;
	uint64_t overtaken = m->overtaken;
	bool dropped;

	m->handles++; /* keeps m */
	inode_unclaim(&fs->table, i);
	dropped = notify_pages(fs, i->id, m->view, 0, 0);
	inode_claim(&fs->table, i);
	note_foreign_changes(fs, i);
	if (dropped)
		pages_dropped(&m->pages, began);
	if (dropped && overtaken > m->repaired)
		m->repaired = overtaken;
	if (!--m->handles)
		stop_tracking(i, m);
	return dropped;
}

void usage_drop_cached(struct fs *fs, struct vfs_handle *h, bool if_mapped)
{
	struct inode *i = h->inode;
	struct mappable *m;

	if (!fs->shared || !i->mappable)
		return;
	inode_claim(&fs->table, i);
	m = mappable_of(fs, h);
	if (m && pages_are_cached(&m->pages) && (if_mapped || !usage_held(i, USAGE_MAP)))
		drop_pages(fs, i, m);
	inode_unclaim(&fs->table, i);
}

void usage_drop_inherited(struct fs *fs, struct vfs_handle *h)
{
	struct mappable *m;

	if (h->usage != USAGE_MAP)
		return;
	inode_claim(&fs->table, h->inode);
	m = mappable_of(fs, h);
	if (m->handles > 1)
		drop_pages(fs, h->inode, m);
	inode_unclaim(&fs->table, h->inode);
}

static void drop_fragmented(struct fs *fs, struct inode *i)
{
	struct mappable *m = i->mappable;

	while (m && !pages_are_fragmented(&m->pages))
		m = m->next;
	if (m)
		drop_pages(fs, i, m);
}

void usage_drop_fragmented(struct fs *fs, uint64_t id)
{
	struct inode *i = inode_find(&fs->table, id);

	if (!i)
		return;
	inode_claim(&fs->table, i);
	drop_fragmented(fs, i);
	inode_give(&fs->table, i);
}

static void drop_views(struct fs *fs, uint64_t id)
{
	struct inode *i = inode_find(&fs->table, id);

	if (!i)
		return;
	inode_claim(&fs->table, i);
	for (struct mappable *m = i->mappable, *next; m; m = next) {
		m->handles++; /* keeps its place in the list */
		for (uint32_t ms = 0; !drop_pages(fs, i, m) && ms < LATE_MS; ms += POLL_MS)
			fs_sleep(fs, POLL_MS);
		next = m->next;
		if (!--m->handles)
			stop_tracking(i, m);
	}
	inode_give(&fs->table, i);
}

void usage_drop_all(struct fs *fs)
{
	for (uint32_t stripe = 0; stripe < INODE_STRIPES; stripe++)
		for (uint64_t id = 0; (id = inode_next_mappable(&fs->table, stripe, id));)
			drop_views(fs, id);
}

/* --- writes --- */

void usage_changing(struct inode *i, uint32_t view)
{
	for (struct mappable *m = i->mappable; m; m = m->next)
		if (m->view != view)
			pages_outdate(&m->pages, 0);
}

/* The kernel writes a range back before it changes it directly, so a busy mapping has shown. */
static bool may_be_mapped(const struct inode *i, const struct mappable *m)
{
	return m && (m->pages.now.fills || m->written_back || usage_held(i, USAGE_MAP));
}

bool usage_may_be_mapped(struct fs *fs, struct vfs_handle *h)
{
	bool mapped;

	inode_claim(&fs->table, h->inode);
	mapped = may_be_mapped(h->inode, mappable_of(fs, h));
	inode_unclaim(&fs->table, h->inode);
	return mapped;
}

static bool has_reader(const struct inode *i)
{
	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		if (!(h->flags & VFS_OPEN_WRITE))
			return true;
	return false;
}

/* Until the queued notification arrives, a store to an old page is refused, not left out. */
static void drop_later(struct fs *fs, const struct vfs_handle *h, uint64_t start)
{
	struct mappable *m = mappable_of(fs, h);

	if (m)
		pages_outdate(&m->pages, start);
	notify_inode(fs, h->inode->id);
}

/* The claim is released meanwhile.  False: not done. */
static bool drop_written(struct fs *fs, const struct vfs_handle *h, uint64_t start, uint64_t len)
{
	bool dropped;

	inode_unclaim(&fs->table, h->inode);
	dropped = notify_pages(fs, h->inode->id, h->view_number, start, len);
	inode_claim(&fs->table, h->inode);
	return dropped;
}

/* The same.  The pages go first, or a reader would take the rest of the last one for data. */
static bool raise_size(struct fs *fs, const struct vfs_handle *h, uint64_t start, uint64_t size,
		       uint8_t last_byte)
{
	struct inode *i = h->inode;
	struct mappable *m;
	bool raised;

	i->extending++;
	inode_unclaim(&fs->table, i);
	raised = notify_pages(fs, i->id, h->view_number, start, 0) &&
		 notify_size(fs, i->id, h->view_number, size, last_byte);
	inode_claim(&fs->table, i);
	i->extending--;
	m = mappable_of(fs, h);
	if (m)
		pages_resized(&m->pages);
	return raised;
}

/* The claim is released meanwhile. */
static void written_directly(struct fs *fs, const struct vfs_handle *h, uint64_t off, uint64_t at,
			     struct bytes data)
{
	struct inode *i = h->inode;
	struct mappable *m = mappable_of(fs, h);
	uint64_t start = off < at ? off : at, end = at + data.len;
	bool mapped = may_be_mapped(i, m), done = true;
	struct vfs_attr a;

	if (mapped) {
		bool extends = attr_get_claimed(fs, i, &a) || a.size <= end;

		pages_bypass(&m->pages, at, end, extends);
		if (extends)
			done = raise_size(fs, h, start, end,
					  ((const uint8_t *)data.p)[data.len - 1]);
	}
	if (done && (mapped || has_reader(i)))
		done = drop_written(fs, h, start, off == at ? data.len : 0);
	if (!done)
		drop_later(fs, h, start);
	drop_fragmented(fs, i);
}

/*
 * The kernel copies a write into its page and unlocks that before it sends the request.  In a
 * cluster the page is often dropped meanwhile, and another thread's READ can overtake the write.
 * The claim is released meanwhile.
 */
static void repair_overtaken(struct fs *fs, const struct vfs_handle *h, struct mappable *m,
			     uint64_t off, struct bytes data)
{
	struct inode *i = h->inode;
	bool dropped;

	/* For read(2) it is enough to drop the pages with the next attributes. */
	m->overtaken++;
	if (!usage_held(i, USAGE_MAP))
		return;
	pages_bypass(&m->pages, off, off + data.len, false);
	inode_unclaim(&fs->table, i);
	dropped = notify_pages_soon(fs, i->id, h->view_number, off, data.len);
	inode_claim(&fs->table, i);
	if (!dropped)
		pages_doubt(&m->pages, off, data);
}

static void written_to_cache(struct fs *fs, const struct vfs_call *c, const struct vfs_handle *h,
			     uint64_t off, uint64_t at, struct bytes data)
{
	struct mappable *m = mappable_of(fs, h);
	bool overtaken;

	if (!m)
		return;
	overtaken = fs->shared && h->maps && off < m->read.end && m->read.start < off + data.len &&
		    (!m->reader || m->reader != c->thread);
	m->read.end = 0;
	pages_fill(&m->pages, off, off + data.len);
	/* Another node has appended, so the pages have these bytes in the wrong place. */
	if (at != off)
		pages_outdate(&m->pages, off < at ? off : at);
	if (overtaken)
		repair_overtaken(fs, h, m, off, data);
}

void usage_written(struct fs *fs, const struct vfs_call *c, struct vfs_handle *h, uint64_t off,
		   uint64_t at, struct bytes data, bool cached)
{
	if (cached)
		written_to_cache(fs, c, h, off, at, data);
	else
		written_directly(fs, h, off, at, data);
}

void usage_zeroed(struct fs *fs, struct vfs_handle *h, uint64_t off, uint64_t len)
{
	struct mappable *m = mappable_of(fs, h);

	if (!may_be_mapped(h->inode, m))
		return;
	pages_bypass(&m->pages, off, off + len, false);
	if (!drop_written(fs, h, off, len))
		drop_later(fs, h, off);
	drop_fragmented(fs, h->inode);
}

static bool is_overtaken(const struct inode *i, uint32_t view, struct mappable **out)
{
	for (*out = i->mappable; *out; *out = (*out)->next)
		if ((*out)->view == view)
			return (*out)->overtaken != (*out)->repaired;
	return false;
}

void usage_attr(struct fs *fs, struct inode *i, struct vfs_attr *a, bool may_wait)
{
	struct mappable *m;

	if (fs->shared && i->mappable) {
		inode_claim(&fs->table, i);
		if (may_wait && is_overtaken(i, a->view, &m))
			drop_pages(fs, i, m);
		a->volatile_ |= is_overtaken(i, a->view, &m) || watches_reads(i);
		inode_unclaim(&fs->table, i);
	}
	/*
	 * Make the kernel ignore the size of an unfinished write.  After a change of size it zeroes
	 * the rest of the last page, possibly when that already holds the next write.
	 */
	if (i->extending)
		notify_view(fs, &(struct view_update){.id = i->id, .view = a->view});
}

enum vs_err usage_write_back(struct fs *fs, struct vfs_handle *h, uint64_t off, struct bytes data,
			     const struct pages **out)
{
	struct inode *i = h->inode;
	enum vs_err err = h->lost ? VS_ERR_LOST : begin_claimed(fs, h, USAGE_MAP);
	struct mappable *m;

	for (uint32_t ms = 0; err == VS_ERR_BUSY && ms < WRITE_BACK_LATE_MS; ms += POLL_MS) {
		inode_unclaim(&fs->table, i);
		fs_sleep(fs, POLL_MS);
		inode_claim(&fs->table, i);
		err = h->lost ? VS_ERR_LOST : begin_claimed(fs, h, USAGE_MAP);
	}
	m = mappable_of(fs, h);
	if (!m)
		return VS_ERR_INVAL;
	m->written_back = true;
	if (!err && pages_may_write_back(&m->pages, off, data)) { /* V12 */
		*out = &m->pages;
		return VS_OK;
	}
	/* The kernel writes back through any mapping's handle, so all of them must be told. */
	if (!h->lost)
		fs_note_error(fs, i, VS_ERR_LOST);
	h->lost = true;
	pages_outdate(&m->pages, 0);
	return VS_ERR_LOST;
}
