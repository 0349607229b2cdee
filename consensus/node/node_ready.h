/*
 * node_ready: what an orchestrator must know before it stops a member.
 *
 * Both answers rest on messages that arrive after the call, because what a node remembers of the
 * others is seconds old.  Free space has no part in them.
 *
 * Thread rule: thread-safe.  Blocking, for at most a few seconds.
 */
#ifndef VS_CONSENSUS_NODE_READY_H
#define VS_CONSENSUS_NODE_READY_H

#include "consensus/node/node.h"

/* It votes, and has all that was committed before the call. */
bool node_is_ready(struct node *n);

enum node_spare {
	NODE_SPARE_YES,
	NODE_SPARE_NO,
	NODE_SPARE_LEADERLESS, /* it is not part of a working majority now */
};
/* Whether the other voters that have all that was committed before the call are a majority. */
enum node_spare node_can_be_spared(struct node *n);

#endif
