/*
 * node_compare: finds a node whose state has diverged (F75).
 *
 * Now and then the leader appends a mark with the hash that its state had at the previous mark.  A
 * node whose own hash differs stops serving (node_suspend).  All nodes report their hash, and a
 * majority that agrees is right, whichever node leads.  A node that differs from it is
 * outvoted, and asks to be rebuilt (node_rebuild_need).
 *
 * Thread rule: the node's mutex.
 */
#ifndef VS_CONSENSUS_NODE_COMPARE_H
#define VS_CONSENSUS_NODE_COMPARE_H

#include "consensus/node/node_int.h"

/* NULL: no memory.  Release it with free. */
struct node_compare *node_compare_new(void);

/* Propose a mark if this node leads and one is due. */
void node_compare_mark(struct node *n) REQUIRES(n->mutex);
/* After a new report: serve again, or stop serving, if a majority agrees. */
void node_compare_reports(struct node *n) REQUIRES(n->mutex);
bool node_compare_is_outvoted(const struct node *n) REQUIRES(n->mutex);

#endif
