/* Membership changes, leadership transfer, and the list of peers given to the network. */
#include "consensus/node/node_int.h"

#define ANSWER_MS 2000u
#define RETRY_MS 50u

/* --- peers of the network --- */

static bool network_knows(const struct node *n, uint32_t id)
{
	for (uint32_t i = 0; i < n->peer_count; i++)
		if (n->peers[i] == id)
			return true;
	return false;
}

static uint64_t members_index(const struct node *n)
{
	return n->configs[n->config_count - 1].index;
}

/* The newest membership known: a node that replays the log passes through outdated ones. */
static const struct membership *newest_members(const struct node *n)
{
	return members_index(n) < n->cfg.seeds_index ? &n->cfg.seeds : raft_members(n->raft);
}

static void add_peer(struct node *n, uint32_t id, const char *addr)
{
	const struct member *moved = membership_find(&n->cfg.moved, id);

	if (!network_knows(n, id)) {
		if (n->peer_count == MEMBERS_MAX * 2)
			return;
		n->peers[n->peer_count++] = id;
	}
	n->cfg.net.peer(n->cfg.net.arg, id, moved ? moved->addr : addr);
}

void node_add_peer(struct node *n, uint32_t id, const char *addr)
{
	mutex_lock(&n->mutex);
	if (!node_has_ended(n) && !network_knows(n, id))
		add_peer(n, id, addr);
	mutex_unlock(&n->mutex);
}

void node_clear_moved(struct node *n)
{
	mutex_lock(&n->mutex);
	n->cfg.moved.count = 0;
	mutex_unlock(&n->mutex);
}

void node_view(struct node *n, struct node_view *out)
{
	mutex_lock(&n->mutex);
	*out = (struct node_view){.members = *raft_members(n->raft),
				  .index = members_index(n),
				  .committed = !n->st.config_pending,
				  .restored = n->st.restored};
	mutex_unlock(&n->mutex);
}

/* A removed member is still told so; it is forgotten when the leader forgot it. */
static bool still_wanted(const struct node *n, uint32_t id)
{
	struct raft_peer_status p[MEMBERS_MAX];
	uint32_t count = raft_peers(n->raft, p);

	for (uint32_t i = 0; i < count; i++)
		if (p[i].id == id)
			return true;
	return membership_find(newest_members(n), id) != NULL;
}

bool node_knows(struct node *n, uint32_t id)
{
	const struct membership *m;
	bool known;

	mutex_lock(&n->mutex);
	m = newest_members(n);
	known = !m->count || membership_find(m, id);
	mutex_unlock(&n->mutex);
	return known;
}

void node_contact(struct node *n, uint32_t peer, bool up)
{
	struct raft_event ev = {.type = RAFT_LOST, .u.lost.target = peer};

	mutex_lock(&n->mutex);
	if (up)
		n->info_ms = 0;
	for (uint32_t i = 0; i < MEMBERS_MAX; i++)
		if (!up && n->info[i].id == peer)
			n->info[i].watch.disconnected = true;
	if (!up && n->started && !n->stop) {
		(void)node_step(n, &ev, NULL);
		node_settle(n, false);
	}
	mutex_unlock(&n->mutex);
}

void node_group_peers(struct node *n)
{
	const struct membership *m = newest_members(n);
	uint32_t kept = 0;

	for (uint32_t i = 0; i < n->peer_count; i++) {
		if (still_wanted(n, n->peers[i]))
			n->peers[kept++] = n->peers[i];
		else
			n->cfg.net.peer(n->cfg.net.arg, n->peers[i], NULL);
	}
	n->peer_count = kept;
	/* also for known ones: the address may have changed */
	for (uint32_t i = 0; i < m->count; i++)
		if (m->m[i].id != n->cfg.id)
			add_peer(n, m->m[i].id, m->m[i].addr);
}

/* --- changes of the group --- */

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

/* Do what body says when this node leads. */
static enum vs_err perform(struct node *n, uint16_t kind, struct bytes body) REQUIRES(n->mutex)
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
	return verdict_err(node_step(n, &ev, NULL));
}

void node_on_ask(struct node *n, uint32_t from, uint16_t kind, uint64_t token, struct bytes body)
	REQUIRES(n->mutex)
{
	enum vs_err err = perform(n, kind, body);
	uint8_t buf[4];
	struct iovec answer = {buf, sizeof buf};

	put_le32(buf, (uint32_t)err);
	(void)n->cfg.net.request(n->cfg.net.arg, from, NODE_ANSWER, token, &answer, 1);
	node_settle(n, false);
}

/*
 * Somebody wants to be a member: tell it when it is one, else ask the leader,
 * as often as the joiner asks.
 */
void node_on_join(struct node *n, uint32_t from, struct bytes addr) REQUIRES(n->mutex)
{
	const struct membership *members = raft_members(n->raft);
	const struct member *have = membership_find(members, from);
	struct member m = {.id = from, .role = MEMBER_LEARNER, .promote = true};
	uint8_t buf[16 + MEMBERSHIP_ENCODED_MAX] = {0};
	struct iovec body = {buf, sizeof buf};
	struct membership one = {0};

	if (!addr.len || addr.len >= sizeof m.addr)
		return;
	memcpy(m.addr, addr.p, addr.len);
	if (have && !strcmp(have->addr, m.addr) && !n->st.config_pending) {
		put_le64(buf, n->cluster);
		put_le64(buf + 8, members_index(n));
		body.iov_len = 16 + membership_encode(members, buf + 16, sizeof buf - 16);
		(void)n->cfg.net.request(n->cfg.net.arg, from, NODE_WELCOME, 0, &body, 1);
	} else if (!have && !membership_set(&one, &m)) {
		body.iov_len = 1 + membership_encode(&one, buf + 1, sizeof buf - 1);
		if (n->st.role == RAFT_LEADER)
			(void)perform(n, NODE_CHANGE, bytes_of(buf, body.iov_len));
		else if (n->st.leader)
			(void)n->cfg.net.request(n->cfg.net.arg, n->st.leader, NODE_CHANGE, 0,
						 &body, 1);
		node_settle(n, false);
	}
}

/* Have the leader do it, whoever that is.  VS_ERR_BUSY: not now. */
static enum vs_err ask_leader(struct node *n, uint16_t kind, struct bytes body) REQUIRES(n->mutex)
{
	struct iovec iov = {(void *)(uintptr_t)body.p, body.len};
	struct ask a = {.token = ++n->ask_token, .err = VS_ERR_BUSY};
	enum vs_err err;

	if (n->st.role == RAFT_LEADER) {
		err = perform(n, kind, body);
		node_settle(n, false);
		return err;
	}
	if (!n->st.leader ||
	    !n->cfg.net.request(n->cfg.net.arg, n->st.leader, kind, a.token, &iov, 1))
		return VS_ERR_BUSY;
	node_await(n, &a, node_now(n) + ANSWER_MS);
	return a.err;
}

/* Whether the group is as the request wants it, for good. */
static bool is_so(struct node *n, bool remove, const struct member *want) REQUIRES(n->mutex)
{
	const struct member *have = membership_find(raft_members(n->raft), want->id);

	if (n->st.config_pending)
		return false;
	if (remove)
		return !have;
	return have && (have->role == want->role || want->promote) &&
	       !strcmp(have->addr, want->addr);
}

/*
 * Ask until the group is as wanted: an answer or a leader may get lost, and
 * to ask twice does no harm.
 */
static enum vs_err change(struct node *n, bool remove, const struct member *m)
{
	uint8_t buf[1 + MEMBERSHIP_ENCODED_MAX] = {remove};
	struct membership one = {0};
	enum vs_err err = membership_set(&one, m);
	uint64_t until;
	size_t len;

	if (err)
		return err;
	len = 1 + membership_encode(&one, buf + 1, sizeof buf - 1);
	mutex_lock(&n->mutex);
	until = node_now(n) + n->cfg.timeout_ms;
	while (!is_so(n, remove, m)) {
		err = n->st.config_pending ? VS_ERR_BUSY
					   : ask_leader(n, NODE_CHANGE, bytes_of(buf, len));
		if (err && err != VS_ERR_BUSY && !is_so(n, remove, m))
			break;
		err = node_has_ended(n) ? VS_ERR_STOPPED : VS_ERR_TIMEOUT;
		if (err == VS_ERR_STOPPED || node_now(n) >= until)
			break;
		(void)node_pause(n, &n->ask_cond, n->now_ms + RETRY_MS);
		err = VS_OK;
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

enum vs_err node_transfer_leadership(struct node *n, uint32_t to)
{
	uint8_t buf[4];
	uint64_t until, term;
	uint32_t was;
	enum vs_err err = VS_OK;

	put_le32(buf, to);
	mutex_lock(&n->mutex);
	until = node_now(n) + n->cfg.timeout_ms;
	was = n->st.leader;
	term = n->st.hard.term;
	while (to ? n->st.leader != to
		  : !n->st.leader || n->st.leader == was || n->st.hard.term == term) {
		err = ask_leader(n, NODE_TRANSFER_LEADERSHIP, bytes_of(buf, sizeof buf));
		if (err && err != VS_ERR_BUSY && n->st.leader != to)
			break;
		err = node_has_ended(n) ? VS_ERR_STOPPED : VS_ERR_TIMEOUT;
		if (err == VS_ERR_STOPPED || node_now(n) >= until)
			break;
		(void)node_pause(n, &n->ask_cond, n->now_ms + RETRY_MS);
		err = VS_OK;
	}
	mutex_unlock(&n->mutex);
	return err;
}
