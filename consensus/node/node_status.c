/* The status of the node and its cluster (node.h), derived from the core and the reports. */
#include "consensus/node/node_apply.h"
#include "consensus/node/node_compare.h"
#include "consensus/node/node_health_int.h"
#include "consensus/node/node_links.h"
#include "consensus/node/node_log.h"
#include "consensus/node/node_reports.h"
#include "consensus/node/node_space.h"
#include "consensus/node/node_standby.h"
#include "consensus/node/node_transfer_in.h"

#define OVERDUE_MS (2 * NODE_REPORT_MS + NODE_REPORT_MS / 2) /* two reports were missed */
#define BEHIND_MS 5000u

bool node_leads(struct node *n)
{
	bool leads;

	mutex_lock(&n->mutex);
	leads = n->st.role == RAFT_LEADER && !n->failed;
	mutex_unlock(&n->mutex);
	return leads;
}

uint64_t node_silence_ms(struct node *n, uint32_t id)
{
	struct raft_peer_status peers[MEMBERS_MAX];
	uint64_t silence_ms = 0;
	uint32_t count;

	mutex_lock(&n->mutex);
	count = node_has_ended(n) ? 0 : raft_peers(n->raft, peers);
	for (const struct raft_peer_status *p = peers; p < peers + count; p++) {
		uint64_t since_ms = p->contact_ms;

		if (p->id != id)
			continue;
		/* Its silence may have begun before the election, as that of the old leader has. */
		if (!p->heard && !n->st.reconfigured &&
		    node_reports_earlier_terms_end(n) < since_ms)
			since_ms = node_reports_earlier_terms_end(n);
		silence_ms = node_now(n) - since_ms;
	}
	mutex_unlock(&n->mutex);
	return silence_ms;
}

bool node_is_impaired(struct node *n)
{
	bool impaired;

	mutex_lock(&n->mutex);
	impaired = node_health_disk_is_slow(n) || node_links_is_lossy(n, n->cfg.id) ||
		   node_health_is_worse_off(n);
	mutex_unlock(&n->mutex);
	return impaired;
}

bool node_keeps_up(struct node *n)
{
	bool keeps_up;

	mutex_lock(&n->mutex);
	keeps_up = n->st.leader && !node_has_ended(n) && !node_health_stall_cause(n);
	mutex_unlock(&n->mutex);
	return keeps_up;
}

bool node_is_whole(struct node *n)
{
	bool whole;

	mutex_lock(&n->mutex);
	whole = !n->st.damaged;
	mutex_unlock(&n->mutex);
	return whole;
}

enum node_rebuild_need node_rebuild_need(struct node *n)
{
	enum node_rebuild_need need = NODE_REBUILD_NOT_NEEDED;

	mutex_lock(&n->mutex);
	if (node_apply_is_halted(n))
		need = NODE_REBUILD_DAMAGED;
	else if (node_compare_is_outvoted(n))
		need = NODE_REBUILD_DIVERGED;
	else if (node_transfer_in_needs_space(n))
		need = NODE_REBUILD_NO_SPACE;
	mutex_unlock(&n->mutex);
	return need;
}

/* report is NULL if the member has sent none. */
static void fill_from_report(const struct node *n, const struct member *m,
			     const struct node_report *report, struct node_peer *p)
	REQUIRES(n->mutex)
{
	uint64_t heard_ms = report ? report->heard_ms : 0;

	*p = (struct node_peer){.id = m->id, .member = m->role, .is_standby = member_is_standby(m)};
	if (p->is_standby)
		p->standby_lag = node_standby_lag(n, m->id);
	memcpy(p->addr, m->addr, sizeof p->addr);
	/* A node that has just started has not missed any report yet. */
	p->report_age_ms = n->now_ms - (heard_ms > n->start_ms ? heard_ms : n->start_ms);
	p->contact_ms = p->report_age_ms;
	p->known = p->contact_ms < NODE_SILENT_MS;
	if (!report)
		return;
	p->reported = true;
	p->health = report->health;
	p->role = report->role;
	p->applied = p->match = report->applied;
	p->free_bytes = report->free_bytes;
	p->scrub = report->scrub.id;
	p->scrub_errors = report->scrub.errors;
	p->scrub_repaired = report->scrub.repaired;
	p->damage = report->damage;
	p->sync_p50_us = report->sync_p50_us;
	p->sync_p99_us = report->sync_p99_us;
	memcpy(p->version, report->version, sizeof p->version);
}

/*
 * This goes by reports, not by Raft's contact times: a new leader restarts those, and a node
 * with a hung disk may stop replying to appends while it still reports.
 */
static bool is_reachable(const struct node *n, const struct node_report *report) REQUIRES(n->mutex)
{
	if (!report)
		return n->st.leader && n->now_ms - n->start_ms < NODE_SILENT_MS;
	/* Without a leader, silence is the likely cause: allow less of it. */
	return !report->watch.disconnected &&
	       n->now_ms - report->heard_ms < (n->st.leader ? NODE_SILENT_MS : OVERDUE_MS);
}

static void add_observed_faults(const struct node *n, const struct node_report *report,
				struct node_peer *p) REQUIRES(n->mutex)
{
	if (p->id != n->cfg.id && !is_reachable(n, report)) {
		p->health.faults |= NODE_FAULT_UNREACHABLE;
	} else if (report && n->st.leader) {
		if (report->heard_ms - report->watch.target_ms >= BEHIND_MS)
			p->health.faults |= NODE_FAULT_BEHIND;
		if (report->heard_ms - report->watch.led_ms >= OVERDUE_MS)
			p->health.faults |= NODE_FAULT_ISOLATED;
		if (node_links_is_lossy(n, p->id))
			p->health.faults |= NODE_FAULT_LOSSY;
		if (!p->health.undialable)
			p->health.undialable = node_links_missed_by(n, p->id);
	}
}

/* What this node knows first-hand is newer than the member's report. */
static void fill_from_core(const struct node *n, struct node_peer *p) REQUIRES(n->mutex)
{
	struct raft_peer_status peers[MEMBERS_MAX];
	uint32_t count = raft_peers(n->raft, peers);

	if (p->id == n->st.leader)
		p->role = RAFT_LEADER;
	if (p->id == n->cfg.id) {
		p->known = true;
		p->role = n->st.role;
		p->applied = node_apply_index(n);
		p->match = n->st.durable;
		node_health_fill(n, &p->health);
	}
	for (uint32_t i = 0; i < count; i++) {
		if (peers[i].id != p->id)
			continue;
		p->match = peers[i].match;
		p->contact_ms = n->now_ms - peers[i].contact_ms;
		p->known = p->contact_ms < NODE_SILENT_MS;
	}
}

static struct node_dispute find_dispute(const struct node *n) REQUIRES(n->mutex)
{
	const struct membership *m = raft_members(n->raft);
	const struct node_report *ahead = NULL, *behind = NULL;

	for (uint32_t i = 0; i < m->count; i++) {
		const struct node_report *r = node_reports_find(n, m->m[i].id);

		if (!r || !r->bounds.is_bounded || member_is_standby(&m->m[i]))
			continue;
		if (!ahead || (int64_t)(r->clock_ns - ahead->clock_ns) > 0)
			ahead = r;
		if (!behind || (int64_t)(r->clock_ns - behind->clock_ns) < 0)
			behind = r;
	}
	if (!ahead || !behind)
		return (struct node_dispute){0};
	return (struct node_dispute){ahead->id, behind->id,
				     (ahead->clock_ns - behind->clock_ns + 500000000) / 1000000000};
}

void node_status(struct node *n, struct node_status *out)
{
	const struct membership *m;
	uint64_t commit, clock_ns, disputed_ns;

	memset(out, 0, sizeof *out);
	mutex_lock(&n->mutex);
	(void)node_now(n);
	m = raft_members(n->raft);
	commit = node_reports_highest_commit(n);
	clock_ns = node_reports_majority_clock(n, &disputed_ns);
	if (disputed_ns)
		out->dispute = find_dispute(n);
	out->id = n->cfg.id;
	out->leader = n->st.leader;
	out->cluster = n->cfg.cluster;
	out->term = n->st.hard.term;
	out->commit = n->st.commit;
	out->applied = node_apply_index(n);
	out->durable = n->st.durable;
	out->last = n->st.last;
	out->base = n->st.base;
	out->role = n->st.role;
	for (uint32_t i = 0; i < m->count; i++)
		out->count += !member_is_standby(&m->m[i]);
	for (uint32_t i = 0; i < m->count; i++) {
		const struct node_report *report = node_reports_find(n, m->m[i].id);
		struct node_peer *p =
			&out->peer[member_is_standby(&m->m[i]) ? out->count + out->standby_count++
							       : i - out->standby_count];

		fill_from_report(n, &m->m[i], report, p);
		fill_from_core(n, p);
		p->lag = commit > p->applied ? commit - p->applied : 0;
		add_observed_faults(n, report, p);
		if (clock_ns && !disputed_ns && report && report->clock_ns)
			p->health.clock_ahead_s =
				(int64_t)(report->clock_ns - clock_ns) / 1000000000;
	}
	mutex_unlock(&n->mutex);
}
