/*
 * bench_standby: what a standby costs the writers of a cluster, and how far it lags.
 *
 * Three members share one host of a bench_network, and the standby has another.  It shares the
 * processors and the disk with them.  The column of a standby without delay shows that cost, so the
 * ratio to it shows the cost of the link alone.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TESTS_BENCH_STANDBY_H
#define VS_TESTS_BENCH_STANDBY_H

#include "tests/bench/bench_cluster.h"

/* Measure and print; false when something could not be measured. */
bool bench_standby(const struct bench_cluster_settings *s);

#endif
