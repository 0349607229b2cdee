/*
 * What arrives from the network (node.h): Raft messages, requests and changes of connections.
 * Payloads are verified before the mutex is taken, and then passed to the part that handles them.
 */
#include "consensus/node/node_change.h"
#include "consensus/node/node_gossip.h"
#include "consensus/node/node_links.h"
#include "consensus/node/node_queue.h"
#include "consensus/node/node_repair.h"
#include "consensus/node/node_rpc.h"
#include "consensus/node/node_scrub.h"
#include "consensus/node/node_slots.h"
#include "consensus/node/node_step.h"
#include "consensus/node/node_transfer_in.h"
#include "consensus/node/node_transfer_out.h"
#include "consensus/node/node_work.h"
#include "consensus/node/node_writer.h"
#include "engine/base/assert.h"

#define INLINE_WRITE_BYTES (64u << 10) /* the receiving thread writes an append of this size */
#define QUEUE_BYTES_MAX (4 * NODE_INFLIGHT_BYTES)

/* --- Raft messages --- */

/* Complete *e, which is the head of one of this node's proposals.  NULL: it is not in flight. */
static struct payload *complete_own(struct node *n, struct raft_entry *e) EXCLUDES(n->mutex)
{
	struct payload *p;

	mutex_lock(&n->mutex);
	p = node_slots_find_payload(n, bytes_of(e->data, e->len));
	mutex_unlock(&n->mutex);
	if (p)
		*e = (struct raft_entry){.term = e->term, .type = e->type, .len = p->len};
	return p;
}

/* Verify and keep the entries of an APPEND up to the first bad one.  Returns their count. */
static uint32_t receive_entries(struct node *n, const struct raft_msg *m, struct bytes payload,
				struct raft_entry *table, struct payload **p) EXCLUDES(n->mutex)
{
	const uint8_t *at = payload.p;
	size_t left = payload.len;
	uint32_t i;

	for (i = 0; i < m->count; i++) {
		table[i] = m->entries[i];
		if (table[i].len > left)
			break;
		table[i].data = at;
		at += table[i].len;
		left -= table[i].len;
		if (payload_is_head(&table[i])
			    ? !(p[i] = complete_own(n, &table[i]))
			    : payload_received(&table[i], m->index + 1 + i, &p[i]) != VS_OK)
			break;
	}
	return i;
}

/*
 * Do the short work that a message made possible in the thread that brought it.  If more messages
 * have arrived, they are taken first, so that their entries are written together.  A write to a
 * slow disk is not short.
 */
static void follow_up(struct node *n, const struct raft_msg *m) REQUIRES(n->mutex)
{
	if (m->count && m->data_len <= INLINE_WRITE_BYTES && node_writer_is_due(n) &&
	    node_writer_queued(n) == 1 && !node_writer_pace(n).slow_for_ms &&
	    !n->cfg.net.more(n->cfg.net.arg)) {
		(void)node_work_write(n);
		node_settle_quietly(n);
	}
	(void)node_work_help_apply(n);
	node_wake_workers(n);
}

void node_message(struct node *n, const struct raft_msg *m, struct bytes payload)
{
	struct raft_entry table[MESSAGE_ENTRIES_MAX];
	struct payload *p[MESSAGE_ENTRIES_MAX];
	struct raft_msg msg = *m;
	struct raft_event ev = {.type = RAFT_MESSAGE, .u.message = &msg};
	uint32_t count = 0;

	vs_assert(m->count <= MESSAGE_ENTRIES_MAX);
	if (m->count) {
		count = receive_entries(n, m, payload, table, p);
		msg.entries = table;
	}
	for (uint32_t i = 0; i < count; i++)
		msg.data_len += table[i].len - m->entries[i].len;
	mutex_lock(&n->mutex);
	if (n->started && payload.len >= NODE_LARGE_BYTES)
		node_links_note_large(n, m->from);
	/* A message that is damaged or does not fit counts as lost: its sender will try again. */
	if (count == m->count && n->started && !node_has_ended(n) &&
	    (!count || node_log_can_append(n, count))) {
		const struct node_entries entries = {p, m->index + 1, count};

		(void)node_step(n, &ev, count ? &entries : NULL);
		if (node_step_update(n)->store)
			node_transfer_in_accept(n, payload);
		node_settle_quietly(n);
		follow_up(n, &msg);
	}
	mutex_unlock(&n->mutex);
	while (count)
		payload_drop(p[--count]);
}

/* --- requests --- */

static void on_proposal(struct node *n, uint32_t from, bool keeps_data, struct bytes body)
	EXCLUDES(n->mutex)
{
	struct raft_entry e = {.term = 1,
			       .type = RAFT_ENTRY_DATA,
			       .len = (uint32_t)body.len,
			       .data = body.p};
	struct txn_reader txn;
	struct payload *p;
	uint8_t refusal[16];

	if (body.len > MESSAGE_DATA_MAX || payload_received(&e, 1, &p))
		return;
	if (txn_reader_init(&txn, p->e.meta)) {
		payload_drop(p);
		return;
	}
	p->origin = from;
	p->origin_has_data = keeps_data;
	mutex_lock(&n->mutex);
	if (n->started && body.len >= NODE_LARGE_BYTES)
		node_links_note_large(n, from);
	if (n->st.role != RAFT_LEADER) {
		put_le64(refusal, txn.session);
		put_le64(refusal + 8, txn.sequence);
		(void)node_send(n, from, NODE_REFUSE, 0, bytes_of(refusal, sizeof refusal));
	} else if (node_queue_bytes(n) < QUEUE_BYTES_MAX) { /* else it is sent again (P8) */
		node_queue_push(n, p);
		node_settle_quietly(n);
	}
	node_unlock_and_wake_workers(n);
	payload_drop(p);
}

static void dispatch(struct node *n, uint32_t from, uint16_t kind, uint64_t token,
		     struct bytes body) REQUIRES(n->mutex)
{
	switch (kind) {
	case NODE_REFUSE:
		node_slots_on_refusal(n, body);
		break;
	case NODE_INFO:
		node_gossip_on_report(n, from, body);
		break;
	case NODE_CHANGE:
	case NODE_TRANSFER_LEADERSHIP:
		node_change_on_request(n, from, kind, token, body);
		break;
	case NODE_ANSWER:
		node_rpc_on_answer(n, token, body);
		break;
	case NODE_JOIN:
	case NODE_JOIN_STANDBY:
		node_change_on_join(n, from, kind == NODE_JOIN_STANDBY, body);
		break;
	case NODE_REMOVED:
		n->is_removed |= from == n->st.leader;
		break;
	case NODE_FETCH:
	case NODE_FETCH_ENTRY:
	case NODE_FETCH_UNVERIFIED:
		node_repair_on_fetch(n, from, kind, token, body);
		break;
	case NODE_CHUNK:
		node_rpc_on_chunk(n, token, body);
		break;
	case NODE_SCRUB:
		node_scrub_on_request(n, token);
		break;
	case NODE_TRANSFER_BASE:
		node_transfer_out_on_base(n, from, token);
		break;
	case NODE_PROBE:
		node_links_note_large(n, from);
		break;
	default:
		break;
	}
}

void node_request(struct node *n, uint32_t from, uint16_t kind, uint64_t token, struct bytes body)
{
	if (kind == NODE_ANNOUNCE || kind == NODE_ANNOUNCED || kind == NODE_KEEP_EPOCH) {
		if (n->cfg.lease_request)
			n->cfg.lease_request(n->cfg.arg, from, kind, token, body);
	} else if (kind >= NODE_REBUILD_ASK && kind <= NODE_REBUILD_GRANT) {
		if (n->cfg.rebuild_request)
			n->cfg.rebuild_request(n->cfg.arg, from, kind, token, body);
	} else if ((kind >= NODE_CALL_REPLY && kind <= NODE_CALLBACK) || kind == NODE_ACTIVITY) {
		if (n->cfg.call_request)
			n->cfg.call_request(n->cfg.arg, from, kind, token, body);
	} else if (kind == NODE_PROPOSE) {
		on_proposal(n, from, token == 1, body);
	} else {
		mutex_lock(&n->mutex);
		if (n->started && !node_has_ended(n))
			dispatch(n, from, kind, token, body);
		mutex_unlock(&n->mutex);
	}
}

/* --- connections --- */

void node_contact(struct node *n, uint32_t peer, bool up)
{
	struct raft_event ev = {.type = RAFT_LOST, .u.lost.target = peer};

	mutex_lock(&n->mutex);
	if (up) {
		node_reports_send_soon(n);
		node_slots_on_reconnect(n, peer);
	} else {
		node_reports_note_disconnect(n, peer);
	}
	if (!up && n->started && !n->stop) {
		(void)node_step(n, &ev, NULL);
		node_settle(n);
	}
	mutex_unlock(&n->mutex);
}
