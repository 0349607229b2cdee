#include "fs/coherence/view_size.h"

#include "fs/coherence/mapping.h"
#include "fs/coherence/notify.h"
#include "fs/coherence/view_int.h"
#include "fs/record/hold.h"

#include <unistd.h>

/* For a thread that is ready to run.  A notification that takes longer is waiting for a page. */
#define RAISE_MS 200u
#define RESUME_MS 100u /* for a write that has waited for a page, once it has it */
#define UNANSWERED UINT64_MAX

static void raise_to(_Atomic uint64_t *bound, uint64_t size)
{
	if (size > *bound)
		*bound = size;
}

static void lower_to(_Atomic uint64_t *bound, uint64_t size)
{
	if (size < *bound)
		*bound = size;
}

static struct size_bound *bound_of(const struct vfs_handle *h)
{
	return h->view ? &h->view->kernel.bound : &h->inode->pages.size;
}

static void note_size(struct size_bound *b, uint64_t size)
{
	raise_to(&b->largest, size);
	raise_to(&b->recent, size);
}

void view_note_size(struct view *v, uint64_t size)
{
	note_size(&v->kernel.bound, size);
}

void view_note_reply(struct view *v, uint64_t size)
{
	lower_to(&v->kernel.written, size);
	lower_to(&v->kernel.confirmed, size);
	lower_to(&v->kernel.needed, size);
}

static void note_lower_size(struct view *v, uint64_t size)
{
	view_note_reply(v, size);
	lower_to(&v->size, size);
}

/* --- the size that it should have --- */

enum vs_err view_show_pinned(struct fs *fs, const struct view *v, struct vfs_attr *a)
{
	struct object_raw raw;
	struct object old;
	const enum vs_err err = hold_get_version(fs, a->id, v->content, &raw, &old);

	if (err)
		return err;
	a->size = old.size;
	a->blocks = (old.size + 511) / 512;
	a->mtime_ns = old.mtime_ns;
	a->volatile_ = true;
	return VS_OK;
}

enum vs_err view_stat_shown(struct fs *fs, struct inode *i, const struct view *v,
			    struct vfs_attr *a)
{
	const enum vs_err err = draft_stat(fs, i, a);

	if (err || !v)
		return err;
	a->view = v->number;
	return view_shows_older(v, a) ? view_show_pinned(fs, v, a) : VS_OK;
}

uint64_t view_pinned_size(struct fs *fs, const struct inode *i, const struct view *v)
{
	struct vfs_attr a = {.id = i->id};

	return view_show_pinned(fs, v, &a) ? UINT64_MAX : a.size;
}

/* --- notifications --- */

bool view_send_size(struct fs *fs, struct inode *i, uint32_t number, uint64_t size)
{
	struct view *v = view_find(i, number);
	bool has_size;

	if (!size)
		return false;
	if (v)
		view_note_size(v, size);
	i->sizes_sent++;
	inode_unclaim(&fs->table, i);
	has_size = notify_size(fs, i->id, number, size);
	inode_claim(&fs->table, i);
	vs_assert(i->sizes_sent);
	i->sizes_sent--;
	return has_size;
}

bool view_drop_pages(struct fs *fs, struct inode *i, uint32_t number, uint64_t off, uint64_t len,
		     bool soon)
{
	bool dropped;

	inode_unclaim(&fs->table, i);
	dropped = notify_pages(fs, i->id, number, off, len, soon);
	inode_claim(&fs->table, i);
	return dropped;
}

static bool is_watching(const struct view *v)
{
	return v && v->kernel.watches;
}

void view_await_notifications(struct fs *fs, struct inode *i, uint32_t number)
{
	for (uint32_t ms = 0; i->sizes_sent || (ms < RAISE_MS && is_watching(view_find(i, number)));
	     ms++)
		fs_pause_unclaimed(fs, i);
}

/* --- a larger size (V33) --- */

bool view_needs_size(const struct inode *i, const struct view *v, uint64_t size)
{
	return v && size > v->kernel.confirmed && size > v->kernel.written &&
	       mapping_can_store(i, v->number);
}

/* The view has no page from before the file had that size.  The claim is released meanwhile. */
static bool grow(struct fs *fs, struct inode *i, const struct vfs_attr *a)
{
	struct view *v = view_find(i, a->view);
	struct vfs_attr now;
	bool has_grown;

	/* The claim may have been released since *a was read. */
	if (!v || view_stat_shown(fs, i, v, &now) || now.size < a->size)
		return false;
	/* The notification may fail, so write-backs are checked in any case. */
	raise_to(&v->kernel.needed, a->size);
	raise_to(&v->kernel.given, a->size);
	has_grown = view_send_size(fs, i, a->view, a->size);
	v = view_find(i, a->view);
	if (has_grown && v && v->kernel.needed >= a->size) { /* no reply has lowered it meanwhile */
		raise_to(&v->kernel.confirmed, a->size);
		raise_to(&v->size, a->size);
	}
	return has_grown;
}

/* A write raises the kernel's size only when it returns, so its size does not count here. */
bool view_confirm_size(struct fs *fs, struct inode *i, const struct vfs_attr *a)
{
	const struct view *v = view_find(i, a->view);

	return v && mapping_can_store(i, a->view) &&
	       (a->size <= v->kernel.confirmed || grow(fs, i, a));
}

void view_grow(struct fs *fs, struct inode *i, const struct vfs_attr *a)
{
	const struct view *v = view_find(i, a->view);
	const uint64_t old_size = v ? v->size : 0;

	if (!view_needs_size(i, v, a->size))
		return;
	/* A fault that waits for another mount can hold up a drop.  The zeros must not wait too. */
	if (a->size > old_size && !view_drop_pages(fs, i, a->view, 0, 0, true))
		(void)view_drop_pages(fs, i, a->view, old_size, 1, true);
	(void)grow(fs, i, a);
}

void view_grow_for_read(struct fs *fs, const struct vfs_handle *h, uint64_t end, uint64_t pages_end)
{
	struct inode *i = h->inode;
	struct view *v = h->view;
	struct vfs_attr a;

	if (!v || !i->mappable || end <= v->kernel.confirmed || end <= v->kernel.written)
		return;
	inode_claim(&fs->table, i);
	if (view_needs_size(i, v, end) && !view_stat_shown(fs, i, v, &a)) {
		/* A page has zeros behind the end that the file had when it was filled. */
		const bool is_last =
			!pages_end || (end == pages_end && view_largest_size(h) <= end);
		const uint64_t filled = end <= v->size ? v->size : is_last ? a.size : end;

		a.size = filled < a.size ? filled : a.size;
		/* A fill has that page itself.  The others may be a direct read's buffer. */
		if (!pages_end && a.size > v->size)
			(void)view_drop_pages(fs, i, a.view, v->size, 1, true);
		(void)grow(fs, i, &a);
	}
	inode_unclaim(&fs->table, i);
}

/* Only the kernel's size ends a write-back within a page (fuse_send_writepage). */
bool view_cuts_write_back(const struct vfs_handle *h, uint64_t end)
{
	return h->view && end % (uint64_t)getpagesize() && end < h->view->kernel.needed;
}

/* --- writes --- */

void view_note_write(const struct vfs_handle *h, uint64_t end)
{
	if (!h->view)
		return;
	raise_to(&h->view->kernel.written, end);
	raise_to(&h->view->kernel.given, end);
	view_note_size(h->view, end);
}

void view_begin_write(const struct vfs_handle *h, uint64_t start, uint64_t end)
{
	if (!h->view)
		return;
	view_note_write(h, end);
	h->view->kernel.write_page = start - start % (uint64_t)getpagesize();
	h->view->kernel.write_end = end;
	h->view->kernel.write_until_ms = UNANSWERED;
}

uint64_t view_take_zeros(const struct vfs_handle *h)
{
	return h->view ? atomic_exchange(&h->view->kernel.zeros_from, UINT64_MAX) : UINT64_MAX;
}

void view_end_write(struct fs *fs, const struct vfs_handle *h)
{
	if (h->view)
		h->view->kernel.write_until_ms = fs_now_ms(fs) + RAISE_MS + RESUME_MS;
}

/* If the last write has been answered, it has returned. */
static void note_return(struct view *v)
{
	uint64_t until_ms = v->kernel.write_until_ms;

	if (until_ms && until_ms != UNANSWERED)
		atomic_compare_exchange_strong(&v->kernel.write_until_ms, &until_ms, 0);
}

void view_note_request(const struct vfs_handle *h)
{
	if (h->view && !handle_reads_pages(h))
		note_return(h->view);
}

/* Whether the last write may still raise the kernel's size above `size`.  v may be NULL. */
static bool write_may_exceed(struct fs *fs, const struct view *v, uint64_t size)
{
	return v && size < v->kernel.write_end && fs_now_ms(fs) < v->kernel.write_until_ms;
}

/* Whether it is so late that the write can only be waiting for that page. */
static bool write_may_need_page(struct fs *fs, const struct view *v, uint64_t page)
{
	return page >= v->kernel.write_page && page < v->kernel.write_end &&
	       fs_now_ms(fs) + RESUME_MS >= v->kernel.write_until_ms;
}

/* Keep that write from showing the zeros behind `end`.  The claim is released meanwhile. */
static enum vs_err VS_MUST_USE order_with_write(struct fs *fs, const struct vfs_handle *h,
						struct span pages, uint64_t end)
{
	struct view *v = h->view;
	struct vfs_attr a;

	while (write_may_exceed(fs, v, end) && !view_stat_shown(fs, h->inode, v, &a) &&
	       a.size < v->kernel.write_end) {
		if (v->kernel.write_until_ms == UNANSWERED) {
			lower_to(&v->kernel.zeros_from, end);
			break;
		}
		if (pages.end - pages.start > (uint64_t)getpagesize())
			return VS_ERR_STALE;
		if (write_may_need_page(fs, v, pages.start))
			break;
		fs_pause_unclaimed(fs, h->inode);
	}
	return VS_OK;
}

/* --- a lower size --- */

enum vs_err view_fills_short(struct fs *fs, struct vfs_handle *h, struct span pages, uint64_t end)
{
	const uint64_t last_page = (pages.end - 1) - (pages.end - 1) % (uint64_t)getpagesize();
	struct view *v = h->view;
	enum vs_err err;

	if (end > last_page && !write_may_exceed(fs, v, end) &&
	    (!v || (end >= v->size && end >= v->kernel.written)))
		return VS_OK;
	inode_claim(&fs->table, h->inode);
	err = order_with_write(fs, h, pages, end);
	raise_to(&bound_of(h)->largest, last_page + 1); /* it asks for no page behind its size */
	if (v && !err)
		note_lower_size(v, end);
	inode_unclaim(&fs->table, h->inode);
	return err;
}

static bool may_write_pages(const struct inode *i, const struct view *v)
{
	return v ? v->cached_writers : handles_write(i);
}

bool view_may_write_pages(struct fs *fs, const struct vfs_handle *h)
{
	bool may;

	inode_claim(&fs->table, h->inode);
	may = may_write_pages(h->inode, h->view);
	inode_unclaim(&fs->table, h->inode);
	return may;
}

uint64_t view_largest_size(const struct vfs_handle *h)
{
	return bound_of(h)->largest;
}

void view_begin_shrink(struct fs *fs, struct vfs_handle *h)
{
	if (!h->view)
		return;
	inode_claim(&fs->table, h->inode);
	h->view->kernel.shrinks++;
	view_await_notifications(fs, h->inode, h->view->number);
	inode_unclaim(&fs->table, h->inode);
}

enum vs_err view_check_size(struct fs *fs, struct vfs_handle *h, uint64_t kernel_size,
			    uint32_t *epoch, struct vfs_attr *shown)
{
	struct size_bound *b = bound_of(h);
	enum vs_err err;

	inode_claim(&fs->table, h->inode);
	err = view_stat_shown(fs, h->inode, h->view, shown);
	if (!err && b->recent > shown->size) {
		b->recent = shown->size;
		b->epoch++;
	}
	if (!err && *epoch == b->epoch && kernel_size <= shown->size &&
	    !write_may_exceed(fs, h->view, shown->size)) {
		lower_to(&b->largest, shown->size);
		if (h->view)
			lower_to(&h->view->kernel.given, shown->size);
	}
	*epoch = b->epoch;
	inode_unclaim(&fs->table, h->inode);
	return err;
}

static void note_zeroing(struct fs *fs, struct inode *i, uint64_t size)
{
	zeroing_begin(&i->zeroing, size, (uint64_t)getpagesize(), fs_now_ms(fs));
}

/* A larger size would need the pages to be dropped first, and a READ may hold them. */
enum vs_err view_lower_size(struct fs *fs, uint64_t id, uint32_t number, uint64_t kernel_size,
			    bool is_locked, struct vfs_attr *a)
{
	struct inode *i = inode_find(&fs->table, id);
	struct view *v;
	enum vs_err err;

	if (!i)
		return VS_ERR_CHANGED;
	inode_claim(&fs->table, i);
	v = view_find(i, number);
	err = v || !coherence_is_shared(fs) ? view_stat_shown(fs, i, v, a) : VS_ERR_CHANGED;
	if (!err && a->size >= kernel_size)
		err = VS_ERR_CHANGED;
	if (!err && !is_locked && may_write_pages(i, v))
		note_zeroing(fs, i, a->size);
	if (!err && v) {
		v->mtime_ns = a->mtime_ns;
		note_lower_size(v, a->size);
	}
	inode_give(&fs->table, i);
	return err;
}

void view_note_lowering(struct fs *fs, const struct vfs_attr *a, uint64_t kernel_size,
			bool may_zero)
{
	struct inode *i = inode_find(&fs->table, a->id);
	struct view *v;

	if (!i)
		return;
	inode_claim(&fs->table, i);
	v = view_find(i, a->view);
	if (may_zero)
		note_zeroing(fs, i, a->size);
	if (v && kernel_size != UINT64_MAX) {
		/* A write, a reply or a notification may have raised it since it was seen. */
		v->kernel.given = kernel_size;
		raise_to(&v->kernel.given, v->kernel.written);
		raise_to(&v->kernel.given, v->newest_size);
		raise_to(&v->kernel.given, v->kernel.needed);
	}
	inode_give(&fs->table, i);
}

static bool admits_write(struct fs *fs, struct inode *i)
{
	return zeroing_admits_write(&i->zeroing, notify_is_lowering(fs, i->id), fs_now_ms(fs));
}

void view_await_zeroing(struct fs *fs, uint64_t id)
{
	struct inode *i = inode_find(&fs->table, id);

	if (!i)
		return;
	if (i->zeroing.size) {
		inode_claim(&fs->table, i);
		for (uint32_t ms = 0; !admits_write(fs, i) && ms < RAISE_MS; ms++)
			fs_pause_unclaimed(fs, i);
		inode_unclaim(&fs->table, i);
	}
	inode_put(&fs->table, i);
}

bool view_may_have_zeroed(struct fs *fs, struct inode *i, uint64_t off, struct bytes data)
{
	return i->zeroing.size &&
	       zeroing_may_have_hit(&i->zeroing, off, data, notify_is_lowering(fs, i->id),
				    fs_now_ms(fs));
}

void view_before_resize(struct fs *fs, struct inode *i, uint32_t number)
{
	struct vfs_attr a;

	if (draft_stat(fs, i, &a))
		return;
	note_size(&i->pages.size, a.size);
	for (struct view *v = i->views; v; v = v->next) {
		view_note_size(v, a.size);
		if (v->number == number)
			note_return(v);
	}
}

/* Such an open does not show that the last write has returned. */
void view_note_emptied(struct fs *fs, struct view *v)
{
	note_lower_size(v, 0);
	v->kernel.given = 0;
	v->kernel.bound.largest = write_may_exceed(fs, v, 0) ? v->kernel.write_end : 0;
}
