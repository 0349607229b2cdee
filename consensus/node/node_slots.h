/*
 * node_slots: this node's proposals in flight, and what makes each take effect once.
 *
 * A proposal slot is a session with at most one proposal in flight.  The proposal carries the
 * session and a sequence number, and is sent again until this node has applied it: after a lost
 * message, a refusal or a change of leader.  The state machine ignores duplicates.
 *
 *   acquire -> submit -> (resend)* -> complete -> release
 *
 * A follower keeps its proposal until then, so the leader's first APPEND to it leaves out the file
 * data.  If the follower has given up, that message counts as lost, and the next one is whole.
 * Less than 256 KiB comes back all the same.  That costs little, and stalls a leader whose link
 * loses large packets, so that it is replaced instead of going on with the proposer alone.
 *
 * Thread rule: the node's mutex, unless a function says otherwise.
 */
#ifndef VS_CONSENSUS_NODE_SLOTS_H
#define VS_CONSENSUS_NODE_SLOTS_H

#include "consensus/node/node_int.h"
#include "consensus/node/window.h"

#define NODE_INFLIGHT_BYTES (64u << 20) /* of one node's proposals */

/* It lives on the stack of the proposer. */
struct node_proposal {
	/* Set by node_slots_acquire. */
	uint32_t slot;
	uint64_t session, sequence, len;
	/* Set by the proposer, who owns the reference, before node_slots_submit. */
	struct payload *payload;
	uint64_t term; /* only this node may append it, as the leader of that term; 0: any leader */
	uint64_t sent_term, sent_ms; /* term 0: it has to be sent */
	/* Set when this node has applied it, or its term is over; cond.outcome[slot] is then
	 * signalled. */
	bool done;
	enum vs_err err;
	struct txn_result result;
};

/* The sessions are derived from random.  NULL: no memory.  Release it with free. */
struct node_slots *node_slots_new(uint64_t random);

/*
 * Initialise *p with a slot for len bytes.  Waits, without the mutex, until one is free and the
 * node serves.  False: until_ms has come, or the node has ended.
 */
bool node_slots_acquire(struct node *n, struct node_proposal *p, uint64_t len, uint64_t until_ms)
	REQUIRES(n->mutex);
/* Send it to the leader, or queue it if this node leads. */
void node_slots_submit(struct node *n, struct node_proposal *p) REQUIRES(n->mutex);
void node_slots_release(struct node *n, const struct node_proposal *p) REQUIRES(n->mutex);

/* Send again the proposals that may have been lost. */
void node_slots_resend(struct node *n) REQUIRES(n->mutex);
/* What was on its way to that peer is lost, so the next tick sends it again. */
void node_slots_on_reconnect(struct node *n, uint32_t peer) REQUIRES(n->mutex);
/* Handle NODE_REFUSE. */
void node_slots_on_refusal(struct node *n, struct bytes body) REQUIRES(n->mutex);

/* A new reference to the payload in flight that is this head and its file data.  NULL: none is. */
struct payload *node_slots_find_payload(struct node *n, struct bytes head) REQUIRES(n->mutex);

/* Record the outcome of an applied entry, if it is a proposal in flight. */
void node_slots_complete(struct node *n, const struct replog_outcome *o) REQUIRES(n->mutex);
/* Wake the proposers of those, and the waiters on cond.progress.  Releases the mutex meanwhile. */
void node_slots_wake(struct node *n) REQUIRES(n->mutex);

/* Whether a proposal of this node is in flight. */
bool node_slots_are_in_use(const struct node *n) REQUIRES(n->mutex);
/* Whether the session is one of this node's slots.  Needs no mutex. */
bool node_slots_owns(const struct node *n, uint64_t session);
/* The proposals submitted so far. */
uint64_t node_slots_submitted(const struct node *n) REQUIRES(n->mutex);

#endif
