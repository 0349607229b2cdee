/*
 * node_rpc: sends requests to peers (node_net.h), and matches replies with the waiting calls.
 *
 * Thread rule: the node's mutex; node_rpc_await releases it while it waits.
 */
#ifndef VS_CONSENSUS_NODE_RPC_H
#define VS_CONSENSUS_NODE_RPC_H

#include "consensus/node/node_int.h"

/* A request that awaits its reply.  It lives on the stack of the caller, who sets the buffer. */
struct node_call {
	void *data; /* receives a NODE_CHUNK of data_len bytes; NULL: NODE_ANSWER is expected */
	uint32_t data_len;
	bool done;
	enum vs_err err; /* the peer's result, if done */
	uint64_t token;
	struct node_call *next;
};

/* NULL: no memory.  Release it with free. */
struct node_rpc *node_rpc_new(void);

/* Send a request and expect no reply.  False: the network dropped it. */
bool node_send(struct node *n, uint32_t to, enum node_request_kind kind, uint64_t token,
	       struct bytes body) REQUIRES(n->mutex);

/* Send a request with a new token.  If this returns true, node_rpc_await must follow. */
bool node_rpc_begin(struct node *n, struct node_call *call, uint32_t to,
		    enum node_request_kind kind, struct bytes body) REQUIRES(n->mutex);
/* False: no reply came in time, or the node has ended. */
bool node_rpc_await(struct node *n, struct node_call *call, uint32_t timeout_ms) REQUIRES(n->mutex);

/* Handle NODE_ANSWER and NODE_CHUNK.  A reply that no call expects is ignored. */
void node_rpc_on_answer(struct node *n, uint64_t token, struct bytes body) REQUIRES(n->mutex);
void node_rpc_on_chunk(struct node *n, uint64_t token, struct bytes body) REQUIRES(n->mutex);

#endif
