#include "consensus/node/node_rpc.h"

#include <stdlib.h>

struct node_rpc {
	struct node_call *calls;
	uint64_t last_token;
};

struct node_rpc *node_rpc_new(void)
{
	return calloc(1, sizeof(struct node_rpc));
}

bool node_send(struct node *n, uint32_t to, enum node_request_kind kind, uint64_t token,
	       struct bytes body)
{
	struct iovec iov = {(void *)(uintptr_t)body.p, body.len};

	return n->cfg.net.request(n->cfg.net.arg, to, (uint16_t)kind, token, &iov, body.len > 0);
}

bool node_rpc_begin(struct node *n, struct node_call *call, uint32_t to,
		    enum node_request_kind kind, struct bytes body)
{
	struct node_rpc *rpc = n->rpc;

	call->token = ++rpc->last_token;
	if (!node_send(n, to, kind, call->token, body))
		return false;
	call->next = rpc->calls;
	rpc->calls = call;
	return true;
}

bool node_rpc_await(struct node *n, struct node_call *call, uint32_t timeout_ms)
{
	uint64_t until = node_now(n) + timeout_ms;
	struct node_call **at = &n->rpc->calls;

	while (!call->done && !node_has_ended(n) && node_pause(n, &n->cond.reply, until))
		;
	while (*at != call)
		at = &(*at)->next;
	*at = call->next;
	return call->done;
}

static struct node_call *find_call(const struct node_rpc *rpc, uint64_t token)
{
	struct node_call *call = rpc->calls;

	while (call && call->token != token)
		call = call->next;
	return call;
}

void node_rpc_on_answer(struct node *n, uint64_t token, struct bytes body)
{
	struct node_call *call = find_call(n->rpc, token);

	if (!call || call->data || body.len != 4 || get_le32(body.p) >= VS_ERR_COUNT)
		return;
	call->err = (enum vs_err)get_le32(body.p);
	call->done = true;
	cond_broadcast(&n->cond.reply);
}

void node_rpc_on_chunk(struct node *n, uint64_t token, struct bytes body)
{
	struct node_call *call = find_call(n->rpc, token);

	if (!call || !call->data || call->done)
		return;
	call->err = body.len == call->data_len ? VS_OK : VS_ERR_NOENT;
	if (!call->err)
		memcpy(call->data, body.p, body.len);
	call->done = true;
	cond_broadcast(&n->cond.reply);
}
