/*
 * bench_full: sustained random overwrites in a file that takes 50 % and 80 % of the file system.
 *
 * The store lies on an ext4 image of big_bytes, so this needs root.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TESTS_BENCH_FULL_H
#define VS_TESTS_BENCH_FULL_H

#include "tests/bench/bench_mount.h"

/* Measure and print; false if a step failed. */
bool bench_full(const struct bench_settings *s);
/* As bench_mount_group. */
const char *bench_full_group(size_t i, const char **what);

#endif
