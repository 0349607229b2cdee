#include "consensus/cluster/cluster_activity.h"

#include "consensus/cluster/cluster_int.h"
#include "consensus/service/activity.h"

#include <stdlib.h>

struct collection {
	uint32_t awaited[MEMBERS_MAX], count;
	cluster_activity_fn each;
	void *arg;
};

static bool take_reply(void *arg, uint32_t from, struct bytes reply)
{
	struct collection *c = arg;

	for (uint32_t i = 0; i < c->count; i++) {
		if (c->awaited[i] == from) {
			c->awaited[i] = c->awaited[--c->count];
			c->each(c->arg, from, reply);
			break;
		}
	}
	return !c->count;
}

void cluster_collect_activity(struct cluster *c, uint32_t timeout_ms, cluster_activity_fn each,
			      void *arg)
{
	struct collection collection = {.each = each, .arg = arg};
	struct peer_call call = {.kind = NODE_ACTIVITY, .on_reply = take_reply, .arg = &collection};
	struct membership asked = {0};
	struct node_status st;

	node_status(cluster_node(c), &st);
	for (const struct node_peer *p = st.peer; p < st.peer + st.count; p++) {
		if (p->id == st.id)
			continue;
		if (p->health.faults & NODE_FAULT_UNREACHABLE)
			each(arg, p->id, bytes_of(NULL, 0));
		else
			collection.awaited[collection.count++] = asked.m[asked.count++].id = p->id;
	}
	(void)calls_run(&c->calls, &call, &asked, timeout_ms);
	for (uint32_t i = 0; i < collection.count; i++)
		each(arg, collection.awaited[i], bytes_of(NULL, 0));
}

void cluster_on_activity_request(struct cluster *c, uint32_t from, uint64_t token)
{
	size_t len = 0;
	uint8_t *table = c->cfg.activity ? activity_encode(c->cfg.activity, &len) : NULL;

	calls_reply(&c->calls, from, token, bytes_of(table, len));
	free(table);
}
