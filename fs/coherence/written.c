#include "fs/coherence/written.h"

#include "fs/coherence/mapping_int.h"
#include "fs/coherence/merge.h"
#include "fs/coherence/notify.h"
#include "fs/coherence/view_int.h"
#include "fs/state/ledger.h"

#include <unistd.h>

#define AWAIT_MS 1000u
#define DROP_ATTEMPTS 64u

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
	return view_drop_pages(fs, h->inode, h->view_number, start, len, false) ||
	       view_drop_pages(fs, h->inode, h->view_number, start, len, true);
}

/* The same.  Nothing is raised if the file has been shortened since the write (V28). */
static bool announce_size(struct fs *fs, const struct vfs_handle *h, uint64_t size)
{
	struct vfs_attr a;

	return (!draft_stat(fs, h->inode, &a) && a.size < size) ||
	       view_send_size(fs, h->inode, h->view_number, size);
}

/* The same.  The pages go first, or a reader would take the rest of the last one for data. */
static bool raise_size(struct fs *fs, const struct vfs_handle *h, uint64_t start, uint64_t size)
{
	struct inode *i = h->inode;
	struct mappable *m;
	bool raised;

	i->extending++;
	raised = drop_written(fs, h, start, 0) && announce_size(fs, h, size);
	i->extending--;
	m = mappable_of(fs, h);
	if (m)
		pages_resized(&m->pages);
	return raised;
}

static void begin_bypass(struct mappable *m, uint64_t start, uint64_t end)
{
	pages_bypass(&m->pages, start, end);
	m->direct = (struct span){start, end};
	m->is_unfinished = true;
}

static void end_bypass(struct fs *fs, const struct vfs_handle *h)
{
	struct mappable *m = mappable_find(h);

	if (m)
		m->is_unfinished = false;
	mappable_drop_fragmented(fs, h->inode);
}

/* Where the pages begin to differ from the file. */
static uint64_t start_of(const struct written *w)
{
	return w->kernel_off < w->off ? w->kernel_off : w->off;
}

/* Drop the pages of a direct write, and all that follow if the kernel has misplaced it. */
static void drop_bypassed(struct fs *fs, const struct vfs_handle *h, const struct written *w,
			  bool raises_size)
{
	const uint64_t start = start_of(w);

	/* The drop takes long, and the next worker can repeat it. */
	if (w->progress) {
		fs->table.check(h->inode);
		*w->progress = LEDGER_WRITTEN;
	}
	if ((raises_size && !raise_size(fs, h, start, w->off + w->data.len)) ||
	    !drop_written(fs, h, start, w->kernel_off == w->off ? w->data.len : 0))
		drop_later(fs, h, start);
}

static void written_past_mapping(struct fs *fs, const struct vfs_handle *h, struct mappable *m,
				 const struct written *w)
{
	const uint64_t end = w->off + w->data.len;
	struct vfs_attr a;
	const bool extends = draft_stat(fs, h->inode, &a) || a.size == end;

	begin_bypass(m, w->off, end);
	if (extends)
		pages_extend(&m->pages, w->off, end, w->old_size);
	drop_bypassed(fs, h, w, extends);
	end_bypass(fs, h);
}

/* Nobody reads the file, but the pages that earlier READs have filled are unknown. */
static void drop_unknown(struct fs *fs, const struct vfs_handle *h)
{
	struct refills *refills = &h->inode->pages.refills;

	refills_clear(refills);
	if (!drop_written(fs, h, 0, 0))
		refills_add(refills, 0, 0, UINT64_MAX);
}

/* From Linux 6.6 on the kernel drops the pages beforehand, but a READ can follow that. */
static void written_past_readers(struct fs *fs, const struct vfs_handle *h, const struct written *w)
{
	struct inode *i = h->inode;

	if (!handles_read_only(i) && !(h->flags & VFS_OPEN_APART) &&
	    !refills_overlap(&i->pages.refills, w->off, w->off + w->data.len))
		return;
	/* An old last page ends in zeros.  A view drops it by itself before it gets a size. */
	if (!h->view && w->off + w->data.len > w->old_size) {
		i->pages.hides_growth = true;
		i->pages.shown_size = w->old_size;
	}
	if (i->pages.refills.is_anywhere && !handles_read_only(i))
		drop_unknown(fs, h);
	drop_bypassed(fs, h, w, false);
	i->pages.hides_growth = false;
}

/*
 * A READ may have overtaken this write (refills.h).  The write itself may keep a page locked, which
 * then needs no repair.  m may be NULL on a single node.  The claim is released meanwhile.
 */
static void repair_overtaken(struct fs *fs, const struct vfs_handle *h, struct mappable *m,
			     uint64_t off, struct bytes data)
{
	struct inode *i = h->inode;
	bool dropped;

	/* In a cluster, read(2) asks for the attributes first, which drops the pages. */
	if (m && coherence_is_shared(fs) && !handles_use(i, USAGE_MAP)) {
		m->overtaken++;
		return;
	}
	if (m)
		pages_bypass(&m->pages, off, off + data.len);
	dropped = view_drop_pages(fs, i, h->view_number, off, data.len, true);
	if (dropped || !m || !(m = mappable_find(h)))
		return;
	pages_doubt(&m->pages, off, data);
	m->overtaken += coherence_is_shared(fs);
}

/* A cached write may keep a last page locked that it covers in part (fuse_fill_write_pages). */
static uint64_t end_of_unlocked(uint64_t off, uint64_t len)
{
	const uint64_t page = (uint64_t)getpagesize();

	return (off + len - (len < page)) / page * page;
}

static bool drop_unlocked(struct fs *fs, const struct vfs_handle *h, const struct written *w,
			  uint64_t start)
{
	const uint64_t end = end_of_unlocked(w->kernel_off, w->data.len);

	if (!w->is_cached)
		return drop_written(fs, h, start, 0);
	return start >= end || drop_written(fs, h, start, end - start);
}

/*
 * Another node has changed the size, so the pages have this append in the wrong place.
 * The claim is released meanwhile.
 */
static void drop_misplaced(struct fs *fs, const struct vfs_handle *h, struct mappable *m,
			   const struct written *w)
{
	const uint64_t start = start_of(w);

	pages_outdate(&m->pages, start);
	/* A READ that has one of these pages would wait for the rest of a split append. */
	if (merge_append_is_split(fs, h->inode) || !drop_unlocked(fs, h, w, start))
		drop_later(fs, h, start);
}

static void written_to_cache(struct fs *fs, const struct vfs_call *c, const struct vfs_handle *h,
			     struct mappable *m, const struct written *w)
{
	struct inode *i = h->inode;
	struct refills *refills = refills_of(fs, i, m);
	const uint64_t off = w->kernel_off;

	if (m)
		pages_fill(&m->pages, off, off + w->data.len);
	if (m && w->off != off)
		drop_misplaced(fs, h, m, w);
	/* On a single node, the kernel drops a page that is in use only when it is told to. */
	if (refills && refills_end(refills, c->thread, off, off + w->data.len) &&
	    (coherence_is_shared(fs) || i->pages.were_dropped || i->pages.open_drops))
		repair_overtaken(fs, h, m, off, w->data);
}

/* The reply raises the kernel's size, which must uncover no zeros of a short READ (V28). */
static void drop_short_fills(struct fs *fs, const struct vfs_handle *h, const struct written *w)
{
	uint64_t start;

	for (uint32_t n = 0; (start = view_take_zeros(h)) != UINT64_MAX; n++) {
		uint64_t later;

		/* A reader that has just lost its page would hold up the next drop too. */
		fs_pause_unclaimed(fs, h->inode);
		later = view_take_zeros(h);
		if (later < start)
			start = later;
		if (n == DROP_ATTEMPTS || !drop_unlocked(fs, h, w, start)) {
			drop_later(fs, h, start);
			return;
		}
	}
}

void written_data(struct fs *fs, const struct vfs_call *c, const struct vfs_handle *h,
		  const struct written *w)
{
	struct mappable *m = mappable_of(fs, h);

	vs_assert(w->data.len);
	view_begin_write(h, w->kernel_off, w->kernel_off + w->data.len);
	if (w->is_cached)
		written_to_cache(fs, c, h, m, w);
	else if (mappable_may_be_mapped(h->inode, m))
		written_past_mapping(fs, h, m, w);
	else
		written_past_readers(fs, h, w);
	drop_short_fills(fs, h, w);
	view_end_write(fs, h);
	/* Only a drop that is still under way can meet the next write. */
	if (atomic_exchange(&h->inode->pages.were_dropped, false) && notify_is_busy(fs))
		h->inode->pages.were_dropped = true;
}

void written_zeros(struct fs *fs, const struct vfs_handle *h, uint64_t off, uint64_t len)
{
	struct mappable *m = mappable_of(fs, h);

	if (!mappable_may_be_mapped(h->inode, m))
		return;
	begin_bypass(m, off, off + len);
	if (!drop_written(fs, h, off, len))
		drop_later(fs, h, off);
	end_bypass(fs, h);
}

void written_failure(struct fs *fs, const struct vfs_handle *h, uint64_t off, uint64_t len)
{
	const uint64_t unlocked = end_of_unlocked(off, len);
	bool may_be_dirty;

	inode_claim(&fs->table, h->inode);
	may_be_dirty = mappable_may_have_pages(mappable_find(h));
	if (may_be_dirty && off < unlocked)
		(void)drop_written(fs, h, off, unlocked - off);
	inode_unclaim(&fs->table, h->inode);
	/* If the write keeps this page locked, it has not been read, so no mapping has it. */
	if (may_be_dirty && unlocked < off + len)
		(void)notify_pages(fs, h->inode->id, h->view_number, unlocked, 1, true);
}

/* The number of that write in its view, or 0. */
static uint64_t find_unfinished(struct fs *fs, const struct vfs_handle *h, uint64_t off,
				uint64_t len)
{
	const struct mappable *m;
	uint64_t number = 0;

	if (!h->inode->mappable || !len)
		return 0;
	inode_claim(&fs->table, h->inode);
	m = mappable_find(h);
	if (m && m->is_unfinished && m->direct.start < off + len && off < m->direct.end)
		number = m->pages.now.misses;
	inode_unclaim(&fs->table, h->inode);
	return number;
}

bool written_is_unfinished(struct fs *fs, const struct vfs_handle *h, uint64_t off, uint64_t len)
{
	return find_unfinished(fs, h, off, len) != 0;
}

void written_await(struct fs *fs, const struct vfs_handle *h, uint64_t off, uint64_t len)
{
	const uint64_t number = find_unfinished(fs, h, off, len);

	for (uint32_t ms = 0; number && ms < AWAIT_MS && find_unfinished(fs, h, off, len) == number;
	     ms++)
		fs_sleep(1);
}

void written_resume(struct vfs_handle *h, bool has_crashed)
{
	struct local_pages *p = &h->inode->pages;

	if (!(h->flags & VFS_OPEN_WRITE))
		return;
	p->were_dropped = true;
	p->refills.is_anywhere = true;
	if (has_crashed && (h->flags & (VFS_OPEN_DIRECT | VFS_OPEN_APART)))
		p->may_miss_write = true;
}
