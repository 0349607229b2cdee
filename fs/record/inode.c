
#include "fs/record/inode.h"

#include "fs/record/name.h"

#include <stdlib.h>

enum { BUCKETS_MIN = 16 };

static uint32_t stripe_of(uint64_t id)
{
	return (uint32_t)(id * 0x9e3779b97f4a7c15u >> 32) % INODE_STRIPES;
}

static uint32_t bucket_of(uint64_t id, uint32_t buckets)
{
	return (uint32_t)(id * 0x9e3779b97f4a7c15u >> 38) & (buckets - 1);
}

enum vs_err inode_table_init(struct inode_table *t, inode_fn *check, inode_fn *note_in_ledger)
{
	*t = (struct inode_table){.check = check, .note_in_ledger = note_in_ledger};
	for (uint32_t i = 0; i < INODE_STRIPES; i++) {
		mutex_init(&t->stripe[i].lock);
		cond_init(&t->stripe[i].claim_free);

		t->stripe[i].buckets = BUCKETS_MIN;
		t->stripe[i].bucket = calloc(BUCKETS_MIN, sizeof(struct inode *));
	}
	mutex_init(&t->dirty_lock);
	t->dirty = (struct dirty_link){.prev = &t->dirty, .next = &t->dirty};

	for (uint32_t i = 0; i < INODE_STRIPES; i++) {
		if (!t->stripe[i].bucket) {
			inode_table_fini(t);
			return VS_ERR_NOMEM;
		}
	}
	return VS_OK;
}

void inode_table_fini(struct inode_table *t)
{
	for (uint32_t i = 0; i < INODE_STRIPES; i++) {
		vs_assert(!t->stripe[i].count);
		free(t->stripe[i].bucket);
		cond_fini(&t->stripe[i].claim_free);
		mutex_fini(&t->stripe[i].lock);
	}
	mutex_fini(&t->dirty_lock);
}

/* Twice the buckets when there is memory for them; else chains get longer. */
static void grow(struct inode_table *t, uint32_t s)
{
	uint32_t buckets = t->stripe[s].buckets * 2;
	struct inode **to = calloc(buckets, sizeof(struct inode *));

	if (!to)
		return;
	for (uint32_t b = 0; b < t->stripe[s].buckets; b++) {
		struct inode *i = t->stripe[s].bucket[b];

		while (i) {
			struct inode *next = i->next;
			uint32_t n = bucket_of(i->id, buckets);

			i->next = to[n];
			to[n] = i;
			i = next;
		}
	}
	free(t->stripe[s].bucket);
	t->stripe[s].bucket = to;
	t->stripe[s].buckets = buckets;
}

static struct inode *find(struct inode_table *t, uint32_t s, uint64_t id)
{
	struct inode *i = t->stripe[s].bucket[bucket_of(id, t->stripe[s].buckets)];

	while (i && i->id != id)
		i = i->next;
	return i;
}

enum vs_err inode_get(struct inode_table *t, uint64_t id, struct inode **out)
{
	uint32_t s = stripe_of(id);
	struct inode *i;

	mutex_lock(&t->stripe[s].lock);
	i = find(t, s, id);
	if (!i) {
		i = calloc(1, sizeof *i);
		if (i) {
			struct inode **head;

			if (t->stripe[s].count >= t->stripe[s].buckets)
				grow(t, s);
			head = &t->stripe[s].bucket[bucket_of(id, t->stripe[s].buckets)];
			i->id = id;
			i->next = *head;
			*head = i;
			t->stripe[s].count++;
			atomic_fetch_add_explicit(&t->count, 1, memory_order_relaxed);
		}
	}
	if (i)
		i->refs++;
	mutex_unlock(&t->stripe[s].lock);
	*out = i;
	return i ? VS_OK : VS_ERR_NOMEM;
}

struct inode *inode_find(struct inode_table *t, uint64_t id)
{
	uint32_t s = stripe_of(id);
	struct inode *i;

	mutex_lock(&t->stripe[s].lock);
	i = find(t, s, id);
	if (i)
		i->refs++;
	mutex_unlock(&t->stripe[s].lock);
	return i;
}

void inode_put(struct inode_table *t, struct inode *i)
{
	uint32_t s = stripe_of(i->id);

	mutex_lock(&t->stripe[s].lock);
	vs_assert(i->refs > 0);
	if (--i->refs) {
		i = NULL;
	} else {
		struct inode **p = &t->stripe[s].bucket[bucket_of(i->id, t->stripe[s].buckets)];

		vs_assert(!i->claimed && !i->opens && !inode_draft(i) && !i->dirty.next);
		vs_assert(i->name == NAME_LINKED && !i->lock_cache);
		while (*p != i)
			p = &(*p)->next;
		*p = i->next;
		t->stripe[s].count--;
		atomic_fetch_sub_explicit(&t->count, 1, memory_order_relaxed);
	}
	mutex_unlock(&t->stripe[s].lock);

	free(i);
}

enum background_thread inode_thread_kind(const struct inode_table *t, pthread_t thread)
{
	enum background_thread kind = 0;

	while (kind < THREAD_KINDS && !pthread_equal(thread, t->background[kind]))
		kind++;
	return kind;
}

void inode_wait_for(struct inode_table *t, pthread_t owner, struct cond *done, struct mutex *m)
{
	const bool held_up = inode_thread_kind(t, owner) != THREAD_KINDS &&
			     inode_thread_kind(t, pthread_self()) == THREAD_KINDS;

	t->held_up += held_up;
	cond_wait(done, m);
	t->held_up -= held_up;
}

void inode_claim(struct inode_table *t, struct inode *i)
{
	uint32_t s = stripe_of(i->id);

	mutex_lock(&t->stripe[s].lock);
	vs_assert(i->refs > 0);
	while (i->claimed)
		inode_wait_for(t, i->claimant, &t->stripe[s].claim_free, &t->stripe[s].lock);
	i->claimant = pthread_self();
	i->claimed = true;
	mutex_unlock(&t->stripe[s].lock);
}

static bool claim_within(struct inode_table *t, struct inode *i, uint32_t ms)
{
	const uint32_t s = stripe_of(i->id);
	bool was_free;

	mutex_lock(&t->stripe[s].lock);
	/* The stripe's other inodes wake it too, so a wake-up counts as a millisecond. */
	for (; i->claimed && ms; ms--)
		(void)cond_wait_ms(&t->stripe[s].claim_free, &t->stripe[s].lock, 1);
	was_free = !i->claimed;
	if (was_free)
		i->claimant = pthread_self();
	i->claimed = true;
	mutex_unlock(&t->stripe[s].lock);
	return was_free;
}

bool inode_try_claim(struct inode_table *t, struct inode *i)
{
	return claim_within(t, i, 0);
}

bool inode_claim_soon(struct inode_table *t, struct inode *i)
{
	enum { WAIT_MS = 20 };

	return claim_within(t, i, WAIT_MS);
}

void inode_note_in_ledger(const struct inode_table *t, const struct inode *i)
{
	if (t->note_in_ledger)
		t->note_in_ledger(i);
}

void inode_unclaim(struct inode_table *t, struct inode *i)
{
	uint32_t s = stripe_of(i->id);

	t->check(i);
	inode_note_in_ledger(t, i);
	mutex_lock(&t->stripe[s].lock);
	vs_assert(i->claimed);
	i->claimed = false;
	cond_broadcast(&t->stripe[s].claim_free);
	mutex_unlock(&t->stripe[s].lock);
}

enum vs_err inode_take(struct inode_table *t, uint64_t id, struct inode **out)
{
	enum vs_err err = inode_get(t, id, out);

	if (!err)
		inode_claim(t, *out);
	return err;
}

void inode_give(struct inode_table *t, struct inode *i)
{
	inode_unclaim(t, i);
	inode_put(t, i);
}

enum vs_err inode_take2(struct inode_table *t, uint64_t a, uint64_t b, struct inode **ia,
			struct inode **ib)
{
	bool swap = a > b;
	struct inode *lo = NULL, *hi = NULL;
	enum vs_err err = VS_OK;

	vs_assert(a != b || !a);
	if (swap ? b : a)
		err = inode_take(t, swap ? b : a, &lo);
	if (!err && (swap ? a : b)) {
		err = inode_take(t, swap ? a : b, &hi);
		if (err && lo)
			inode_give(t, lo);
	}
	if (err)
		return err;
	*ia = swap ? hi : lo;
	*ib = swap ? lo : hi;
	return VS_OK;
}

static void link_behind(struct dirty_link *before, struct dirty_link *l)
{
	l->prev = before;
	l->next = before->next;
	l->next->prev = before->next = l;
}

static void unlink_dirty(struct dirty_link *l)
{
	l->prev->next = l->next;
	l->next->prev = l->prev;
	l->prev = l->next = NULL;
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
	if (!i->dirty.next) {
		inode_hold(t, i);
		i->dirty.inode = i;
		i->dirty.seq = ++t->dirty.seq;
		link_behind(t->dirty.prev, &i->dirty);
		atomic_fetch_add_explicit(&t->dirty_count, 1, memory_order_relaxed);
	}
	mutex_unlock(&t->dirty_lock);
}

bool inode_clean(struct inode_table *t, struct inode *i)
{
	bool was;

	mutex_lock(&t->dirty_lock);
	was = i->dirty.next;
	if (was) {
		unlink_dirty(&i->dirty);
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
	if (!l->next) {
		w->end = t->dirty.seq;
		link_behind(&t->dirty, l);
	}
	do
		l = l->next;
	while (l != &t->dirty && !l->inode);
	unlink_dirty(&w->at);
	if (l != &t->dirty && l->seq <= w->end) {
		link_behind(l, &w->at);
		i = l->inode;
		inode_hold(t, i);
	}
	mutex_unlock(&t->dirty_lock);
	return i;
}

uint64_t inode_next(struct inode_table *t, uint32_t stripe, uint64_t id,
		    bool (*is)(const void *arg, const struct inode *i), const void *arg)
{
	uint64_t next = 0;

	mutex_lock(&t->stripe[stripe].lock);
	for (uint32_t b = 0; b < t->stripe[stripe].buckets; b++)
		for (const struct inode *i = t->stripe[stripe].bucket[b]; i; i = i->next)
			if (i->id > id && (!next || i->id < next) && is(arg, i))
				next = i->id;
	mutex_unlock(&t->stripe[stripe].lock);
	return next;
}

struct inode *inode_any_open(struct inode_table *t)
{
	for (uint32_t s = 0; s < INODE_STRIPES; s++) {
		struct inode *i = NULL;

		mutex_lock(&t->stripe[s].lock);
		for (uint32_t b = 0; b < t->stripe[s].buckets && !i; b++)
			for (i = t->stripe[s].bucket[b]; i && !i->handles && i->name != NAME_KEPT;)
				i = i->next;
		if (i)
			i->refs++;
		mutex_unlock(&t->stripe[s].lock);
		if (i)
			return i;
	}
	return NULL;
}

static size_t list_ids(const struct inode_table *t, uint32_t stripe, uint64_t *ids)
{
	size_t count = 0;

	for (uint32_t b = 0; b < t->stripe[stripe].buckets; b++) {
		for (const struct inode *i = t->stripe[stripe].bucket[b]; i; i = i->next) {
			if (ids)
				ids[count] = i->id;
			count++;
		}
	}
	return count;
}

static enum vs_err VS_MUST_USE copy_ids(struct inode_table *t, uint32_t stripe, uint64_t **ids,
					size_t *count)
{
	mutex_lock(&t->stripe[stripe].lock);
	*count = list_ids(t, stripe, NULL);
	*ids = *count ? calloc(*count, sizeof **ids) : NULL;
	if (*ids)
		(void)list_ids(t, stripe, *ids);
	mutex_unlock(&t->stripe[stripe].lock);
	return *count && !*ids ? VS_ERR_NOMEM : VS_OK;
}

enum vs_err inode_for_each(struct inode_table *t, enum vs_err (*visit)(void *arg, struct inode *i),
			   void *arg)
{
	enum vs_err err = VS_OK;

	for (uint32_t stripe = 0; stripe < INODE_STRIPES && !err; stripe++) {
		uint64_t *ids;
		size_t count;

		err = copy_ids(t, stripe, &ids, &count);
		for (size_t n = 0; !err && n < count; n++) {
			struct inode *i = inode_find(t, ids[n]);

			if (i) {
				err = visit(arg, i);
				inode_put(t, i);
			}
		}
		free(ids);
	}
	return err;
}
