/*
 * node_retention: how far back the log is kept for other nodes, and which checkpoint the core may
 * offer to a node that is further behind.
 *
 * The leader decides which entries its peers still need, and reports that to all nodes, so that
 * the next leader has them too.
 *
 * Thread rule: the node's mutex, unless a function says otherwise.
 */
#ifndef VS_CONSENSUS_NODE_RETENTION_H
#define VS_CONSENSUS_NODE_RETENTION_H

#include "consensus/node/node_int.h"

/* What node_retention_trim found in the store. */
struct node_log_extent {
	uint64_t checkpoint; /* the index of the last checkpoint */
	uint64_t base;       /* the core may forget the entries up to here */
};

/* The core was restored from the checkpoint at that index.  NULL: no memory.  Release with free. */
struct node_retention *node_retention_new(uint64_t checkpoint);

/* The entries after this index are needed by peers, as the leader last decided. */
uint64_t node_retention_floor(const struct node *n) REQUIRES(n->mutex);
void node_retention_set_floor(struct node *n, uint64_t index) REQUIRES(n->mutex);
/* The entries after the result are to be kept, if the log has that size. */
uint64_t node_retention_decide(struct node *n, uint64_t log_bytes) REQUIRES(n->mutex);

/* Tell the store which entries to keep.  May take a checkpoint, for a hole or an overfull peer. */
struct node_log_extent node_retention_trim(struct node *n) EXCLUDES(n->mutex);
/* Then tell the core. */
void node_retention_compact(struct node *n, struct node_log_extent extent) REQUIRES(n->mutex);

#endif
