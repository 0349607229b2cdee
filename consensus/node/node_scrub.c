#include "consensus/node/node_scrub.h"

#include "consensus/node/node_members.h"
#include "consensus/node/node_rpc.h"

#include <stdlib.h>

struct node_scrubs {
	uint64_t wanted;
	struct node_scrub_result last;
};

struct node_scrubs *node_scrub_new(void)
{
	return calloc(1, sizeof(struct node_scrubs));
}

void node_scrub_on_request(struct node *n, uint64_t scrub)
{
	n->scrubs->wanted = scrub;
}

struct node_scrub_result node_scrub_last(const struct node *n)
{
	return n->scrubs->last;
}

void node_scrub(struct node *n, uint64_t scrub)
{
	mutex_lock(&n->mutex);
	node_members_broadcast(n, NODE_SCRUB, scrub, bytes_of(NULL, 0));
	mutex_unlock(&n->mutex);
}

void node_scrub_ask(struct node *n, uint32_t id, uint64_t scrub)
{
	mutex_lock(&n->mutex);
	if (id == n->cfg.id)
		node_scrub_on_request(n, scrub);
	else
		(void)node_send(n, id, NODE_SCRUB, scrub, bytes_of(NULL, 0));
	mutex_unlock(&n->mutex);
}

uint64_t node_scrub_wanted(struct node *n)
{
	const struct node_scrubs *s = n->scrubs;
	uint64_t wanted;

	mutex_lock(&n->mutex);
	wanted = s->wanted != s->last.id ? s->wanted : 0;
	mutex_unlock(&n->mutex);
	return wanted;
}

void node_scrub_done(struct node *n, uint64_t scrub, uint64_t errors, uint64_t repaired)
{
	mutex_lock(&n->mutex);
	n->scrubs->last = (struct node_scrub_result){scrub, errors, repaired};
	node_reports_send_soon(n);
	mutex_unlock(&n->mutex);
}
