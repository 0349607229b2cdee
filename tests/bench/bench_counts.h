/*
 * bench_counts: what the kernel counts for a set of daemons.  Unlike times, these figures hardly
 * depend on the machine and its load.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TESTS_BENCH_COUNTS_H
#define VS_TESTS_BENCH_COUNTS_H

#include <stddef.h>
#include <sys/types.h>

enum count_kind {
	COUNT_SWITCHES, /* voluntary task switches, without those of threads that have ended */
	COUNT_SYSCALLS, /* needs root and /sys/kernel/tracing */
	COUNT_SEGMENTS, /* TCP segments with data; a small message is one */
	COUNT_COPIED,   /* KiB to and from the kernel: files, FUSE and sockets */
	COUNT_CPU,      /* microseconds */
	COUNT_KINDS,
};

struct counts;

/* Begin to count for these children of this process.  NULL: out of memory. */
struct counts *counts_begin(const pid_t *daemons, size_t count);
/* The sums since then; negative if one is not available.  Frees c. */
void counts_end(struct counts *c, double out[COUNT_KINDS]);

#endif
