/*
 * node_scrub: the requests for a scrub of all nodes, and this node's last result.  The node's
 * owner does the scrub itself (node.h), and the result travels in the node's reports.
 *
 * Thread rule: the node's mutex.
 */
#ifndef VS_CONSENSUS_NODE_SCRUB_H
#define VS_CONSENSUS_NODE_SCRUB_H

#include "consensus/node/node_reports.h"

/* NULL: no memory.  Release it with free. */
struct node_scrubs *node_scrub_new(void);

/* Handle NODE_SCRUB. */
void node_scrub_on_request(struct node *n, uint64_t scrub) REQUIRES(n->mutex);
struct node_scrub_result node_scrub_last(const struct node *n) REQUIRES(n->mutex);

#endif
