#include "consensus/lease/call.h"

void calls_init(struct calls *c)
{
	*c = (struct calls){0};
	mutex_init(&c->mutex);
}

void calls_connect(struct calls *c, uint32_t id, const struct node_net *net, uint64_t first_token)
{
	c->id = id;
	c->net = *net;
	mutex_lock(&c->mutex);
	c->token = first_token;
	mutex_unlock(&c->mutex);
}

void calls_fini(struct calls *c)
{
	mutex_fini(&c->mutex);
}

bool calls_send(struct calls *c, const struct membership *to, uint16_t kind, uint64_t token,
		const struct iovec *body, int count)
{
	bool sent = false;

	for (uint32_t i = 0; i < to->count; i++)
		if (to->m[i].id != c->id)
			sent |= c->net.request(c->net.arg, to->m[i].id, kind, token, body, count);
	return sent;
}

static bool send_request(struct calls *c, const struct peer_call *call, const struct membership *to)
{
	if (call->ask_self)
		call->ask_self(call->arg, call->token);
	return calls_send(c, to, (uint16_t)call->kind, call->token, call->body, call->body_count) ||
	       call->ask_self;
}

bool calls_run(struct calls *c, struct peer_call *call, const struct membership *to,
	       uint32_t timeout_ms)
{
	struct peer_call **at;

	cond_init(&call->replied);
	call->done = false;
	mutex_lock(&c->mutex);
	call->token = ++c->token;
	call->next = c->first;
	c->first = call;
	do {
		bool sent;

		mutex_unlock(&c->mutex);
		sent = send_request(c, call, to);
		mutex_lock(&c->mutex);
		while (sent && !call->done && cond_wait_ms(&call->replied, &c->mutex, timeout_ms))
			;
	} while (!call->done && call->repeat_ms && (timeout_ms = call->repeat_ms(call->arg)));
	for (at = &c->first; *at != call;)
		at = &(*at)->next;
	*at = call->next;
	mutex_unlock(&c->mutex);
	cond_fini(&call->replied);
	return call->done;
}

uint64_t calls_new_token(struct calls *c)
{
	uint64_t token;

	mutex_lock(&c->mutex);
	token = ++c->token;
	mutex_unlock(&c->mutex);
	return token;
}

void calls_reply(struct calls *c, uint32_t to, uint64_t token, struct bytes reply)
{
	struct iovec body = {(void *)(uintptr_t)reply.p, reply.len};

	if (to == c->id)
		calls_on_reply(c, to, token, reply);
	else
		(void)c->net.request(c->net.arg, to, NODE_CALL_REPLY, token, &body, reply.len > 0);
}

void calls_on_reply(struct calls *c, uint32_t from, uint64_t token, struct bytes reply)
{
	struct peer_call *call;

	if (c->note_reply)
		c->note_reply(c->arg, token, reply);
	mutex_lock(&c->mutex);
	for (call = c->first; call && call->token != token;)
		call = call->next;
	if (call && !call->done && call->on_reply(call->arg, from, reply)) {
		call->done = true;
		cond_signal(&call->replied);
	}
	mutex_unlock(&c->mutex);
}
