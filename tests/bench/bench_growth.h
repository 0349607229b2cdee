/*
 * bench_growth: time and memory of a store at one size and at ten times that size, and the speed
 * of work on small files without and with named snapshots.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TESTS_BENCH_GROWTH_H
#define VS_TESTS_BENCH_GROWTH_H

#include "tests/bench/bench_mount.h"

/* Measure and print; false if a step failed.  The sizes follow small_count, or `big`. */
bool bench_growth(const struct bench_settings *s);
/* As bench_mount_group. */
const char *bench_growth_group(size_t i, const char **what);

#endif
