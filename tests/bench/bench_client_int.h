/*
 * bench_client_int: shared by the workloads (bench_client.c) and the code that runs
 * them in child processes (bench_runner.c).
 */
#ifndef VS_TESTS_BENCH_CLIENT_INT_H
#define VS_TESTS_BENCH_CLIENT_INT_H

#include "tests/bench/bench_client.h"

#define RUN_MS 900000u

/* What a child tells its parent, in shared memory. */
struct slot {
	uint64_t start_ns, end_ns, cpu_ns, write_bytes;
	struct client_latency latency;
	char why[CLIENT_WHY_MAX];
};

/* The body of child process number `who`.  It writes to `ready`, then waits for `gate`. */
_Noreturn void client_main(const struct client_job *j, struct slot *slot, unsigned who, int ready,
			   int gate);

#endif
