/*
 * node_work: runs one batch of the writer or of the state machine, and reports it to the core.
 *
 * Each has a thread of its own, but a thread that brings a proposal or a message does short work
 * itself, because waking another thread costs more than the work.
 *
 * Thread rule: the node's mutex, which every function here releases for a while.
 */
#ifndef VS_CONSENSUS_NODE_WORK_H
#define VS_CONSENSUS_NODE_WORK_H

#include "consensus/node/node_int.h"

/* False: nothing was due.  Otherwise the caller settles. */
bool node_work_write(struct node *n) REQUIRES(n->mutex);
bool node_work_apply(struct node *n) REQUIRES(n->mutex);
/*
 * Apply one batch and settle, for a caller that has other things to do.  False: nothing was due,
 * or the state machine is stuck, which is left to its thread.
 */
bool node_work_help_apply(struct node *n) REQUIRES(n->mutex);

/* End the node without a failure, to replace its store.  Returns when no batch is in progress. */
void node_work_retire(struct node *n) REQUIRES(n->mutex);

#endif
