#include "fs/coherence/locker.h"

#include "fs/coherence/view_int.h"

/* What the locks since the overwrite have shown about a reader; for vfs_handle.lock_marks. */
enum lock_mark {
	MARK_PART_WAY = 1, /* at the first of them; its read-ahead will reach the end before it */
	MARK_MAPPED = 2,
	MARK_WAITING = 4,   /* for the present version */
	MARK_UNCHECKED = 8, /* during locker_find_mappings */
};

static bool is_reader_of(const struct vfs_handle *h, const struct view *v)
{
	return h->view == v && handle_reads_pages(h);
}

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
		v->first_grant = fs->coherence->lock_grants + 1;
		size = view_pinned_size(fs, i, v);
		for (struct vfs_handle *h = i->handles; h; h = h->next)
			if (is_reader_of(h, v))
				h->lock_marks = has_more_to_fill(h, size) ? MARK_PART_WAY : 0;
	}
}

void locker_note_grant(struct fs *fs, const struct locker *l)
{
	struct coherence *co = fs->coherence;

	mutex_lock(&co->mutex);
	co->lock_grants++;
	co->last_grant[l->opener % LOCKERS] = (struct last_grant){l->opener, co->lock_grants};
	co->last_grant[l->thread % LOCKERS] = (struct last_grant){l->thread, co->lock_grants};
	mutex_unlock(&co->mutex);
}

/* Whether the thread has got lock number `first` of this mount, or a later one.  0: none. */
static bool has_locked(struct coherence *co, uint32_t thread, uint64_t first)
{
	struct last_grant last;

	mutex_lock(&co->mutex);
	last = co->last_grant[thread % LOCKERS];
	mutex_unlock(&co->mutex);
	return first && last.thread == thread && last.number >= first;
}

bool locker_has_locked(struct fs *fs, const struct view *v, uint32_t thread)
{
	return has_locked(fs->coherence, thread, v->first_grant);
}

/* --- readers that go first --- */

/* One that takes locks does not count, because its next one would move it anyway. */
static bool is_part_way(struct coherence *co, const struct vfs_handle *h, uint64_t size)
{
	const uint64_t end = h->pinned_read.end;

	if ((h->lock_marks & MARK_WAITING) ||
	    (h->opener && has_locked(co, h->opener, h->lock_grants + 1)))
		return false;
	if (h->opener && (h->lock_marks & MARK_MAPPED))
		return true;
	if (end && end != UINT64_MAX)
		return end < size;
	return (h->lock_marks & MARK_PART_WAY) || has_more_to_fill(h, size);
}

static bool any_is_part_way(struct fs *fs, const struct inode *i, const struct view *v)
{
	const uint64_t size = view_pinned_size(fs, i, v);

	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		if (is_reader_of(h, v) && is_part_way(fs->coherence, h, size))
			return true;
	return false;
}

/* --- before a lock --- */

uint64_t locker_openers(const struct inode *i, const struct view *v)
{
	uint64_t bits = 0;

	for (const struct vfs_handle *h = i->handles; h; h = h->next)
		if (is_reader_of(h, v) && !(h->lock_marks & MARK_MAPPED))
			bits |= locker_bit(h->opener);
	return bits;
}

static bool is_own(const struct vfs_handle *h, const struct view *v, const struct locker *l)
{
	return is_reader_of(h, v) && (h->opener == l->thread || h->opener == l->opener);
}

static struct vfs_handle *find_marked(const struct inode *i, const struct view *v, uint8_t mark)
{
	struct vfs_handle *h = i->handles;

	while (h && !(is_reader_of(h, v) && (h->lock_marks & mark)))
		h = h->next;
	return h;
}

bool locker_may_move(struct fs *fs, struct inode *i, const struct view *v, const struct locker *l)
{
	bool reads = false;

	for (struct vfs_handle *h = i->handles; h; h = h->next) {
		reads |= is_own(h, v, l);
		if (is_own(h, v, l) && h->opener)
			h->lock_marks |= MARK_WAITING;
	}
	return reads && !find_marked(i, v, MARK_MAPPED) && !any_is_part_way(fs, i, v);
}

void locker_find_mappings(struct fs *fs, struct inode *i, uint32_t number, const struct locker *l)
{
	const struct view *v = view_find(i, number);

	/* A mapping without pages has shown nothing yet. */
	for (struct vfs_handle *h = i->handles; h; h = h->next)
		if (is_reader_of(h, v) && (h->next_off || h->may_have_read_ms))
			h->lock_marks |= MARK_UNCHECKED;
	for (const struct vfs_handle *next; v && (next = find_marked(i, v, MARK_UNCHECKED));) {
		const uint32_t opener = next->opener;
		enum locker_maps maps;

		inode_unclaim(&fs->table, i);
		maps = l->maps(opener, i->id);
		inode_claim(&fs->table, i);
		v = view_find(i, number);
		for (struct vfs_handle *h = i->handles; v && h; h = h->next) {
			if (h->view != v || h->opener != opener ||
			    !(h->lock_marks & MARK_UNCHECKED))
				continue;
			h->lock_marks &= (uint8_t)~MARK_UNCHECKED;
			/* A mapping's descriptor is usually closed. */
			if (maps == LOCKER_MAPS_UNKNOWN ? h->release_until_ms : maps == LOCKER_MAPS)
				h->lock_marks |= MARK_MAPPED;
		}
	}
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
		v->first_grant && fs->coherence->lock_grants >= v->first_grant;

	vs_assert(!h || h->view == v);
	vs_assert(mount_has_locked || !has_lock);
	if (!has_lock && !(mount_has_locked && r.is_at_zero && v->readers == 1))
		return RESTART_KEEP;
	/* The lock of thread 0 may have been another program's. */
	if (h && (r.starts || (has_lock && r.thread)))
		h->lock_marks |= MARK_WAITING;
	if (!any_is_part_way(fs, i, v))
		return RESTART_FOLLOW;
	return has_lock && (h ? h->lock_marks & MARK_WAITING : r.thread) ? RESTART_REFUSE
									 : RESTART_KEEP;
}
