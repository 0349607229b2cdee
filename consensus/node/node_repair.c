#include "consensus/node/node_repair.h"

#include "consensus/node/node_members.h"
#include "consensus/node/node_rpc.h"

#include <stdlib.h>

#define FETCH_MS 5000u /* for one peer to answer */
#define FETCH_LEN 12u

struct request {
	uint64_t token, index;
	uint32_t from, data_off;
};

struct node_repair {
	struct request request[NODE_REPAIR_REQUESTS];
	uint32_t count;
};

struct node_repair *node_repair_new(void)
{
	return calloc(1, sizeof(struct node_repair));
}

enum vs_err node_fetch(void *arg, uint64_t index, uint32_t data_off, void *buf, uint32_t len)
{
	struct node *n = arg;
	uint32_t peers[NODE_PEERS_MAX], count;
	uint8_t body[FETCH_LEN];
	enum vs_err err = VS_ERR_NOENT;

	put_le64(body, index);
	put_le32(body + 8, data_off);
	mutex_lock(&n->mutex);
	count = node_members_peers(n, peers);
	for (uint32_t i = 0; i < count && err && !node_has_ended(n); i++) {
		struct node_call call = {.data = buf, .data_len = len};

		if (node_rpc_begin(n, &call, peers[i], NODE_FETCH, bytes_of(body, sizeof body)) &&
		    node_rpc_await(n, &call, FETCH_MS))
			err = call.err;
		else
			err = VS_ERR_TIMEOUT;
	}
	mutex_unlock(&n->mutex);
	return err;
}

void node_repair_on_fetch(struct node *n, uint32_t from, uint64_t token, struct bytes body)
{
	struct node_repair *r = n->repair;
	const uint8_t *b = body.p;

	/* A peer that gets no answer asks another node. */
	if (body.len != FETCH_LEN || r->count == NODE_REPAIR_REQUESTS)
		return;
	r->request[r->count++] = (struct request){.from = from,
						  .token = token,
						  .index = get_le64(b),
						  .data_off = get_le32(b + 8)};
	cond_signal(&n->cond.transfer);
}

/* The whole chunk, which the caller frees.  NULL: it is missing or damaged here too. */
static uint8_t *read_chunk(struct store *s, const struct request *q, uint32_t *len)
{
	uint8_t *buf;

	if (store_chunk_len(s, q->index, q->data_off, len))
		return NULL;
	buf = malloc(*len);
	if (buf && store_chunk_read_own(s, q->index, q->data_off, 0, buf, *len)) {
		free(buf);
		buf = NULL;
	}
	return buf;
}

bool node_repair_serve(struct node *n)
{
	struct node_repair *r = n->repair;
	struct request q;
	uint32_t len = 0;
	uint8_t *chunk;

	if (!r->count)
		return false;
	q = r->request[0];
	memmove(r->request, r->request + 1, --r->count * sizeof q);
	mutex_unlock(&n->mutex);
	chunk = read_chunk(n->store, &q, &len);
	mutex_lock(&n->mutex);
	(void)node_send(n, q.from, NODE_CHUNK, q.token, bytes_of(chunk, chunk ? len : 0));
	free(chunk);
	return true;
}
