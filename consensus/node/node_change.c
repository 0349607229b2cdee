#include "consensus/node/node_change.h"

#include "consensus/node/node_members.h"
#include "consensus/node/node_rpc.h"
#include "consensus/node/node_step.h"

#define ANSWER_MS 2000u
#define RETRY_MS 50u
#define STEP_DOWN_POLL_MS 5u
#define CHANGE_LEN_MAX (1 + MEMBERSHIP_ENCODED_MAX)

/* The body of a NODE_CHANGE, in buf.  The errors of membership_set. */
static enum vs_err encode_change(bool remove, const struct member *m, uint8_t buf[CHANGE_LEN_MAX],
				 struct bytes *out)
{
	struct membership one = {0};
	enum vs_err err = membership_set(&one, m);

	if (err)
		return err;
	buf[0] = remove;
	*out = bytes_of(buf, 1 + membership_encode(&one, buf + 1, CHANGE_LEN_MAX - 1));
	return VS_OK;
}

static bool is_in_effect(const struct node *n, bool remove, const struct member *want)
	REQUIRES(n->mutex)
{
	const struct member *have = membership_find(raft_members(n->raft), want->id);

	if (remove)
		return !have;
	return have && (have->role == want->role || want->promote) &&
	       !strcmp(have->addr, want->addr);
}

/* --- on the leader --- */

static enum vs_err verdict_err(enum raft_verdict v)
{
	switch (v) {
	case RAFT_ACCEPTED:
		return VS_OK;
	case RAFT_REFUSED:
		return VS_ERR_INVAL;
	default:
		return VS_ERR_BUSY;
	}
}

/* Hand a request to the core.  VS_ERR_INVAL; VS_ERR_BUSY, also if this node does not lead. */
static enum vs_err perform(struct node *n, enum node_request_kind kind, struct bytes body)
	REQUIRES(n->mutex)
{
	struct reader r = reader_of(body.p, body.len);
	struct raft_event ev = {.type = RAFT_TRANSFER};
	struct membership m;

	if (kind == NODE_TRANSFER_LEADERSHIP) {
		ev.u.transfer.target = reader_le32(&r);
		return reader_done(&r) ? verdict_err(node_step(n, &ev, NULL)) : VS_ERR_INVAL;
	}
	ev.type = RAFT_CHANGE;
	ev.u.change.remove = reader_u8(&r);
	if (r.bad || membership_decode(&m, bytes_of(r.p + r.off, r.len - r.off)) || m.count != 1)
		return VS_ERR_INVAL;
	ev.u.change.node = m.m[0];
	/* A standby stays one (C22). */
	if (!ev.u.change.remove && !member_is_standby(&m.m[0]) &&
	    membership_is_standby(raft_members(n->raft), m.m[0].id))
		return VS_ERR_INVAL;
	/* A request is repeated until its sender has seen the commit. */
	if (is_in_effect(n, ev.u.change.remove, &m.m[0]))
		return VS_OK;
	return verdict_err(node_step(n, &ev, NULL));
}

void node_change_on_request(struct node *n, uint32_t from, enum node_request_kind kind,
			    uint64_t token, struct bytes body)
{
	uint8_t answer[4];

	put_le32(answer, (uint32_t)perform(n, kind, body));
	(void)node_send(n, from, NODE_ANSWER, token, bytes_of(answer, sizeof answer));
	node_settle(n);
}

void node_change_step_down(struct node *n)
{
	struct raft_event ev = {.type = RAFT_TRANSFER};
	uint64_t until = node_now(n) + NODE_ELECTION_MS;

	if (node_has_ended(n) || n->st.role != RAFT_LEADER ||
	    node_step(n, &ev, NULL) != RAFT_ACCEPTED)
		return;
	node_settle(n);
	while (n->st.role == RAFT_LEADER && !n->failed && n->now_ms < until)
		(void)node_pause(n, &n->cond.reply, n->now_ms + STEP_DOWN_POLL_MS);
}

/* --- joining --- */

static void send_welcome(struct node *n, uint32_t to) REQUIRES(n->mutex)
{
	uint8_t buf[16 + MEMBERSHIP_ENCODED_MAX];
	size_t len = 16 + membership_encode(raft_members(n->raft), buf + 16, sizeof buf - 16);

	put_le64(buf, n->cfg.cluster);
	put_le64(buf + 8, node_members_index(n));
	(void)node_send(n, to, NODE_WELCOME, 0, bytes_of(buf, len));
}

/* The result is not awaited, because the joining node repeats its request. */
static void request_addition(struct node *n, const struct member *m) REQUIRES(n->mutex)
{
	uint8_t buf[CHANGE_LEN_MAX];
	struct bytes body;

	if (encode_change(false, m, buf, &body))
		return;
	if (n->st.role == RAFT_LEADER)
		(void)perform(n, NODE_CHANGE, body);
	else if (n->st.leader)
		(void)node_send(n, n->st.leader, NODE_CHANGE, 0, body);
	node_settle(n);
}

void node_change_on_join(struct node *n, uint32_t from, bool as_standby, struct bytes addr)
{
	const struct member *have = membership_find(raft_members(n->raft), from);
	struct member m = {.id = from, .role = MEMBER_LEARNER, .promote = !as_standby};

	if (!addr.len || addr.len >= sizeof m.addr)
		return;
	memcpy(m.addr, addr.p, addr.len);
	if (!have)
		request_addition(n, &m);
	else if (!strcmp(have->addr, m.addr) && member_is_standby(have) == as_standby &&
		 !n->st.config_pending)
		send_welcome(n, from);
}

/* --- on any node --- */

/* Have the leader perform a request.  VS_ERR_BUSY: try again. */
static enum vs_err ask_leader(struct node *n, enum node_request_kind kind, struct bytes body)
	REQUIRES(n->mutex)
{
	struct node_call call = {.data = NULL};
	enum vs_err err;

	if (n->st.role == RAFT_LEADER) {
		err = perform(n, kind, body);
		node_settle(n);
		return err;
	}
	if (n->st.leader && node_rpc_begin(n, &call, n->st.leader, kind, body) &&
	    node_rpc_await(n, &call, ANSWER_MS))
		return call.err;
	return VS_ERR_BUSY;
}

/* Pause before the next attempt.  VS_ERR_STOPPED, _TIMEOUT. */
static enum vs_err await_retry(struct node *n, uint64_t until_ms) REQUIRES(n->mutex)
{
	if (node_has_ended(n))
		return VS_ERR_STOPPED;
	if (node_now(n) >= until_ms)
		return VS_ERR_TIMEOUT;
	(void)node_pause(n, &n->cond.reply, n->now_ms + RETRY_MS);
	return VS_OK;
}

static bool is_committed(const struct node *n, bool remove, const struct member *want)
	REQUIRES(n->mutex)
{
	if (remove && want->id == n->cfg.id && n->is_removed)
		return true;
	return !n->st.config_pending && is_in_effect(n, remove, want);
}

/* An answer or a leader may get lost, and asking twice does no harm. */
static enum vs_err change(struct node *n, bool remove, const struct member *m)
{
	uint8_t buf[CHANGE_LEN_MAX];
	struct bytes body;
	enum vs_err err = encode_change(remove, m, buf, &body);
	uint64_t until_ms;

	if (err)
		return err;
	mutex_lock(&n->mutex);
	/* The others cut off a leader that removes itself, often before it learns the outcome. */
	if (remove && m->id == n->cfg.id)
		node_change_step_down(n);
	until_ms = node_now(n) + n->cfg.timeout_ms;
	while (!err && !is_committed(n, remove, m)) {
		err = n->st.config_pending ? VS_ERR_BUSY : ask_leader(n, NODE_CHANGE, body);
		if (!err || err == VS_ERR_BUSY || is_committed(n, remove, m))
			err = await_retry(n, until_ms);
	}
	mutex_unlock(&n->mutex);
	return err;
}

enum vs_err node_member_set(struct node *n, const struct member *m)
{
	return change(n, false, m);
}

enum vs_err node_member_remove(struct node *n, uint32_t id)
{
	struct member m = {.id = id, .role = MEMBER_LEARNER};

	return change(n, true, &m);
}

/* Whether node `to` leads, or for 0 any other node than before, in a later term. */
static bool has_new_leader(const struct node *n, uint32_t to, const struct raft_status *before)
	REQUIRES(n->mutex)
{
	if (to)
		return n->st.leader == to;
	return n->st.leader && n->st.leader != before->leader &&
	       n->st.hard.term != before->hard.term;
}

enum vs_err node_transfer_leadership(struct node *n, uint32_t to)
{
	struct raft_status before;
	uint8_t body[4];
	uint64_t until_ms;
	enum vs_err err = VS_OK;

	put_le32(body, to);
	mutex_lock(&n->mutex);
	until_ms = node_now(n) + n->cfg.timeout_ms;
	before = n->st;
	while (!err && !has_new_leader(n, to, &before)) {
		err = ask_leader(n, NODE_TRANSFER_LEADERSHIP, bytes_of(body, sizeof body));
		if (!err || err == VS_ERR_BUSY || n->st.leader == to)
			err = await_retry(n, until_ms);
	}
	mutex_unlock(&n->mutex);
	return err;
}
