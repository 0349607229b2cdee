/*
 * callback: a short request from one node's file system to the one that has a certain session.  It
 * is a message, as in NFS, and no function pointer.
 *
 *   NODE_CALLBACK  u64 session, then the callback; only that session's node replies, with one byte
 *
 * A member that passes it on to an attached client sends an empty reply at once.
 *
 * A link between two members can fail while both reach the leader.  So after a silence, a callback
 * that may be repeated also goes out behind the session 0.  Each member then asks the others, and
 * passes their replies back, an answer with a second byte.
 *
 * The wait for an answer follows the session's last round trip, which late replies show too.  So a
 * mount on a slow link does not count as silent, and a dead one costs only one long wait.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_CONSENSUS_CALLBACK_H
#define VS_CONSENSUS_CALLBACK_H

#include "consensus/lease/call.h"
#include "consensus/node/node.h"

/* Runs in a thread of the network, so it must not block.  The callback is not validated. */
typedef uint8_t (*callback_answer_fn)(void *arg, struct bytes callback);

/* Pass a callback for another session on to that client, if it is attached to this node. */
typedef void (*callback_relay_fn)(void *arg, uint64_t session, uint32_t from, uint64_t token,
				  struct bytes callback);

#define CALLBACKS_TIMED 1024u

struct callback_sent {
	uint64_t token, session, time_ms;
	uint64_t origin_token;
	uint32_t origin; /* the member for which it was asked; 0: this one */
};

struct callback_delay {
	uint64_t session;
	uint32_t round_trip_ms;
};

struct callbacks {
	struct calls *calls;
	callback_relay_fn relay;
	void *relay_arg;
	uint64_t session;
	struct mutex mutex; /* held during an answer */
	callback_answer_fn answer GUARDED_BY(mutex);
	void *arg GUARDED_BY(mutex);
	struct env *env;
	struct mutex timing;
	struct callback_sent sent[CALLBACKS_TIMED] GUARDED_BY(timing);   /* by token */
	struct callback_delay delay[CALLBACKS_TIMED] GUARDED_BY(timing); /* by session */
	_Atomic uint64_t unheard[CALLBACKS_TIMED]; /* sessions that have not answered directly */
};

void callbacks_init(struct callbacks *q, struct calls *calls, struct env *env, uint64_t session,
		    callback_relay_fn relay, void *arg);
void callbacks_fini(struct callbacks *q);
/* After this returns, the previous function is not called any more.  NULL: do not answer. */
void callbacks_set_answer(struct callbacks *q, callback_answer_fn answer, void *arg);

/* As replica_ask. */
enum vs_err VS_MUST_USE callbacks_send(struct callbacks *q, struct node *n, uint64_t session,
				       struct bytes callback, uint32_t alive_ms, uint8_t *answer);
/* Handle NODE_CALLBACK. */
void callbacks_on_request(struct callbacks *q, struct node *n, uint32_t from, uint64_t token,
			  struct bytes body);

#endif
