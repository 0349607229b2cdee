/*
 * Proposals on their lanes, and read barriers.
 */
#include "consensus/node/node_int.h"

#include "engine/base/assert.h"

#define RESEND_MS 2000u /* an answer that did not come by then: the proposal may be lost */

#define CANCEL_POLL_MS 20u

/* --- the leader's queue --- */

void node_queue(struct node *n, struct payload *p)
{
	payload_take(p);
	p->next = NULL;
	*n->queue_end = p;
	n->queue_end = &p->next;
	n->queue_bytes += p->len;
}

static struct payload *unqueue(struct node *n)
{
	struct payload *p = n->queue;

	n->queue = p->next;
	if (!n->queue)
		n->queue_end = &n->queue;
	n->queue_bytes -= p->len;
	return p;
}

/* Offer the first ones to the core.  False: not now. */
static bool propose_some(struct node *n) REQUIRES(n->mutex)
{
	struct payload *p[RAFT_PROPOSE_MAX];
	struct raft_event ev = {.type = RAFT_PROPOSE,
				.u.propose = {.entries = n->table, .alone = true}};
	struct source src = {.p = p, .first = n->st.last + 1};
	uint64_t bytes = 0;

	for (struct payload *q = n->queue; q && src.count < RAFT_PROPOSE_MAX; q = q->next) {
		if (src.count && bytes + q->len > MESSAGE_DATA_MAX / 4)
			break;
		bytes += q->len;
		n->table[src.count] = (struct raft_entry){.type = RAFT_ENTRY_DATA, .len = q->len};
		if (q->origin && q->origin != ev.u.propose.origin)
			ev.u.propose.origin = ev.u.propose.alone ? q->origin : 0;
		ev.u.propose.alone &= !q->origin;
		p[src.count++] = q;
	}
	ev.u.propose.count = src.count;
	if (!window_room(&n->window, n->written, src.count) ||
	    node_step(n, &ev, &src) != RAFT_ACCEPTED)
		return false;
	while (src.count--)
		payload_drop(unqueue(n));
	return true;
}

void node_queue_drop(struct node *n)
{
	while (n->queue)
		payload_drop(unqueue(n));
}

void node_pump(struct node *n)
{
	while (n->queue && n->st.role == RAFT_LEADER && !n->failed) {
		/* Who comes during a sync shares the next one, and the messages. */
		if ((n->writing || n->writes) && n->queue_bytes < NODE_QUEUE_HOLD)
			return;
		if (!propose_some(n))
			return;
	}
}

/* --- lanes --- */

static void send_call(struct node *n, struct call *c) REQUIRES(n->mutex)
{
	struct iovec body = {c->p->bytes, c->p->len};

	c->sent_term = 0;
	if (n->st.role == RAFT_LEADER) {
		node_queue(n, c->p);
	} else if (!n->st.leader ||
		   !n->cfg.net.request(n->cfg.net.arg, n->st.leader, NODE_PROPOSE, 0, &body, 1)) {
		return; /* the next tick tries again */
	}
	c->sent_term = n->st.hard.term;
	c->sent_ms = n->now_ms;
}

void node_resend(struct node *n)
{
	for (uint32_t i = 0; i < NODE_PROPOSAL_SLOTS && n->flying_bytes; i++) {
		struct call *c = n->lane[i].call;

		if (!c || c->done)
			continue;
		/* A leader loses nothing that it has taken. */
		if (c->sent_term == n->st.hard.term &&
		    (n->st.role == RAFT_LEADER || n->now_ms - c->sent_ms < RESEND_MS))
			continue;
		send_call(n, c);
	}
}

static struct lane *lane_of(struct node *n, uint64_t session, uint64_t sequence)
{
	uint64_t i = session - n->lane_base;

	if (i >= NODE_PROPOSAL_SLOTS || !n->lane[i].call || n->lane[i].sequence != sequence)
		return NULL;
	return &n->lane[i];
}

void node_outcome(struct node *n, const struct replog_outcome *o)
{
	struct lane *l = lane_of(n, o->session, o->sequence);

	if (!l || l->call->done)
		return;
	l->call->err = o->err;
	l->call->result = (struct txn_result){.index = o->index, .failed_item = o->failed_item};
	l->call->done = true;
	n->answered[(l - n->lane) / 64] |= UINT64_C(1) << (l - n->lane) % 64;
}

/* Who is woken wants the mutex at once: so all are woken when it is free. */
void node_answer(struct node *n)
{
	uint64_t lanes[NODE_PROPOSAL_SLOTS / 64];

	memcpy(lanes, n->answered, sizeof lanes);
	memset(n->answered, 0, sizeof lanes);
	mutex_unlock(&n->mutex);
	for (uint32_t i = 0; i < NODE_PROPOSAL_SLOTS / 64; i++)
		for (; lanes[i]; lanes[i] &= lanes[i] - 1)
			cond_signal(&n->lane[64 * i + (uint32_t)__builtin_ctzll(lanes[i])].cond);
	cond_broadcast(&n->applied_cond);
	mutex_lock(&n->mutex);
}

void node_refused(struct node *n, uint64_t session, uint64_t sequence)
{
	struct lane *l = lane_of(n, session, sequence);

	/* the next tick tries again; unless this is late, and it is in this leader's own queue */
	if (l && n->st.role != RAFT_LEADER)
		l->call->sent_term = 0;
}

/* A free lane with its next sequence taken; NODE_PROPOSAL_SLOTS when the time is over. */
static uint32_t lane_take(struct node *n, uint64_t len, uint64_t until) REQUIRES(n->mutex)
{
	uint32_t i;

	while (n->lane_free == NODE_PROPOSAL_SLOTS || n->suspect || node_has_ended(n) ||
	       (n->flying_bytes && n->flying_bytes + len > NODE_FLYING_MAX)) {
		if (node_has_ended(n) || !node_pause(n, &n->lane_cond, until))
			return NODE_PROPOSAL_SLOTS;
	}
	i = n->lane_free;
	n->lane_free = n->lane[i].next_free;
	n->lane[i].sequence++;
	n->flying_bytes += len;
	return i;
}

static void lane_give(struct node *n, uint32_t i, uint64_t len) REQUIRES(n->mutex)
{
	n->lane[i].call = NULL;
	n->lane[i].next_free = n->lane_free;
	n->lane_free = i;
	n->flying_bytes -= len;
	cond_signal(&n->lane_cond);
}

static enum vs_err gave_up(struct node *n) REQUIRES(n->mutex)
{
	if (n->suspect)
		return VS_ERR_DIVERGED;
	/* no failure of the device: the store must not take it for one */
	if (n->stop || n->retired)
		return VS_ERR_NO_QUORUM;
	if (n->failed)
		return VS_ERR_STOPPED;
	node_say(n, NODE_NEWS_TIMEOUT, "a call gave up after %u ms: %s", n->cfg.timeout_ms,
		 n->st.leader ? "no majority of the nodes acknowledged it" : "no node leads");
	return VS_ERR_NO_QUORUM;
}

/* Wait for the outcome; write the log and apply in this thread when nobody else does. */
static enum vs_err follow(struct node *n, struct lane *l, struct call *c, uint64_t until)
	REQUIRES(n->mutex)
{
	bool helped = false;

	n->counts.proposals++;
	l->call = c;
	send_call(n, c);
	node_settle(n, true);
	while (!c->done && !node_has_ended(n)) {
		if (!helped && node_can_write(n)) {
			helped = node_write_some(n);
			node_settle(n, true);
		} else if (!node_apply_here(n)) {
			node_wake(n);
			if (!node_pause(n, &l->cond, until))
				break;
		}
	}
	node_wake(n);
	return c->done ? c->err : gave_up(n);
}

enum vs_err node_propose(struct node *n, const struct txn *t, const uint8_t *table,
			 struct txn_result *out)
{
	struct call c = {.p = NULL};
	uint64_t len = t->len + t->data.len, cost = t->use_reserve ? 0 : node_room_cost(len), until;
	enum vs_err err = VS_OK;
	uint32_t i = NODE_PROPOSAL_SLOTS;

	mutex_lock(&n->mutex);
	until = node_now(n) + n->cfg.timeout_ms;
	/* only here is it sure that a refused proposal has not happened */
	if (cost && !node_room_admit(n, cost, until)) {
		err = VS_ERR_NOSPC;
	} else if ((i = lane_take(n, len, until)) == NODE_PROPOSAL_SLOTS) {
		n->admitted -= cost;
		err = gave_up(n);
	}
	mutex_unlock(&n->mutex);
	if (i == NODE_PROPOSAL_SLOTS)
		return err;
	c.p = payload_txn(t, table, n->lane_base + i, n->lane[i].sequence);
	mutex_lock(&n->mutex);
	err = c.p ? follow(n, &n->lane[i], &c, until) : VS_ERR_NOMEM;
	lane_give(n, i, len);
	n->admitted -= cost;
	mutex_unlock(&n->mutex);
	if (c.p)
		payload_drop(c.p);
	*out = c.result;
	return err;
}

/* --- reads --- */

void node_read_ask(struct node *n)
{
	struct raft_event ev = {.type = RAFT_READ};

	if (n->read_open || n->read_refused || n->read_wanted <= n->read_done || n->failed)
		return;
	n->read_open = true;
	n->read_asked++;
	ev.u.read.token = n->read_asked;
	if (node_step(n, &ev, NULL) == RAFT_BUSY)
		n->read_open = false;
}

void node_read_answer(struct node *n, const struct raft_read_answer *a)
{
	vs_assert(a->token == n->read_asked); /* one at a time */
	n->read_open = false;
	n->read_refused = !a->ok;
	if (!a->ok)
		return;
	n->read_done = a->token;
	n->read_index = a->index;
	cond_broadcast(&n->applied_cond);
}

/* Wait once for progress of reads.  The cancel function runs without the mutex. */
static enum vs_err await_progress(struct node *n, uint64_t until, const struct vs_cancel *cancel)
	REQUIRES(n->mutex)
{
	uint64_t poll = node_now(n) + CANCEL_POLL_MS;
	bool cancelled;

	if (node_has_ended(n) || n->now_ms >= until)
		return gave_up(n);
	(void)node_pause(n, &n->applied_cond, cancel && poll < until ? poll : until);
	if (!cancel)
		return VS_OK;
	mutex_unlock(&n->mutex);
	cancelled = cancel->wanted(cancel->arg);
	mutex_lock(&n->mutex);
	return cancelled ? VS_ERR_INTR : VS_OK;
}

static enum vs_err wait_applied(struct node *n, uint64_t index, uint64_t until,
				const struct vs_cancel *cancel) REQUIRES(n->mutex)
{
	enum vs_err err = VS_OK;

	while (n->applied < index && !err)
		if (node_has_ended(n) || !node_apply_here(n))
			err = await_progress(n, until, cancel);
	return err;
}

void node_counts(struct node *n, struct node_counts *out)
{
	mutex_lock(&n->mutex);
	*out = n->counts;
	mutex_unlock(&n->mutex);
}

enum vs_err node_barrier(struct node *n)
{
	return node_barrier_cancellable(n, NULL);
}

enum vs_err node_barrier_cancellable(struct node *n, const struct vs_cancel *cancel)
{
	uint64_t until, want;
	enum vs_err err = VS_OK;

	mutex_lock(&n->mutex);
	until = node_now(n) + n->cfg.timeout_ms;
	n->counts.barriers++;
	/* A round that is under way may have begun before this call. */
	want = n->read_asked + 1;
	if (n->read_wanted < want)
		n->read_wanted = want;
	node_settle(n, false);
	while ((n->read_done < want || n->suspect) && !err)
		err = await_progress(n, until, cancel);
	if (!err)
		err = wait_applied(n, n->read_index, until, cancel);
	mutex_unlock(&n->mutex);
	return err;
}

enum vs_err node_wait(struct node *n, uint64_t index)
{
	enum vs_err err;

	mutex_lock(&n->mutex);
	err = wait_applied(n, index, node_now(n) + n->cfg.timeout_ms, NULL);
	mutex_unlock(&n->mutex);
	return err;
}
