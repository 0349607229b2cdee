#include "fs/coherence/view.h"

#include "fs/coherence/coherence_int.h"
#include "fs/coherence/mapping.h"
#include "fs/coherence/notify.h"
#include "fs/record/hold.h"

#include <stdlib.h>

#define PROBE_MS 100u      /* at least, between two probes of a pinned view */
#define FOLLOW_MS 1000u    /* of polling without a read */
#define FIRST_READ_MS 100u /* after an open, a read from the start may be the first one */
#define FOLLOW_STATS 4u
#define FOLLOW_READS 2u
#define WATCHED_MAX 8u

struct view {
	struct view *next;
	uint32_t number, readers;
	uint32_t cached_writers;  /* writable handles that read through the pages too */
	uint32_t foreign_changes; /* of the inode, when size was set */
	_Atomic uint32_t writers, programs;
	_Atomic uint64_t content; /* 0: not bound */
	uint64_t size;            /* no page was filled while the file was shorter */
	uint64_t version;         /* no page is older */
	int64_t mtime_ns;         /* as last sent to the kernel */
	/* Cached reads are invisible, so a probe drops the pages and waits for a READ. */
	_Atomic bool probing;
	uint64_t probe_ms; /* when the last one began, or the view was found pinned; 0: it is not */
	uint32_t stats;
	uint64_t busy_ms; /* while it is pinned: when a reader was last part-way; or 0 */
	bool nameless;    /* lookups return another view */
};

static struct view *find(const struct inode *i, uint32_t number)
{
	struct view *v = i->views;

	while (v && v->number != number)
		v = v->next;
	return v;
}

static bool reads_pages(const struct vfs_handle *h)
{
	return !(h->flags & VFS_OPEN_WRITE);
}

static bool is_pinned(const struct view *v, const struct vfs_attr *a)
{
	return v->content && v->content != a->content;
}

/* An empty version is not kept when it is replaced, and it cannot be part of a mixture. */
static void bind_view(struct view *v, const struct vfs_attr *a)
{
	v->content = v->readers && a->size ? a->content : 0;
	v->probing = false;
	v->probe_ms = v->busy_ms = 0;
	v->nameless = false;
}

/* Identifies what the pages of a view hold. */
static uint64_t version_of(const struct vfs_attr *a, uint32_t number)
{
	uint64_t fields[] = {a->id, number, a->content, a->change, a->size, (uint64_t)a->ctime_ns};

	return checksum_xxh3(fields, sizeof fields);
}

static _Atomic uint64_t *cached_version(struct fs *fs, uint64_t id)
{
	return &fs->coherence->page_version[(id + (id >> 16) * 40503u) % PAGE_VERSIONS];
}

/* Drop the pages of view a->view, which shows *a.  The claim is released meanwhile. */
static void drop_pages(struct fs *fs, struct inode *i, const struct vfs_attr *a, bool in_reply)
{
	struct view_update u = {.id = a->id, .view = a->view, .pages = true, .in_reply = in_reply};
	struct view *v = find(i, a->view);
	bool draft = inode_draft(i) && !is_pinned(v, a);
	struct object_raw raw;
	struct object o;

	/* The byte could replace a mapping's store. */
	if ((v->readers || in_reply) && a->size && !handles_use(i, USAGE_MAP) &&
	    !(draft ? record_get(fs, i->id, &raw, &o)
		    : hold_get_version(fs, i->id, v->content, &raw, &o)) &&
	    !draft_read(fs, draft ? i : NULL, &o, a->size - 1, &u.last_byte, 1))
		u.size = a->size;
	inode_unclaim(&fs->table, i);
	notify_view(fs, &u);
	inode_claim(&fs->table, i);
	v = find(i, a->view);
	if (v)
		v->size = a->size;
}

/* --- handles --- */

static enum vs_err VS_MUST_USE attach(struct inode *i, struct vfs_handle *h, uint32_t number,
				      const struct vfs_attr *a)
{
	struct view *v = find(i, number);

	if (!v) {
		v = calloc(1, sizeof *v);
		if (!v)
			return VS_ERR_NOMEM;
		v->number = number;
		v->size = a->size;
		v->mtime_ns = a->mtime_ns;
		v->foreign_changes = i->foreign_changes;
		v->version = version_of(a, number);
		v->next = i->views;
		i->views = v;
	}
	v->writers += !reads_pages(h);
	v->cached_writers += vfs_is_cached_writer(h->flags);
	v->programs += h->usage == USAGE_EXECUTE;
	v->readers += reads_pages(h);
	h->view = v;
	return VS_OK;
}

enum vs_err view_open(struct fs *fs, struct vfs_handle *h, uint32_t number, bool by_name,
		      bool *keep_pages)
{
	struct inode *i = h->inode;
	struct vfs_attr a;
	enum vs_err err;

	*keep_pages = !notify_is_pending(fs, i->id);
	if (!coherence_is_shared(fs))
		return VS_OK;
	inode_claim(&fs->table, i);
	err = draft_stat(fs, i, &a);
	if (!err)
		err = attach(i, h, number, &a);
	/* A lookup from just before the replacement may still open the old version. */
	if (!err && !(is_pinned(h->view, &a) && (by_name || h->view->programs) && reads_pages(h))) {
		bool rebinds = reads_pages(h) && h->view->content != a.content;

		bind_view(h->view, &a);
		h->version = version_of(&a, number);
		*keep_pages &= *cached_version(fs, i->id) == h->version;
		if (*keep_pages || h->view->readers > 1)
			h->may_have_read_ms = fs_now_ms(fs) + FIRST_READ_MS;
		/* An older version's size may be in a reply under way, or kept by attr_timeout=. */
		if (fs->config.attr_timeout_ms ||
		    (rebinds &&
		     !(fs->coherence->grants && replica_lease_covers(fs->replica, i->id).object)))
			notify_view(fs, &(struct view_update){.id = i->id, .view = number});
	}
	inode_unclaim(&fs->table, i);
	return err;
}

void view_close(struct inode *i, struct vfs_handle *h)
{
	struct view *v = h->view, **at = &i->views;

	if (!v)
		return;
	h->view = NULL;
	v->readers -= reads_pages(h);
	if (!v->readers)
		v->content = 0;
	v->writers -= !reads_pages(h);
	v->cached_writers -= vfs_is_cached_writer(h->flags);
	v->programs -= h->usage == USAGE_EXECUTE;
	if (v->readers || v->writers)
		return;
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
	h->view->probing = false;
	*cached_version(fs, h->inode->id) = inode_draft(h->inode) ? 0 : h->version;
	if (!reads_pages(h))
		view_unbind(h);
}

void view_locked(struct fs *fs, struct vfs_handle *h)
{
	struct view *v = h->view;
	struct vfs_attr a;

	if (!v || v->programs)
		return;
	inode_claim(&fs->table, h->inode);
	if (!draft_stat(fs, h->inode, &a)) {
		a.view = v->number;
		bind_view(v, &a);
		if (v->version != version_of(&a, a.view))
			drop_pages(fs, h->inode, &a, false);
		v->version = version_of(&a, a.view);
	}
	inode_unclaim(&fs->table, h->inode);
}

bool view_has_writer(const struct vfs_handle *h)
{
	return h->view && h->view->writers;
}

void view_count_read(struct vfs_handle *h)
{
	h->empty_reads++;
}

bool view_content(const struct vfs_handle *h, uint64_t *content)
{
	if (!h->view || !reads_pages(h))
		return false;
	*content = h->view->content;
	return true;
}

bool view_hides_draft(struct fs *fs, const struct vfs_handle *h)
{
	struct vfs_attr a;

	return h->view && reads_pages(h) && !draft_stat(fs, h->inode, &a) && is_pinned(h->view, &a);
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
		if (!is_pinned(v, &a))
			v->content = 0;
}

/* --- following a replacement --- */

static bool can_follow(const struct view *v, const struct vfs_attr *a)
{
	return is_pinned(v, a) && !v->programs;
}

bool view_is_pinned(struct fs *fs, struct vfs_handle *h)
{
	struct vfs_attr a;

	return h->view && h->view->content && reads_pages(h) &&
	       !draft_stat_id(fs, h->inode->id, &a) && can_follow(h->view, &a);
}

/*
 * Cached reads are invisible, so a reader that makes no request is taken to have finished, unless
 * its last READ ended within the file.
 */
static bool others_are_part_way(struct fs *fs, const struct vfs_handle *h, uint64_t now)
{
	const struct view *v = h->view;
	struct object_raw raw;
	struct object old;

	if (now - v->busy_ms < FOLLOW_MS ||
	    hold_get_version(fs, h->inode->id, v->content, &raw, &old))
		return true;
	for (const struct vfs_handle *o = h->inode->handles; o; o = o->next)
		if (o->view == v && !o->starts && o->next_off && o->next_off < old.size)
			return true;
	return false;
}

bool view_restart(struct fs *fs, struct vfs_handle *h)
{
	const uint64_t now = fs_now_ms(fs);
	struct view *v = h->view;
	struct vfs_attr a;
	bool follows;

	inode_claim(&fs->table, h->inode);
	if (!v->busy_ms)
		v->busy_ms = now;
	/* A first read keeps its version, because the program may have asked for the size. */
	follows = h->starts++ || h->next_off || (h->may_have_read_ms && now >= h->may_have_read_ms);
	follows = follows && !draft_stat(fs, h->inode, &a) && can_follow(v, &a) &&
		  (v->readers == 1 || (h->starts > 1 && !others_are_part_way(fs, h, now)));
	if (follows) {
		bind_view(v, &a);
		for (struct vfs_handle *o = h->inode->handles; o; o = o->next)
			o->starts = o->view == v ? 0 : o->starts;
	}
	inode_unclaim(&fs->table, h->inode);
	return follows;
}

void view_continue(struct fs *fs, struct vfs_handle *h)
{
	inode_claim(&fs->table, h->inode);
	if (!h->starts)
		h->view->busy_ms = fs_now_ms(fs);
	inode_unclaim(&fs->table, h->inode);
}

/* The view of a claimed inode, if it is pinned and its only reader was served to the end. */
static struct view *find_finished(struct fs *fs, struct inode *i, uint32_t number,
				  struct vfs_attr *a)
{
	struct view *v = find(i, number);
	struct object_raw raw;
	struct object old;

	if (!v || v->readers != 1 || draft_stat(fs, i, a) || !can_follow(v, a) ||
	    hold_get_version(fs, i->id, v->content, &raw, &old))
		return NULL;
	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		if (h->view == v && reads_pages(h) && h->next_off >= old.size)
			return v;
	return NULL;
}

static bool check_finished(struct fs *fs, uint64_t id, uint32_t number, bool follow)
{
	struct inode *i = coherence_is_shared(fs) ? inode_find(&fs->table, id) : NULL;
	struct vfs_attr a;
	struct view *v;

	if (!i)
		return false;
	inode_claim(&fs->table, i);
	v = find_finished(fs, i, number, &a);
	if (v && follow)
		bind_view(v, &a);
	inode_give(&fs->table, i);
	return v;
}

bool view_is_finished(struct fs *fs, uint64_t id, uint32_t number)
{
	return check_finished(fs, id, number, false);
}

void view_follow_finished(struct fs *fs, uint64_t id, uint32_t number)
{
	(void)check_finished(fs, id, number, true);
}

enum name_action { NAME_TEST, NAME_KEEP, NAME_LEAVE };

static bool settle_name(struct fs *fs, uint64_t id, enum name_action action)
{
	struct inode *i = coherence_is_shared(fs) ? inode_find(&fs->table, id) : NULL;
	struct vfs_attr a;
	bool found = false;

	if (!i)
		return false;
	inode_claim(&fs->table, i);
	for (struct view *v = i->views && !draft_stat(fs, i, &a) ? i->views : NULL; v;
	     v = v->next) {
		if (!can_follow(v, &a) || v->nameless)
			continue;
		found = true;
		v->nameless = action == NAME_LEAVE;
		if (action == NAME_KEEP)
			bind_view(v, &a);
	}
	inode_give(&fs->table, i);
	return found;
}

bool view_leaves_name(struct fs *fs, uint64_t id)
{
	return settle_name(fs, id, NAME_TEST);
}

void view_settle_name(struct fs *fs, uint64_t id, bool keep)
{
	(void)settle_name(fs, id, keep ? NAME_KEEP : NAME_LEAVE);
}

/*
 * Drop the first page of each pinned view, so that a READ shows when a reader starts again.  The
 * claim is released meanwhile.
 */
static void watch_for_restarts(struct fs *fs, struct inode *i, const struct vfs_attr *a, bool soon)
{
	uint32_t number[WATCHED_MAX], count = 0;

	for (const struct view *v = i->views; v && count < WATCHED_MAX; v = v->next)
		if (can_follow(v, a))
			number[count++] = v->number;
	if (!count)
		return;
	inode_unclaim(&fs->table, i);
	while (count)
		(void)notify_pages(fs, i->id, number[--count], 0, 1, soon);
	inode_claim(&fs->table, i);
}

void view_replaced(struct fs *fs, struct inode *i)
{
	struct vfs_attr a;

	if (i->views && !draft_stat(fs, i, &a))
		watch_for_restarts(fs, i, &a, true);
}

/* --- attributes --- */

/* Prefer a view that is in use, so that local processes share their pages. */
static uint32_t choose(const struct inode *i, const struct vfs_attr *a)
{
	uint32_t number = 0;

	for (const struct view *v = i->views; v; v = v->next)
		if (!is_pinned(v, a))
			return v->number;
	while (number < VIEW_MAX && find(i, number))
		number++;
	return number;
}

/* Count a request for a pinned view.  True: its readers wait for the file to change. */
static bool only_polls(struct inode *i, struct view *v, enum view_request request, uint64_t now,
		       bool *drop)
{
	bool all_at_end = true;

	if (!v->probe_ms)
		v->probe_ms = now;
	if (!v->probing && now - v->probe_ms >= PROBE_MS) {
		v->probing = true;
		*drop = true;
		v->probe_ms = now;
		v->stats = 0;
	}
	v->stats += request == VIEW_STAT;
	for (struct vfs_handle *h = i->handles; h; h = h->next) {
		if (h->view != v || !reads_pages(h))
			continue;
		if (*drop)
			h->empty_reads = v->readers == 1 && request == VIEW_READ;
		all_at_end &= h->empty_reads >= FOLLOW_READS;
	}
	/* fstat does not name its handle, so it counts only for a sole reader. */
	return v->probing && now - v->probe_ms >= FOLLOW_MS &&
	       (all_at_end ||
		(request == VIEW_STAT && v->readers == 1 && v->stats >= FOLLOW_STATS));
}

static enum vs_err VS_MUST_USE adjust(struct fs *fs, struct inode *i, struct view *v,
				      enum view_request request, struct vfs_attr *a, bool *drop)
{
	struct object_raw raw;
	struct object old;
	enum vs_err err;

	if (!is_pinned(v, a) || request == VIEW_WRITER || request == VIEW_RESIZE ||
	    (request != VIEW_SETATTR && !v->programs &&
	     only_polls(i, v, request, fs_now_ms(fs), drop))) {
		bind_view(v, a);
	} else {
		err = hold_get_version(fs, a->id, v->content, &raw, &old);
		if (err)
			return err;
		a->size = old.size;
		a->blocks = (old.size + 511) / 512;
		a->mtime_ns = old.mtime_ns;
		a->volatile_ = true;
	}
	/* The kernel notices another node's change only by the size or the mtime. */
	if (v->foreign_changes != i->foreign_changes && a->size == v->size &&
	    a->mtime_ns == v->mtime_ns && request < VIEW_SETATTR && !is_pinned(v, a) &&
	    !handles_use(i, USAGE_MAP))
		*drop = true;
	v->mtime_ns = a->mtime_ns;
	/*
	 * The kernel sets a new size before it drops the pages.  In between, another reader would
	 * take the rest of the last page for zeros.  While the file is mapped, only local writes
	 * change it, and they drop the pages themselves.
	 */
	if (a->size > v->size && request < VIEW_SETATTR && !handles_use(i, USAGE_MAP) &&
	    (v->readers || (v->cached_writers && v->foreign_changes != i->foreign_changes)))
		*drop = true;
	else
		v->size = a->size;
	v->foreign_changes = i->foreign_changes;
	return VS_OK;
}

static enum vs_err VS_MUST_USE adjust_to_view(struct fs *fs, struct inode *i,
					      enum view_request request, struct vfs_attr *a)
{
	struct vfs_attr now;
	enum vs_err err = VS_OK;
	bool drop = false;
	struct view *v;

	inode_claim(&fs->table, i);
	if (request == VIEW_LOOKUP)
		watch_for_restarts(fs, i, a, false);
	/* Views are bound under the claim, possibly to a later version than *a has. */
	if (i->views && !draft_stat(fs, i, &now)) {
		now.grant = a->grant;
		now.volatile_name = a->volatile_name;
		now.view = request == VIEW_LOOKUP ? choose(i, &now) : a->view;
		*a = now;
		v = find(i, a->view);
		err = v ? adjust(fs, i, v, request, a, &drop) : VS_OK;
	}
	if (drop && !err)
		drop_pages(fs, i, a, true);
	inode_unclaim(&fs->table, i);
	return err;
}

enum vs_err view_attr(struct fs *fs, enum view_request request, struct vfs_attr *a)
{
	struct inode *i = S_ISREG(a->mode) ? inode_find(&fs->table, a->id) : NULL;
	enum vs_err err = i && coherence_is_shared(fs) ? adjust_to_view(fs, i, request, a) : VS_OK;

	if (i) {
		mapping_attr(fs, i, a, request < VIEW_SETATTR);
		inode_put(&fs->table, i);
	}
	return err;
}
