/*
 * node_repair: repairs file data and log entries from peers.  A read that finds a damaged chunk
 * asks one peer after another for it (node_fetch), and then for each of its blocks.
 * Index and term identify an entry, so any peer
 * can supply that too, and nodes whose logs are all damaged repair each other without a leader.
 * An entry that no peer has intact is merged from the damaged copies.
 *
 * The transfer thread serves such requests, since they read the disk.  It reads only this node's
 * own data and never asks a peer in turn, or two nodes would wait for each other.
 *
 * Thread rule: the node's mutex; it is released for the I/O and while a peer is asked.
 */
#ifndef VS_CONSENSUS_NODE_REPAIR_H
#define VS_CONSENSUS_NODE_REPAIR_H

#include "consensus/node/node_int.h"

#define NODE_REPAIR_REQUESTS 16u /* that peers may wait for at once */

/* NULL: no memory.  Release it with free. */
struct node_repair *node_repair_new(void);

/* Handle a NODE_FETCH of any kind: queue it, or drop it if the queue is full. */
void node_repair_on_fetch(struct node *n, uint32_t from, uint16_t kind, uint64_t token,
			  struct bytes body) REQUIRES(n->mutex);
/* Answer one queued request.  False: there is none. */
bool node_repair_serve(struct node *n) REQUIRES(n->mutex);
/*
 * Make the first entry of the core's hole readable.  True: step the core with *ev, and call again.
 * Not for the transfer thread.
 */
bool node_repair_entry(struct node *n, struct raft_event *ev) REQUIRES(n->mutex);

#endif
