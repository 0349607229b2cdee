/*
 * question: a short request from one node's file system to the one that has a certain session.
 *
 *   NODE_QUESTION  u64 session, then the question; only that session's node replies, with one byte
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_CONSENSUS_QUESTION_H
#define VS_CONSENSUS_QUESTION_H

#include "consensus/lease/call.h"
#include "consensus/node/node.h"

/* Runs in a thread of the network, so it must not block.  The question is not validated. */
typedef uint8_t (*question_fn)(void *arg, struct bytes question);

/* Pass a question for another session on to that client, if it is attached to this node. */
typedef void (*question_relay_fn)(void *arg, uint64_t session, uint32_t from, uint64_t token,
				  struct bytes question);

struct questions {
	struct calls *calls;
	question_relay_fn relay;
	void *relay_arg;
	uint64_t session;
	struct mutex mutex; /* held during an answer */
	question_fn answer GUARDED_BY(mutex);
	void *arg GUARDED_BY(mutex);
};

void questions_init(struct questions *q, struct calls *calls, uint64_t session,
		    question_relay_fn relay, void *arg);
void questions_fini(struct questions *q);
/* After this returns, the previous function is not called any more.  NULL: do not answer. */
void questions_set_answer(struct questions *q, question_fn answer, void *arg);

/* False: no answer came soon. */
bool questions_ask(struct questions *q, struct node *n, uint64_t session, struct bytes question,
		   uint8_t *answer);
/* Handle NODE_QUESTION. */
void questions_on_request(struct questions *q, uint32_t from, uint64_t token, struct bytes body);

#endif
