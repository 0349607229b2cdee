/*
 * bench_libraft: figures of three servers of the C Raft library (package libraft-dev),
 * from a driver that is not part of VeriStore: the program libraft_bench in PATH.
 *
 *   libraft_bench load DIR PORT CLIENTS SECONDS   puts of 256 bytes; prints three lines
 *                                                 "NAME VALUE UNIT": rate, p50, p99 in ms
 *   libraft_bench failover DIR PORT 1             one such line: ms without a leader
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_BENCH_LIBRAFT_H
#define VS_TOOLS_BENCH_LIBRAFT_H

#include "tools/bench/bench_nodes.h"

bool libraft_installed(void);
/* Each starts a cluster of its own below work.  False: the driver gave no figures. */
bool libraft_puts(const char *work, unsigned clients, struct puts_result *out);
bool libraft_failover(const char *work, double *ms);

#endif
