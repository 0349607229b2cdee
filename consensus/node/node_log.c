/*
 * How far back the log is kept, and which configuration was in force where.
 */
#include "consensus/node/node_int.h"

#include "engine/base/assert.h"

#define KEEP_ENTRIES (1u << 19) /* at most; half of what the core can hold */
#define KEEP_BYTES (4ull << 30) /* log larger than this waits for nobody */

/* --- configurations --- */

void node_config_add(struct node *n, uint64_t index, const struct membership *m)
{
	if (n->config_count == NODE_CONFIGS) {
		memmove(n->configs, n->configs + 1, (NODE_CONFIGS - 1) * sizeof n->configs[0]);
		n->config_count--;
	}
	n->configs[n->config_count++] = (struct node_members){index, *m};
}

void node_config_cut(struct node *n, uint64_t index)
{
	/* the core takes back one at most (C10) */
	if (n->configs[n->config_count - 1].index >= index)
		n->config_count--;
}

static const struct node_members *config_at(const struct node *n, uint64_t index)
{
	for (uint32_t i = n->config_count; i-- > 0;)
		if (n->configs[i].index <= index)
			return &n->configs[i];
	return NULL;
}

/* --- what may go --- */

uint64_t node_log_wanted(struct node *n, uint64_t log_bytes)
{
	uint64_t keep = n->applied;
	uint32_t who, absent_ms = n->cfg.absent_ms;

	/* a log that is kept cannot be cleaned: it must not take the last room */
	if (log_bytes > node_room_until(n, node_room_least(n, &who).end) / 2 &&
	    absent_ms > n->cfg.election_ms)
		absent_ms = n->cfg.election_ms;
	if (log_bytes > KEEP_BYTES)
		return keep;
	if (n->st.role == RAFT_LEADER)
		keep = n->keep = raft_needless(n->raft, node_now(n), absent_ms);
	else if (n->keep < keep)
		keep = n->keep;
	return n->st.last - keep > KEEP_ENTRIES ? n->st.last - KEEP_ENTRIES : keep;
}

/*
 * The size by which the kept log is judged.  It may exceed KEEP_BYTES while it is smaller than
 * the state and the disks have room: otherwise a long snapshot transfer on a busy cluster would
 * end behind the log, and start again, every time.
 */
static uint64_t log_weight(struct node *n, const struct store_stats *st) REQUIRES(n->mutex)
{
	uint64_t bytes = st->log.log_bytes,
		 state = st->live_bytes + st->tree.used_pages * TREE_PAGE;
	uint32_t who;

	if (bytes > KEEP_BYTES && bytes - KEEP_BYTES < state &&
	    bytes < node_room_until(n, node_room_least(n, &who).end) / 2)
		return KEEP_BYTES;
	return bytes;
}

/* The checkpoint is what a peer that is too far behind would be sent. */
static void tell_core(struct node *n, uint64_t checkpoint, uint64_t base) REQUIRES(n->mutex)
{
	const struct node_members *c = config_at(n, checkpoint);
	struct raft_snapshot s = {.index = checkpoint, .id = n->lane_base};
	struct raft_event ev = {.type = RAFT_SNAPSHOT_TAKEN, .u.snapshot = &s};

	if (c && checkpoint > n->checkpoint) {
		bool known = raft_term_of(n->raft, checkpoint, &s.term);

		vs_assert(known);
		s.config_index = c->index;
		s.members = c->m;
		n->checkpoint = checkpoint;
		(void)node_step(n, &ev, NULL);
	}
	if (base > n->checkpoint)
		base = n->checkpoint;
	if (base > n->st.base) {
		ev.type = RAFT_COMPACT;
		ev.u.compact.index = base;
		(void)node_step(n, &ev, NULL);
	}
}

/*
 * Now and then the leader marks a place in the log; there all compare their
 * state with the one it had at the mark before (F75).
 */
static void mark(struct node *n) REQUIRES(n->mutex)
{
	uint8_t meta[REPLOG_MARK_LEN];
	struct payload *p;

	if (n->st.role != RAFT_LEADER || n->applied <= n->marked ||
	    (n->marked_ms && node_now(n) - n->marked_ms < n->cfg.mark_ms))
		return;
	p = payload_mark(bytes_of(meta, replog_mark(n->store, meta)));
	if (!p)
		return;
	n->marked_ms = n->now_ms;
	n->marked = n->st.last + 1;
	node_queue(n, p);
	payload_drop(p);
	node_settle(n, false);
}

void node_maintain(struct node *n)
{
	struct store_stats st;
	uint64_t keep, base;
	bool close;

	mutex_lock(&n->mutex);
	close = n->close_hole;
	n->close_hole = false;
	mutex_unlock(&n->mutex);
	/* damaged entries that were applied need not be had again: the state has them */
	close = close && !store_checkpoint(n->store, NULL);
	store_stats(n->store, &st);
	mutex_lock(&n->mutex);
	keep = node_log_wanted(n, log_weight(n, &st));
	mutex_unlock(&n->mutex);
	replog_keep(n->store, keep);
	base = replog_base(n->store);
	mutex_lock(&n->mutex);
	/* what the core was told of is applied */
	if (!n->stop && st.checkpoint_index <= n->st.applied)
		tell_core(n, st.checkpoint_index, close ? UINT64_MAX : base);
	if (!n->stop) {
		node_copy_tend(n);
		mark(n);
	}
	mutex_unlock(&n->mutex);
}
