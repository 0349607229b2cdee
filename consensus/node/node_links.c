#include "consensus/node/node_links.h"

#include "consensus/node/node_members.h"
#include "consensus/raft/quorum.h"
#include "engine/base/assert.h"

#include <stdlib.h>

#define PROBE_GAP_MS (NODE_REPORT_MS / 2) /* at least */
#define MISSED_MS (5 * NODE_REPORT_MS / 2)
#define FRESH_MS (3 * NODE_REPORT_MS / 2)

struct link {
	uint32_t id;
	uint64_t large_ms;  /* when its last large message arrived */
	uint64_t lossy_ms;  /* since when it looks lossy; 0: it does not */
	uint32_t missed;    /* a member that reports here, and whose messages it lacks; or 0 */
	uint64_t missed_ms; /* since when */
};

struct node_links {
	struct link link[MEMBERS_MAX];
	uint64_t probed_ms;
};

struct node_links *node_links_new(void)
{
	return calloc(1, sizeof(struct node_links));
}

/* The member's place, which is created if necessary. */
static struct link *link_of(struct node *n, uint32_t id) REQUIRES(n->mutex)
{
	struct link *all = n->links->link, *unused = NULL;

	for (struct link *l = all; l < all + MEMBERS_MAX; l++)
		if (l->id == id)
			return l;
	for (struct link *l = all; l < all + MEMBERS_MAX && !unused; l++)
		if (!membership_find(raft_members(n->raft), l->id))
			unused = l;
	vs_assert(unused); /* there are as many places as members */
	*unused = (struct link){.id = id, .large_ms = n->now_ms};
	return unused;
}

/* --- this node's links --- */

void node_links_probe(struct node *n)
{
	static const uint8_t padding[NODE_LARGE_BYTES];

	if (n->links->probed_ms && n->now_ms - n->links->probed_ms < PROBE_GAP_MS)
		return;
	n->links->probed_ms = n->now_ms;
	node_members_broadcast(n, NODE_PROBE, 0, bytes_of(padding, sizeof padding));
}

void node_links_note_large(struct node *n, uint32_t from)
{
	struct link *l;

	if (!membership_find(raft_members(n->raft), from))
		return;
	l = link_of(n, from);
	if (node_now(n) - l->large_ms >= MISSED_MS)
		node_reports_send_soon(n);
	l->large_ms = n->now_ms;
}

/* NULL: the member has sent none lately. */
static const struct node_report *fresh_report(const struct node *n, uint32_t id) REQUIRES(n->mutex)
{
	const struct node_report *r = node_reports_find(n, id);

	return r && n->now_ms - r->heard_ms <= FRESH_MS ? r : NULL;
}

void node_links_missed(struct node *n, bool deaf, struct node_missed *out)
{
	const struct membership *m = raft_members(n->raft);

	*out = (struct node_missed){.known = true};
	for (uint32_t i = 0; i < m->count; i++) {
		const struct node_report *r = fresh_report(n, m->m[i].id);
		struct link *l = link_of(n, m->m[i].id);

		if (l->id == n->cfg.id || (r && (deaf || !r->missed.known)))
			l->large_ms = n->now_ms;
		if (n->now_ms - l->large_ms >= MISSED_MS)
			out->id[out->count++] = l->id;
	}
}

/* --- the links of all members --- */

static bool misses(const struct node *n, uint32_t receiver, uint32_t sender) REQUIRES(n->mutex)
{
	const struct node_report *r = fresh_report(n, receiver);

	for (uint32_t i = 0; r && i < r->missed.count; i++)
		if (r->missed.id[i] == sender)
			return true;
	return false;
}

static bool is_good(const struct node *n, uint32_t a, uint32_t b) REQUIRES(n->mutex)
{
	return !misses(n, a, b) && !misses(n, b, a);
}

static bool reaches_majority(const struct node *n, uint32_t id) REQUIRES(n->mutex)
{
	const struct membership *m = raft_members(n->raft);
	uint32_t good = 0;

	for (uint32_t i = 0; i < m->count; i++)
		good += m->m[i].role == MEMBER_VOTER && is_good(n, id, m->m[i].id);
	return good >= quorum_size(membership_voters(m));
}

/* Whether some voter is known to have the links that a leader needs. */
static bool any_could_lead(const struct node *n) REQUIRES(n->mutex)
{
	const struct membership *m = raft_members(n->raft);

	for (uint32_t i = 0; i < m->count; i++) {
		const struct node_report *r = fresh_report(n, m->m[i].id);

		if (m->m[i].role == MEMBER_VOTER && r && r->missed.known &&
		    reaches_majority(n, r->id))
			return true;
	}
	return false;
}

static void review_missed(const struct node *n, struct link *l) REQUIRES(n->mutex)
{
	const struct membership *m = raft_members(n->raft);
	uint32_t missed = 0;

	for (const struct member *other = m->m; other < m->m + m->count; other++)
		if (fresh_report(n, other->id) && misses(n, l->id, other->id))
			missed = other->id;
	if (missed != l->missed)
		l->missed_ms = n->now_ms;
	l->missed = missed;
}

void node_links_review(struct node *n)
{
	const struct membership *m = raft_members(n->raft);
	const uint32_t leader = n->st.leader;
	const bool alternative = any_could_lead(n);
	const bool sound_leader =
		leader && fresh_report(n, leader) && (!alternative || reaches_majority(n, leader));

	for (uint32_t i = 0; i < m->count; i++) {
		struct link *l = link_of(n, m->m[i].id);
		bool lossy =
			fresh_report(n, l->id) && ((alternative && !reaches_majority(n, l->id)) ||
						   (sound_leader && !is_good(n, l->id, leader)));

		if (!lossy)
			l->lossy_ms = 0;
		else if (!l->lossy_ms)
			l->lossy_ms = n->now_ms;
		review_missed(n, l);
	}
}

bool node_links_is_lossy(const struct node *n, uint32_t id)
{
	const struct link *all = n->links->link;

	for (const struct link *l = all; l < all + MEMBERS_MAX; l++)
		if (l->id == id)
			return l->lossy_ms && n->now_ms - l->lossy_ms >= FRESH_MS;
	return false;
}

uint32_t node_links_missed_by(const struct node *n, uint32_t id)
{
	const struct link *all = n->links->link;

	for (const struct link *l = all; l < all + MEMBERS_MAX; l++)
		if (l->id == id && n->now_ms - l->missed_ms >= MISSED_MS)
			return l->missed;
	return 0;
}
