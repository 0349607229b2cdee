#include "consensus/node/node_compare.h"

#include "consensus/node/node_apply.h"
#include "consensus/node/node_queue.h"
#include "consensus/node/node_reports.h"
#include "consensus/node/node_step.h"
#include "consensus/raft/quorum.h"

#include <stdlib.h>

struct node_compare {
	bool outvoted;
	/* The last mark that this node proposed. */
	uint64_t mark_index; /* approximate, since other proposals may be queued before it */
	uint64_t mark_ms;
};

struct node_compare *node_compare_new(void)
{
	return calloc(1, sizeof(struct node_compare));
}

void node_compare_mark(struct node *n)
{
	struct node_compare *c = n->compare;
	uint8_t meta[REPLOG_MARK_LEN];
	struct payload *p;

	if (n->st.role != RAFT_LEADER || c->outvoted || node_apply_index(n) <= c->mark_index ||
	    (c->mark_ms && node_now(n) - c->mark_ms < n->cfg.mark_ms))
		return;
	p = payload_mark(bytes_of(meta, replog_mark(n->store, meta)));
	if (!p)
		return;
	c->mark_ms = n->now_ms;
	c->mark_index = n->st.last + 1;
	node_queue_push(n, p);
	payload_drop(p);
	node_settle(n);
}

void node_compare_reports(struct node *n)
{
	const struct node_report *own = node_reports_find(n, n->cfg.id);
	const struct node_report *reports = node_reports_all(n);
	const struct membership *m = raft_members(n->raft);
	uint32_t with = 0, against = 0, quorum;
	uint64_t other_hash = 0;

	/* A joining node knows no members yet. */
	if (!own || !own->mark_index || !membership_voters(m))
		return;
	quorum = quorum_size(membership_voters(m));
	for (const struct node_report *r = reports; r < reports + MEMBERS_MAX; r++) {
		if (!membership_is_voter(m, r->id) || r->mark_index != own->mark_index)
			continue;
		if (r->mark_hash == own->mark_hash) {
			with++;
		} else if (!against || r->mark_hash == other_hash) {
			against++;
			other_hash = r->mark_hash;
		}
	}
	if (with >= quorum) {
		n->compare->outvoted = false;
		node_resume(n);
	} else if (against >= quorum && !n->compare->outvoted) {
		n->compare->outvoted = true;
		node_suspend(n, own->mark_index);
		node_notify(n, NODE_NEWS_DIVERGED,
			    "a majority agrees on another state at index %llu",
			    (unsigned long long)own->mark_index);
	}
}

bool node_compare_is_outvoted(const struct node *n)
{
	return n->compare->outvoted;
}
