/*
 * node_reads: the rounds in which read barriers ask the core for a read index.  One round is open
 * at a time; the barriers that arrive meanwhile share the next.
 *
 * Thread rule: the node's mutex.
 */
#ifndef VS_CONSENSUS_NODE_READS_H
#define VS_CONSENSUS_NODE_READS_H

#include "consensus/node/node_int.h"

/* NULL: no memory.  Release it with free. */
struct node_reads *node_reads_new(void);

/* Request a round that begins after this call, and return its number. */
uint64_t node_reads_request(struct node *n) REQUIRES(n->mutex);
/* Whether that round or a later one has succeeded.  cond.progress is signalled when one does. */
bool node_reads_is_done(const struct node *n, uint64_t round) REQUIRES(n->mutex);
/* The read index of the last successful round. */
uint64_t node_reads_index(const struct node *n) REQUIRES(n->mutex);
/* The requests so far. */
uint64_t node_reads_requested(const struct node *n) REQUIRES(n->mutex);

/* True: a round is open now; step the core with *ev, and cancel the round if the core is busy. */
bool node_reads_begin_round(struct node *n, struct raft_event *ev) REQUIRES(n->mutex);
void node_reads_cancel_round(struct node *n) REQUIRES(n->mutex);
void node_reads_end_round(struct node *n, const struct raft_read_answer *a) REQUIRES(n->mutex);
/* After a refused round no other begins until this is called, at a tick or for a new leader. */
void node_reads_retry(struct node *n) REQUIRES(n->mutex);

#endif
