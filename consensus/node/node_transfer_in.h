/*
 * node_transfer_in: the receiving side of a state transfer, and the rebuild of a node.  Both
 * replace the node's store.
 *
 * Pieces go into a new store in a directory of its own (engine/store/install.h).  When it is
 * complete, the node retires.  The new store gets the hard state, which must not be forgotten
 * (F01), and then the mark that makes it count, and the owner starts a new node from it.  A crash
 * before the mark leaves the old store in force, and a crash after it the new one.
 *
 * Each byte arrives about once.  The receiver answers the first piece with NODE_TRANSFER_BASE, and
 * the next attempt leaves out the file data up to that entry.  The old store has that data
 * (engine/store/store_reuse.h), or an earlier attempt has brought it (F70).  If a chunk turns out
 * to be missing, the stream begins again with a lower base.
 *
 * When space runs short, the old store of a voter loses the data that the group has deleted, and
 * as a last resort the voter is rebuilt.  A standby keeps its old state whole, and stays behind.
 *
 * Thread rule: the node's mutex; the transfer thread's functions release it for the I/O.
 */
#ifndef VS_CONSENSUS_NODE_TRANSFER_IN_H
#define VS_CONSENSUS_NODE_TRANSFER_IN_H

#include "consensus/node/node_int.h"

/* top is the data directory, whose store has applied up to that index.  NULL: no memory. */
struct node_transfer_in *node_transfer_in_new(struct env *top, struct store *store,
					      uint64_t applied);
/* What has arrived is saved for the next attempt. */
void node_transfer_in_free(struct node_transfer_in *t);

/* The last step said that this payload is to be stored.  It is copied for the transfer thread. */
void node_transfer_in_accept(struct node *n, struct bytes payload) REQUIRES(n->mutex);
/* Whether the transfer that this node needs fits only in place of the old store. */
bool node_transfer_in_needs_space(const struct node *n) REQUIRES(n->mutex);
/* Give up a partial transfer if the log has helped after all.  Call once a second. */
void node_transfer_in_expire(struct node *n) REQUIRES(n->mutex);

/* For the transfer thread: rebuild, store a piece or install the store.  False: nothing is due. */
bool node_transfer_in_work(struct node *n) REQUIRES(n->mutex);
/* Likewise, but less urgent: delete the files of an expired transfer. */
bool node_transfer_in_clean_up(struct node *n) REQUIRES(n->mutex);

#endif
