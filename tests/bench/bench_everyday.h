/*
 * bench_everyday: everyday workloads on the plain file system, on one node, and on
 * three nodes through the leader's, a follower's and a client's mount, with and without
 * network delay.  Each group of rows starts on fresh stores, and the variants take turns.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TESTS_BENCH_EVERYDAY_H
#define VS_TESTS_BENCH_EVERYDAY_H

#include "tests/bench/bench_mount.h"

#define EVERYDAY_VARIANTS                                                                  \
	"plain,veristore,leader,follower,client,leader-delay,follower-delay,client-delay," \
	"supervised,supervised-fsync,moosefs,cephfs,glusterfs"

struct bench_everyday_settings {
	unsigned rounds;
	uint64_t file_count; /* files in the tree, and operations in each other row */
	uint64_t big_bytes;
	uint32_t round_trip_us;
	const char *driver; /* see target_init_driven; with it, the columns are its systems */
};

/* Measure and print.  False if a measurement failed or no selected variant can run. */
bool bench_everyday(const struct bench_settings *common, const struct bench_everyday_settings *s);

/* The name of group i, with its description in *what; NULL after the last one. */
const char *bench_everyday_group(size_t i, const char **what);

#endif
