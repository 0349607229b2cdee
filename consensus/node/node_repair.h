/*
 * node_repair: repairs file data from peers.  A read that finds a damaged chunk asks one peer after
 * another for it (node_fetch).
 *
 * The transfer thread serves such requests, since they read the disk.  It reads only this node's
 * own data and never asks a peer in turn, or two nodes would wait for each other.
 *
 * Thread rule: the node's mutex; node_repair_serve releases it for the read.
 */
#ifndef VS_CONSENSUS_NODE_REPAIR_H
#define VS_CONSENSUS_NODE_REPAIR_H

#include "consensus/node/node_int.h"

#define NODE_REPAIR_REQUESTS 16u /* that peers may wait for at once */

/* NULL: no memory.  Release it with free. */
struct node_repair *node_repair_new(void);

/* Handle NODE_FETCH: queue it, or drop it if the queue is full. */
void node_repair_on_fetch(struct node *n, uint32_t from, uint64_t token, struct bytes body)
	REQUIRES(n->mutex);
/* Answer one queued request.  False: there is none. */
bool node_repair_serve(struct node *n) REQUIRES(n->mutex);

#endif
