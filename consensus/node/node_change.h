/*
 * node_change: membership changes and leadership transfer.  Any node takes the request and asks the
 * leader, again and again until it sees the result, so this part keeps no state.
 *
 * Thread rule: the node's mutex; node_change_step_down releases it while it waits.
 */
#ifndef VS_CONSENSUS_NODE_CHANGE_H
#define VS_CONSENSUS_NODE_CHANGE_H

#include "consensus/node/node_int.h"

/* Handle NODE_CHANGE and NODE_TRANSFER_LEADERSHIP. */
void node_change_on_request(struct node *n, uint32_t from, enum node_request_kind kind,
			    uint64_t token, struct bytes body) REQUIRES(n->mutex);
/* Handle NODE_JOIN: welcome a node that is a member, or else ask the leader to add it. */
void node_change_on_join(struct node *n, uint32_t from, bool as_standby, struct bytes addr)
	REQUIRES(n->mutex);
/* If this node leads, hand over before it stops, which spares the others an election timeout. */
void node_change_step_down(struct node *n) REQUIRES(n->mutex);

#endif
