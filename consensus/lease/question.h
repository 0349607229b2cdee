/*
 * question: a short request from one node's file system to the one that has a certain session.
 *
 *   NODE_QUESTION  u64 session, then the question; only that session's node replies, with one byte
 *
 * A member that passes it on to an attached client sends an empty reply at once.
 *
 * A link between two members can fail while both reach the leader.  So after a silence, a question
 * that may be repeated also goes out behind the session 0.  Each
 * member then asks the others, and passes their replies back, an answer with a second byte.
 *
 * The wait for an answer follows the session's last round trip, which late replies show too.  So a
 * mount on a slow link does not count as silent, and a dead one costs only one long wait.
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

#define QUESTIONS_TIMED 1024u

struct question_sent {
	uint64_t token, session, time_ms;
	uint64_t origin_token;
	uint32_t origin; /* the member for which it was asked; 0: this one */
};

struct question_delay {
	uint64_t session;
	uint32_t round_trip_ms;
};

struct questions {
	struct calls *calls;
	question_relay_fn relay;
	void *relay_arg;
	uint64_t session;
	struct mutex mutex; /* held during an answer */
	question_fn answer GUARDED_BY(mutex);
	void *arg GUARDED_BY(mutex);
	struct env *env;
	struct mutex timing;
	struct question_sent sent[QUESTIONS_TIMED] GUARDED_BY(timing);   /* by token */
	struct question_delay delay[QUESTIONS_TIMED] GUARDED_BY(timing); /* by session */
	_Atomic uint64_t unheard[QUESTIONS_TIMED]; /* sessions that have not answered directly */
};

void questions_init(struct questions *q, struct calls *calls, struct env *env, uint64_t session,
		    question_relay_fn relay, void *arg);
void questions_fini(struct questions *q);
/* After this returns, the previous function is not called any more.  NULL: do not answer. */
void questions_set_answer(struct questions *q, question_fn answer, void *arg);

/* As replica_ask. */
enum vs_err VS_MUST_USE questions_ask(struct questions *q, struct node *n, uint64_t session,
				      struct bytes question, uint32_t alive_ms, uint8_t *answer);
/* Handle NODE_QUESTION. */
void questions_on_request(struct questions *q, struct node *n, uint32_t from, uint64_t token,
			  struct bytes body);

#endif
