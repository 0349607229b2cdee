/*
 * bench_cluster: three real nodes on loopback, each with its own fsyncs on this
 * disk, beside the disk and
 * the loopback alone.
 *
 * Groups take turns as in bench_mount.h: a group starts a fresh cluster of one
 * kind, does its work and takes it down.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TESTS_BENCH_CLUSTER_H
#define VS_TESTS_BENCH_CLUSTER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct bench_cluster_settings {
	const char *dir;      /* everything is made below */
	const char *programs; /* where veristore lies; NULL: beside this program */
	const char *options;  /* -o for each daemon, "" for none */
	const char *only;     /* groups, separated by commas; "" = all */
	const char *variants; /* of "plain,veristore"; "" = all */
	unsigned rounds;
	uint64_t put_count;   /* of one client; more clients do up to 16 times as many */
	uint64_t large_count; /* puts of 1 MiB, all clients together */
	uint64_t small_count; /* 4 KiB files of one process; eight do twice as many */
	uint64_t big_bytes;   /* the sequential file */
	unsigned kills;       /* of a leader, in each round */
	bool markdown, quiet;
};

/* Measure and print; false when nothing could be measured. */
bool bench_cluster(const struct bench_cluster_settings *s);

/* The name of group i, with its description in *what; NULL after the last one. */
const char *bench_cluster_group(size_t i, const char **what);

#endif
