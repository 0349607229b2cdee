#include "engine/base/hist.h"

#include "engine/base/assert.h"

#define SUB 8u /* buckets for each power of two */

unsigned hist_bucket_of(uint64_t value)
{
	unsigned e;

	if (value < SUB)
		return (unsigned)value;
	e = 63u - (unsigned)__builtin_clzll(value);
	return (e - 2) * SUB + (unsigned)(value >> (e - 3) & (SUB - 1));
}

/* The middle of a bucket. */
static uint64_t value_of(unsigned b)
{
	unsigned shift = b / SUB - 1;

	if (b < SUB)
		return b;
	return ((uint64_t)(SUB + b % SUB) << shift) + ((uint64_t)1 << shift) / 2;
}

void hist_add(struct hist *h, uint64_t value)
{
	unsigned b = hist_bucket_of(value);
	uint64_t max = atomic_load_explicit(&h->max, memory_order_relaxed);

	vs_assert(b < HIST_BUCKETS);
	atomic_fetch_add_explicit(&h->bucket[b], 1, memory_order_relaxed);
	atomic_fetch_add_explicit(&h->count, 1, memory_order_relaxed);
	atomic_fetch_add_explicit(&h->sum, value, memory_order_relaxed);
	while (value > max && !atomic_compare_exchange_weak(&h->max, &max, value))
		;
}

uint64_t hist_quantile(const struct hist *h, unsigned permille)
{
	uint64_t count = 0, seen = 0, max = atomic_load_explicit(&h->max, memory_order_relaxed);
	uint64_t want;

	vs_assert(permille <= 1000);
	if (permille == 1000)
		return max;
	for (unsigned b = 0; b < HIST_BUCKETS; b++)
		count += atomic_load_explicit(&h->bucket[b], memory_order_relaxed);
	want = count / 1000 * permille + count % 1000 * permille / 1000;
	for (unsigned b = 0; b < HIST_BUCKETS && count; b++) {
		seen += atomic_load_explicit(&h->bucket[b], memory_order_relaxed);
		if (seen > want || seen == count)
			return value_of(b) < max ? value_of(b) : max;
	}
	return 0;
}
