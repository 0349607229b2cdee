#include "consensus/lease/question.h"

#define ANSWER_MS 100u

void questions_init(struct questions *q, struct calls *calls, uint64_t session)
{
	*q = (struct questions){.calls = calls, .session = session};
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

static bool on_answer(void *answer, uint32_t from, struct bytes reply)
{
	(void)from;
	if (reply.len == 1)
		memcpy(answer, reply.p, 1);
	return reply.len == 1;
}

bool questions_ask(struct questions *q, struct node *n, uint64_t session, struct bytes question,
		   uint8_t *answer)
{
	uint8_t head[8];
	struct iovec body[] = {{head, sizeof head}, {(void *)(uintptr_t)question.p, question.len}};
	struct peer_call call = {.kind = NODE_QUESTION,
				 .body = body,
				 .body_count = 2,
				 .on_reply = on_answer};
	struct node_view view;

	call.arg = answer;
	put_le64(head, session);
	node_view(n, &view);
	return calls_run(q->calls, &call, &view.members, ANSWER_MS);
}

void questions_on_request(struct questions *q, uint32_t from, uint64_t token, struct bytes body)
{
	uint8_t answer = 0;
	bool answered;

	if (body.len < 8 || get_le64(body.p) != q->session)
		return;
	mutex_lock(&q->mutex);
	answered = q->answer;
	if (answered)
		answer = q->answer(q->arg, bytes_of((const uint8_t *)body.p + 8, body.len - 8));
	mutex_unlock(&q->mutex);
	if (answered)
		calls_reply(q->calls, from, token, bytes_of(&answer, sizeof answer));
}
