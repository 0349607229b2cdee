#include "consensus/node/node_ready.h"

#include "consensus/node/node_reports.h"

#define CATCH_UP_MS 2000u /* a member that needs longer for a barrier is behind */
#define REPORTS_MS (3 * NODE_REPORT_MS)
#define POLL_MS 100u
#define CANNOT_COMMIT                                                         \
	(NODE_FAULT_DISK_HUNG | NODE_FAULT_RECOVERING | NODE_FAULT_RESTORED | \
	 NODE_FAULT_NO_LEADER | NODE_FAULT_STALLED | NODE_FAULT_UNREACHABLE)

struct deadline {
	struct env *env;
	uint64_t until_ms;
};

static uint64_t now_ms(struct env *env)
{
	return env->ops->now_mono_ns(env) / 1000000;
}

static bool has_passed(void *arg)
{
	const struct deadline *d = arg;

	return now_ms(d->env) >= d->until_ms;
}

static bool can_commit(const struct node_peer *p)
{
	return p && p->member == MEMBER_VOTER && !(p->health.faults & CANNOT_COMMIT);
}

bool node_is_ready(struct node *n)
{
	struct deadline d = {n->cfg.env, now_ms(n->cfg.env) + CATCH_UP_MS};
	struct node_status st;

	node_status(n, &st);
	return st.leader && can_commit(node_status_find(&st, st.id)) &&
	       !node_barrier_cancellable(n, &(struct vs_cancel){has_passed, &d});
}

static bool others_have(const struct node_status *st, uint64_t index, uint64_t waited_ms)
{
	uint32_t voters = 0, others = 0;

	for (const struct node_peer *p = st->peer; p < st->peer + st->count; p++) {
		voters += p->member == MEMBER_VOTER;
		others += p->id != st->id && can_commit(p) && p->reported &&
			  p->report_age_ms < waited_ms && p->applied >= index;
	}
	return 2 * others > voters;
}

enum node_spare node_can_be_spared(struct node *n)
{
	const uint64_t began_ms = now_ms(n->cfg.env);
	struct node_status st;
	uint64_t index = 0;

	node_status(n, &st);
	/* A removed node gets no more reports, and does not forget its leader. */
	if (st.count && !node_status_find(&st, st.id))
		return NODE_SPARE_YES;
	for (const struct node_peer *p = st.peer; p < st.peer + st.count; p++)
		if (p->applied > index)
			index = p->applied;
	for (uint64_t waited_ms = 0; st.leader && waited_ms < REPORTS_MS;) {
		node_sleep(n, POLL_MS);
		waited_ms = now_ms(n->cfg.env) - began_ms;
		node_status(n, &st);
		if (others_have(&st, index, waited_ms))
			return NODE_SPARE_YES;
	}
	return st.leader ? NODE_SPARE_NO : NODE_SPARE_LEADERLESS;
}
