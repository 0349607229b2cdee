/*
 * call: a request to all other members at once, and the wait for enough of their replies.
 *
 * A request is sent again only if the caller asks.  A reply is NODE_CALL_REPLY with the token of
 * the request.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_CONSENSUS_CALL_H
#define VS_CONSENSUS_CALL_H

#include "consensus/node/node_net.h"
#include "consensus/raft/membership.h"
#include "engine/base/thread.h"

/* The calls under way on one node. */
struct calls {
	uint32_t id;
	struct node_net net;
	/* If set, told of every reply, also of one that comes too late.  Must not block. */
	void (*note_reply)(void *arg, uint64_t token, struct bytes reply);
	void *arg;
	struct mutex mutex;
	struct peer_call *first GUARDED_BY(mutex);
	uint64_t token GUARDED_BY(mutex);
};

struct peer_call {
	enum node_request_kind kind;
	const struct iovec *body;
	int body_count;
	/* Called for one reply at a time, and must not block.  True: that is enough. */
	bool (*on_reply)(void *arg, uint32_t from, struct bytes reply);
	/* If set, this node gets the request too, through this function. */
	void (*ask_self)(void *arg, uint64_t token);
	/* If set, called like on_reply at a timeout.  Unless 0: send again, and wait so long. */
	uint32_t (*repeat_ms)(void *arg);
	void *arg;

	/* Private. */
	struct peer_call *next;
	uint64_t token;
	bool done;
	struct cond replied;
};

void calls_init(struct calls *c);
/* Call before the first use.  A random first_token keeps replies to an earlier process apart. */
void calls_connect(struct calls *c, uint32_t id, const struct node_net *net, uint64_t first_token);
void calls_fini(struct calls *c);

/* False: the replies were not enough after timeout_ms. */
bool calls_run(struct calls *c, struct peer_call *call, const struct membership *to,
	       uint32_t timeout_ms);
/* For a request whose replies only note_reply sees. */
uint64_t calls_new_token(struct calls *c);
/* Send a request to the other members, and await no reply.  False: it was sent to none. */
bool calls_send(struct calls *c, const struct membership *to, uint16_t kind, uint64_t token,
		const struct iovec *body, int count);
void calls_reply(struct calls *c, uint32_t to, uint64_t token, struct bytes reply);
/* Handle NODE_CALL_REPLY.  One that no call expects is ignored. */
void calls_on_reply(struct calls *c, uint32_t from, uint64_t token, struct bytes reply);

#endif
