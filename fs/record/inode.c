#include "fs/record/inode.h"

#include "fs/coherence/adopt.h"
#include "fs/draft/data.h"
#include "fs/record/name.h"

#include <stdlib.h>

static uint32_t stripe_of(uint64_t id)
{
	return (uint32_t)(id * 0x9e3779b97f4a7c15u >> 32) % INODE_STRIPES;
}

void inode_table_init(struct inode_table *t)
{
	*t = (struct inode_table){.dirty = TAILQ_HEAD_INITIALIZER(t->dirty)};
	for (uint32_t i = 0; i < INODE_STRIPES; i++) {
		mutex_init(&t->stripe[i].lock);
		cond_init(&t->stripe[i].unlocked);
	}
	mutex_init(&t->dirty_lock);
}

void inode_table_fini(struct inode_table *t)
{
	for (uint32_t i = 0; i < INODE_STRIPES; i++) {
		vs_assert(!t->stripe[i].by_id.count);
		hash_fini(&t->stripe[i].by_id);
		cond_fini(&t->stripe[i].unlocked);
		mutex_fini(&t->stripe[i].lock);
	}
	mutex_fini(&t->dirty_lock);
}

static struct inode *reference(struct inode_table *t, uint64_t id, bool creates)
{
	uint32_t s = stripe_of(id);
	struct inode *i;

	mutex_lock(&t->stripe[s].lock);
	i = hash_find(&t->stripe[s].by_id, id);
	if (!i && creates && (i = calloc(1, sizeof *i))) {
		i->id = id;
		hash_add(&t->stripe[s].by_id, &i->link, id);
		LIST_INSERT_HEAD(&t->stripe[s].all, i, sibling);
		atomic_fetch_add_explicit(&t->count, 1, memory_order_relaxed);
	}
	if (i)
		i->refs++;
	mutex_unlock(&t->stripe[s].lock);
	return i;
}

enum vs_err inode_get(struct inode_table *t, uint64_t id, struct inode **out)
{
	*out = reference(t, id, true);
	return *out ? VS_OK : VS_ERR_NOMEM;
}

struct inode *inode_find(struct inode_table *t, uint64_t id)
{
	return reference(t, id, false);
}

void inode_put(struct inode_table *t, struct inode *i)
{
	const uint32_t s = i ? stripe_of(i->id) : 0;

	if (!i)
		return;
	mutex_lock(&t->stripe[s].lock);
	vs_assert(i->refs > 0);
	if (--i->refs) {
		i = NULL;
	} else {
		vs_assert(!i->locker && !i->opens && !inode_draft(i) && !i->dirty.link.tqe_prev);
		vs_assert(i->name == NAME_LINKED && !i->lock_cache);
		hash_remove(&t->stripe[s].by_id, &i->link);
		LIST_REMOVE(i, sibling);
		atomic_fetch_sub_explicit(&t->count, 1, memory_order_relaxed);
	}
	mutex_unlock(&t->stripe[s].lock);
	free(i);
}

bool inode_is_open(struct inode_table *t, uint64_t id, bool for_writing)
{
	struct inode *i = inode_find(t, id);
	const bool is_open = i && (for_writing ? i->writers : i->opens);

	inode_put(t, i);
	return is_open;
}

enum background_thread inode_thread_kind(const struct inode_table *t, pthread_t thread)
{
	enum background_thread kind = 0;

	while (kind < THREAD_KINDS && !pthread_equal(thread, t->background[kind]))
		kind++;
	return kind;
}

void inode_lock(struct inode_table *t, struct inode *i)
{
	uint32_t s = stripe_of(i->id);

	mutex_lock(&t->stripe[s].lock);
	vs_assert(i->refs > 0);
	while (i->locker) {
		const bool held_up = inode_thread_kind(t, i->locker) != THREAD_KINDS &&
				     inode_thread_kind(t, pthread_self()) == THREAD_KINDS;

		t->held_up += held_up;
		cond_wait(&t->stripe[s].unlocked, &t->stripe[s].lock);
		t->held_up -= held_up;
	}
	i->locker = pthread_self();
	mutex_unlock(&t->stripe[s].lock);
}

bool inode_trylock(struct inode_table *t, struct inode *i, uint32_t ms)
{
	const uint32_t s = stripe_of(i->id);
	bool was_free;

	mutex_lock(&t->stripe[s].lock);
	/* The stripe's other inodes wake it too, so a wake-up counts as a millisecond. */
	for (; i->locker && ms; ms--)
		(void)cond_wait_ms(&t->stripe[s].unlocked, &t->stripe[s].lock, 1);
	was_free = !i->locker;
	if (was_free)
		i->locker = pthread_self();
	mutex_unlock(&t->stripe[s].lock);
	return was_free;
}

void inode_unlock(struct inode_table *t, struct inode *i)
{
	uint32_t s = stripe_of(i->id);

	data_check(i);
	adopt_note(i);
	mutex_lock(&t->stripe[s].lock);
	vs_assert(i->locker);
	i->locker = 0;
	cond_broadcast(&t->stripe[s].unlocked);
	mutex_unlock(&t->stripe[s].lock);
}

enum vs_err inode_take(struct inode_table *t, uint64_t id, struct inode **out)
{
	enum vs_err err = inode_get(t, id, out);

	if (!err)
		inode_lock(t, *out);
	return err;
}

void inode_give(struct inode_table *t, struct inode *i)
{
	if (i)
		inode_unlock(t, i);
	inode_put(t, i);
}

enum vs_err inode_take2(struct inode_table *t, uint64_t a, uint64_t b, struct inode **ia,
			struct inode **ib)
{
	enum vs_err err;

	vs_assert(a != b || !a);
	if (a > b)
		return inode_take2(t, b, a, ib, ia);
	*ia = *ib = NULL;
	err = a ? inode_take(t, a, ia) : VS_OK;
	if (!err && b && (err = inode_take(t, b, ib))) {
		inode_give(t, *ia);
		*ia = NULL;
	}
	return err;
}

static void unlink_dirty(struct inode_table *t, struct dirty_link *l)
{
	TAILQ_REMOVE(&t->dirty, l, link);
	l->link.tqe_prev = NULL;
}

void inode_hold(struct inode_table *t, struct inode *i)
{
	uint32_t s = stripe_of(i->id);

	mutex_lock(&t->stripe[s].lock);
	vs_assert(i->refs > 0);
	i->refs++;
	mutex_unlock(&t->stripe[s].lock);
}

void inode_dirty(struct inode_table *t, struct inode *i)
{
	mutex_lock(&t->dirty_lock);
	if (!i->dirty.link.tqe_prev) {
		inode_hold(t, i);
		i->dirty.inode = i;
		i->dirty.seq = ++t->dirty_seq;
		TAILQ_INSERT_TAIL(&t->dirty, &i->dirty, link);
		atomic_fetch_add_explicit(&t->dirty_count, 1, memory_order_relaxed);
	}
	mutex_unlock(&t->dirty_lock);
}

bool inode_clean(struct inode_table *t, struct inode *i)
{
	bool was;

	mutex_lock(&t->dirty_lock);
	was = i->dirty.link.tqe_prev;
	if (was) {
		unlink_dirty(t, &i->dirty);
		atomic_fetch_sub_explicit(&t->dirty_count, 1, memory_order_relaxed);
	}
	mutex_unlock(&t->dirty_lock);
	return was;
}

struct inode *inode_next_dirty(struct inode_table *t, struct inode_walk *w)
{
	struct dirty_link *l = &w->at;
	struct inode *i = NULL;

	mutex_lock(&t->dirty_lock);
	if (!l->link.tqe_prev) {
		w->end = t->dirty_seq;
		TAILQ_INSERT_HEAD(&t->dirty, l, link);
	}
	do
		l = TAILQ_NEXT(l, link);
	while (l && !l->inode);
	unlink_dirty(t, &w->at);
	if (l && l->seq <= w->end) {
		TAILQ_INSERT_AFTER(&t->dirty, l, &w->at, link);
		i = l->inode;
		inode_hold(t, i);
	}
	mutex_unlock(&t->dirty_lock);
	return i;
}

struct inode *inode_next(struct inode_table *t, struct inode *last)
{
	const uint32_t first = last ? stripe_of(last->id) : 0;
	struct inode *i = NULL;

	for (uint32_t s = first; !i && s < INODE_STRIPES; s++) {
		mutex_lock(&t->stripe[s].lock);
		i = last && s == first ? LIST_NEXT(last, sibling) : LIST_FIRST(&t->stripe[s].all);
		if (i)
			i->refs++;
		mutex_unlock(&t->stripe[s].lock);
	}
	inode_put(t, last);
	return i;
}
