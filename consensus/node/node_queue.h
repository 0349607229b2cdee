/*
 * node_queue: the leader's queue of proposals, its own and those that followers forwarded, which
 * wait to be handed to the core in batches.
 *
 * Thread rule: the node's mutex.
 */
#ifndef VS_CONSENSUS_NODE_QUEUE_H
#define VS_CONSENSUS_NODE_QUEUE_H

#include "consensus/node/node_log.h"

/* NULL: no memory. */
struct node_queue *node_queue_new(void);
void node_queue_free(struct node_queue *q);

/* Takes a reference.  A payload can be in the queue only once. */
void node_queue_push(struct node *n, struct payload *p) REQUIRES(n->mutex);
bool node_queue_is_empty(const struct node *n) REQUIRES(n->mutex);
uint64_t node_queue_bytes(const struct node *n) REQUIRES(n->mutex);

/*
 * Make *ev a RAFT_PROPOSE of the first proposals, and return their payloads.  They stay queued.
 * Both results are valid until the next call for this queue, which must not be empty.
 */
struct node_entries node_queue_batch(struct node *n, struct raft_event *ev) REQUIRES(n->mutex);
void node_queue_pop(struct node *n, uint32_t count) REQUIRES(n->mutex);
void node_queue_clear(struct node *n) REQUIRES(n->mutex);

#endif
