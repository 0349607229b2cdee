/*
 * node_members: the recent configurations of the log, and the peers that the network was given.
 * Changes of the membership are made in node_change.
 *
 * Thread rule: the node's mutex.
 */
#ifndef VS_CONSENSUS_NODE_MEMBERS_H
#define VS_CONSENSUS_NODE_MEMBERS_H

#include "consensus/node/node_int.h"

#define NODE_PEERS_MAX (MEMBERS_MAX * 2u)

/* A membership, and the index of the entry that set it. */
struct node_configuration {
	uint64_t index;
	struct membership members;
};

/* NULL: no memory.  Release it with free. */
struct node_members *node_members_new(void);

/* A configuration entered the log at index; the entries from index on left it. */
void node_members_append(struct node *n, uint64_t index, const struct membership *m)
	REQUIRES(n->mutex);
void node_members_truncate(struct node *n, uint64_t index) REQUIRES(n->mutex);
/* The configuration in force at index, valid until the next step.  NULL: it is forgotten. */
const struct node_configuration *node_members_at(const struct node *n, uint64_t index)
	REQUIRES(n->mutex);
/* The index of the latest configuration. */
uint64_t node_members_index(const struct node *n) REQUIRES(n->mutex);

/* If the configurations have changed, tell the network about new and removed members. */
void node_members_update_peers(struct node *n) REQUIRES(n->mutex);
/* The peers that the network knows; returns their count. */
uint32_t node_members_peers(const struct node *n, uint32_t ids[NODE_PEERS_MAX]) REQUIRES(n->mutex);
/*
 * As the leader that has committed a change, tell the node that it removed.  The log cannot: the
 * commit needs no answer from that node, and ends the replication to it.
 */
void node_members_dismiss(struct node *n) REQUIRES(n->mutex);
/* Send a request to all of them. */
void node_members_broadcast(struct node *n, enum node_request_kind kind, uint64_t token,
			    struct bytes body) REQUIRES(n->mutex);

#endif
