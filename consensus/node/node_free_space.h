/*
 * node_free_space: the free space of the cluster, as one node knows it.  node_space.h has the
 * rules.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_CONSENSUS_NODE_FREE_SPACE_H
#define VS_CONSENSUS_NODE_FREE_SPACE_H

#include "consensus/node/node.h"

#define NODE_CHUNK_COST (UINT64_C(5) << 20) /* with less, the largest chunk does not fit */

/* With less, a mount may refuse a chunk, because it keeps two segments back for reservations. */
static inline uint64_t node_low_bytes(uint32_t segment_bytes)
{
	return NODE_CHUNK_COST + 2 * (uint64_t)segment_bytes;
}

/*
 * Measure this node's free space; call ten times a second.  node_free_space returns the bytes that
 * fit the disks of all nodes that keep up.  A proposal that needs more fails before it is sent, so
 * that every node has space left for those that free some (F56).
 */
void node_update_free_space(struct node *n);
uint64_t node_free_space(struct node *n);
/* Whether another program has taken the last of this node's free space. */
bool node_disk_has_shrunk(struct node *n);
/* Whether a node whose disk counts reports NODE_FAULT_WITHHELD. */
bool node_awaits_withheld_space(struct node *n);
/* See replica_wait_for_space. */
bool node_wait_for_space(struct node *n);
/* A majority of the voters has no more than this.  Silent ones count as having plenty. */
uint64_t node_majority_space(struct node *n);
/* How much more than that this node has had for at least half a minute, or since its start. */
uint64_t node_surplus_space(struct node *n);

#endif
