#include "consensus/node/node_retention.h"

#include "consensus/node/node_apply.h"
#include "consensus/node/node_members.h"
#include "consensus/node/node_space.h"
#include "consensus/node/node_standby.h"
#include "consensus/node/node_step.h"
#include "engine/base/assert.h"

#include <stdlib.h>

#define KEEP_ENTRIES (1u << 19) /* at most; half of what the core can hold */
#define KEEP_BYTES (4ull << 30) /* a larger log is not kept for any peer */
#define DROP_MS 2000u           /* between checkpoints for an overfull peer */
#define STANDBY_DROP_MS 60000u  /* the same for a standby, which must cost the writers little */

struct node_retention {
	uint64_t floor;
	uint64_t checkpoint; /* the last of which the core was told */
	uint64_t dropped_ms; /* of the last checkpoint for an overfull peer */
};

struct node_retention *node_retention_new(uint64_t checkpoint)
{
	struct node_retention *r = calloc(1, sizeof *r);

	if (r)
		r->checkpoint = checkpoint;
	return r;
}

uint64_t node_retention_floor(const struct node *n)
{
	return n->retention->floor;
}

void node_retention_set_floor(struct node *n, uint64_t index)
{
	n->retention->floor = index;
}

/* The members that cannot store the entries they lack (node_space.h). */
static void find_overfull(const struct node *n, struct membership *out) REQUIRES(n->mutex)
{
	const struct membership *m = raft_members(n->raft);

	out->count = 0;
	for (uint32_t i = 0; i < m->count; i++) {
		const struct node_report *r = node_reports_find(n, m->m[i].id);

		if (r && r->id != n->cfg.id && r->disk == NODE_DISK_OVERFULL &&
		    n->now_ms - r->heard_ms < NODE_SILENT_MS)
			out->m[out->count++] = m->m[i];
	}
}

/* Whether to drop the log now: an overfull peer needs the present state, not an earlier one. */
static bool drop_is_due(struct node *n) REQUIRES(n->mutex)
{
	uint32_t interval_ms = STANDBY_DROP_MS;
	struct membership overfull;

	find_overfull(n, &overfull);
	for (uint32_t i = 0; i < overfull.count; i++)
		if (!member_is_standby(&overfull.m[i]))
			interval_ms = DROP_MS;
	if (n->st.role != RAFT_LEADER || !overfull.count || n->retention->floor <= n->st.base ||
	    n->now_ms - n->retention->dropped_ms < interval_ms)
		return false;
	n->retention->dropped_ms = n->now_ms;
	return true;
}

/*
 * A standby's link makes a state transfer expensive, so its log is kept however long it is away.
 * But once space is short, it is kept only for a standby that keeps up (C22).
 */
static uint64_t needless_for_standby(const struct node *n, uint32_t id, bool is_short)
	REQUIRES(n->mutex)
{
	const struct node_report *report = node_reports_find(n, id);
	const bool is_present = report && n->now_ms - report->heard_ms <= n->cfg.absent_ms;
	const struct node_lag lag = node_standby_lag(n, id);

	if (is_short && (lag.ms > NODE_ELECTION_MS || !lag.is_dated))
		return UINT64_MAX;
	/* One that needs a transfer anyway needs the log only while that is under way. */
	return lag.index >= n->st.base || is_present ? lag.index : UINT64_MAX;
}

/* On the leader: the index up to which no peer needs the log. */
static uint64_t needless(struct node *n, bool is_short) REQUIRES(n->mutex)
{
	const struct membership *m = raft_members(n->raft);
	const uint32_t absent_ms = is_short && n->cfg.absent_ms > NODE_ELECTION_MS
					   ? NODE_ELECTION_MS
					   : n->cfg.absent_ms;
	uint64_t least = UINT64_MAX, index;
	struct membership except;

	find_overfull(n, &except);
	for (const struct member *p = m->m; p < m->m + m->count; p++) {
		if (!member_is_standby(p) || membership_find(&except, p->id))
			continue;
		vs_assert(!membership_set(&except, p));
		index = needless_for_standby(n, p->id, is_short);
		least = index < least ? index : least;
	}
	index = raft_needless(n->raft, node_now(n), absent_ms, &except);
	return index < least ? index : least;
}

uint64_t node_retention_decide(struct node *n, uint64_t log_bytes)
{
	struct node_retention *r = n->retention;
	uint64_t keep = node_apply_index(n);

	/* A node that cannot write loses its leader, and so would never be told to drop the log. */
	if (log_bytes > KEEP_BYTES || node_space_is_blocked(n))
		return keep;
	/* A retained log cannot be cleaned, so it must not take the last free space. */
	if (n->st.role == RAFT_LEADER)
		keep = r->floor = needless(n, log_bytes > node_space_ready(n) / 2);
	else if (r->floor < keep)
		keep = r->floor;
	return n->st.last - keep > KEEP_ENTRIES ? n->st.last - KEEP_ENTRIES : keep;
}

/*
 * The size that counts for the retained log.  The log may exceed KEEP_BYTES while it is smaller
 * than the state and the disks have space.  Otherwise a long state transfer on a busy cluster would
 * end behind the log, and start again, every time.
 */
static uint64_t counted_bytes(const struct node *n, const struct store_stats *st) REQUIRES(n->mutex)
{
	uint64_t bytes = st->log.log_bytes;
	uint64_t state = st->live_bytes + st->tree.used_pages * TREE_PAGE;

	if (bytes > KEEP_BYTES && bytes - KEEP_BYTES < state && bytes < node_space_ready(n) / 2)
		return KEEP_BYTES;
	return bytes;
}

struct node_log_extent node_retention_trim(struct node *n)
{
	struct store_stats st;
	uint64_t keep, base;
	bool hole, closed, drop;

	mutex_lock(&n->mutex);
	hole = node_log_has_hole(n);
	node_log_set_hole(n, false);
	mutex_unlock(&n->mutex);
	/* Damaged entries that were applied are not needed again once a checkpoint covers them. */
	closed = hole && !store_checkpoint(n->store, NULL);
	store_stats(n->store, &st);
	mutex_lock(&n->mutex);
	keep = node_retention_decide(n, counted_bytes(n, &st));
	drop = drop_is_due(n);
	mutex_unlock(&n->mutex);
	replog_keep(n->store, keep);
	if (drop && !store_checkpoint(n->store, NULL))
		store_stats(n->store, &st);
	base = replog_base(n->store);
	return (struct node_log_extent){st.checkpoint_index, closed ? UINT64_MAX : base};
}

static void offer_checkpoint(struct node *n, uint64_t index) REQUIRES(n->mutex)
{
	const struct node_configuration *config = node_members_at(n, index);
	struct raft_snapshot s = {.index = index, .id = node_first_session(n)};
	struct raft_event ev = {.type = RAFT_SNAPSHOT_TAKEN, .u.snapshot = &s};
	bool known;

	if (!config || index <= n->retention->checkpoint)
		return;
	known = raft_term_of(n->raft, index, &s.term);
	vs_assert(known);
	s.config_index = config->index;
	s.members = config->members;
	n->retention->checkpoint = index;
	(void)node_step(n, &ev, NULL);
}

void node_retention_compact(struct node *n, struct node_log_extent extent)
{
	const struct node_retention *r = n->retention;
	struct raft_event ev = {.type = RAFT_COMPACT};

	/* A checkpoint within a batch has to wait until the core knows that the batch is applied.
	 */
	if (extent.checkpoint > n->st.applied)
		return;
	offer_checkpoint(n, extent.checkpoint);
	ev.u.compact.index = extent.base < r->checkpoint ? extent.base : r->checkpoint;
	if (ev.u.compact.index > n->st.base)
		(void)node_step(n, &ev, NULL);
}
