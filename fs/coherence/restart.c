#include "fs/coherence/restart.h"

#include "fs/coherence/cache.h"
#include "fs/coherence/mapping.h"
#include "fs/coherence/notify.h"
#include "fs/coherence/view_int.h"
#include "fs/record/hold.h"

#define PAGE_BYTES 65536u /* the largest of Linux */
#define WATCHED_MAX 8u    /* pinned views of one file */
/* Of the first page.  One call may have begun before the overwrite. */
#define UNWATCHED_READS 3u
#define REPEAT_MS 250u /* for the kernel to repeat the lookup of a refused open */

/* What a refusal has shown about the opens of a file by unknown callers. */
enum opens { OPENS_UNKNOWN, OPENS_REFUSED, OPENS_BY_NAME };

static bool can_follow(const struct view *v, const struct vfs_attr *a)
{
	return view_shows_older(v, a) && !v->programs;
}

static void follow(struct fs *fs, struct inode *i, struct view *v, const struct vfs_attr *a)
{
	view_bind(fs, i, v, a);
	for (struct vfs_handle *h = i->handles; h; h = h->next)
		if (h->view == v)
			h->max_off = 0;
}

/*
 * Make the next read of the first len bytes of a pinned view, or of any for 0, send a READ.  The
 * claim is released meanwhile.  False: not done.
 */
static bool watch_view(struct fs *fs, struct inode *i, uint32_t number, uint64_t len, bool soon)
{
	struct view *v = view_find(i, number);
	bool dropped;

	if (!v || !v->has_pages)
		return true;
	v->kernel.watches++;
	dropped = view_drop_pages(fs, i, number, 0, len, soon);
	v = view_find(i, number);
	if (v && v->kernel.watches) /* it may have been closed, and opened again */
		v->kernel.watches--;
	return dropped;
}

/* --- reads --- */

bool restart_may_lag(struct fs *fs, const struct vfs_handle *h)
{
	return h->view && (h->next_off || h->may_have_read_ms) &&
	       !cache_is_current(fs, h->inode->id);
}

bool restart_is_possible(struct fs *fs, struct vfs_handle *h)
{
	struct vfs_attr a;

	return h->view && h->view->content && handle_reads_pages(h) &&
	       !draft_stat_id(fs, h->inode->id, &a) && can_follow(h->view, &a);
}

/* A reader that makes no request is taken to have finished, unless its last READ ended early. */
static bool others_are_part_way(struct fs *fs, const struct vfs_handle *h)
{
	const uint64_t size = view_pinned_size(fs, h->inode, h->view);

	for (const struct vfs_handle *o = h->inode->handles; o; o = o->next)
		if (o->view == h->view && !o->starts && o->next_off && o->next_off < size)
			return true;
	return false;
}

/* A pinned view in which that thread has opened the file, or NULL. */
static struct view *find_opened_by(struct fs *fs, struct inode *i, uint32_t thread,
				   struct vfs_attr *a)
{
	if (!i->views || !i->views->next || draft_stat(fs, i, a))
		return NULL;
	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		if (h->view && h->opener == thread && can_follow(h->view, a))
			return h->view;
	return NULL;
}

void restart_lock_file(struct fs *fs, struct inode *i, uint32_t thread)
{
	struct vfs_attr a;
	struct view *v;

	inode_claim(&fs->table, i);
	for (uint32_t n = i->opens; n && (v = find_opened_by(fs, i, thread, &a)); n--) {
		follow(fs, i, v, &a);
		view_refresh(fs, i, v);
	}
	inode_unclaim(&fs->table, i);
}

/* Also notes the read. */
static bool starts_again(struct fs *fs, struct vfs_handle *h, uint32_t thread, uint64_t off,
			 uint64_t len)
{
	const struct span last = h->pinned_read;
	const bool asked = thread && h->view->stat_thread == thread;

	h->pinned_read = (struct span){off, len && len < UINT64_MAX - off ? off + len : UINT64_MAX};
	if (asked)
		h->view->stat_thread = 0;
	return !off || (asked && last.end && (off <= last.start || off > last.end)) ||
	       (off != h->next_off && locker_has_locked(fs, h->view, thread));
}

enum restart restart_read(struct fs *fs, struct vfs_handle *h, uint32_t thread, uint64_t off,
			  uint64_t len)
{
	const uint64_t now = fs_now_ms(fs);
	enum restart result = RESTART_KEEP;
	struct inode *i = h->inode;
	struct view *v = h->view;
	struct vfs_attr a;
	bool starts, follows;

	vs_assert(v && handle_reads_pages(h));
	inode_claim(&fs->table, i);
	starts = starts_again(fs, h, thread, off, len);
	h->starts += starts;
	if (!starts && off < view_pinned_size(fs, i, v))
		h->empty_reads = 0;
	if (!v->busy_ms || !h->starts)
		v->busy_ms = now;
	/* A first read keeps its version, because the program may have asked for the size. */
	follows = v->readers == 1 ? h->starts > 1 || h->next_off ||
					    (h->may_have_read_ms && now >= h->may_have_read_ms)
				  : h->starts > 1 && now - v->busy_ms >= VIEW_FOLLOW_MS &&
					    !others_are_part_way(fs, h);
	if (!draft_stat(fs, i, &a) && can_follow(v, &a))
		result = starts && follows
				 ? RESTART_FOLLOW
				 : locker_request(fs, i, v,
						  (struct locker_request){h, thread, !off, starts});
	if (result == RESTART_FOLLOW)
		follow(fs, i, v, &a);
	inode_unclaim(&fs->table, i);
	return result;
}

enum restart restart_seek(struct fs *fs, struct vfs_handle *h, uint32_t thread)
{
	enum restart result = RESTART_KEEP;
	struct inode *i = h->inode;
	struct vfs_attr a;

	inode_claim(&fs->table, i);
	if (!draft_stat(fs, i, &a) && can_follow(h->view, &a))
		result = locker_request(fs, i, h->view,
					(struct locker_request){h, .thread = thread});
	if (result == RESTART_FOLLOW) {
		follow(fs, i, h->view, &a);
		/* A notification would void a lower size, which itself drops the pages. */
		if (a.size >= h->view->size)
			view_refresh(fs, i, h->view);
	}
	inode_unclaim(&fs->table, i);
	return result;
}

void restart_poll(struct fs *fs, struct vfs_handle *h, uint64_t off)
{
	struct vfs_attr a;

	h->empty_reads = off < view_pinned_size(fs, h->inode, h->view) ? 0 : h->empty_reads + 1;
	if (h->empty_reads && !draft_stat_id(fs, h->inode->id, &a)) {
		a.view = h->view->number;
		(void)!view_attr(fs, VIEW_READ, &a); /* the read reports a version that is gone */
	}
}

/* --- callers whose offset is unknown --- */

bool restart_needs_offsets(struct fs *fs, const struct vfs_handle *h)
{
	bool needs;

	if (!h->view || h->opener || h->usage)
		return false;
	inode_claim(&fs->table, h->inode);
	needs = h->view->content && h->view->size <= SMALLEST_PAGE_BYTES;
	inode_unclaim(&fs->table, h->inode);
	return needs;
}

void restart_watch_read(struct fs *fs, struct vfs_handle *h)
{
	inode_claim(&fs->table, h->inode);
	if (h->first_page == FIRST_PAGE_DROPPED)
		h->first_page_reads = PAGE_BYTES; /* the last read was past that page */
	/* Without pages there is no drop to wait for another reader's first READ. */
	h->first_page = h->view->has_pages ? FIRST_PAGE_DROPPED : FIRST_PAGE_CACHED;
	if (!watch_view(fs, h->inode, h->view->number, 1, true))
		h->first_page = FIRST_PAGE_CACHED;
	inode_unclaim(&fs->table, h->inode);
}

enum restart restart_first_page(struct fs *fs, struct vfs_handle *h)
{
	const uint64_t size = view_pinned_size(fs, h->inode, h->view);
	bool starts = false;

	inode_claim(&fs->table, h->inode);
	if (h->first_page == FIRST_PAGE_DROPPED) {
		/* Each read(2) takes a byte at least, but may need several READs. */
		starts = ++h->first_page_reads > (size < PAGE_BYTES ? size : PAGE_BYTES);
	} else if (h->first_page == FIRST_PAGE_UNWATCHED && !h->release_until_ms &&
		   fs_now_ms(fs) >= h->reading_until_ms) {
		/*
		 * It is sendfile or a page fault, and a mapping's descriptor is usually closed.
		 * A read(2) from before the overwrite repeats its READ after each drop.
		 * After a lookup, a version of one page is given up at once: no pages can mix.
		 */
		starts = ++h->first_page_reads > UNWATCHED_READS ||
			 (h->view->nameless && size <= SMALLEST_PAGE_BYTES);
	}
	/* The page serves all readers of the view, so their next reads show nothing. */
	for (struct vfs_handle *o = h->inode->handles; o; o = o->next)
		if (o->view == h->view && o->first_page == FIRST_PAGE_DROPPED)
			o->first_page = FIRST_PAGE_CACHED;
	/* Nothing of this version has been read yet. */
	starts |= !h->next_off && !h->may_have_read_ms && h->view->readers == 1;
	inode_unclaim(&fs->table, h->inode);
	return starts ? restart_read(fs, h, 0, 0, 0) : RESTART_KEEP;
}

/* --- fstat --- */

/* The view, if it can follow.  Its inode *i is claimed unless that is NULL. */
static struct view *take_pinned(struct fs *fs, uint64_t id, uint32_t number, struct inode **i,
				struct vfs_attr *a)
{
	struct view *v;

	*i = coherence_is_shared(fs) ? inode_find(&fs->table, id) : NULL;
	if (!*i)
		return NULL;
	inode_claim(&fs->table, *i);
	v = view_find(*i, number);
	return v && !draft_stat(fs, *i, a) && can_follow(v, a) ? v : NULL;
}

bool restart_is_pinned(struct fs *fs, uint64_t id, uint32_t number)
{
	struct vfs_attr a;
	struct inode *i;
	const bool matters = take_pinned(fs, id, number, &i, &a);

	if (i)
		inode_give(&fs->table, i);
	return matters;
}

/* The only reader of v, or the only one that this thread has opened.  NULL: there is no such. */
static struct vfs_handle *find_reader(const struct inode *i, const struct view *v, uint32_t thread)
{
	struct vfs_handle *own = NULL;
	uint32_t count = 0;

	for (struct vfs_handle *h = i->handles; h; h = h->next) {
		if (is_reader_of(h, v) && (v->readers == 1 || h->opener == thread)) {
			own = h;
			count++;
		}
	}
	return count == 1 ? own : NULL;
}

/* Whether an fstat at offset off precedes a new start, or waits at the end of a shorter file. */
static bool stat_shows_end(struct fs *fs, struct inode *i, struct view *v, struct vfs_handle *h,
			   uint64_t off, uint64_t new_size)
{
	const uint64_t size = view_pinned_size(fs, i, v);

	/* A reader that waits at the end with fstat makes no read, so count one for its handle. */
	if (h && v->readers > 1 && off >= size)
		view_count_read(fs, h);
	/* The request does not name its handle, so it tells nothing about one of several. */
	if (!h || v->readers != 1 || (off && off < size)) {
		v->stats = 0;
		return false;
	}
	if (off)
		h->max_off = off;
	return off ? new_size < off : h->next_off >= size;
}

enum vs_err restart_stat(struct fs *fs, uint64_t id, uint32_t number, uint32_t thread,
			 const uint64_t *off)
{
	enum restart result = RESTART_KEEP;
	struct vfs_attr a;
	struct inode *i;
	struct view *v = take_pinned(fs, id, number, &i, &a);
	struct vfs_handle *h = v ? find_reader(i, v, thread) : NULL;
	const bool is_unread = h && !h->next_off && !h->may_have_read_ms;
	const struct locker_request request = {h, thread, .is_at_zero = off ? !*off : is_unread};

	if (v && off && stat_shows_end(fs, i, v, h, *off, a.size))
		result = RESTART_FOLLOW;
	else if (v && (off || is_unread || (h && h->opener == thread)))
		result = locker_request(fs, i, v, request);
	if (result == RESTART_FOLLOW) {
		follow(fs, i, v, &a);
		/* The kernel may ignore the new mtime in the reply, and mmap does not ask again. */
		view_refresh(fs, i, v);
	}
	if (i)
		inode_give(&fs->table, i);
	return result == RESTART_REFUSE && off ? VS_ERR_STALE : VS_OK;
}

/* --- opens --- */

enum vs_err restart_trace_open(struct fs *fs, uint64_t id, uint32_t number, bool *by_name)
{
	const uint64_t until_ms = fs_now_ms(fs) + REPEAT_MS;
	struct vfs_attr a;
	struct inode *i;
	const bool pinned = take_pinned(fs, id, number, &i, &a);
	const bool refuses = pinned && i->unknown_opens == OPENS_UNKNOWN;

	while (pinned && i->unknown_opens == OPENS_REFUSED && fs_now_ms(fs) < until_ms)
		fs_pause_unclaimed(fs, i);
	*by_name = !pinned || i->unknown_opens == OPENS_BY_NAME;
	if (!*by_name)
		i->unknown_opens = refuses ? OPENS_REFUSED : OPENS_UNKNOWN;
	if (i)
		inode_give(&fs->table, i);
	return refuses ? VS_ERR_STALE : VS_OK;
}

/* --- lookups --- */

/* The views of a file that can follow it. */
struct pinned {
	struct vfs_attr now;
	uint32_t count, number[WATCHED_MAX];
	bool named; /* lookups have returned one of them so far */
};

static void find_pinned(struct fs *fs, struct inode *i, struct pinned *p)
{
	p->count = p->named = 0;
	if (!i->views || draft_stat(fs, i, &p->now))
		return;
	for (const struct view *v = i->views; v && p->count < WATCHED_MAX; v = v->next) {
		if (can_follow(v, &p->now)) {
			p->number[p->count++] = v->number;
			p->named |= !v->nameless;
		}
	}
}

/* watch_view for each that has not followed meanwhile. */
static void watch(struct fs *fs, struct inode *i, const struct pinned *p, uint64_t len, bool soon)
{
	for (uint32_t n = 0; n < p->count; n++) {
		const struct view *v = view_find(i, p->number[n]);

		if (v && view_shows_older(v, &p->now))
			(void)watch_view(fs, i, p->number[n], len, soon);
	}
}

/* The claim is released meanwhile. */
static void look_up_pinned(struct fs *fs, struct inode *i, struct pinned *p,
			   const struct restart_lookup *l)
{
	const bool named = p->named;
	bool mounted, is_stat;

	inode_unclaim(&fs->table, i);
	mounted = named && l->is_mounted_over(l);
	is_stat = l->is_stat(l);
	inode_claim(&fs->table, i);
	find_pinned(fs, i, p);
	for (uint32_t n = 0; n < p->count; n++) {
		struct view *v = view_find(i, p->number[n]);

		if (!v)
			continue;
		if (is_stat)
			v->stat_thread = l->thread;
		if (mounted && !v->nameless) {
			follow(fs, i, v, &p->now);
			view_refresh(fs, i, v);
		} else {
			v->nameless |= named;
		}
	}
	watch(fs, i, p, is_stat || mounted ? 0 : 1, false);
}

void restart_look_up(struct fs *fs, uint64_t id, const struct restart_lookup *l)
{
	struct inode *i = coherence_is_shared(fs) ? inode_find(&fs->table, id) : NULL;
	struct pinned p;

	if (!i)
		return;
	inode_claim(&fs->table, i);
	if (i->unknown_opens == OPENS_REFUSED)
		i->unknown_opens = OPENS_BY_NAME;
	find_pinned(fs, i, &p);
	if (p.count)
		look_up_pinned(fs, i, &p, l);
	inode_give(&fs->table, i);
}

void restart_replaced(struct fs *fs, struct inode *i)
{
	struct pinned p;

	find_pinned(fs, i, &p);
	for (uint32_t n = p.count; n--;) {
		struct view *v = view_find(i, p.number[n]);

		/* A drop voids the size in the replies under way, such as that to a SEEK_END. */
		if (v->watched_content == p.now.content ||
		    ((v->writers || v->first_grant) && p.now.size < view_pinned_size(fs, i, v)))
			p.number[n] = p.number[--p.count];
		else
			v->watched_content = p.now.content;
	}
	watch(fs, i, &p, 1, true);
}

/* --- before a lock --- */

static void follow_for_locker(struct fs *fs, struct inode *i, uint32_t number,
			      const struct locker *l)
{
	struct view *v = view_find(i, number);
	const bool is_reader = v && l && locker_reads(i, v, l);
	struct vfs_attr a;

	if (is_reader)
		locker_find_mappings(fs, i, number, l);
	v = view_find(i, number);
	if (!v || draft_stat(fs, i, &a) || !can_follow(v, &a))
		return;
	/* A mapping's stores need the present pages and size, and may come at any time (V33). */
	if (mapping_can_store(i, number) || (is_reader && locker_may_move(fs, i, v)))
		follow(fs, i, v, &a);
}

uint64_t restart_before_lock(struct fs *fs, struct inode *i, const struct locker *l)
{
	uint64_t openers = 0;
	struct pinned p;

	locker_note_pinned(fs, i);
	find_pinned(fs, i, &p);
	for (uint32_t n = 0; n < p.count; n++)
		follow_for_locker(fs, i, p.number[n], l);
	watch(fs, i, &p, 1, true);
	for (uint32_t n = 0; n < p.count; n++) {
		const struct view *v;

		view_await_notifications(fs, i, p.number[n]);
		v = view_find(i, p.number[n]);
		if (v && can_follow(v, &p.now))
			openers |= locker_openers(i, v);
	}
	return openers;
}
