#include "engine/base/tally.h"

#include "engine/base/array.h"
#include "engine/base/checksum.h"

#include <stdlib.h>

#define WINDOW_DEFAULT (1u << 19)
#define BUCKET_BITS 14u
#define BUCKETS (1u << BUCKET_BITS)

static int by_key(const void *a, const void *b)
{
	const struct tally_item *x = a, *y = b;

	if (x->id != y->id)
		return x->id > y->id ? 1 : -1;
	return (x->sub > y->sub) - (x->sub < y->sub);
}

static void merge_equal_keys(struct tally *t)
{
	struct tally_item *sum = t->items;

	if (!t->count)
		return;
	qsort(t->items, t->count, sizeof *t->items, by_key);
	for (uint32_t i = 1; i < t->count; i++) {
		const struct tally_item *it = &t->items[i];

		if (by_key(sum, it) != 0) {
			*++sum = *it;
			continue;
		}
		sum->count += it->count;
		sum->low = it->low < sum->low ? it->low : sum->low;
		sum->high = it->high > sum->high ? it->high : sum->high;
	}
	t->count = (uint32_t)(sum - t->items) + 1;
}

/* Grow the array; at its limit, leave the highest keys to a later window. */
static enum vs_err make_room(struct tally *t)
{
	uint32_t window = t->window ? t->window : WINDOW_DEFAULT;
	uint32_t cap = 2 * t->cap + 64 < window ? 2 * t->cap + 64 : window;

	if (t->cap == window) {
		merge_equal_keys(t);
		if (t->count > window / 4 * 3) {
			t->count = window / 4 * 3;
			t->until = t->items[t->count];
			t->bounded = true;
		}
		return VS_OK;
	}
	if (!array_resize((void *)&t->items, cap, sizeof *t->items))
		return VS_ERR_NOMEM;
	t->cap = cap;
	return VS_OK;
}

enum vs_err tally_add(struct tally *t, struct tally_item item)
{
	enum vs_err err;

	if (t->buckets) {
		const uint64_t key[2] = {item.id, item.sub};
		uint64_t hash = checksum_xxh3(key, sizeof key) | 1;
		uint64_t *bucket = &t->buckets[hash >> (64 - BUCKET_BITS)];

		if (t->hashing)
			*bucket += hash * (uint64_t)item.count;
		if (t->hashing || !*bucket)
			return VS_OK;
	}
	err = t->count == t->cap ? make_room(t) : VS_OK;
	if (!err && by_key(&item, &t->from) >= 0 && (!t->bounded || by_key(&item, &t->until) < 0))
		t->items[t->count++] = item;
	return err;
}

/* VS_ERR_END: every sum is zero. */
static enum vs_err fill_buckets(struct tally *t)
{
	enum vs_err err;

	t->buckets = calloc(BUCKETS, sizeof *t->buckets);
	if (!t->buckets)
		return VS_ERR_NOMEM;
	t->hashing = true;
	err = t->source(t->arg, t);
	t->hashing = false;
	for (uint32_t i = 0; i < BUCKETS; i++)
		if (err || t->buckets[i])
			return err;
	return VS_ERR_END;
}

static enum vs_err next_window(struct tally *t)
{
	enum vs_err err = VS_OK;

	if (t->started && !t->bounded)
		return VS_ERR_END;
	if (!t->started && t->nonzero)
		err = fill_buckets(t);
	t->started = true;
	t->bounded = false;
	t->from = t->until;
	t->count = t->next = 0;
	if (!err)
		err = t->source(t->arg, t);
	merge_equal_keys(t);
	return err;
}

enum vs_err tally_next(struct tally *t, struct tally_item *out)
{
	enum vs_err err = VS_OK;

	for (; !err; err = next_window(t)) {
		while (t->next < t->count) {
			*out = t->items[t->next++];
			if (out->count || !t->nonzero)
				return VS_OK;
		}
	}
	return err;
}

enum vs_err tally_each(struct tally *t,
		       enum vs_err (*each)(void *arg, const struct tally_item *sum), void *arg)
{
	struct tally_item sum;
	enum vs_err err = VS_OK;

	while (!err && !(err = tally_next(t, &sum)))
		err = each(arg, &sum);
	tally_reset(t);
	return err == VS_ERR_END ? VS_OK : err;
}

void tally_reset(struct tally *t)
{
	free(t->items);
	free(t->buckets);
	*t = (struct tally){.source = t->source,
			    .arg = t->arg,
			    .nonzero = t->nonzero,
			    .window = t->window};
}
