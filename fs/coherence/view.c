#include "fs/coherence/view_int.h"

#include "fs/coherence/alias.h"
#include "fs/coherence/cache.h"
#include "fs/coherence/handover.h"
#include "fs/coherence/mapping.h"
#include "fs/coherence/notify.h"
#include "fs/record/hold.h"

#include <stdlib.h>

#define PROBE_MS 100u /* at least, between two probes of a pinned view */

#define FIRST_READ_MS 100u /* after an open, a read from the start may be the first one */
#define SCAN_MS 1000u      /* a scan keeps the old size for so long */
#define DROP_ATTEMPTS 8u
#define FOLLOW_STATS 4u
#define FOLLOW_READS 2u

uint64_t view_version_of(const struct vfs_attr *a, uint32_t number)
{
	uint64_t fields[] = {a->id, number, a->content, a->change, a->size, (uint64_t)a->ctime_ns};

	return checksum_xxh3(fields, sizeof fields);
}

static _Atomic uint64_t *cached_version(struct fs *fs, uint64_t id)
{
	return &fs->coherence->page_version[(id + (id >> 16) * 40503u) % PAGE_VERSIONS];
}

/* An empty version is not kept when it is replaced, and it cannot be part of a mixture. */
void view_bind(const struct fs *fs, struct inode *i, struct view *v, const struct vfs_attr *a)
{
	const uint32_t keepers = fs->config.readers == FS_READERS_KEEP ? v->readers : v->programs;
	const uint64_t content = a->size && keepers ? a->content : 0;

	vs_assert(view_find(i, v->number) == v); /* V25 */
	v->probing = false;
	v->probe_ms = v->busy_ms = v->checked_ms = v->first_grant = 0;
	v->nameless = false;
	if (atomic_exchange(&v->content, content) == content)
		return;
	for (struct vfs_handle *h = i->handles; h; h = h->next) {
		if (h->view == v) {
			h->starts = h->first_page_reads = 0;
			h->first_page = FIRST_PAGE_UNWATCHED;
			h->pinned_read = (struct span){0};
		}
	}
}

bool view_is_mapped(const struct inode *i, const struct view *v)
{
	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		if (h->view == v && h->usage == USAGE_MAP)
			return true;
	return false;
}

/* While it is mapped, only local writes change the file, and they drop the pages themselves. */
bool view_may_miss_change(const struct inode *i, const struct view *v, uint64_t size)
{
	return !view_is_mapped(i, v) || (size > v->size && size > v->kernel.written);
}

/*
 * Raise view a->view to the size in *a, or to a lower present one.  The claim is released
 * meanwhile.
 */
static void raise_size(struct fs *fs, struct inode *i, struct vfs_attr *a)
{
	struct view *v = view_find(i, a->view);
	struct vfs_attr now;

	if (!view_stat_shown(fs, i, v, &now) && now.size < a->size)
		*a = now;
	if (!view_send_size(fs, i, a->view, a->size))
		return;
	v = view_find(i, a->view);
	if (v && v->kernel.confirmed < a->size && a->size <= v->newest_size)
		v->kernel.confirmed = a->size;
	(void)view_drop_pages(fs, i, a->view, a->size - 1, 1, false);
}

/*
 * Drop the pages of view a->view, which shows *a.  The claim is released meanwhile.  If the file is
 * shortened then, a READ leaves new pages with zeros behind the end (V28).
 */
static void update_kernel(struct fs *fs, struct inode *i, const struct vfs_attr *a, bool in_reply,
			  bool raises_size)
{
	const struct view_update u = {.id = a->id,
				      .view = a->view,
				      .pages = true,
				      .in_reply = in_reply};
	struct view *v = view_find(i, a->view);
	struct vfs_attr raised = *a;
	const bool was_mapped = view_is_mapped(i, v);
	const uint64_t old_size = v->size;
	uint32_t shrinks, attempts = 0;
	bool is_dropped;

	view_note_size(v, a->size);
	do {
		shrinks = v->kernel.shrinks;
		inode_unclaim(&fs->table, i);
		is_dropped = notify_view(fs, &u);
		inode_claim(&fs->table, i);
		v = view_find(i, a->view);
	} while (v && v->kernel.shrinks != shrinks && ++attempts < DROP_ATTEMPTS);
	if (v && is_dropped && v->kernel.shrinks == shrinks && view_confirm_size(fs, i, a))
		raises_size = false;
	v = view_find(i, a->view);
	if (v && is_dropped && raises_size && (was_mapped || !view_is_mapped(i, v)))
		raise_size(fs, i, &raised);
	v = view_find(i, a->view);
	/* A later caller may have given the kernel a larger size meanwhile. */
	if (v && v->kernel.shrinks == shrinks && (v->size <= old_size || v->size < raised.size))
		v->size = raised.size;
}

/*
 * mmap does not ask for the size, and SEEK_END ignores a reply that any notification has overtaken
 * (fuse_change_attributes).  A mapped view is left to view_grow, which drops no page.
 */
static void drop_pages(struct fs *fs, struct inode *i, const struct vfs_attr *a, bool in_reply)
{
	const struct view *v = view_find(i, a->view);

	update_kernel(fs, i, a, in_reply,
		      (v->readers || in_reply || a->size > v->size || !v->version) &&
			      !view_is_mapped(i, v));
}

void view_raise_size(struct fs *fs, struct inode *i, const struct vfs_attr *a)
{
	update_kernel(fs, i, a, false, true);
}

/* --- handles --- */

static bool is_readable(const struct vfs_handle *h)
{
	return handle_reads_pages(h) || (h->flags & VFS_OPEN_MAP);
}

static enum vs_err VS_MUST_USE attach(struct inode *i, struct vfs_handle *h, uint32_t number,
				      const struct vfs_attr *a)
{
	struct view *v = view_find(i, number);

	vs_assert(!h->view);
	if (!v) {
		v = calloc(1, sizeof *v);
		if (!v)
			return VS_ERR_NOMEM;
		v->number = number;
		v->size = v->kernel.given = a->size;
		view_note_size(v, a->size);
		v->kernel.zeros_from = UINT64_MAX;
		/* While the file has an owner, the kernel may have looked up another version. */
		v->mtime_ns = a->volatile_ ? DRAFT_NO_TIME : a->mtime_ns;
		v->foreign_changes = i->foreign_changes;
		v->change = a->change;
		v->version = view_version_of(a, number);
		v->next = i->views;
		i->views = v;
	}
	v->writers += !handle_reads_pages(h);
	v->cached_writers += vfs_is_cached_writer(h->flags);
	v->programs += h->usage == USAGE_EXECUTE;
	v->readers += handle_reads_pages(h);
	i->readable_handles += is_readable(h);
	h->view = v;
	return VS_OK;
}

enum vs_err view_open(struct fs *fs, struct vfs_handle *h, uint32_t number, bool by_name,
		      bool *keep_pages)
{
	struct inode *i = h->inode;
	struct vfs_attr a;
	uint32_t effects;
	enum vs_err err;

	*keep_pages = !notify_is_pending(fs, i->id);
	if (!coherence_is_shared(fs))
		return VS_OK;
	h->lock_grants = fs->coherence->lockers->grants;
	h->read_changes = coherence_foreign_changes(fs, i);
	effects = coherence_foreign_effects(fs, i);
	if (is_readable(h) && ((h->flags & VFS_OPEN_CREATED) || !handover_may_map(fs, i->id, 0)))
		i->unmapped_effects = effects;
	inode_claim(&fs->table, i);
	mapping_drop_others(fs, i, number);
	if (h->flags & VFS_OPEN_TRUNC)
		view_await_notifications(fs, i, number);
	if (!i->views)
		i->refreshed_changes = coherence_foreign_changes(fs, i);
	err = draft_stat(fs, i, &a);
	if (!err)
		err = attach(i, h, number, &a);
	if (!err && (h->flags & VFS_OPEN_TRUNC))
		view_note_emptied(fs, h->view);
	if (is_readable(h) && coherence_may_be_mapped(fs, i))
		fs->coherence->foreign_changes++; /* for refresh_is_due */
	/* The kernel has the size of the lookup, so the first lock has to correct it. */
	if (!err && !handle_reads_pages(h) && a.size && !alias_is_as_found(fs, &a)) {
		h->view->version = 0;
		i->refreshed_changes--;
		h->read_changes--;
		fs->coherence->foreign_changes++;
	} else if (!err && h->view->writers == 1 && !h->view->readers &&
		   !(h->flags & VFS_OPEN_TRUNC)) {
		h->view->kernel.confirmed = a.size;
	}
	/* A lookup from just before the replacement may still open the old version. */
	if (!err && !(view_shows_older(h->view, &a) && (by_name || h->view->programs) &&
		      handle_reads_pages(h))) {
		const bool was_pinned = view_shows_older(h->view, &a);
		bool rebinds = handle_reads_pages(h) && h->view->content != a.content;

		view_bind(fs, i, h->view, &a);
		h->version = view_version_of(&a, number);
		*keep_pages &= *cached_version(fs, i->id) == h->version;
		if (*keep_pages || !handle_reads_pages(h))
			h->view->has_pages = true;
		if (*keep_pages || h->view->readers > 1)
			h->may_have_read_ms = fs_now_ms(fs) + FIRST_READ_MS;
		/* An older version's size may be in a reply under way, or kept by attr_timeout=. */
		if (fs->config.attr_timeout_ms ||
		    (rebinds &&
		     !(fs->coherence->grants && replica_lease_covers(fs->replica, i->id).object)))
			notify_attributes(fs, i->id, number);
		/* sendfile, splice and mmap do not ask for the size. */
		if (was_pinned ? a.size > h->view->size
			       : handle_reads_pages(h) && alias_has_grown(fs, &a)) {
			a.view = number;
			drop_pages(fs, i, &a, false);
			alias_note_size(fs, &a);
		}
	} else if (!err) {
		/* Until a READ comes, the view's first open may still have to drop older pages. */
		*keep_pages &= h->view->has_pages;
	}
	inode_unclaim(&fs->table, i);
	return err;
}

void view_close(struct fs *fs, struct inode *i, struct vfs_handle *h)
{
	struct view *v = h->view, **at = &i->views;
	struct vfs_attr a;

	if (!v)
		return;
	vs_assert(handle_reads_pages(h) ? v->readers : v->writers); /* V25 */
	h->view = NULL;
	i->readable_handles -= is_readable(h);
	v->readers -= handle_reads_pages(h);
	if (!v->readers)
		v->content = 0;
	v->writers -= !handle_reads_pages(h);
	v->cached_writers -= vfs_is_cached_writer(h->flags);
	v->programs -= h->usage == USAGE_EXECUTE;
	/* The view has followed the file for its writers, and the last of them has gone. */
	if (!handle_reads_pages(h) && v->readers && !v->writers && !v->content && !inode_draft(i) &&
	    !draft_stat(fs, i, &a))
		view_bind(fs, i, v, &a);
	if (v->readers || v->writers)
		return;
	for (const struct vfs_handle *other = i->handles; other; other = other->next)
		vs_assert(other->view != v); /* V25 */
	while (*at != v)
		at = &(*at)->next;
	*at = v->next;
	free(v);
}

/* A READ shows that the open has finished, and has dropped the pages if it was told to. */
void view_fill(struct fs *fs, struct vfs_handle *h)
{
	if (!h->view)
		return;
	h->view->has_pages = true;
	h->view->probing = false;
	*cached_version(fs, h->inode->id) = inode_draft(h->inode) ? 0 : h->version;
	if (!handle_reads_pages(h))
		view_unbind(h);
}

bool view_catch_up_short(struct fs *fs, struct vfs_handle *h, uint64_t end)
{
	/* Reads go on without a majority. */
	return h->view && end < h->view->size && !cache_is_current(fs, h->inode->id) &&
	       replica_has_leader(fs->replica) && !replica_barrier(fs->replica);
}

enum vs_err view_announce_version(struct fs *fs, struct vfs_handle *h, struct view_version *to)
{
	struct vfs_attr a;
	enum vs_err err;

	if (!h->view)
		return VS_ERR_STALE;
	inode_claim(&fs->table, h->inode);
	err = view_stat_shown(fs, h->inode, h->view, &a);
	if (!err) {
		*to = (struct view_version){a.size, a.size > h->view->size};
		view_note_size(h->view, a.size);
	}
	inode_unclaim(&fs->table, h->inode);
	return err;
}

void view_send_version_size(struct fs *fs, struct vfs_handle *h, const struct view_version *to)
{
	struct vfs_attr now;

	inode_claim(&fs->table, h->inode);
	if (!view_stat_shown(fs, h->inode, h->view, &now) && now.size >= to->size)
		(void)view_send_size(fs, h->inode, h->view->number, to->size);
	inode_unclaim(&fs->table, h->inode);
}

void view_note_raised(struct vfs_handle *h, uint64_t size)
{
	h->view->size = size;
}

void view_refresh(struct fs *fs, struct inode *i, struct view *v)
{
	struct vfs_attr a;

	if (draft_stat(fs, i, &a))
		return;
	a.view = v->number;
	view_bind(fs, i, v, &a);
	if (v->version != view_version_of(&a, a.view))
		drop_pages(fs, i, &a, false);
	view_await_notifications(fs, i, a.view);
	v = view_find(i, a.view);
	if (v)
		v->version = view_version_of(&a, a.view);
}

/* drop_pages cannot raise the size of a mapped view, and read-ahead may count as a mapping. */
void view_prepare_growth(struct fs *fs, struct inode *i, const struct view *v,
			 const struct vfs_attr *a)
{
	if (view_is_mapped(i, v) && a->size > v->size)
		mapping_yield(fs, i, false);
}

void view_locked(struct fs *fs, struct vfs_handle *h)
{
	struct inode *i = h->inode;
	struct vfs_attr a;

	if (!h->view || h->view->programs)
		return;
	inode_claim(&fs->table, i);
	if (view_is_mapped(i, h->view) && !draft_stat(fs, i, &a))
		view_prepare_growth(fs, i, h->view, &a);
	view_refresh(fs, i, h->view);
	inode_unclaim(&fs->table, i);
}

void view_read_directly(struct fs *fs, struct vfs_handle *h, uint64_t end)
{
	struct inode *i = h->inode;
	struct view *v = h->view;
	const uint32_t changes = coherence_foreign_changes(fs, i);
	/* A read can see a change just before it is counted. */
	const bool has_grown = v && end > v->size && end > v->kernel.written;

	if (!v || !h->maps || (h->read_changes == changes && !has_grown))
		return;
	inode_claim(&fs->table, i);
	/* The pages of a writable mapping may be this read's buffer, so they are not dropped. */
	if (!view_is_mapped(i, v))
		view_refresh(fs, i, v);
	inode_unclaim(&fs->table, i);
	h->read_changes = changes;
}

bool view_has_writer(const struct vfs_handle *h)
{
	return h->view && h->view->writers;
}

void view_count_read(struct fs *fs, struct vfs_handle *h)
{
	h->reading_until_ms = fs_now_ms(fs) + VIEW_FOLLOW_MS;
	h->empty_reads++;
}

bool view_has_grown(struct fs *fs, struct vfs_handle *h, const struct vfs_attr *a)
{
	const struct view *v = h->view;
	bool grown;

	if (!v || !h->next_off)
		return false;
	inode_claim(&fs->table, h->inode);
	grown = v->checked_ms && a->size > v->size && h->next_off < v->size;
	inode_unclaim(&fs->table, h->inode);
	return grown;
}

bool view_scans(struct fs *fs, struct vfs_handle *h, uint64_t off, uint64_t len)
{
	bool inside;

	inode_claim(&fs->table, h->inode);
	inside = len && off < h->view->size && len <= h->view->size - off;
	inode_unclaim(&fs->table, h->inode);
	return atomic_exchange(&h->scan_end, off + len) <= off && off && inside;
}

bool view_content(const struct vfs_handle *h, uint64_t *content)
{
	if (!h->view || !handle_reads_pages(h))
		return false;
	*content = h->view->content;
	return true;
}

bool view_hides_draft(struct fs *fs, const struct vfs_handle *h)
{
	struct vfs_attr a;

	return h->view && handle_reads_pages(h) && !draft_stat(fs, h->inode, &a) &&
	       view_shows_older(h->view, &a);
}

void view_unbind(struct vfs_handle *h)
{
	if (h->view)
		h->view->content = 0;
}

void view_replacing(struct fs *fs, struct inode *i)
{
	struct vfs_attr a;

	if (!i->views || draft_stat(fs, i, &a))
		return;
	for (struct view *v = i->views; v; v = v->next)
		if (!view_shows_older(v, &a)) {
			v->content = v->size = 0;
			view_note_reply(v, 0);
		}
}

/* --- attributes --- */

/* Prefer a view that is in use, so that local processes share their pages. */
static uint32_t choose(const struct inode *i, const struct vfs_attr *a)
{
	uint32_t number = 0;

	for (const struct view *v = i->views; v; v = v->next)
		if (!view_shows_older(v, a) && !v->crashed)
			return v->number;
	while (number < VIEW_MAX && view_find(i, number))
		number++;
	return number;
}

/* READs include read-ahead, so the offset of a read(2) says more where it is known. */
static bool is_part_way(const struct vfs_handle *h, enum view_request request, uint64_t size)
{
	if (h->pinned_read.end)
		return (request == VIEW_READ ? h->pinned_read.start : h->pinned_read.end) < size;
	return h->max_off && h->max_off < size;
}

/* Count a request for a pinned view.  True: it should follow the file. */
static bool only_polls(struct fs *fs, struct inode *i, struct view *v, enum view_request request,
		       bool *drop)
{
	const uint64_t now = fs_now_ms(fs), size = view_pinned_size(fs, i, v);
	bool all_at_end = true, part_way = false, probes = false;

	if (!v->probe_ms)
		v->probe_ms = now;
	if (!v->probing && now - v->probe_ms >= PROBE_MS) {
		v->probing = probes = true;
		*drop = v->has_pages;
		v->probe_ms = now;
		v->stats = 0;
	}
	v->stats += request == VIEW_STAT;
	for (struct vfs_handle *h = i->handles; h; h = h->next) {
		if (!is_reader_of(h, v))
			continue;
		if (probes)
			h->empty_reads = v->readers == 1 && request == VIEW_READ;
		all_at_end &= h->empty_reads >= FOLLOW_READS;
		part_way |= size != UINT64_MAX && is_part_way(h, request, size);
	}
	/* The old version would hold back a writer, and any stat may be that writer's (P4). */
	if (v->writers && (!part_way || request == VIEW_STAT))
		return true;
	return v->probing && now - v->probe_ms >= VIEW_FOLLOW_MS &&
	       (all_at_end || (request == VIEW_STAT && !part_way && v->stats >= FOLLOW_STATS));
}

static enum vs_err VS_MUST_USE adjust(struct fs *fs, struct inode *i, struct view *v,
				      enum view_request request, struct vfs_attr *a, bool *drop)
{
	enum vs_err err;

	if (!view_shows_older(v, a) || request == VIEW_WRITER || request == VIEW_RESIZE ||
	    (request != VIEW_SETATTR && !v->programs && only_polls(fs, i, v, request, drop))) {
		view_bind(fs, i, v, a);
	} else if ((err = view_show_pinned(fs, v, a))) {
		return err;
	}
	/* The kernel notices another node's change only by the size or the mtime. */
	if (v->foreign_changes != i->foreign_changes && (!v->change || v->change != a->change) &&
	    a->size == v->size && a->mtime_ns == v->mtime_ns && request < VIEW_SETATTR &&
	    !view_shows_older(v, a) && !view_is_mapped(i, v))
		*drop = true;
	a->may_erase_write =
		a->size < v->kernel.given && v->cached_writers && request < VIEW_SETATTR;
	if (!a->may_erase_write)
		v->kernel.given = a->size;
	v->mtime_ns = a->mtime_ns;
	v->newest_size = a->size;
	view_note_reply(v, a->size);
	view_note_size(v, a->size);
	if (request == VIEW_RESIZE)
		v->kernel.confirmed = a->size;
	/*
	 * The kernel sets a new size before it drops the pages.  In between, another reader would
	 * take the rest of the last page for zeros.
	 */
	if (a->size > v->size && request < VIEW_SETATTR && view_may_miss_change(i, v, a->size) &&
	    (v->readers || (v->cached_writers && v->foreign_changes != i->foreign_changes)))
		*drop = true;
	else if (a->size < v->size || request == VIEW_LOOKUP || request >= VIEW_SETATTR ||
		 !view_needs_size(i, v, a->size))
		v->size = a->size; /* else view_grow follows */
	if (v->foreign_changes != i->foreign_changes)
		v->change = view_shows_older(v, a) ? 0 : a->change;
	v->foreign_changes = i->foreign_changes;
	if (request == VIEW_READ && !v->writers && !view_shows_older(v, a))
		v->checked_ms = fs_now_ms(fs);
	return VS_OK;
}

/*
 * Give a scan the size and mtime that the kernel has, so that it keeps its pages.  While another
 * request raises that size, the old one would cut that request's read short (P4).
 */
static bool postpone_growth(struct fs *fs, const struct inode *i, struct view *v,
			    struct vfs_attr *a)
{
	if (!v->checked_ms || fs_now_ms(fs) - v->checked_ms >= SCAN_MS || inode_draft(i) ||
	    v->content != a->content || a->size <= v->size || v->size != v->newest_size)
		return false;
	a->size = v->size;
	view_note_reply(v, a->size);
	a->mtime_ns = v->mtime_ns;
	a->volatile_ = true;
	return true;
}

static enum vs_err VS_MUST_USE adjust_to_view(struct fs *fs, struct inode *i,
					      enum view_request request, struct vfs_attr *a)
{
	struct vfs_attr now;
	enum vs_err err = VS_OK;
	bool drop = false;
	struct view *v;

	inode_claim(&fs->table, i);

	/* Views are bound under the claim, possibly to a later version than *a has. */
	if (i->views && !draft_stat(fs, i, &now)) {
		now.grant = a->grant;
		now.volatile_name = a->volatile_name;
		now.view = request == VIEW_LOOKUP ? choose(i, &now) : a->view;
		*a = now;
		v = view_find(i, a->view);
		if (v && !(request == VIEW_SCAN && postpone_growth(fs, i, v, a)))
			err = adjust(fs, i, v, request == VIEW_SCAN ? VIEW_READ : request, a,
				     &drop);
	}
	/* The reply alone may not raise the size, because another caller's drop can overtake it. */
	if (!err && !drop && request != VIEW_LOOKUP && request < VIEW_SETATTR)
		view_grow(fs, i, a);
	if (drop && !err)
		drop_pages(fs, i, a, true);
	/* A raise from before it would stand, because the kernel takes no size during a truncation.
	 */
	if (request == VIEW_RESIZE)
		view_await_notifications(fs, i, a->view);
	inode_unclaim(&fs->table, i);
	return err;
}

/* The pages of a single node must not lack a write that the reply shows (written.h). */
static void adjust_to_writes(struct fs *fs, struct inode *i, struct vfs_attr *a, bool may_wait)
{
	if (may_wait && i->pages.may_miss_write && notify_pages(fs, i->id, a->view, 0, 0, true))
		i->pages.may_miss_write = false;
	if (!coherence_is_shared(fs) && handles_write(i)) {
		bool is_crossed;

		inode_claim(&fs->table, i);
		if (i->pages.hides_growth && a->size > i->pages.shown_size)
			a->size = i->pages.shown_size;
		is_crossed = emptying_is_crossed(&i->pages.emptying);
		inode_unclaim(&fs->table, i);
		if (is_crossed && may_wait)
			notify_attributes(fs, i->id, a->view);
	}
}

bool view_is_written(struct fs *fs, uint64_t id)
{
	struct inode *i = inode_find(&fs->table, id);
	const bool is_written = i && handles_write(i);

	if (i)
		inode_put(&fs->table, i);
	return is_written;
}

enum vs_err view_attr(struct fs *fs, enum view_request request, struct vfs_attr *a)
{
	struct inode *i = S_ISREG(a->mode) ? inode_find(&fs->table, a->id) : NULL;
	enum vs_err err = i && coherence_is_shared(fs) ? adjust_to_view(fs, i, request, a) : VS_OK;

	if (i) {
		mapping_attr(fs, i, a, request < VIEW_SETATTR);
		adjust_to_writes(fs, i, a, request < VIEW_SETATTR);
		inode_put(&fs->table, i);
	}
	return err;
}
