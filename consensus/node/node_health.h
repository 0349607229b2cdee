/*
 * node_health: the facts that each node reports to all others once a second, so
 * that any node can judge the health of the whole cluster (node_status.c).
 *
 * Thread rule: the functions are thread-safe; the node's mutex guards its monitor.
 */
#ifndef VS_CONSENSUS_NODE_HEALTH_H
#define VS_CONSENSUS_NODE_HEALTH_H

#include <stdbool.h>
#include <stdint.h>

struct node;

/* These values are sent to other nodes. */
enum node_fault {
	NODE_FAULT_DISK_FULL = 1 << 0,
	NODE_FAULT_DISK_HUNG = 1 << 1,
	NODE_FAULT_STALLED = 1 << 2,    /* committed entries are not being applied */
	NODE_FAULT_DIVERGED = 1 << 3,   /* its state hash differs from the leader's */
	NODE_FAULT_RECOVERING = 1 << 4, /* it lacks entries that it once acknowledged */
	NODE_FAULT_NO_LEADER = 1 << 5,
};

/* All zero for a node of a version that does not report it. */
struct node_health {
	uint32_t faults;        /* enum node_fault */
	uint64_t damaged;       /* unrepaired pages, records and chunks */
	uint64_t cert_expiry_s; /* Unix time; 0: no TLS */
};

/* What a node observes about one member; private to node_status.c. */
struct node_watch {
	uint64_t progress_ms; /* when it was last seen up to date or advancing */
	bool disconnected;    /* its connections closed after its last report */
};

/* What a node observes about itself; private to node_status.c. */
struct node_monitor {
	uint64_t cert_expiry_s;
	uint64_t elections, leader_term;
};

/* The earliest expiry in this node's certificate chain, as Unix time. */
void node_set_cert_expiry(struct node *n, uint64_t expiry_s);

/* How many terms with a leader this node has seen since it started. */
uint64_t node_elections(struct node *n);

#endif
