/*
 * node_transfer_out: the sending side of a state transfer, for a peer whose missing entries have
 * left the log.
 *
 * The core asks for the piece at an offset (MESSAGE_SNAPSHOT), and the transfer thread reads it
 * from the stream of a pinned checkpoint.  One peer is served at a time; the core asks again for
 * the others, and one of them takes the place of a peer that makes no progress.
 * node_transfer_in.h describes how a transfer resumes.
 *
 * A chunk without a reachable good copy is left out.  The receiver takes it from its old store if
 * it can, and otherwise asks its peers whenever the chunk is read or scrubbed.
 *
 * Thread rule: the node's mutex; node_transfer_out_work releases it for the I/O.
 */
#ifndef VS_CONSENSUS_NODE_TRANSFER_OUT_H
#define VS_CONSENSUS_NODE_TRANSFER_OUT_H

#include "consensus/node/node_int.h"

#define NODE_TRANSFER_PIECE (1u << 20) /* bytes in one message */
#define NODE_TRANSFER_IDLE_MS 10000u   /* a transfer without progress is given up after this */

/* NULL: no memory. */
struct node_transfer_out *node_transfer_out_new(struct store *store);
void node_transfer_out_free(struct node_transfer_out *t);

/* Have the transfer thread send the piece that m asks for, unless it is busy with another. */
void node_transfer_out_request(struct node *n, const struct raft_msg *m) REQUIRES(n->mutex);
/* Handle NODE_TRANSFER_BASE: that peer already has the file data of the entries up to index. */
void node_transfer_out_on_base(struct node *n, uint32_t peer, uint64_t index) REQUIRES(n->mutex);
/* Send the requested piece.  False: there is none. */
bool node_transfer_out_work(struct node *n) REQUIRES(n->mutex);

/* End a transfer that the core no longer wants, or whose peer is silent. */
void node_transfer_out_close_idle(struct node *n) REQUIRES(n->mutex);
/*
 * Have that also end a transfer to a standby if writers need the space that it pins (C22).  The
 * transfer then resumes from a later checkpoint.
 */
void node_transfer_out_yield_space(struct node *n) EXCLUDES(n->mutex);
/*
 * True: step the core with *ev, which follows from a piece that could not be read, and call again.
 * Call only once a second, after the core was told of the last checkpoint: otherwise it would
 * offer the same checkpoint again and again.
 */
bool node_transfer_out_failure_event(struct node *n, struct raft_event *ev) REQUIRES(n->mutex);

#endif
