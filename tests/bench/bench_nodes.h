/*
 * bench_nodes: three members of one cluster on loopback,
 * as a benchmark drives them.
 *
 * Each cluster has an address of 127.0.0.0/8 of its own, so that no port is
 * anybody else's.  What it writes lies below the work directory and is removed by
 * whoever made that; nodes_down ends every process and unmounts, in whatever
 * state they are.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TESTS_BENCH_NODES_H
#define VS_TESTS_BENCH_NODES_H

#include "tests/bench/bench_network.h"
#include "tests/bench/bench_target.h"

#define NODES 3u
#define NODES_PORT 7100u /* of the first */
#define OPTIONS_MAX 2048u

struct nodes {
	struct target node[NODES];
	char options[NODES][OPTIONS_MAX];
	struct target client; /* after nodes_add_client */
	char client_source[64], client_options[OPTIONS_MAX];
	char ip[16];
	unsigned leader; /* its place in node, as of the last nodes_find_leader */
	const char *program;
	char why[TARGET_WHY_MAX]; /* one sentence after a failure */
};

struct puts {
	uint32_t value_bytes;
	unsigned clients; /* each waits for its put */
	uint64_t count;   /* of all together */
};

struct puts_result {
	double per_second, p50_ms, p99_ms;
	double cpu_s; /* of the three daemons, and of clients outside them */
};

/* An address for a cluster. */
void nodes_address(char ip[16]);

/* options: more of them for each daemon, "" for none.  False: n->why. */
bool nodes_up(struct nodes *n, const char *work, const char *program, const char *options);
/*
 * The same with one node on each host of net; NULL: on loopback.  for_client: they have no mounts,
 * and use TLS on net.
 */
bool nodes_up_on(struct nodes *n, const struct network *net, bool for_client, const char *work,
		 const char *program, const char *options);
/* Mount a network client whose address names node[0].  net and work are those of the nodes. */
bool nodes_add_client(struct nodes *n, const struct network *net, const char *work,
		      const char *options);
/* The requests that it has sent, and the entries that the leader has applied. */
uint64_t nodes_client_requests(struct nodes *n);
uint64_t nodes_log_entries(struct nodes *n);
/* A field of the leader's status; 0 if it has none. */
uint64_t nodes_leader_number(struct nodes *n, const char *name);
bool nodes_find_leader(struct nodes *n);
/* Wait until every node has caught up, then transfer leadership to node[i]. */
bool nodes_set_leader(struct nodes *n, unsigned i);
/* Durable puts by clients inside the leader's daemon, as its mount does them. */
bool nodes_puts(struct nodes *n, const struct puts *p, struct puts_result *out);
/*
 * Kill the leader with -9; *ms is the time until a put through another node is
 * accepted.  Then start it again and wait until it has caught up.
 */
bool nodes_failover(struct nodes *n, double *ms);
/*
 * Stop the leader with SIGSTOP while it holds a read lease; *ms is the time until a mkdir on
 * another node returns.  Then let it go on and wait until it has caught up.
 */
bool nodes_pause_leader(struct nodes *n, double *ms);
uint64_t nodes_cpu_ns(const struct nodes *n);
void nodes_down(struct nodes *n);

#endif
