/*
 * node_health_int: collects this node's own health (node_health.h) from its parts and its owner.
 *
 * Thread rule: the node's mutex.
 */
#ifndef VS_CONSENSUS_NODE_HEALTH_INT_H
#define VS_CONSENSUS_NODE_HEALTH_INT_H

#include "consensus/node/node_int.h"

/* NULL: no memory.  Release it with free. */
struct node_health_state *node_health_new(void);

/* Time a stall, and count the current term for node_elections if it has a leader. */
void node_health_tick(struct node *n) REQUIRES(n->mutex);
bool node_health_disk_is_slow(const struct node *n) REQUIRES(n->mutex);
/* It has lacked resources for seconds, and another voter has them. */
bool node_health_is_worse_off(const struct node *n) REQUIRES(n->mutex);
/* See node_stall_cause. */
const char *node_health_stall_cause(const struct node *n) REQUIRES(n->mutex);
/* Set everything in *h but the damage, which comes from the store. */
void node_health_fill(const struct node *n, struct node_health *h) REQUIRES(n->mutex);
/* Whether the node is mounted read-only, and so keeps its store. */
bool node_health_is_read_only(const struct node *n) REQUIRES(n->mutex);

#endif
