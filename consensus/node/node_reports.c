#include "consensus/node/node_reports.h"

#include "consensus/raft/quorum.h"
#include "engine/base/assert.h"

#include <stdlib.h>

struct node_reports {
	struct node_report report[MEMBERS_MAX];
	uint64_t sent_ms; /* of this node's last report; 0: the next is due at once */
};

struct node_reports *node_reports_new(void)
{
	return calloc(1, sizeof(struct node_reports));
}

/* The member's place, or one that no member uses. */
static struct node_report *place_for(struct node *n, uint32_t id) REQUIRES(n->mutex)
{
	struct node_report *all = n->reports->report, *unused = NULL;

	for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
		if (all[i].id == id)
			return &all[i];
		if (!unused && !membership_find(raft_members(n->raft), all[i].id))
			unused = &all[i];
	}
	vs_assert(unused); /* there are as many places as members */
	return unused;
}

/*
 * Lag is measured in time, not in entries: one entry can be stuck for ever, and thousands
 * are normal under load.
 */
static struct node_watch watch_member(const struct node *n, const struct node_report *old,
				      const struct node_report *report) REQUIRES(n->mutex)
{
	bool returned = old->id != report->id || old->watch.disconnected ||
			n->now_ms - old->heard_ms >= NODE_SILENT_MS;
	struct node_watch watch = old->watch;

	if (old->id != report->id || report->applied >= watch.target) {
		watch.target = node_reports_highest_commit(n);
		watch.target_ms = n->now_ms;
	}
	if (returned || !n->st.leader || !(report->health.faults & NODE_FAULT_NO_LEADER))
		watch.led_ms = n->now_ms;
	watch.disconnected = false;
	return watch;
}

bool node_reports_store(struct node *n, const struct node_report *report)
{
	struct node_watch watch;
	struct node_report *place;

	if (!membership_find(raft_members(n->raft), report->id))
		return false;
	place = place_for(n, report->id);
	watch = watch_member(n, place, report);
	*place = *report;
	place->watch = watch;
	place->heard_ms = n->now_ms;
	return true;
}

void node_reports_note_disconnect(struct node *n, uint32_t id)
{
	for (uint32_t i = 0; i < MEMBERS_MAX; i++)
		if (n->reports->report[i].id == id)
			n->reports->report[i].watch.disconnected = true;
}

const struct node_report *node_reports_find(const struct node *n, uint32_t id)
{
	for (uint32_t i = 0; i < MEMBERS_MAX; i++)
		if (n->reports->report[i].id == id)
			return &n->reports->report[i];
	return NULL;
}

const struct node_report *node_reports_all(const struct node *n)
{
	return n->reports->report;
}

bool node_reports_is_live_voter(const struct node *n, const struct node_report *r)
{
	return r->heard_ms && n->now_ms - r->heard_ms <= NODE_SILENT_MS && r->id != n->cfg.id &&
	       membership_is_voter(raft_members(n->raft), r->id);
}

static bool is_starved(const struct node_report *r)
{
	return r->health.faults & NODE_FAULT_STARVED;
}

static bool is_fitter(const struct node_report *a, const struct node_report *b)
{
	if (is_starved(a) != is_starved(b))
		return !is_starved(a);
	if (!a->health.damaged != !b->health.damaged)
		return !a->health.damaged;
	return a->applied > b->applied;
}

/* `able` is 1 if this node still counts towards the majority of the next leader. */
static const struct node_report *find_successor(const struct node *n, uint32_t able)
	REQUIRES(n->mutex)
{
	const struct node_report *all = n->reports->report, *best = NULL;

	for (const struct node_report *r = all; r < all + MEMBERS_MAX; r++) {
		if (!node_reports_is_live_voter(n, r) || r->disk != NODE_DISK_COUNTS ||
		    (r->health.faults & NODE_FAULT_DISK_SLOW))
			continue;
		able++;
		if (!(r->health.faults & NODE_FAULT_RECOVERING) && (!best || is_fitter(r, best)))
			best = r;
	}
	return best && able >= quorum_size(membership_voters(raft_members(n->raft))) ? best : NULL;
}

uint32_t node_reports_successor(const struct node *n)
{
	const struct node_report *best = find_successor(n, 0);

	return best ? best->id : 0;
}

uint32_t node_reports_successor_with_resources(const struct node *n)
{
	const struct node_report *best = find_successor(n, 1);

	return best && !is_starved(best) ? best->id : 0;
}

/* Every majority that confirmed such a barrier shares a node with the one that is found here. */
uint64_t node_reports_earlier_terms_end(const struct node *n)
{
	const struct membership *m = raft_members(n->raft);
	uint64_t age_ms[MEMBERS_MAX];
	uint32_t count = 0;

	for (uint32_t i = 0; i < m->count; i++) {
		const struct node_report *r = node_reports_find(n, m->m[i].id);

		if (m->m[i].role != MEMBER_VOTER)
			continue;
		if (m->m[i].id == n->cfg.id)
			age_ms[count++] = n->now_ms - n->st.earlier_support_ms;
		else
			age_ms[count++] = r && r->term == n->st.hard.term
						  ? n->now_ms - r->earlier_support_ms
						  : 0;
	}
	return n->now_ms - quorum_index(age_ms, count);
}

static bool clocks_agree(uint64_t a_ns, uint64_t b_ns)
{
	return a_ns && b_ns && (a_ns - b_ns < EXPIRY_AGREE_NS || b_ns - a_ns < EXPIRY_AGREE_NS);
}

/* A clock that some member knows to be the majority's, or 0. */
static uint64_t confirmed_clock(const struct node *n) REQUIRES(n->mutex)
{
	const struct node_report *all = n->reports->report;

	for (const struct node_report *r = all; r < all + MEMBERS_MAX; r++)
		for (const struct node_report *witness = all; witness < all + MEMBERS_MAX;
		     witness++)
			if (clocks_agree(r->clock_ns, witness->agreed_ns))
				return r->clock_ns;
	return 0;
}

/* The latest time that half of the clocks may have reached.  An unknown one (0) may be any. */
static uint64_t upper_median(const uint64_t *time_ns, uint32_t count)
{
	uint64_t median_ns = 0;

	for (uint32_t i = 0; i < count; i++) {
		uint32_t reached = 0;

		for (uint32_t k = 0; k < count; k++)
			reached += !time_ns[k] || time_ns[k] >= time_ns[i];
		if (2 * reached >= count && time_ns[i] > median_ns)
			median_ns = time_ns[i];
	}
	return median_ns;
}

/* A restart forgets the clocks of the voters that are down, so the others vouch for them. */
uint64_t node_reports_majority_clock(const struct node *n, uint64_t *disputed_ns)
{
	const struct membership *m = raft_members(n->raft);
	const uint64_t mono_ns = store_mono_ns(n->store);
	uint64_t time_ns[MEMBERS_MAX], agreed_ns, latest_ns;
	uint32_t count = 0, agreeing = 0;

	for (uint32_t i = 0; i < m->count; i++) {
		const struct node_report *r = node_reports_find(n, m->m[i].id);
		const uint64_t clock_ns = r ? r->clock_ns : confirmed_clock(n);

		if (m->m[i].role == MEMBER_VOTER)
			time_ns[count++] = clock_ns ? clock_ns + mono_ns : 0;
	}
	agreed_ns = count ? quorum_index(time_ns, count) : 0;
	for (uint32_t i = 0; i < count; i++)
		agreeing += clocks_agree(time_ns[i], agreed_ns);
	latest_ns = 2 * agreeing <= count ? upper_median(time_ns, count) : 0;
	*disputed_ns = latest_ns ? latest_ns - mono_ns : 0;
	return agreed_ns ? agreed_ns - mono_ns : 0;
}

uint64_t node_reports_highest_commit(const struct node *n)
{
	uint64_t commit = n->st.commit;

	for (uint32_t i = 0; i < MEMBERS_MAX; i++)
		if (n->reports->report[i].applied > commit)
			commit = n->reports->report[i].applied;
	return commit;
}

void node_reports_send_soon(struct node *n)
{
	if (n->is_idle) /* the next tick is far away */
		cond_signal(&n->cond.report);
	n->reports->sent_ms = 0;
}

bool node_reports_is_due(struct node *n)
{
	uint64_t sent_ms = n->reports->sent_ms;

	return n->started && (!sent_ms || node_now(n) - sent_ms >= NODE_REPORT_MS);
}

void node_reports_note_sent(struct node *n)
{
	n->reports->sent_ms = n->now_ms;
}
