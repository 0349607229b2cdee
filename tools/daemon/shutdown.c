#include "tools/daemon/shutdown.h"

#include "tools/common/logfile.h"

#include <unistd.h>

#define LEADERLESS_MS 2500u /* longer than an election */
#define POLL_MS 20u

/* A learner never campaigns, so it keeps the id of a leader that is gone. */
static bool reaches_leader(struct node *node)
{
	struct node_status st;

	node_status(node, &st);
	for (uint32_t i = 0; i < st.count; i++)
		if (st.peer[i].id == st.leader)
			return st.peer[i].known;
	return false;
}

static void *guard_main(void *arg)
{
	struct shutdown_guard *g = arg;

	for (uint32_t ms = 0; ms < g->timeout_ms; ms = reaches_leader(g->node) ? 0 : ms + POLL_MS) {
		usleep(POLL_MS * 1000);
		if (atomic_load(&g->done))
			return NULL;
	}
	logfile(LOG_ID_CLUSTER_ALONE,
		"stopping without a majority; writes that were not acknowledged may be lost");
	node_stop(g->node);
	return NULL;
}

void shutdown_guard_start(struct shutdown_guard *g, struct node *node, uint32_t timeout_ms)
{
	g->node = node;
	g->timeout_ms = timeout_ms > LEADERLESS_MS ? timeout_ms : LEADERLESS_MS;
	if (node && pthread_create(&g->thread, NULL, guard_main, g))
		g->node = NULL;
}

void shutdown_guard_stop(struct shutdown_guard *g)
{
	atomic_store(&g->done, true);
	if (g->node)
		pthread_join(g->thread, NULL);
	g->node = NULL;
}
