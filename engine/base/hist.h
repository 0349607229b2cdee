/*
 * hist: how long things took: a histogram with buckets an eighth of a power of
 * two wide, so that a quantile is at most 1/16 wrong, in constant memory.
 *
 * Thread rule: thread-safe without locks; a reader beside writers sees some of
 * what they add.
 */
#ifndef VS_BASE_HIST_H
#define VS_BASE_HIST_H

#include <stdatomic.h>
#include <stdint.h>

#define HIST_BUCKETS 496u

/* All zero: empty. */
struct hist {
	_Atomic uint64_t bucket[HIST_BUCKETS];
	_Atomic uint64_t count, sum, max;
};

unsigned hist_bucket_of(uint64_t value);
void hist_add(struct hist *h, uint64_t value);

/* The value that permille thousandths of all stay below, about; 0 when empty. */
uint64_t hist_quantile(const struct hist *h, unsigned permille);

#endif
