#include "consensus/node/node_step.h"

#include "consensus/node/node_apply.h"
#include "consensus/node/node_members.h"
#include "consensus/node/node_queue.h"
#include "consensus/node/node_reads.h"
#include "consensus/node/node_reports.h"
#include "consensus/node/node_slots.h"
#include "consensus/node/node_space.h"
#include "consensus/node/node_transfer_out.h"
#include "consensus/node/node_writer.h"
#include "engine/base/assert.h"

#include <stdlib.h>

_Static_assert(MEMBERSHIP_ENCODED_MAX <= REPLOG_MEMBERS_MAX, "the store keeps any membership");

#define HEARTBEAT_MS (2 * NODE_TICK_MS)
#define DISK_MS 10000u
#define APPEND_BYTES (1u << 20)
#define INFLIGHT_BYTES (16u << 20)
#define UNCOMMITTED_BYTES (64u << 20)
#define ENTRIES_MIN (1u << 20)
#define TERMS_MAX 4096u
#define BATCH_HOLD_BYTES (256u << 10) /* a shorter queue waits for the sync in progress */

struct node_stepper {
	struct raft_update update;
	uint64_t random;
	bool leader_changed; /* since the node last settled */
};

struct node_stepper *node_step_new(uint64_t seed)
{
	struct node_stepper *s = calloc(1, sizeof *s);

	vs_assert(seed);
	if (s)
		s->random = seed;
	return s;
}

/* --- creating the core --- */

static uint32_t entries_max(const struct replog_boot *b)
{
	uint32_t max = ENTRIES_MIN;

	while (max < 2 * (b->last_index - b->base_index))
		max *= 2;
	return max;
}

static enum vs_err restore_checkpoint(struct node *n, const struct replog_boot *b, uint64_t nonce)
	REQUIRES(n->mutex)
{
	struct raft_boot rb = {.hard = {.term = b->hard.term,
					.vote = b->hard.vote,
					.era = b->hard.era,
					.damage_to = b->hard.damage_to,
					.damage_term = b->hard.damage_term},
			       .snapshot = {.index = b->applied_index,
					    .term = b->applied_term,
					    .id = 1,
					    .config_index = b->config_index,
					    .members = n->cfg.members},
			       .base_index = b->base_index,
			       .base_term = b->base_term,
			       .torn = b->torn,
			       .restored = n->cfg.restored,
			       .confirmed = n->cfg.confirmed,
			       .nonce = nonce,
			       .damage_from = b->damage_from,
			       .damage_to = b->damage_to};
	enum vs_err err = VS_OK;

	if (b->members_len)
		err = membership_decode(&rb.snapshot.members, bytes_of(b->members, b->members_len));
	if (err)
		return err;
	node_members_append(n, b->config_index, &rb.snapshot.members);
	return raft_restore(n->raft, &rb);
}

/* The core needs the bytes of its own entries, and only the length of the others. */
static enum vs_err restore_entry(struct node *n, uint64_t index, bool applied) REQUIRES(n->mutex)
{
	uint8_t buf[REPLOG_HEADER + MEMBERSHIP_ENCODED_MAX];
	struct raft_entry e = {.type = RAFT_ENTRY_DATA};
	uint32_t got;
	uint8_t type;
	enum vs_err err = replog_info(n->store, index, &e.term, &type, &e.len);

	if (err || (type != LOG_NOOP && type != LOG_CONFIG))
		return err ? err : raft_restore_entry(n->raft, index, &e);
	vs_assert(e.len >= REPLOG_HEADER);
	e.type = type == LOG_NOOP ? RAFT_ENTRY_NOOP : RAFT_ENTRY_CONFIG;
	if (e.len > sizeof buf)
		return VS_ERR_CORRUPT_VALUE;
	err = replog_read(n->store, index, buf, sizeof buf, &got);
	e.len -= REPLOG_HEADER;
	e.data = buf + REPLOG_HEADER;
	if (!err)
		err = raft_restore_entry(n->raft, index, &e);
	if (!err && e.type == RAFT_ENTRY_CONFIG && !applied)
		node_members_append(n, index, raft_members(n->raft));
	return err;
}

enum vs_err node_step_restore(struct node *n, const struct replog_boot *b, uint64_t nonce)
{
	const struct raft_config config = {.cluster = n->cfg.cluster,
					   .id = n->cfg.id,
					   .election_ms = NODE_ELECTION_MS,
					   .heartbeat_ms = HEARTBEAT_MS,
					   .silence_ms = NODE_LEADER_SILENCE_MS,
					   .disk_ms = DISK_MS,
					   .term_gap = NODE_TERM_GAP,
					   .append_bytes = APPEND_BYTES,
					   .inflight_bytes = INFLIGHT_BYTES,
					   .uncommitted_bytes = UNCOMMITTED_BYTES,
					   .snapshot_chunk = NODE_TRANSFER_PIECE,
					   .entries_max = entries_max(b),
					   .terms_max = TERMS_MAX};
	enum vs_err err = raft_new(&config, &n->raft);

	n->st.restored = n->cfg.restored;
	if (!err)
		err = restore_checkpoint(n, b, nonce);
	for (uint64_t i = b->base_index + 1; i <= b->last_index && !err; i++)
		err = restore_entry(n, i, i <= b->applied_index);
	return err;
}

/* --- one step --- */

static void send_messages(struct node *n, struct raft_update *up) REQUIRES(n->mutex)
{
	for (struct raft_msg *m = up->msgs; m < up->msgs + up->msg_count; m++) {
		if (m->type == MESSAGE_APPEND)
			node_log_send(n, m);
		else if (m->type == MESSAGE_SNAPSHOT)
			node_transfer_out_request(n, m);
		else
			(void)n->cfg.net.message(n->cfg.net.arg, m, NULL, 0);
	}
}

static void note_role(struct node *n, const struct raft_status *was) REQUIRES(n->mutex)
{
	if (n->st.restored != was->restored)
		node_notify(n, NODE_NEWS_MEMBERS,
			    n->st.restored ? "the data directory lacks entries that this node "
					     "acknowledged; it catches up without a vote"
					   : "this node has caught up and votes again");
	if (n->st.leader == was->leader && n->st.hard.term == was->hard.term)
		return;
	n->stepper->leader_changed = true;
	node_reports_send_soon(n);
	cond_signal(&n->cond.report); /* the new leader needs it to end the old leader's lease */
	if (n->st.leader)
		node_notify(n, NODE_NEWS_LEADER, "node %u leads in term %llu", n->st.leader,
			    (unsigned long long)n->st.hard.term);
}

static void distribute_update(struct node *n, const struct node_entries *entries) REQUIRES(n->mutex)
{
	struct raft_update *up = &n->stepper->update;
	struct raft_status was = n->st;

	vs_assert(!up->write.reset);
	raft_status(n->raft, &n->st);
	if (up->want_snapshot)
		node_log_set_hole(n, true);
	if (up->write.seq)
		node_writer_submit(n, &up->write, entries);
	send_messages(n, up);
	if (up->apply_last)
		node_apply_set_commit(n, up->apply_last);
	for (uint32_t i = 0; i < up->read_count; i++)
		node_reads_end_round(n, &up->reads[i]);
	if (node_writer_is_busy(n) && replog_is_waiting(n->store))
		node_space_set_blocked(n, true);
	/* The node waits for a full disk, but not for one that hangs (F57). */
	if (up->disk_hung && !node_space_is_blocked(n))
		node_fail(n, VS_ERR_IO_SYNC);
	if (was.role == RAFT_LEADER && was.config_pending && !n->st.config_pending &&
	    was.hard.term == n->st.hard.term)
		node_members_dismiss(n);
	note_role(n, &was);
}

enum vs_err node_step_start(struct node *n)
{
	struct node_stepper *s = n->stepper;
	enum vs_err err;

	vs_assert(!n->started);
	err = raft_start(n->raft, node_now(n), s->random, &s->update);
	n->start_ms = n->now_ms;
	if (err)
		return err;
	n->started = true;
	distribute_update(n, NULL);
	node_settle(n);
	return VS_OK;
}

static void note_event(struct node *n, const struct raft_event *ev) REQUIRES(n->mutex)
{
	const struct raft_msg *m = ev->type == RAFT_MESSAGE ? ev->u.message : NULL;

	if (m && m->type == MESSAGE_HEARTBEAT && m->from == n->st.leader &&
	    m->term == n->st.hard.term)
		n->heartbeat_ms = n->now_ms;
	else if (ev->type != RAFT_TICK && !(m && m->type == MESSAGE_HEARTBEAT_RESP))
		node_note_activity(n);
}

enum raft_verdict node_step(struct node *n, struct raft_event *ev,
			    const struct node_entries *entries)
{
	struct node_stepper *s = n->stepper;
	const struct raft_evidence *evidence = &s->update.evidence;
	enum vs_err err;

	if (n->failed)
		return RAFT_REFUSED;
	ev->now_ms = node_now(n);
	note_event(n, ev);
	/* xorshift64 is enough, because the core mixes the bits itself. */
	s->random ^= s->random << 13;
	s->random ^= s->random >> 7;
	s->random ^= s->random << 17;
	ev->random = s->random;
	err = raft_step(n->raft, ev, &s->update);
	if (err) {
		node_notify(n, NODE_NEWS_DIVERGED,
			    "nodes %u and %u contradict each other in term %llu at index %llu, as "
			    "after data directories were put back from copies",
			    evidence->a == evidence->b ? n->cfg.id : evidence->a, evidence->b,
			    (unsigned long long)evidence->term,
			    (unsigned long long)evidence->index);
		node_fail(n, err);
		return RAFT_REFUSED;
	}
	distribute_update(n, entries);
	return s->update.verdict;
}

const struct raft_update *node_step_update(const struct node *n)
{
	return &n->stepper->update;
}

/* --- settling --- */

static void propose_queued(struct node *n) REQUIRES(n->mutex)
{
	while (!node_queue_is_empty(n) && n->st.role == RAFT_LEADER && !n->failed) {
		struct node_entries batch;
		struct raft_event ev;

		/* Proposals that arrive during a sync share the next sync and its messages. */
		if ((node_writer_is_busy(n) || node_writer_queued(n)) &&
		    node_queue_bytes(n) < BATCH_HOLD_BYTES)
			return;
		batch = node_queue_batch(n, &ev);
		if (!node_log_can_append(n, batch.count) ||
		    node_step(n, &ev, &batch) != RAFT_ACCEPTED)
			return;
		node_queue_pop(n, batch.count);
	}
}

void node_settle_quietly(struct node *n)
{
	struct raft_event ev;

	node_members_update_peers(n);
	if (n->stepper->leader_changed) {
		n->stepper->leader_changed = false;
		node_reads_retry(n);
		/* Every proposer sees the change too, and sends its proposal to the new leader. */
		node_queue_clear(n);
		node_slots_resend(n);
	}
	if (node_log_damage_event(n, &ev))
		(void)node_step(n, &ev, NULL);
	propose_queued(n);
	if (node_reads_begin_round(n, &ev) && node_step(n, &ev, NULL) == RAFT_BUSY)
		node_reads_cancel_round(n);
}

void node_settle(struct node *n)
{
	node_settle_quietly(n);
	node_wake_workers(n);
}

void node_wake_workers(struct node *n)
{
	if (node_writer_is_due(n))
		cond_signal(&n->cond.write);
	if (node_apply_is_due(n))
		cond_signal(&n->cond.apply);
}

void node_unlock_and_wake_workers(struct node *n)
{
	const bool writes = node_writer_is_due(n), applies = node_apply_is_due(n);

	mutex_unlock(&n->mutex);
	if (writes)
		cond_signal(&n->cond.write);
	if (applies)
		cond_signal(&n->cond.apply);
}
