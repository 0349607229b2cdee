#include "consensus/lease/callback.h"

#include "engine/base/checksum.h"

#include <stdatomic.h>

#define ANSWER_MS 100u /* beyond two round trips */
#define ROUND_TRIP_MS_MAX 1000u
#define REPEAT_MS 300u /* while a member vouches for its client */

static uint64_t now_ms(const struct callbacks *q)
{
	return q->env->ops->now_mono_ns(q->env) / 1000000;
}

static struct callback_delay *delay_of(struct callbacks *q, uint64_t session) REQUIRES(q->timing)
{
	return &q->delay[checksum_xxh3(&session, sizeof session) % CALLBACKS_TIMED];
}

static _Atomic uint64_t *unheard_of(struct callbacks *q, uint64_t session)
{
	return &q->unheard[session % CALLBACKS_TIMED];
}

static void note_sent(struct callbacks *q, struct callback_sent sent)
{
	sent.time_ms = now_ms(q);
	mutex_lock(&q->timing);
	q->sent[sent.token % CALLBACKS_TIMED] = sent;
	mutex_unlock(&q->timing);
}

static void pass_back(struct callbacks *q, const struct callback_sent *sent, struct bytes reply)
{
	const uint8_t answer[2] = {reply.len ? *(const uint8_t *)reply.p : 0};

	calls_reply(q->calls, sent->origin, sent->origin_token,
		    bytes_of(answer, reply.len ? sizeof answer : 0));
}

static void note_reply(void *arg, uint64_t token, struct bytes reply)
{
	struct callbacks *q = arg;
	const uint64_t time_ms = now_ms(q);
	struct callback_sent sent;

	mutex_lock(&q->timing);
	sent = q->sent[token % CALLBACKS_TIMED];
	if (sent.token == token && reply.len) {
		const uint64_t ms = time_ms - sent.time_ms;
		struct callback_delay *d = delay_of(q, sent.session);

		/* A fast session must not take the slot of a slow one. */
		if (d->session == sent.session || ms > ANSWER_MS / 2)
			*d = (struct callback_delay){sent.session, ms < ROUND_TRIP_MS_MAX
									   ? (uint32_t)ms
									   : ROUND_TRIP_MS_MAX};
	}
	mutex_unlock(&q->timing);
	if (sent.token == token && sent.origin)
		pass_back(q, &sent, reply);
}

static uint32_t answer_timeout_ms(struct callbacks *q, uint64_t session)
{
	struct callback_delay d;

	mutex_lock(&q->timing);
	d = *delay_of(q, session);
	mutex_unlock(&q->timing);
	return ANSWER_MS + (d.session == session ? 2 * d.round_trip_ms : 0);
}

static void note_silence(struct callbacks *q, uint64_t session, uint32_t waited_ms)
{
	struct callback_delay *d;

	*unheard_of(q, session) = session;
	mutex_lock(&q->timing);
	d = delay_of(q, session);
	if (d->session == session && waited_ms > 2 * d->round_trip_ms)
		d->round_trip_ms = 0;
	mutex_unlock(&q->timing);
}

void callbacks_init(struct callbacks *q, struct calls *calls, struct env *env, uint64_t session,
		    callback_relay_fn relay, void *arg)
{
	*q = (struct callbacks){
		.calls = calls, .relay = relay, .relay_arg = arg, .session = session, .env = env};
	mutex_init(&q->mutex);
	mutex_init(&q->timing);
	calls->note_reply = note_reply;
	calls->arg = q;
}

void callbacks_fini(struct callbacks *q)
{
	mutex_fini(&q->timing);
	mutex_fini(&q->mutex);
}

void callbacks_set_answer(struct callbacks *q, callback_answer_fn answer, void *arg)
{
	mutex_lock(&q->mutex);
	q->answer = answer;
	q->arg = arg;
	mutex_unlock(&q->mutex);
}

static void deliver(struct callbacks *q, uint64_t session, uint32_t from, uint64_t token,
		    struct bytes callback)
{
	uint8_t answer = 0;
	bool answered;

	if (session != q->session) {
		q->relay(q->relay_arg, session, from, token, callback);
		return;
	}
	mutex_lock(&q->mutex);
	answered = q->answer;
	if (answered)
		answer = q->answer(q->arg, callback);
	mutex_unlock(&q->mutex);
	if (answered)
		calls_reply(q->calls, from, token, bytes_of(&answer, sizeof answer));
}

struct asking {
	struct callbacks *q;
	uint64_t session;
	struct bytes callback;
	const struct membership *via; /* the members that are to ask too; or NULL */
	int64_t left_ms; /* counted in waits, so that a suspension of this node takes none */
	bool is_alive;   /* its member has said so since the callback was last sent */
	uint8_t answer;
};

static void ask_self(void *arg, uint64_t token)
{
	const struct asking *a = arg;
	uint8_t head[16] = {0};
	const struct iovec body[] = {{head, sizeof head},
				     {(void *)(uintptr_t)a->callback.p, a->callback.len}};

	note_sent(a->q, (struct callback_sent){.token = token, .session = a->session});
	put_le64(head + 8, a->session);
	if (a->via)
		(void)calls_send(a->q->calls, a->via, NODE_CALLBACK, token, body, 2);
	deliver(a->q, a->session, a->q->calls->id, token, a->callback);
}

static bool on_answer(void *arg, uint32_t from, struct bytes reply)
{
	struct asking *a = arg;
	uint64_t session = a->session;

	(void)from;
	a->is_alive |= !reply.len;
	if (reply.len == 1)
		atomic_compare_exchange_strong(unheard_of(a->q, a->session), &session, 0);
	if (reply.len)
		a->answer = *(const uint8_t *)reply.p;
	return reply.len;
}

static uint32_t repeat_ms(void *arg)
{
	struct asking *a = arg;

	if (!a->is_alive || a->left_ms <= 0)
		return 0;
	a->left_ms -= REPEAT_MS;
	a->is_alive = false;
	return REPEAT_MS;
}

enum vs_err callbacks_send(struct callbacks *q, struct node *n, uint64_t session,
			   struct bytes callback, uint32_t alive_ms, uint8_t *answer)
{
	uint8_t head[8];
	struct iovec body[] = {{head, sizeof head}, {(void *)(uintptr_t)callback.p, callback.len}};
	struct asking a = {q, session, callback, .left_ms = alive_ms};
	struct peer_call call = {.kind = NODE_CALLBACK,
				 .body = body,
				 .body_count = 2,
				 .on_reply = on_answer,
				 .ask_self = ask_self,
				 .repeat_ms = repeat_ms,
				 .arg = &a};
	const uint32_t wait_ms = answer_timeout_ms(q, session);
	struct node_view view;

	put_le64(head, session);
	node_view(n, &view);
	if (alive_ms && *unheard_of(q, session) == session)
		a.via = &view.members;
	if (!calls_run(q->calls, &call, &view.members, wait_ms)) {
		note_silence(q, session, wait_ms);
		return a.is_alive ? VS_ERR_TIMEOUT : VS_ERR_NOENT;
	}
	*answer = a.answer;
	return VS_OK;
}

/* request: a session and a callback. */
static void ask_for(struct callbacks *q, struct node *n, uint32_t origin, uint64_t origin_token,
		    struct bytes request)
{
	const struct callback_sent sent = {.token = calls_new_token(q->calls),
					   .session = get_le64(request.p),
					   .origin_token = origin_token,
					   .origin = origin};
	struct node_view view;

	if (!sent.session)
		return;
	note_sent(q, sent);
	node_view(n, &view);
	(void)calls_send(q->calls, &view.members, NODE_CALLBACK, sent.token,
			 &(struct iovec){(void *)(uintptr_t)request.p, request.len}, 1);
}

void callbacks_on_request(struct callbacks *q, struct node *n, uint32_t from, uint64_t token,
			  struct bytes body)
{
	struct bytes rest;

	if (body.len < 8)
		return;
	rest = bytes_of((const uint8_t *)body.p + 8, body.len - 8);
	if (get_le64(body.p))
		deliver(q, get_le64(body.p), from, token, rest);
	else if (rest.len >= 8)
		ask_for(q, n, from, token, rest);
}
