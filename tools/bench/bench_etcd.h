/*
 * bench_etcd: a cluster of three etcd members that does the same puts as
 * nodes_puts and the same failover.
 *
 * Its clients are Debian's: h2load (package nghttp2-client) calls the method Put
 * over a connection for each client, to the leader; etcdctl (package etcd-client)
 * does the rest.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_BENCH_ETCD_H
#define VS_TOOLS_BENCH_ETCD_H

#include "tools/bench/bench_nodes.h"

struct etcd {
	char home[PROC_PATH_MAX]; /* data directories and what the programs say */
	char ip[16];
	pid_t member[NODES]; /* 0: none */
	unsigned leader;
	char why[TARGET_WHY_MAX];
};

/* Whether the three programs are in PATH and run here. */
bool etcd_installed(void);

/* False: e->why; etcd_down is due all the same. */
bool etcd_up(struct etcd *e, const char *work);
/* All puts are of one key. */
bool etcd_puts(struct etcd *e, const struct puts *p, struct puts_result *out);
bool etcd_failover(struct etcd *e, double *ms);
void etcd_down(struct etcd *e);

#endif
