#include "fs/coherence/lock_int.h"

#include <stdlib.h>

static const uint8_t holder_transitions[HOLDER_STATES] = {
	[HOLDER_IDLE] = TO(HOLDER_HELD),
	[HOLDER_HELD] = TO(HOLDER_IDLE) | TO(HOLDER_LOST),
	[HOLDER_LOST] = TO(HOLDER_IDLE),
};

enum vs_err lock_table_new(struct lock_table **out)
{
	struct lock_table *t = calloc(1, sizeof *t);

	if (!t)
		return VS_ERR_NOMEM;
	mutex_init(&t->mutex);
	arc4random_buf(&t->secret, sizeof t->secret);
	*out = t;
	return VS_OK;
}

void lock_table_free(struct lock_table *t)
{
	if (!t)
		return;
	vs_assert(!t->holders.count); /* each has gone with its handle */
	hash_fini(&t->holders);
	free(t->places);
	mutex_fini(&t->mutex);
	free(t);
}

struct holder *holder_find(struct lock_table *t, uint64_t id, uint64_t owner, bool flock)
{
	struct holder *h = hash_find(&t->holders, id);

	while (h && (h->owner != owner || h->flock != flock || h->state == HOLDER_LOST))
		h = hash_find_next(&h->link);
	return h;
}

struct holder *holder_add(struct lock_table *t, struct vfs_handle *handle,
			  const struct object_lock *l, struct handle_entry *entry)
{
	struct holder *h = malloc(sizeof *h);

	if (!h)
		return NULL;
	*h = (struct holder){.handle = handle,
			     .entry = entry,
			     .owner = l->owner,
			     .pid = l->pid,
			     .flock = l->flock};
	hash_add(&t->holders, &h->link, handle->inode->id);
	t->count[HOLDER_IDLE]++;
	return h;
}

struct holder *holder_get(struct lock_table *t, struct vfs_handle *handle,
			  const struct object_lock *l)
{
	struct holder *h = holder_find(t, handle->inode->id, l->owner, l->flock);

	if (!h && !(h = holder_add(t, handle, l, NULL)))
		return NULL;
	/* The kernel reuses an owner, possibly before the release of its last handle. */
	h->handle = handle;
	if (!handle->entry)
		return h;
	if (!h->entry)
		h->entry = handle_table_add(
			&(struct handle_entry){.kind = HANDLE_HOLDER,
					       .holder = {.owner = l->owner, .flock = l->flock}});
	if (!h->entry)
		return NULL;
	h->entry->holder.file = handle->entry->number;
	return h;
}

void holder_record(const struct holder *h)
{
	const uint64_t epochs[HOLDER_STATES] = {
		[HOLDER_HELD] = h->epoch, [HOLDER_LOST] = EPOCH_LOST};

	if (h->entry)
		h->entry->holder.epoch = epochs[h->state];
}

static bool has_ranges(const struct holder *h)
{
	return h->ranges[false].count || h->ranges[true].count;
}

void holder_move(struct fs *fs, struct holder *h, enum holder_state to)
{
	struct lock_table *t = fs->coherence->locks;

	vs_assert(holder_transitions[h->state] & TO(to));
	t->count[to]++;
	t->count[h->state]--;
	h->state = to;
	holder_record(h);
	if (to == HOLDER_LOST)
		loss_move(h->handle, LOSS_FENCED);
	if (to != HOLDER_HELD) {
		spans_clear(&h->ranges[false]);
		spans_clear(&h->ranges[true]);
	} else if (!fs->lock_epoch || h->epoch < fs->lock_epoch) {
		fs->lock_epoch = h->epoch;
	}
	if (!t->count[HOLDER_HELD])
		fs->lock_epoch = 0;
	vs_assert(!fs->lock_epoch == !t->count[HOLDER_HELD]); /* V17 */
}

enum vs_err holder_note(struct fs *fs, struct holder *h, const struct object_lock *l,
			uint64_t epoch)
{
	enum vs_err err = VS_OK;

	vs_assert(h->state != HOLDER_LOST);
	for (uint32_t write = 0; write < 2 && !err; write++)
		err = spans_set(&h->ranges[write], l->start, lock_span_end(l),
				epoch && write == l->write);
	if (h->state == HOLDER_IDLE && has_ranges(h)) {
		h->epoch = epoch;
		holder_move(fs, h, HOLDER_HELD);
	}
	if (h->state == HOLDER_HELD && (err || !has_ranges(h)))
		holder_move(fs, h, err ? HOLDER_LOST : HOLDER_IDLE);
	vs_assert((h->state == HOLDER_HELD) == has_ranges(h)); /* V26 */
	return err;
}

struct object_lock holder_remove(struct fs *fs, struct holder *h)
{
	const struct object_lock all = {.flock = h->flock, .owner = h->owner, .end = UINT64_MAX};

	if (h->state != HOLDER_IDLE)
		holder_move(fs, h, HOLDER_IDLE);
	vs_assert(!has_ranges(h));
	fs->coherence->locks->count[HOLDER_IDLE]--;
	hash_remove(&fs->coherence->locks->holders, &h->link);
	handle_table_remove(h->entry);
	free(h->path);
	free(h);
	return all;
}

bool lock_user_find(struct fs *fs, uint64_t id, struct lock_user *out)
{
	struct lock_table *t = fs->coherence->locks;
	const struct holder *h;

	mutex_lock(&t->mutex);
	h = holder_next(t, NULL);
	while (h && (h->state == HOLDER_IDLE || h->handle == &t->root || (id && h->link.key != id)))
		h = holder_next(t, h);
	if (h)
		*out = (struct lock_user){h->link.key, (int32_t)h->pid};
	mutex_unlock(&t->mutex);
	return h;
}
