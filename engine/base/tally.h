/*
 * tally: sums by key over any number of items, in bounded memory.
 *
 * The source is a function that passes the same items to tally_add each time it is called.  The
 * tally calls it once for each window of keys that fits in memory and returns the sums in key
 * order.
 *
 * A consistency check expects every sum to be zero and sets `nonzero`.  The first pass then only
 * adds count * hash(key) into a fixed array of buckets.  If all buckets are zero, that one pass
 * was enough; otherwise later passes count just the keys of the other buckets.
 *
 * Thread rule: one thread per tally.
 */
#ifndef VS_BASE_TALLY_H
#define VS_BASE_TALLY_H

#include "engine/base/err.h"

#include <stdint.h>

struct tally_item {
	uint64_t id; /* the key is (id, sub) */
	uint32_t sub;
	uint16_t low, high; /* of a sum: the minimum and the maximum over its items */
	int64_t count;
};

/* Set the first group of fields and zero the rest. */
struct tally {
	enum vs_err (*source)(void *arg, struct tally *t);
	void *arg;
	bool nonzero;    /* return only sums that are not zero */
	uint32_t window; /* items in memory, at least 4; 0: 12 MiB of them */

	struct tally_item *items;
	uint32_t count, cap, next;
	struct tally_item from, until; /* the keys of the current window */
	bool started, bounded, hashing;
	uint64_t *buckets;
};

/* For the source.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE tally_add(struct tally *t, struct tally_item item);
/* The next sum.  VS_ERR_END, VS_ERR_NOMEM and the errors of the source. */
enum vs_err VS_MUST_USE tally_next(struct tally *t, struct tally_item *out);
/* Call each for all remaining sums until it fails, then reset the tally. */
enum vs_err VS_MUST_USE tally_each(struct tally *t,
				   enum vs_err (*each)(void *arg, const struct tally_item *sum),
				   void *arg);
/* Free the memory.  The next tally_next starts again at the first key. */
void tally_reset(struct tally *t);

#endif
