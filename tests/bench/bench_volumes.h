/*
 * bench_volumes: what volumes cost: work inside one, work beside many, and a clone.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TESTS_BENCH_VOLUMES_H
#define VS_TESTS_BENCH_VOLUMES_H

#include "tests/bench/bench_mount.h"

/* Measure and print; false if a step failed.  The sizes follow small_count. */
bool bench_volumes(const struct bench_settings *s);
/* As bench_mount_group. */
const char *bench_volumes_group(size_t i, const char **what);

#endif
