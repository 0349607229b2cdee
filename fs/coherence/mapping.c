#include "fs/coherence/mapping_int.h"

#include "fs/coherence/handover.h"
#include "fs/coherence/notify.h"
#include "fs/coherence/replace.h"
#include "fs/coherence/view.h"
#include "fs/coherence/view_size.h"
#include "fs/state/opstats.h"

#include <stdlib.h>

#define READ_ONLY_MS 50u
#define OTHER_VIEW_DROPS 1000u /* a busy mapping fetches a page again during a drop */
#define OTHER_VIEW_FAILURES 10u
#define WRITE_BACK_LATE_MS 2000u /* long, because a refusal discards what a program stored */

_Static_assert(LOCK_LATE_MS % USAGE_POLL_MS == 0, "a write-back asks at one of its polls");

static struct content_mark mark_of(struct fs *fs, const struct object *o)
{
	const struct object_date date = object_date(o);
	struct content_mark mark = {.change = o->change,
				    .is_date_stored = date.is_stored,
				    .is_removed = !o->nlink};

	/* Reads show another mount's saved version, of which the record says nothing. */
	if ((o->saver > OBJECT_UNSAVED && o->saver != fs->session) ||
	    !replica_knows_owners(fs->replica))
		return mark;
	mark.date_ns = date.time_ns - date.time_ns % OBJECT_DATE_TICK_NS;
	return mark;
}

static struct content_mark read_mark(struct fs *fs, const struct inode *i)
{
	struct object_raw raw;
	struct object o;

	if (!coherence_is_shared(fs) || record_get(fs, i->id, &raw, &o))
		return (struct content_mark){.change = UINT64_MAX};
	return mark_of(fs, &o);
}

static bool has_date(struct content_mark mark, int64_t date_ns)
{
	return mark.is_date_stored && date_ns && mark.date_ns == date_ns;
}

/* Whether a record with that mark certainly has the content that m knows. */
static bool is_known_content(struct fs *fs, const struct mappable *m, struct content_mark mark)
{
	if (mark.change == UINT64_MAX || mark.change == m->mark.change)
		return mark.change != UINT64_MAX;
	/* An S3 DELETE cannot ask a client whose session has expired (contest.h). */
	if (mark.is_removed && !m->mark.is_removed &&
	    m->incarnation != replica_incarnation(fs->replica))
		return false;
	return has_date(mark, m->mark.date_ns);
}

/* This mount's commits change the date too, which must not count against another's chmod. */
void mapping_note_own_change(struct fs *fs, struct inode *i, const struct object *before,
			     const struct object *after)
{
	for (struct mappable *m = i->mappable; m; m = m->next)
		if (is_known_content(fs, m, mark_of(fs, before)))
			m->mark = mark_of(fs, after);
}

/*
 * A reconnection is reported like a change, so the record decides.  While this node maps the file,
 * other nodes can change only its attributes.
 */
static void note_foreign_changes(struct fs *fs, struct inode *i)
{
	const uint32_t reports = coherence_foreign_changes(fs, i);

	/* The pages show the new version, so they miss those changes only once that is gone. */
	if (draft_replaces(inode_draft(i)))
		return;
	for (struct mappable *m = i->mappable; m; m = m->next) {
		struct content_mark mark;

		if (m->foreign_changes == reports)
			continue;
		m->foreign_changes = reports;
		mark = read_mark(fs, i);
		if (!is_known_content(fs, m, mark) && !(i->locked && handles_use(i, USAGE_MAP)))
			pages_outdate(&m->pages, 0);
		m->mark = mark;
	}
}

static struct mappable *find_in_view(const struct inode *i, uint32_t view)
{
	struct mappable *m = i->mappable;

	while (m && m->view != view)
		m = m->next;
	return m;
}

struct mappable *mappable_find(const struct vfs_handle *h)
{
	return find_in_view(h->inode, h->view_number);
}

bool mapping_has_no_pages(const struct inode *i, uint32_t view)
{
	const struct mappable *m = find_in_view(i, view);

	return m && !pages_are_cached(&m->pages);
}

struct mappable *mappable_of(struct fs *fs, const struct vfs_handle *h)
{
	note_foreign_changes(fs, h->inode);
	return mappable_find(h);
}

bool mappable_may_have_pages(const struct mappable *m)
{
	return m && (m->inherits || pages_are_cached(&m->pages));
}

/* --- exclusion --- */

static enum vs_err VS_MUST_USE begin_claimed(struct fs *fs, struct vfs_handle *h,
					     enum object_usage usage, bool is_overdue)
{
	enum vs_err err;

	if (!coherence_is_shared(fs) || h->usage)
		return VS_OK;
	/* An owner could not commit any more once the file is mapped here. */
	err = usage == USAGE_MAP ? replace_catch_up(fs, h->inode, false) : VS_OK;
	if (!err)
		err = usage_lock(fs, h->inode, usage, is_overdue);
	/* A mount can become the owner until the lock is taken. */
	if (!err && usage == USAGE_MAP && !handles_use(h->inode, usage) &&
	    replace_awaits_owner(fs, h->inode)) {
		usage_withdraw(fs, h->inode, usage);
		err = VS_ERR_BUSY;
	}
	note_foreign_changes(fs, h->inode);
	if (!err)
		h->usage = usage;
	return err;
}

enum vs_err mapping_begin(struct fs *fs, struct vfs_handle *h, enum object_usage usage,
			  bool is_overdue)
{
	enum vs_err err;

	if (!coherence_is_shared(fs) || h->usage)
		return VS_OK;
	inode_claim(&fs->table, h->inode);
	/* First, because another fault through h goes ahead as soon as it sees the use. */
	h->needs_refresh = usage == USAGE_MAP;
	err = begin_claimed(fs, h, usage, is_overdue);
	if (err)
		h->needs_refresh = false;
	inode_unclaim(&fs->table, h->inode);
	return err;
}

void mapping_note_wait(struct fs *fs, const struct vfs_handle *h, struct span pages, bool waits)
{
	struct mappable *m;

	inode_claim(&fs->table, h->inode);
	m = mappable_find(h);
	vs_assert(m && pages.start < pages.end);
	if (spans_set(&m->awaited, pages.start, pages.end, waits))
		spans_clear(&m->awaited); /* a refresh then waits for them */
	h->inode->fault_waits += waits;
	inode_unclaim(&fs->table, h->inode);
}

struct span mapping_next_awaited(const struct inode *i, uint32_t view, uint64_t off)
{
	const struct mappable *m = find_in_view(i, view);
	const struct span *s = m ? spans_from(&m->awaited, off) : NULL;

	return s ? *s : (struct span){0};
}

void mapping_note_closed(const struct vfs_handle *h)
{
	if (h->maps)
		mappable_find(h)->closed = true;
}

bool mapping_is_closed(const struct vfs_handle *h)
{
	const struct mappable *m = mappable_find(h);

	return m && m->closed;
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
	refills_clear(&m->refills);
	spans_clear(&m->awaited);
	free(m);
}

void mapping_end(struct fs *fs, struct inode *i, struct vfs_handle *h)
{
	struct mappable *m = mappable_of(fs, h);

	if (h->maps && h->usage == USAGE_MAP)
		m->storing = false;
	if (h->maps && !--m->handles)
		stop_tracking(i, m);
	usage_end(fs, i, h);
}

/* --- detecting a mapping --- */

void mapping_note_read(struct vfs_handle *h)
{
	h->reads = true;
}

bool mapping_is_fault(const struct fs *fs, const struct vfs_handle *h)
{
	return coherence_is_shared(fs) && h->maps && !h->reads;
}

void mapping_note_read_only(struct fs *fs, struct vfs_handle *h)
{
	h->read_only_until_ms = fs_now_ms(fs) + READ_ONLY_MS;
}

void mapping_note_shared(struct vfs_handle *h)
{
	h->read_only_until_ms = UINT64_MAX;
}

bool mapping_is_shared(const struct vfs_handle *h)
{
	return h->read_only_until_ms == UINT64_MAX;
}

bool mapping_needs_lock(struct fs *fs, const struct vfs_handle *h)
{
	return mapping_is_fault(fs, h) && !h->usage && h->loss < LOSS_FENCED &&
	       fs_now_ms(fs) >= h->read_only_until_ms;
}

static bool is_watched(const struct vfs_handle *h)
{
	return h->maps && vfs_is_cached_writer(h->flags) && !h->reads && !h->usage;
}

/* Whether the kernel has to send GETATTR before a read, for mapping_note_read. */
static bool watches_reads(const struct inode *i)
{
	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		if (is_watched(h))
			return true;
	return false;
}

/* --- the kernel's pages --- */

static bool is_one_hole(const struct vfs_attr *a)
{
	return a->size && !a->blocks;
}

/* A single node's kernel keeps the pages and attributes that it has. */
static void inherit_cache(struct fs *fs, struct inode *i, struct mappable *m)
{
	struct vfs_attr a;
	const bool is_unknown = draft_stat(fs, i, &a);

	m->inherits = is_unknown || a.size;
	if (is_unknown || is_one_hole(&a))
		notify_attributes(fs, i->id, m->view);
}

enum vs_err mapping_open(struct fs *fs, struct vfs_handle *h, uint32_t view, bool *keep_pages)
{
	struct inode *i = h->inode;
	struct mappable *m;

	h->view_number = view;
	if (!*keep_pages)
		i->pages.open_drops = true;
	if (!(h->flags & VFS_OPEN_MAP))
		return VS_OK;
	inode_claim(&fs->table, i);
	m = mappable_of(fs, h);
	if (!m && (m = calloc(1, sizeof *m))) {
		m->view = view;
		m->incarnation = replica_incarnation(fs->replica);
		m->foreign_changes = coherence_foreign_changes(fs, i);
		m->mark = read_mark(fs, i);
		m->next = i->mappable;
		i->mappable = m;
		if (!coherence_is_shared(fs))
			inherit_cache(fs, i, m);
	}
	if (m) {
		m->handles++;
		h->maps = true;
	}
	inode_unclaim(&fs->table, i);
	if (!m)
		return VS_ERR_NOMEM;
	/* A cached page would be mapped without a request. */
	*keep_pages &= !coherence_is_shared(fs);
	if (coherence_is_shared(fs) && is_watched(h))
		notify_attributes(fs, i->id, view);
	return VS_OK;
}

bool mapping_fill(struct fs *fs, struct vfs_handle *h, uint32_t thread, uint64_t off, uint64_t len)
{
	struct mappable *m = mappable_of(fs, h);
	struct refills *refills = refills_of(fs, h->inode, m);

	if (m)
		pages_fill(&m->pages, off, off + len);
	if (m && view_hides_draft(fs, h))
		pages_outdate(&m->pages, off); /* they get the replaced version (V12) */
	if (refills)
		refills_add(refills, thread, off, off + len);
	return m && pages_are_fragmented(&m->pages);
}

enum drop {
	DROP_SOON, /* as for notify_pages */
	DROP_PAGES,
	DROP_AND_AWAIT, /* the write-backs that had begun before, too (V27) */
};

/* The claim is released meanwhile.  False: not done. */
static bool try_drop(struct fs *fs, struct inode *i, struct mappable *m, enum drop how)
{
	struct pages_clock began = m->pages.now;
	uint64_t overtaken = m->overtaken;
	bool dropped;

	m->handles++; /* keeps m */
	inode_unclaim(&fs->table, i);
	dropped = notify_pages(fs, i->id, m->view, 0, 0, how == DROP_SOON) &&
		  (how != DROP_AND_AWAIT || notify_await_write_backs(fs, i->id, m->view));
	inode_claim(&fs->table, i);
	note_foreign_changes(fs, i);
	if (dropped)
		pages_dropped(&m->pages, began);
	m->inherits &= !dropped;
	if (dropped && overtaken > m->repaired)
		m->repaired = overtaken;
	if (!--m->handles)
		stop_tracking(i, m);
	return dropped;
}

static bool drop_pages(struct fs *fs, struct inode *i, struct mappable *m)
{
	return try_drop(fs, i, m, DROP_PAGES);
}

void mapping_drop_cached(struct fs *fs, struct vfs_handle *h, bool if_mapped)
{
	struct inode *i = h->inode;
	struct mappable *m;

	if (!coherence_is_shared(fs) || !i->mappable)
		return;
	inode_claim(&fs->table, i);
	m = mappable_of(fs, h);
	if (m && pages_are_cached(&m->pages) && (if_mapped || !handles_use(i, USAGE_MAP)))
		drop_pages(fs, i, m);
	inode_unclaim(&fs->table, i);
}

void mapping_drop_at_close(struct fs *fs, struct vfs_handle *h)
{
	if ((h->flags & VFS_OPEN_WRITE) && !vfs_is_cached_writer(h->flags))
		return;
	/* First, because it waits for the read-ahead, which must not count as a fault. */
	mapping_drop_cached(fs, h, false);
	if (!atomic_exchange(&h->reads, false))
		return;
	/* So that a read through a duplicate reaches mapping_note_read again. */
	notify_attributes(fs, h->inode->id, h->view_number);
	mapping_drop_cached(fs, h, false); /* what a fault has fetched meanwhile */
}

/* A handle that may map the pages of h, the last one with the lock; or NULL. */
static struct vfs_handle *find_heir(struct fs *fs, const struct vfs_handle *h,
				    bool (*maps_read_only)(uint32_t pid, uint64_t id))
{
	uint32_t pid = 0;

	for (const struct vfs_handle *o = h->inode->handles; o; o = o->next)
		if (o != h && o->usage == USAGE_MAP)
			return NULL;
	for (struct vfs_handle *o = h->inode->handles; o; o = o->next)
		if (o != h && o->maps && !o->usage && lock_holds_range(fs, o, &pid) &&
		    !maps_read_only(pid, h->inode->id))
			return o;
	return NULL;
}

void mapping_drop_inherited(struct fs *fs, struct vfs_handle *h,
			    bool (*maps_read_only)(uint32_t pid, uint64_t id))
{
	struct vfs_handle *heir = NULL;
	struct mappable *m;

	if (h->usage != USAGE_MAP)
		return;
	inode_claim(&fs->table, h->inode);
	m = mappable_of(fs, h);
	if (m->handles > 1)
		drop_pages(fs, h->inode, m);
	if (m->written_back && h->usage == USAGE_MAP)
		heir = find_heir(fs, h, maps_read_only);
	if (heir)
		heir->usage = USAGE_MAP;
	inode_unclaim(&fs->table, h->inode);
}

static bool is_of_program(void *arg, const struct object_lock *l)
{
	(void)arg;
	return !l->usage;
}

static bool is_own_range(void *fs, const struct object_lock *l)
{
	return !l->usage && !l->flock && l->session == ((const struct fs *)fs)->session;
}

static bool has_lock(struct fs *fs, const struct inode *i,
		     bool (*is)(void *fs, const struct object_lock *l))
{
	return object_lock_find(fs->keys, i->id, is, fs, &(struct object_lock){0}) != VS_ERR_NOENT;
}

/* Programs that use the file as shared memory, as SQLite and LMDB do, each hold a range of it. */
static bool may_yield(struct fs *fs, const struct inode *i)
{
	/* Without the lock, a fault may be waiting for another mount, and a drop for its page. */
	if (!handles_use(i, USAGE_MAP))
		return false;
	for (const struct mappable *m = i->mappable; m; m = m->next) {
		vs_assert(!m->storing || m->written_back);
		if (m->storing || (m->written_back && has_lock(fs, i, is_own_range)))
			return false;
	}
	return true;
}

/* Try for so long to get all stores and drop all pages.  The claim is released meanwhile. */
static bool drop_each_view(struct fs *fs, struct inode *i, uint32_t wait_ms)
{
	bool all = true;

	for (struct mappable *m = i->mappable, *next; m; m = next) {
		const uint64_t end_ns = opstats_now_ns() + wait_ms * UINT64_C(1000000);
		bool dropped;

		m->handles++; /* keeps its place in the list */
		while (!(dropped = try_drop(fs, i, m, DROP_AND_AWAIT)) && opstats_now_ns() < end_ns)
			fs_sleep(USAGE_POLL_MS);
		all &= dropped;
		next = m->next; // NOLINT(clang-analyzer-unix.Malloc): the count above keeps m
		if (!--m->handles)
			stop_tracking(i, m);
	}
	return all;
}

static bool has_cached_pages(const struct inode *i)
{
	for (const struct mappable *m = i->mappable; m; m = m->next)
		if (pages_are_cached(&m->pages))
			return true;
	return false;
}

void mapping_yield(struct fs *fs, struct inode *i, bool shares)
{
	/* Dropping the pages writes back those that a program has stored to. */
	if (!may_yield(fs, i) || !drop_each_view(fs, i, 0) || !may_yield(fs, i))
		return;
	shares = shares && !has_lock(fs, i, is_of_program) && !mapping_has_any_stored(i);
	if (has_cached_pages(i) && !shares)
		return;
	for (struct vfs_handle *h = i->handles; h; h = h->next) {
		if (h->usage != USAGE_MAP)
			continue;
		usage_end(fs, i, h);
		if (shares)
			mapping_note_shared(h);
	}
}

void mappable_drop_fragmented(struct fs *fs, struct inode *i)
{
	struct mappable *m = i->mappable;

	while (m && !pages_are_fragmented(&m->pages))
		m = m->next;
	if (m)
		drop_pages(fs, i, m);
}

bool mapping_drop_stored(struct fs *fs, struct inode *i)
{
	if (coherence_is_shared(fs) && !mapping_may_have_stores(fs, i))
		return true;
	return drop_each_view(fs, i, LOCK_LATE_MS);
}

void mapping_drop_file(struct fs *fs, uint64_t id, bool always)
{
	struct inode *i = inode_find(&fs->table, id);

	if (!i)
		return;
	inode_claim(&fs->table, i);
	if (always)
		(void)drop_each_view(fs, i, LOCK_LATE_MS);
	else
		mappable_drop_fragmented(fs, i);
	inode_give(&fs->table, i);
}

static bool has_lost_handle(const struct inode *i)
{
	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		if (h->maps && handle_is_lost(h))
			return true;
	return false;
}

void mapping_drop_lost(struct fs *fs, uint64_t id)
{
	struct inode *i = inode_find(&fs->table, id);

	if (!i)
		return;
	if (i->mappable) {
		guard_check_locks(fs, i);
		inode_claim(&fs->table, i);
		if (has_lost_handle(i))
			(void)mapping_drop_stored(fs, i);
		inode_unclaim(&fs->table, i);
	}
	inode_put(&fs->table, i);
}

static bool is_mappable(const void *unused, const struct inode *i)
{
	(void)unused;
	return i->mappable;
}

enum vs_err mapping_for_each(struct fs *fs, enum vs_err (*each)(struct fs *fs, struct inode *i))
{
	enum vs_err err = VS_OK;

	for (uint32_t stripe = 0; stripe < INODE_STRIPES && !err; stripe++) {
		for (uint64_t id = 0;
		     !err && (id = inode_next(&fs->table, stripe, id, is_mappable, NULL));) {
			struct inode *i = inode_find(&fs->table, id);

			if (!i)
				continue;
			inode_claim(&fs->table, i);
			err = each(fs, i);
			inode_give(&fs->table, i);
		}
	}
	return err;
}

static enum vs_err drop_views(struct fs *fs, struct inode *i)
{
	if ((!coherence_is_shared(fs) || has_cached_pages(i)) &&
	    !drop_each_view(fs, i, LOCK_LATE_MS))
		mapping_changing(i, UINT32_MAX);
	return VS_OK;
}

void mapping_drop_all(struct fs *fs)
{
	(void)!mapping_for_each(fs, drop_views);
}

static enum vs_err collect_stores(struct fs *fs, struct inode *i)
{
	const uint32_t errors = i->err_count;
	const bool arrived = mapping_drop_stored(fs, i);

	if (i->err_count != errors)
		return (enum vs_err)atomic_load(&i->err);
	return arrived ? VS_OK : VS_ERR_TIMEOUT;
}

enum vs_err mapping_collect_all(struct fs *fs)
{
	return mapping_for_each(fs, collect_stores);
}

/* --- writes --- */

/* The wait is bounded: a request in the other view may be waiting for a page of this one. */
void mapping_drop_others(struct fs *fs, struct inode *i, uint32_t view)
{
	for (struct mappable *m = i->mappable, *next; m; m = next) {
		m->handles++; /* keeps its place in the list */
		for (uint32_t n = 0, failures = 0;
		     m->view != view && pages_are_cached(&m->pages) && n < OTHER_VIEW_DROPS &&
		     failures < OTHER_VIEW_FAILURES;
		     n++)
			failures += !try_drop(fs, i, m, DROP_SOON);
		next = m->next;
		if (!--m->handles)
			stop_tracking(i, m);
	}
}

void mapping_changing(struct inode *i, uint32_t view)
{
	for (struct mappable *m = i->mappable; m; m = m->next)
		if (m->view != view)
			pages_outdate(&m->pages, 0);
}

void mapping_note_truncation(struct inode *i, uint32_t view)
{
	struct mappable *m = find_in_view(i, view);

	if (m)
		pages_bypass(&m->pages, 0, UINT64_MAX);
}

/* The kernel writes a range back before it changes it directly, so a busy mapping has shown. */
bool mappable_may_be_mapped(const struct inode *i, const struct mappable *m)
{
	return m && (m->pages.now.fills || m->written_back || handles_use(i, USAGE_MAP));
}

const struct pages *mapping_pages_of(const struct vfs_handle *h)
{
	const struct mappable *m = mappable_find(h);

	return mappable_may_be_mapped(h->inode, m) ? &m->pages : NULL;
}

bool mapping_may_have_stores(const struct fs *fs, const struct inode *i)
{
	for (const struct mappable *m = i->mappable; m; m = m->next)
		if (coherence_is_shared(fs) ? mappable_may_be_mapped(i, m)
					    : m->closed && mappable_may_have_pages(m))
			return true;
	return false;
}

bool mapping_lacks_write_back(struct fs *fs, const struct inode *i, uint64_t since_ns)
{
	for (const struct mappable *m = i->mappable; m; m = m->next)
		if (!notify_has_written_back(fs, i->id, m->view, since_ns))
			return true;
	return false;
}

bool mapping_has_any_stored(const struct inode *i)
{
	for (const struct mappable *m = i->mappable; m; m = m->next)
		if (m->written_back)
			return true;
	return false;
}

uint64_t mapping_known_change(const struct vfs_handle *h)
{
	const struct mappable *m = mappable_find(h);

	return m ? m->mark.change : UINT64_MAX;
}

int64_t mapping_known_date(const struct vfs_handle *h)
{
	const struct mappable *m = mappable_find(h);

	return m ? m->mark.date_ns : 0;
}

bool mapping_has_date(struct fs *fs, const struct object *o, int64_t date_ns)
{
	return has_date(mark_of(fs, o), date_ns);
}

struct span mapping_missed_write(const struct vfs_handle *h)
{
	const struct mappable *m = mappable_find(h);

	if (!m)
		return (struct span){0};
	return m->is_unfinished ? m->direct : pages_first_bypassed(&m->pages, m->direct);
}

void mapping_note_missed_write(const struct vfs_handle *h, struct span range)
{
	struct mappable *m = mappable_find(h);

	if (!m)
		return;
	pages_bypass(&m->pages, range.start, range.end);
	m->direct = range;
}

void mapping_note_outdated(const struct vfs_handle *h)
{
	struct mappable *m = mappable_find(h);

	if (m)
		pages_outdate(&m->pages, 0);
}

void mapping_note_doubt(const struct vfs_handle *h, struct pages_doubt doubt)
{
	struct mappable *m = mappable_find(h);

	if (m)
		pages_resume_doubt(&m->pages, doubt);
}

bool mapping_has_stored(const struct vfs_handle *h)
{
	const struct mappable *m = mappable_find(h);

	return m && m->written_back;
}

bool mapping_is_storing(const struct vfs_handle *h)
{
	const struct mappable *m = mappable_find(h);

	return m && m->storing;
}

void mapping_note_stored(const struct vfs_handle *h, bool is_mapped)
{
	struct mappable *m = mappable_find(h);

	if (!m)
		return;
	m->written_back = true;
	m->storing |= is_mapped;
}

void mapping_compare(struct fs *fs, struct inode *i)
{
	i->foreign_changes += coherence_is_shared(fs);
	note_foreign_changes(fs, i);
}

bool mapping_is_possible(struct fs *fs, struct vfs_handle *h, uint64_t off)
{
	const struct mappable *m;
	struct vfs_attr a;
	bool mapped;

	inode_claim(&fs->table, h->inode);
	m = mappable_of(fs, h);
	mapped = mappable_may_be_mapped(h->inode, m) ||
		 (m && (draft_stat(fs, h->inode, &a) || a.size > off));
	inode_unclaim(&fs->table, h->inode);
	return mapped;
}

static bool is_overtaken(const struct inode *i, uint32_t view, struct mappable **out)
{
	*out = find_in_view(i, view);
	return *out && (*out)->overtaken != (*out)->repaired;
}

/* Programs such as tar do not read a file without blocks, so a page that may have stores counts. */
static void count_pages(struct fs *fs, struct inode *i, struct vfs_attr *a)
{
	inode_claim(&fs->table, i);
	for (const struct mappable *m = i->mappable; m; m = m->next)
		if (mappable_may_have_pages(m))
			a->blocks = 1;
	inode_unclaim(&fs->table, i);
	a->volatile_ = true;
}

void mapping_attr(struct fs *fs, struct inode *i, struct vfs_attr *a, bool may_wait)
{
	struct mappable *m;

	if (i->mappable && is_one_hole(a))
		count_pages(fs, i, a);
	/* An fstat has to reach handover_collect_stores. */
	a->volatile_ |= a->grant.attr_ms && handover_may_map(fs, i->id, 0);
	if (coherence_is_shared(fs) && i->mappable) {
		inode_claim(&fs->table, i);
		if (may_wait && is_overtaken(i, a->view, &m))
			drop_pages(fs, i, m);
		a->volatile_ |= is_overtaken(i, a->view, &m) || handles_are_incomplete(i) ||
				watches_reads(i);
		inode_unclaim(&fs->table, i);
	}
	/*
	 * Make the kernel ignore the size of an unfinished write.  After a change of size it zeroes
	 * the rest of the last page, possibly when that already holds the next write.
	 */
	if (i->extending)
		notify_attributes(fs, i->id, a->view);
}

enum vs_err mapping_write_back(struct fs *fs, struct vfs_handle *h, uint64_t off, struct bytes data,
			       const struct pages **out)
{
	struct inode *i = h->inode;
	enum vs_err err = handle_is_lost(h) ? VS_ERR_LOST : begin_claimed(fs, h, USAGE_MAP, false);
	struct mappable *m;

	for (uint32_t ms = 0; err == VS_ERR_BUSY && ms < WRITE_BACK_LATE_MS; ms += USAGE_POLL_MS) {
		inode_unclaim(&fs->table, i);
		if (ms == LOCK_LATE_MS)
			handover_mapping(fs, i->id, QUESTION_SHARE);
		fs_sleep(USAGE_POLL_MS);
		inode_claim(&fs->table, i);
		err = handle_is_lost(h) ? VS_ERR_LOST : begin_claimed(fs, h, USAGE_MAP, false);
	}
	m = mappable_of(fs, h);
	if (!m)
		return VS_ERR_INVAL;
	m->written_back = m->storing = true;
	pages_examine(&m->pages, off, data);
	if (!err && pages_may_write_back(&m->pages, off, data) && /* V12 */
	    !view_cuts_write_back(h, off + data.len)) {           /* V33 */
		*out = &m->pages;
		return VS_OK;
	}
	/* A new version is whole or given up (P2); an update keeps the writes of other handles. */
	loss_move(h, LOSS_REFUSED);
	if (coherence_is_shared(fs) && guard_is_new_version(i))
		guard_give_up(fs, i, VS_ERR_LOST);
	pages_outdate(&m->pages, 0);
	return VS_ERR_LOST;
}

bool mapping_fails_at_close(const struct vfs_handle *h)
{
	return h->loss == LOSS_REFUSED && !h->release_until_ms;
}
