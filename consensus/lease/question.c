#include "consensus/lease/question.h"

#define ANSWER_MS 100u

void questions_init(struct questions *q, struct calls *calls, uint64_t session,
		    question_relay_fn relay, void *arg)
{
	*q = (struct questions){.calls = calls,
				.relay = relay,
				.relay_arg = arg,
				.session = session};
	mutex_init(&q->mutex);
}

void questions_fini(struct questions *q)
{
	mutex_fini(&q->mutex);
}

void questions_set_answer(struct questions *q, question_fn answer, void *arg)
{
	mutex_lock(&q->mutex);
	q->answer = answer;
	q->arg = arg;
	mutex_unlock(&q->mutex);
}

static void deliver(struct questions *q, uint64_t session, uint32_t from, uint64_t token,
		    struct bytes question)
{
	uint8_t answer = 0;
	bool answered;

	if (session != q->session) {
		q->relay(q->relay_arg, session, from, token, question);
		return;
	}
	mutex_lock(&q->mutex);
	answered = q->answer;
	if (answered)
		answer = q->answer(q->arg, question);
	mutex_unlock(&q->mutex);
	if (answered)
		calls_reply(q->calls, from, token, bytes_of(&answer, sizeof answer));
}

struct asking {
	struct questions *q;
	uint64_t session;
	struct bytes question;
	uint8_t answer;
};

static void ask_self(void *arg, uint64_t token)
{
	const struct asking *a = arg;

	deliver(a->q, a->session, a->q->calls->id, token, a->question);
}

static bool on_answer(void *arg, uint32_t from, struct bytes reply)
{
	struct asking *a = arg;

	(void)from;
	if (reply.len == 1)
		a->answer = *(const uint8_t *)reply.p;
	return reply.len == 1;
}

bool questions_ask(struct questions *q, struct node *n, uint64_t session, struct bytes question,
		   uint8_t *answer)
{
	uint8_t head[8];
	struct iovec body[] = {{head, sizeof head}, {(void *)(uintptr_t)question.p, question.len}};
	struct asking a = {q, session, question, 0};
	struct peer_call call = {.kind = NODE_QUESTION,
				 .body = body,
				 .body_count = 2,
				 .on_reply = on_answer,
				 .ask_self = ask_self,
				 .arg = &a};
	struct node_view view;

	put_le64(head, session);
	node_view(n, &view);
	if (!calls_run(q->calls, &call, &view.members, ANSWER_MS))
		return false;
	*answer = a.answer;
	return true;
}

void questions_on_request(struct questions *q, uint32_t from, uint64_t token, struct bytes body)
{
	if (body.len >= 8)
		deliver(q, get_le64(body.p), from, token,
			bytes_of((const uint8_t *)body.p + 8, body.len - 8));
}
