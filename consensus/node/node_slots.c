#include "consensus/node/node_slots.h"

#include "consensus/node/node_queue.h"
#include "engine/base/assert.h"

#include <stdlib.h>

#define RESEND_MS 2000u       /* a proposal that is not applied by then may be lost */
#define BYTES_PER_MS_MIN 128u /* of a slow link, which copies of large proposals would saturate */
#define KEPT_BYTES_MIN (256u << 10)
#define NO_SLOT NODE_PROPOSAL_SLOTS
#define SLOT_WORDS (NODE_PROPOSAL_SLOTS / 64)

struct slot {
	uint64_t sequence;
	struct node_proposal *proposal; /* NULL: none is submitted */
	uint32_t next_free;
};

struct node_slots {
	uint64_t first_session; /* constant */
	struct slot slot[NODE_PROPOSAL_SLOTS];
	uint32_t first_free;
	uint64_t inflight_bytes;
	uint64_t completed[SLOT_WORDS]; /* a bit for each slot whose proposer is to be woken */
	uint64_t submitted;
};

struct node_slots *node_slots_new(uint64_t random)
{
	struct node_slots *s = calloc(1, sizeof *s);

	if (!s)
		return NULL;
	/* It is never 0, and adding a slot number cannot overflow. */
	s->first_session =
		(random >> 1 & ~(uint64_t)(NODE_PROPOSAL_SLOTS - 1)) + NODE_PROPOSAL_SLOTS;
	for (uint32_t i = 0; i < NODE_PROPOSAL_SLOTS; i++)
		s->slot[i].next_free = i + 1;
	return s;
}

bool node_slots_acquire(struct node *n, struct node_proposal *p, uint64_t len, uint64_t until_ms)
{
	struct node_slots *s = n->slots;
	struct slot *slot;

	while (s->first_free == NO_SLOT || n->suspect || node_has_ended(n) ||
	       (s->inflight_bytes && s->inflight_bytes + len > NODE_INFLIGHT_BYTES)) {
		if (node_has_ended(n) || !node_pause(n, &n->cond.slot_free, until_ms))
			return false;
	}
	slot = &s->slot[s->first_free];
	vs_assert(!slot->proposal);
	*p = (struct node_proposal){.slot = s->first_free,
				    .session = s->first_session + s->first_free,
				    .sequence = ++slot->sequence,
				    .len = len};
	s->first_free = slot->next_free;
	s->inflight_bytes += len;
	return true;
}

static void send_proposal(struct node *n, struct node_proposal *p) REQUIRES(n->mutex)
{
	struct iovec body[PAYLOAD_PARTS];
	const int parts = payload_parts(p->payload, body);
	/* A repetition may be appended after the first has been applied. */
	const bool keeps_data = p->payload->e.data.len >= KEPT_BYTES_MIN && !p->sent_ms;

	node_note_activity(n);
	p->sent_term = 0;
	if (p->term && (n->st.role != RAFT_LEADER || n->st.hard.term != p->term)) {
		p->done = true;
		p->err = VS_ERR_NO_QUORUM;
		cond_signal(&n->cond.outcome[p->slot]);
		return;
	}
	if (n->st.role == RAFT_LEADER)
		node_queue_push(n, p->payload);
	else if (!n->st.leader || !n->cfg.net.request(n->cfg.net.arg, n->st.leader, NODE_PROPOSE,
						      keeps_data, body, parts))
		return; /* the next tick tries again */
	p->sent_term = n->st.hard.term;
	p->sent_ms = n->now_ms;
}

void node_slots_submit(struct node *n, struct node_proposal *p)
{
	struct slot *slot = &n->slots->slot[p->slot];

	vs_assert(p->payload && !slot->proposal && slot->sequence == p->sequence);
	n->slots->submitted++;
	slot->proposal = p;
	send_proposal(n, p);
}

void node_slots_release(struct node *n, const struct node_proposal *p)
{
	struct node_slots *s = n->slots;
	struct slot *slot = &s->slot[p->slot];

	vs_assert(slot->sequence == p->sequence && s->inflight_bytes >= p->len);
	slot->proposal = NULL;
	slot->next_free = s->first_free;
	s->first_free = p->slot;
	s->inflight_bytes -= p->len;
	cond_signal(&n->cond.slot_free);
}

void node_slots_on_reconnect(struct node *n, uint32_t peer)
{
	for (uint32_t i = 0; i < NODE_PROPOSAL_SLOTS && peer == n->st.leader; i++)
		if (n->slots->slot[i].proposal)
			n->slots->slot[i].proposal->sent_term = 0;
}

void node_slots_resend(struct node *n)
{
	const uint64_t way_ms = n->slots->inflight_bytes / BYTES_PER_MS_MIN;
	const uint64_t most_ms = n->cfg.timeout_ms / 3;
	const uint64_t wait_ms = RESEND_MS + (way_ms < most_ms ? way_ms : most_ms);

	for (uint32_t i = 0; i < NODE_PROPOSAL_SLOTS && n->slots->inflight_bytes; i++) {
		struct node_proposal *p = n->slots->slot[i].proposal;

		if (!p || p->done)
			continue;
		/* A leader does not lose its own proposals within its term. */
		if (p->sent_term == n->st.hard.term &&
		    (n->st.role == RAFT_LEADER || n->now_ms - p->sent_ms < wait_ms))
			continue;
		send_proposal(n, p);
	}
}

static struct node_proposal *find_proposal(const struct node_slots *s, uint64_t session,
					   uint64_t sequence)
{
	uint64_t i = session - s->first_session;

	return i < NODE_PROPOSAL_SLOTS && s->slot[i].sequence == sequence ? s->slot[i].proposal
									  : NULL;
}

void node_slots_on_refusal(struct node *n, struct bytes body)
{
	const uint8_t *b = body.p;
	struct node_proposal *p;

	if (body.len != 16)
		return;
	p = find_proposal(n->slots, get_le64(b), get_le64(b + 8));
	/* The next tick sends it again.  For a leader the refusal is late: it has queued it. */
	if (p && n->st.role != RAFT_LEADER)
		p->sent_term = 0;
}

struct payload *node_slots_find_payload(struct node *n, struct bytes head)
{
	const uint8_t *h = head.p;
	const struct node_proposal *p;
	struct txn_reader txn;

	vs_assert(head.len >= REPLOG_HEADER + (size_t)get_le32(h));
	if (txn_reader_init(&txn, bytes_of(h + REPLOG_HEADER, get_le32(h))))
		return NULL;
	p = find_proposal(n->slots, txn.session, txn.sequence);
	if (!p || p->payload->len - p->payload->e.data.len != head.len ||
	    memcmp(p->payload->bytes, h, head.len) != 0)
		return NULL;
	payload_take(p->payload);
	return p->payload;
}

void node_slots_complete(struct node *n, const struct replog_outcome *o)
{
	struct node_proposal *p = find_proposal(n->slots, o->session, o->sequence);

	if (!p || p->done)
		return;
	p->err = o->err;
	p->result = (struct txn_result){.index = o->index, .failed_item = o->failed_item};
	p->done = true;
	n->slots->completed[p->slot / 64] |= UINT64_C(1) << p->slot % 64;
}

void node_slots_wake(struct node *n)
{
	uint64_t bits[SLOT_WORDS];

	memcpy(bits, n->slots->completed, sizeof bits);
	memset(n->slots->completed, 0, sizeof bits);
	/* Signal after unlocking, so that waiters do not block on the mutex. */
	mutex_unlock(&n->mutex);
	for (uint32_t i = 0; i < SLOT_WORDS; i++)
		for (; bits[i]; bits[i] &= bits[i] - 1)
			cond_signal(&n->cond.outcome[64 * i + (uint32_t)__builtin_ctzll(bits[i])]);
	cond_broadcast(&n->cond.progress);
	mutex_lock(&n->mutex);
}

bool node_slots_are_in_use(const struct node *n)
{
	return n->slots->inflight_bytes;
}

bool node_slots_owns(const struct node *n, uint64_t session)
{
	return session - n->slots->first_session < NODE_PROPOSAL_SLOTS;
}

uint64_t node_slots_submitted(const struct node *n)
{
	return n->slots->submitted;
}

uint64_t node_first_session(const struct node *n)
{
	return n->slots->first_session;
}
