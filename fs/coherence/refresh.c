#include "fs/coherence/refresh.h"

#include "fs/coherence/handover.h"
#include "fs/coherence/mapping.h"
#include "fs/coherence/notify.h"
#include "fs/coherence/restart.h"
#include "fs/coherence/view_int.h"
#include "fs/draft/guard.h"

#define POLL_MS 1u

struct refresh {
	struct fs *fs;
	const struct locker *locker;
	uint64_t threads;             /* as locker_bit */
	uint64_t silent[AWAY_MOUNTS]; /* sessions that have given no answer; 0 ends the list */
};

static struct refresh refresh_for(struct fs *fs, const struct locker *l)
{
	return (struct refresh){fs, l,
				.threads = l ? locker_bit(l->thread) | locker_bit(l->opener) : 0};
}

/* Handles that only write cannot be mapped, and may hold the claim while they wait for an owner. */
static bool is_due(const void *arg, const struct inode *i)
{
	const struct refresh *r = arg;

	return i->readable_handles &&
	       (i->refreshed_changes != coherence_foreign_changes(r->fs, i) ||
		(i->pinned_openers & r->threads) || coherence_may_be_mapped(r->fs, i));
}

static bool any_is_due(struct refresh r)
{
	for (uint32_t stripe = 0; stripe < INODE_STRIPES; stripe++)
		if (inode_next(&r.fs->table, stripe, 0, is_due, &r))
			return true;
	return false;
}

bool refresh_is_due(struct fs *fs, const struct locker *l)
{
	struct coherence *co = fs->coherence;
	const uint64_t changes = co->foreign_changes + co->unobserved;

	if (co->refreshed_changes == changes)
		return false;
	if (any_is_due((struct refresh){fs, .threads = UINT64_MAX}))
		return any_is_due(refresh_for(fs, l));
	co->refreshed_changes = changes;
	return false;
}

/* View a->view, if it could be mapped and may be behind the file, whose attributes go to *a. */
static struct view *find_behind(struct fs *fs, struct inode *i, struct vfs_attr *a)
{
	const uint32_t number = a->view;
	struct view *v = view_find(i, number);

	if (!v || draft_stat(fs, i, a))
		return NULL;
	a->view = number;
	if (v->programs || view_shows_older(v, a) || v->version == view_version_of(a, number))
		return NULL;
	return v->readers || mapping_can_store(i, number) ? v : NULL;
}

struct attempt {
	const struct inode *inode;
	uint32_t fault_waits;
};

static bool meets_new_fault(void *arg)
{
	const struct attempt *a = arg;

	return a->inode->fault_waits != a->fault_waits;
}

/*
 * A fault that waits for another mount keeps its pages locked, and that mount may be waiting for
 * the caller.  False: one has begun to wait, so try again.  The claim is released meanwhile.
 */
static bool try_change(struct fs *fs, struct inode *i, const struct page_change *c)
{
	struct attempt a = {i, i->fault_waits};
	bool done;

	inode_unclaim(&fs->table, i);
	done = notify_change(fs, c, &(struct vs_cancel){meets_new_fault, &a});
	if (!done)
		fs_sleep(POLL_MS);
	inode_claim(&fs->table, i);
	return done;
}

/* All but the pages of waiting faults, which will get the present bytes. */
static void drop_pages(struct fs *fs, struct inode *i, uint32_t number)
{
	for (uint64_t off = 0;;) {
		const struct span skip = mapping_next_awaited(i, number, off);
		const struct page_change c = {.id = i->id,
					      .view = number,
					      .off = off,
					      .len = skip.end ? skip.start - off : 0};

		if ((skip.end && skip.start <= off) || try_change(fs, i, &c)) {
			if (!skip.end)
				return;
			off = skip.end;
		}
	}
}

/*
 * False: try again.  After a truncation here, the kernel's size can be below the view's.  If a
 * fault waits for the last page, the kernel's size reaches that page.
 */
static bool try_raise_size(struct fs *fs, struct inode *i, uint32_t number)
{
	struct vfs_attr a = {.view = number};
	struct view *v = find_behind(fs, i, &a);
	const struct page_change last = {.id = i->id, .view = number, .off = a.size - 1, .len = 1};
	const struct span awaited = mapping_next_awaited(i, number, last.off);
	uint32_t shrinks;
	bool is_raised;

	if (!v || !a.size || (a.size == v->size && v->version) || view_is_mapped(i, v) ||
	    (awaited.end && awaited.start <= last.off))
		return true;
	shrinks = v->kernel.shrinks;
	is_raised = view_send_size(fs, i, number, a.size);
	if (!try_change(fs, i, &last))
		return false;
	v = view_find(i, number);
	if (v && is_raised && v->kernel.shrinks == shrinks)
		v->size = a.size;
	return true;
}

/* The claim is released meanwhile. */
static void refresh_view(struct fs *fs, struct inode *i, uint32_t number)
{
	struct vfs_attr a = {.view = number};
	struct view *v = find_behind(fs, i, &a);

	if (v) {
		view_prepare_growth(fs, i, v, &a);
		v = find_behind(fs, i, &a);
	}
	if (!v)
		return;
	if (view_may_miss_change(i, v, a.size) && v->has_pages && !mapping_has_no_pages(i, number))
		drop_pages(fs, i, number);
	/* An unfinished write may not have dropped its pages yet, so its size is left to it. */
	if (view_needs_size(i, view_find(i, number), a.size) ? view_confirm_size(fs, i, &a)
							     : mapping_can_store(i, number))
		return;
	while (!try_raise_size(fs, i, number))
		;
}

/* The lowest number of a view from `first` on, or UINT32_MAX. */
static uint32_t next_view(const struct inode *i, uint32_t first)
{
	uint32_t next = UINT32_MAX;

	for (const struct view *v = i->views; v; v = v->next)
		if (v->number >= first && v->number < next)
			next = v->number;
	return next;
}

/* The claim is released meanwhile. */
static void refresh_file(struct fs *fs, struct inode *i, const struct locker *l)
{
	const uint32_t changes = coherence_foreign_changes(fs, i);
	/* A client hears of the next change only if it has read the record. */
	const enum vs_err err = draft_stat(fs, i, &(struct vfs_attr){0});
	const bool is_known = !err || err == VS_ERR_NOENT;
	const uint64_t openers = err ? 0 : restart_before_lock(fs, i, l);

	for (uint32_t n = 0; (n = next_view(i, n)) != UINT32_MAX; n++)
		(is_known ? refresh_view : drop_pages)(fs, i, n);
	if (!is_known)
		return;
	/* Last, and in this order, because is_due reads them without the claim. */
	i->pinned_openers = openers;
	i->refreshed_changes = changes; /* V23 */
}

/* A file stays due while another mount maps it, because no munmap there is reported. */
static void collect_stores(struct refresh *r, struct inode *i)
{
	const uint32_t effects = coherence_foreign_effects(r->fs, i);
	uint64_t mapper, *silent = r->silent;
	enum vs_err err;

	if (!coherence_may_be_mapped(r->fs, i) || handover_find_mapper(r->fs, i->id, &mapper))
		return;
	while (*silent && *silent != mapper && silent < r->silent + AWAY_MOUNTS - 1)
		silent++;
	if (!mapper)
		i->unmapped_effects = effects;
	if (!mapper || mapper == *silent)
		return;
	/* The lock is taken already, so a mount that is merely slow is waited for. */
	do
		err = handover_collect_stores(r->fs, i->id);
	while (err == VS_ERR_BUSY);
	if (err)
		*silent = mapper;
}

/* One at a time, because a late drop could overtake the replies to the next holder of a lock. */
static void refresh_in_turn(struct refresh *r, struct inode *i)
{
	collect_stores(r, i);
	guard_check_locks(r->fs, i); /* a mapping's exclusion ends with its session */
	while (atomic_exchange(&i->is_refreshing, true))
		fs_sleep(POLL_MS);
	inode_claim(&r->fs->table, i);
	if (is_due(r, i))
		refresh_file(r->fs, i, r->locker);
	inode_unclaim(&r->fs->table, i);
	i->is_refreshing = false;
}

static void refresh_stripe(struct refresh *r, uint32_t stripe)
{
	struct inode_table *table = &r->fs->table;

	for (uint64_t id = 0; (id = inode_next(table, stripe, id, is_due, r));) {
		struct inode *i = inode_find(table, id);

		if (!i)
			continue;
		/* Two faults must not wait for each other's pages.  That file stays due. */
		if (!i->held_faults)
			refresh_in_turn(r, i);
		inode_put(table, i);
	}
}

void refresh_files(struct fs *fs, const struct locker *l, struct inode *faulting)
{
	struct refresh r = refresh_for(fs, l);

	if (faulting)
		faulting->held_faults++;
	for (uint32_t stripe = 0; stripe < INODE_STRIPES; stripe++)
		refresh_stripe(&r, stripe);
	if (faulting) {
		vs_assert(faulting->held_faults);
		faulting->held_faults--;
	}
}
