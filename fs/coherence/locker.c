#include "fs/coherence/locker.h"

#include "fs/coherence/view_int.h"

/* What the locks since the overwrite have shown about a reader; for vfs_handle.lock_marks. */
enum lock_mark {
	MARK_PART_WAY = 1, /* at the first of them; its read-ahead will reach the end before it */
	MARK_CHECKED = 2,  /* for a mapping */
	MARK_MAPPED = 4,
	MARK_WAITING = 8, /* for the present version */
};

static bool has_more_to_fill(const struct vfs_handle *h, uint64_t size)
{
	return h->max_off && h->next_off < size;
}

/* --- grants --- */

void locker_note_pinned(struct fs *fs, struct inode *i)
{
	struct vfs_attr a;

	if (draft_stat(fs, i, &a))
		return;
	for (struct view *v = i->views; v; v = v->next) {
		uint64_t size;

		if (!view_shows_older(v, &a) || v->first_grant)
			continue;
		v->first_grant = fs->coherence->lockers->grants + 1;
		size = view_pinned_size(fs, i, v);
		for (struct vfs_handle *h = i->handles; h; h = h->next)
			if (is_reader_of(h, v))
				h->lock_marks = has_more_to_fill(h, size) ? MARK_PART_WAY : 0;
	}
}

/* The place of that thread; else the first free one, or LEDGER_LOCKERS. */
static uint32_t find_thread(const struct ledger_lockers *all, uint32_t thread)
{
	uint32_t n = 0;

	while (n < LEDGER_LOCKERS && all->thread[n] != thread && all->thread[n])
		n++;
	return n;
}

static uint32_t find_oldest(const struct ledger_lockers *all)
{
	uint32_t oldest = 0;

	for (uint32_t n = 1; n < LEDGER_LOCKERS; n++)
		if (all->last_grant[n] < all->last_grant[oldest])
			oldest = n;
	return oldest;
}

/*
 * A new thread displaces the one that has not locked for longest.  Needs the mutex.  If the worker
 * dies between the stores, the next one grants the lock again.
 */
static void note_thread(struct ledger_lockers *all, uint32_t thread)
{
	uint32_t n = find_thread(all, thread);

	if (n == LEDGER_LOCKERS)
		n = find_oldest(all);
	vs_assert(thread && all->last_grant[n] <= all->grants);
	all->thread[n] = thread;
	all->last_grant[n] = all->grants;
}

void locker_note_grant(struct fs *fs, const struct locker *l)
{
	struct coherence *co = fs->coherence;

	mutex_lock(&co->mutex);
	co->lockers->grants++;
	if (l->thread)
		note_thread(co->lockers, l->thread);
	if (l->opener && l->opener != l->thread)
		note_thread(co->lockers, l->opener);
	mutex_unlock(&co->mutex);
}

void locker_adopt_handle(struct fs *fs, struct vfs_handle *h, const struct ledger_file *was)
{
	h->lock_grants = was->lock_grants;
	h->view->first_grant = was->first_grant;
	if (was->first_grant && has_more_to_fill(h, view_pinned_size(fs, h->inode, h->view)))
		h->lock_marks = MARK_PART_WAY;
}

/* Whether the thread has got lock number `first` of this mount, or a later one.  0: none. */
static bool has_locked(struct coherence *co, uint32_t thread, uint64_t first)
{
	uint32_t n;
	bool has;

	if (!first)
		return false;
	mutex_lock(&co->mutex);
	n = find_thread(co->lockers, thread);
	has = n < LEDGER_LOCKERS && co->lockers->last_grant[n] >= first;
	mutex_unlock(&co->mutex);
	return has;
}

bool locker_has_locked(struct fs *fs, const struct view *v, uint32_t thread)
{
	return has_locked(fs->coherence, thread, v->first_grant);
}

/* --- readers that go first --- */

static bool is_part_way(const struct vfs_handle *h, uint64_t size)
{
	const uint64_t end = h->pinned_read.end;

	if (end && end != UINT64_MAX)
		return end < size;
	return (h->lock_marks & MARK_PART_WAY) || has_more_to_fill(h, size);
}

/* A reader that takes locks does not, because its next one would move it anyway. */
static bool any_goes_first(struct fs *fs, const struct inode *i, const struct view *v)
{
	const uint64_t size = view_pinned_size(fs, i, v);

	for (const struct vfs_handle *h = i->handles; h; h = h->next) {
		if (!is_reader_of(h, v) || (h->lock_marks & MARK_WAITING))
			continue;
		if ((h->lock_marks & MARK_MAPPED) ||
		    (is_part_way(h, size) &&
		     !has_locked(fs->coherence, h->opener, h->lock_grants + 1)))
			return true;
	}
	return false;
}

/* --- before a lock --- */

/* A descriptor that has been closed lives on in a mapping or in another process. */
static bool may_be_in_use(const struct vfs_handle *h)
{
	return (h->lock_marks & MARK_MAPPED) || h->release_until_ms;
}

uint64_t locker_openers(const struct inode *i, const struct view *v)
{
	uint64_t bits = 0;

	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		if (is_reader_of(h, v) && h->opener &&
		    !((h->lock_marks & MARK_CHECKED) && may_be_in_use(h)))
			bits |= locker_bit(h->opener);
	return bits;
}

bool locker_reads(const struct inode *i, const struct view *v, const struct locker *l)
{
	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		if (is_reader_of(h, v) && h->opener &&
		    (h->opener == l->thread || h->opener == l->opener))
			return true;
	return false;
}

static const struct vfs_handle *find_unchecked(const struct inode *i, const struct view *v)
{
	const struct vfs_handle *h = i->handles;

	while (h && (!is_reader_of(h, v) || (h->lock_marks & MARK_CHECKED)))
		h = h->next;
	return h;
}

void locker_find_mappings(struct fs *fs, struct inode *i, uint32_t number, const struct locker *l)
{
	const struct view *v = view_find(i, number);

	for (const struct vfs_handle *next; v && (next = find_unchecked(i, v));) {
		const uint32_t opener = next->opener;
		bool maps;

		inode_unclaim(&fs->table, i);
		maps = l->maps(opener, i->id);
		inode_claim(&fs->table, i);
		v = view_find(i, number);
		for (struct vfs_handle *h = i->handles; v && h; h = h->next) {
			if (!is_reader_of(h, v) || h->opener != opener)
				continue;
			h->lock_marks |= MARK_CHECKED;
			if (maps)
				h->lock_marks |= MARK_MAPPED;
		}
	}
}

bool locker_may_move(struct fs *fs, const struct inode *i, const struct view *v)
{
	const uint64_t size = view_pinned_size(fs, i, v);

	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		if (is_reader_of(h, v) && (may_be_in_use(h) || is_part_way(h, size)))
			return false;
	return true;
}

/* --- after a lock --- */

/* Any process can act for the holder of a lock, so at offset 0 the locks of others count too. */
enum restart locker_request(struct fs *fs, struct inode *i, const struct view *v,
			    struct locker_request r)
{
	struct vfs_handle *h = r.handle;
	const bool has_lock = locker_has_locked(fs, v, r.thread) ||
			      (h && r.is_at_zero && locker_has_locked(fs, v, h->opener));
	const bool mount_has_locked =
		v->first_grant && fs->coherence->lockers->grants >= v->first_grant;
	const bool is_unread = h && !h->next_off && !h->may_have_read_ms;

	vs_assert(!h || h->view == v);
	vs_assert(mount_has_locked || !has_lock);
	if (!has_lock &&
	    !(mount_has_locked && v->readers == 1 && r.is_at_zero && (r.starts || is_unread)))
		return RESTART_KEEP;
	if (h)
		h->lock_marks |= MARK_WAITING;
	return any_goes_first(fs, i, v) ? RESTART_REFUSE : RESTART_FOLLOW;
}
