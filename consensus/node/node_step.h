/*
 * node_step: owns the Raft core, steps it and distributes its update (raft_event.h) to the parts:
 * messages leave at once, and writes and committed entries become due.
 *
 * One step can make further steps necessary.  Settling takes them, so a thread settles after its
 * steps and before it waits.
 *
 * Thread rule: the node's mutex, which no function here releases.
 */
#ifndef VS_CONSENSUS_NODE_STEP_H
#define VS_CONSENSUS_NODE_STEP_H

#include "consensus/node/node_log.h"

/* seed, which is not 0, starts the core's random bits.  NULL: no memory.  Release it with free. */
struct node_stepper *node_step_new(uint64_t seed);

/*
 * Create the core in n->raft, also after most errors, and restore it from the store's checkpoint
 * and log.  nonce: see raft_boot.  VS_ERR_NOMEM, _CONFIG, _CORRUPT_*.
 */
enum vs_err VS_MUST_USE node_step_restore(struct node *n, const struct replog_boot *b,
					  uint64_t nonce) REQUIRES(n->mutex);
/* Start the restored core, and settle.  The errors of raft_start. */
enum vs_err VS_MUST_USE node_step_start(struct node *n) REQUIRES(n->mutex);

/*
 * Step the core with ev, whose time and random bits are set here.  entries is NULL unless ev brings
 * some.  RAFT_REFUSED if the node has failed.
 */
enum raft_verdict node_step(struct node *n, struct raft_event *ev,
			    const struct node_entries *entries) REQUIRES(n->mutex);
/* The update of the last step.  The caller handles `store` and `install`. */
const struct raft_update *node_step_update(const struct node *n) REQUIRES(n->mutex);

/*
 * Update the peers, turn to a new leader, report damage, propose what is queued and begin a read
 * round, as far as each is due.  Then call node_wake_workers.
 */
void node_settle(struct node *n) REQUIRES(n->mutex);
/* The same for a caller that does the work itself, and wakes the workers afterwards. */
void node_settle_quietly(struct node *n) REQUIRES(n->mutex);
/* Wake the writer thread and the apply thread if they have work. */
void node_wake_workers(struct node *n) REQUIRES(n->mutex);
/* The same, so that they do not wake only to wait for the mutex. */
void node_unlock_and_wake_workers(struct node *n) TSA(release_capability(n->mutex));

#endif
