/*
 * node_apply: applies committed entries to the store, completes their proposals and shows them to
 * the observer.  One thread at a time does this, whichever claims it first (node_work.h).
 *
 * Thread rule: the node's mutex; node_apply_batch releases it for each entry.  The observer runs
 * without it, under a mutex of its own.
 */
#ifndef VS_CONSENSUS_NODE_APPLY_H
#define VS_CONSENSUS_NODE_APPLY_H

#include "consensus/node/node_int.h"

enum node_apply_result {
	NODE_APPLY_OK,
	NODE_APPLY_NO_SPACE, /* the tree needs disk space first */
	NODE_APPLY_DAMAGED,  /* the next entry cannot be read, and node_log knows */
	NODE_APPLY_FAILED,   /* the node has failed, or applies nothing any more */
};

/* The store has applied the entries up to that index.  NULL: no memory. */
struct node_apply *node_apply_new(uint64_t applied);
void node_apply_free(struct node_apply *a);

/* The entries up to index are committed. */
void node_apply_set_commit(struct node *n, uint64_t index) REQUIRES(n->mutex);
/* The index of the last applied entry, and of the last that is both committed and written. */
uint64_t node_apply_index(const struct node *n) REQUIRES(n->mutex);
uint64_t node_apply_limit(const struct node *n) REQUIRES(n->mutex);

/* There are entries to apply, and no thread has the claim. */
bool node_apply_is_due(const struct node *n) REQUIRES(n->mutex);
/* A call waits until that entry is applied. */
void node_apply_note_waiter(struct node *n, uint64_t index) REQUIRES(n->mutex);
/* Such a call, or a proposal of this node, may be waiting. */
bool node_apply_is_awaited(const struct node *n) REQUIRES(n->mutex);
bool node_apply_is_claimed(const struct node *n) REQUIRES(n->mutex);
/* The last attempt ended with NODE_APPLY_NO_SPACE or NODE_APPLY_DAMAGED. */
bool node_apply_is_stuck(const struct node *n) REQUIRES(n->mutex);
bool node_apply_lacks_space(const struct node *n) REQUIRES(n->mutex);
/* A damaged page has ended applying; only a rebuild helps. */
bool node_apply_is_halted(const struct node *n) REQUIRES(n->mutex);

void node_apply_claim(struct node *n) REQUIRES(n->mutex);
/* Apply a bounded number of entries.  The caller has the claim, and wakes the proposers. */
enum node_apply_result node_apply_batch(struct node *n) REQUIRES(n->mutex);
void node_apply_release(struct node *n) REQUIRES(n->mutex);

#endif
