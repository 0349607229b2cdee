/*
 * What nodes ask and tell each other beside the core's messages: forwarded
 * proposals, changes of the group, figures for status.
 */
#include "consensus/node/node_int.h"
#include "consensus/raft/quorum.h"
#include "engine/base/assert.h"

#include <stdio.h>

#define INFO_MS 1000u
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

/* A removed member is still told so; it is forgotten when the leader forgot it. */
static bool still_wanted(const struct node *n, uint32_t id)
{
	struct raft_peer_status p[MEMBERS_MAX];
	uint32_t count = raft_peers(n->raft, p);

	for (uint32_t i = 0; i < count; i++)
		if (p[i].id == id)
			return true;
	return membership_find(raft_members(n->raft), id) != NULL;
}

bool node_knows(struct node *n, uint32_t id)
{
	const struct membership *m;
	bool known;

	mutex_lock(&n->mutex);
	m = raft_members(n->raft);
	known = !m->count || membership_find(m, id);
	mutex_unlock(&n->mutex);
	return known;
}

bool node_leads(struct node *n)
{
	bool leads;

	mutex_lock(&n->mutex);
	leads = n->st.role == RAFT_LEADER && !n->failed;
	mutex_unlock(&n->mutex);
	return leads;
}

bool node_keeps_up(struct node *n)
{
	bool does;

	mutex_lock(&n->mutex);
	does = n->st.leader && !n->stuck && !n->no_room && !n->close_hole;
	mutex_unlock(&n->mutex);
	return does;
}

bool node_is_whole(struct node *n)
{
	bool whole;

	mutex_lock(&n->mutex);
	whole = !n->st.damaged;
	mutex_unlock(&n->mutex);
	return whole;
}

void node_contact(struct node *n, uint32_t peer, bool up)
{
	struct raft_event ev = {.type = RAFT_LOST, .u.lost.target = peer};

	mutex_lock(&n->mutex);
	if (up)
		n->info_ms = 0;
	if (!up && n->started && !n->stop) {
		(void)node_step(n, &ev, NULL);
		node_settle(n, false);
	}
	mutex_unlock(&n->mutex);
}

void node_group_peers(struct node *n)
{
	const struct membership *m = raft_members(n->raft);
	uint32_t kept = 0;

	for (uint32_t i = 0; i < n->peer_count; i++) {
		if (still_wanted(n, n->peers[i]))
			n->peers[kept++] = n->peers[i];
		else
			n->cfg.net.peer(n->cfg.net.arg, n->peers[i], NULL);
	}
	n->peer_count = kept;
	if (!m->count)
		m = &n->cfg.seeds;
	for (uint32_t i = 0; i < m->count; i++) {
		if (m->m[i].id == n->cfg.id)
			continue;
		/* also for known ones: the address may have changed */
		n->cfg.net.peer(n->cfg.net.arg, m->m[i].id, m->m[i].addr);
		if (!network_knows(n, m->m[i].id) && n->peer_count < MEMBERS_MAX * 2)
			n->peers[n->peer_count++] = m->m[i].id;
	}
}

/* --- figures --- */

bool node_group_due(struct node *n)
{
	return n->started && (!n->info_ms || node_now(n) - n->info_ms >= INFO_MS);
}

void node_group_figures(struct node *n, struct node_info *out)
{
	struct store_stats st;
	struct env_space space = {0};
	uint8_t mark[REPLOG_MARK_LEN];

	vs_assert(replog_mark(n->store, mark) == sizeof mark);
	store_stats(n->store, &st);
	if (n->cfg.env->ops->space(n->cfg.env, &space))
		space.free_bytes = 0;
	*out = (struct node_info){.id = n->cfg.id,
				  .mark_index = get_le64(mark),
				  .mark_hash = get_le64(mark + 8),
				  .free_bytes = space.free_bytes,
				  .sync_p50_us = st.log.sync_us_p50,
				  .sync_p99_us = st.log.sync_us_p99};
	snprintf(out->version, sizeof out->version, "%s", n->cfg.version ? n->cfg.version : "");
}

static struct node_info *info_of(struct node *n, uint32_t id)
{
	struct node_info *free_one = NULL;

	for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
		if (n->info[i].id == id)
			return &n->info[i];
		if (!free_one && !membership_find(raft_members(n->raft), n->info[i].id))
			free_one = &n->info[i];
	}
	return free_one;
}

/* --- who is wrong --- */

void node_suspect(struct node *n, uint64_t index)
{
	if (!n->suspect)
		node_say(n, NODE_NEWS_DIVERGED,
			 "the state at index %llu is not that of the leader: this node serves "
			 "nothing until it is known which is wrong",
			 (unsigned long long)index);
	n->suspect = true;
}

/*
 * Compare states at the last mark.  A majority that agrees is right, whoever
 * leads: who differs from it begins anew.
 */
static void judge(struct node *n) REQUIRES(n->mutex)
{
	const struct node_info *own = info_of(n, n->cfg.id);
	const struct membership *m = raft_members(n->raft);
	uint32_t with = 0, against = 0, quorum;
	uint64_t other = 0;

	/* who joins knows no members yet */
	if (!own || own->id != n->cfg.id || !own->mark_index || !membership_voters(m))
		return;
	quorum = quorum_size(membership_voters(m));
	for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
		const struct node_info *info = &n->info[i];

		if (!membership_is_voter(m, info->id) || info->mark_index != own->mark_index)
			continue;
		if (info->mark_hash == own->mark_hash) {
			with++;
		} else if (!against || info->mark_hash == other) {
			against++;
			other = info->mark_hash;
		}
	}
	if (with >= quorum && n->suspect) {
		n->suspect = false;
		cond_broadcast(&n->applied_cond);
		cond_broadcast(&n->lane_cond);
		node_say(n, NODE_NEWS_DIVERGED,
			 "a majority has the state of this node: it goes on");
	}
	if (against >= quorum) {
		node_say(n, NODE_NEWS_DIVERGED,
			 "a majority agrees on another state at index %llu: this one is wrong",
			 (unsigned long long)own->mark_index);
		node_copy_rebuild(n);
	}
}

static void keep_info(struct node *n, const struct node_info *info) REQUIRES(n->mutex)
{
	struct node_info *to;

	if (!membership_find(raft_members(n->raft), info->id))
		return;
	to = info_of(n, info->id);
	vs_assert(to); /* there are as many places as members */
	*to = *info;
	to->heard_ms = n->now_ms;
	judge(n);
}

void node_group_tell(struct node *n, const struct node_info *own)
{
	struct node_info info = *own;
	uint8_t buf[128 + NODE_VERSION_MAX];
	struct writer w = writer_of(buf, sizeof buf);
	struct iovec body = {buf, 0};

	n->info_ms = n->now_ms;
	n->told = n->room;
	info.applied = n->applied;
	info.role = n->st.role;
	info.scrub = n->scrub_done;
	info.scrub_errors = n->scrub_errors;
	info.scrub_mended = n->scrub_mended;
	keep_info(n, &info);
	writer_le64(&w, info.mark_index);
	writer_le64(&w, info.mark_hash);
	writer_le64(&w, info.applied);
	writer_le64(&w, info.free_bytes);
	writer_le64(&w, n->st.role == RAFT_LEADER ? n->keep : 0);
	writer_le64(&w, info.scrub);
	writer_le64(&w, info.scrub_errors);
	writer_le64(&w, info.scrub_mended);
	writer_le64(&w, n->room.bytes);
	writer_le64(&w, node_room_until(n, n->room.end));
	writer_le64(&w, n->st.last);
	writer_le32(&w, n->no_room);
	writer_le32(&w, info.sync_p50_us);
	writer_le32(&w, info.sync_p99_us);
	writer_le32(&w, (uint32_t)info.role);
	writer_bytes(&w, info.version, sizeof info.version);
	vs_assert(!w.bad);
	body.iov_len = w.len;
	for (uint32_t i = 0; i < n->peer_count; i++)
		(void)n->cfg.net.request(n->cfg.net.arg, n->peers[i], NODE_INFO, 0, &body, 1);
}

static void on_info(struct node *n, uint32_t from, struct bytes body) REQUIRES(n->mutex)
{
	struct reader r = reader_of(body.p, body.len);
	struct node_info info = {.id = from};
	const uint8_t *version;
	uint64_t keep, room;
	uint32_t role;

	info.mark_index = reader_le64(&r);
	info.mark_hash = reader_le64(&r);
	info.applied = reader_le64(&r);
	info.free_bytes = reader_le64(&r);
	keep = reader_le64(&r);
	info.scrub = reader_le64(&r);
	info.scrub_errors = reader_le64(&r);
	info.scrub_mended = reader_le64(&r);
	info.room.bytes = reader_le64(&r);
	room = reader_le64(&r);
	info.room.end = node_room_end(n, room, reader_le64(&r));
	info.blocked = reader_le32(&r);
	info.sync_p50_us = reader_le32(&r);
	info.sync_p99_us = reader_le32(&r);
	role = reader_le32(&r);
	version = reader_take(&r, sizeof info.version);
	if (r.bad || role > RAFT_STOPPED)
		return;
	info.role = (enum raft_role)role;
	memcpy(info.version, version, sizeof info.version - 1);
	if (from == n->st.leader)
		n->keep = keep;
	(void)node_now(n);
	keep_info(n, &info);
}

/* --- forwarded proposals --- */

static void on_propose(struct node *n, uint32_t from, struct bytes body) EXCLUDES(n->mutex)
{
	struct raft_entry e = {.term = 1,
			       .type = RAFT_ENTRY_DATA,
			       .len = (uint32_t)body.len,
			       .data = body.p};
	struct txn_reader txn;
	struct payload *p;
	uint8_t buf[16];
	struct iovec no = {buf, sizeof buf};

	if (body.len > MESSAGE_DATA_MAX || payload_received(&e, 1, &p))
		return;
	if (txn_reader_init(&txn, p->e.meta)) {
		payload_drop(p);
		return;
	}
	p->foreign = true;
	mutex_lock(&n->mutex);
	if (n->st.role != RAFT_LEADER) {
		put_le64(buf, txn.session);
		put_le64(buf + 8, txn.sequence);
		(void)n->cfg.net.request(n->cfg.net.arg, from, NODE_REFUSE, 0, &no, 1);
	} else if (n->queue_bytes < 4 * NODE_FLYING_MAX) { /* else it is sent again (P8) */
		node_queue(n, p);
		node_settle(n, false);
	}
	mutex_unlock(&n->mutex);
	payload_drop(p);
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

	if (kind == NODE_TRANSFER) {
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

static void on_ask(struct node *n, uint32_t from, uint16_t kind, uint64_t token, struct bytes body)
	REQUIRES(n->mutex)
{
	enum vs_err err = perform(n, kind, body);
	uint8_t buf[4];
	struct iovec answer = {buf, sizeof buf};

	put_le32(buf, (uint32_t)err);
	(void)n->cfg.net.request(n->cfg.net.arg, from, NODE_ANSWER, token, &answer, 1);
	node_settle(n, false);
}

static void on_answer(struct node *n, uint64_t token, struct bytes body) REQUIRES(n->mutex)
{
	for (struct ask *a = n->asks; a; a = a->next) {
		if (a->token != token || a->into || body.len != 4 ||
		    get_le32(body.p) >= VS_ERR_COUNT)
			continue;
		a->err = (enum vs_err)get_le32(body.p);
		a->done = true;
		cond_broadcast(&n->ask_cond);
	}
}

/*
 * Somebody wants to be a member: tell it when it is one, else ask the leader,
 * as often as the joiner asks.
 */
static void on_join(struct node *n, uint32_t from, struct bytes addr) REQUIRES(n->mutex)
{
	const struct membership *members = raft_members(n->raft);
	const struct member *have = membership_find(members, from);
	struct member m = {.id = from, .role = MEMBER_LEARNER, .promote = true};
	uint8_t buf[8 + MEMBERSHIP_ENCODED_MAX] = {0};
	struct iovec body = {buf, sizeof buf};
	struct membership one = {0};

	if (!addr.len || addr.len >= sizeof m.addr)
		return;
	memcpy(m.addr, addr.p, addr.len);
	if (have && !strcmp(have->addr, m.addr) && !n->st.config_pending) {
		put_le64(buf, n->cluster);
		body.iov_len = 8 + membership_encode(members, buf + 8, sizeof buf - 8);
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

void node_request(struct node *n, uint32_t from, uint16_t kind, uint64_t token, struct bytes body)
{
	const uint8_t *b = body.p;

	if (kind == NODE_PROPOSE) {
		on_propose(n, from, body);
		return;
	}
	mutex_lock(&n->mutex);
	if (!n->started || node_has_ended(n)) {
		mutex_unlock(&n->mutex);
		return;
	}
	if (kind == NODE_REFUSE && body.len == 16)
		node_refused(n, get_le64(b), get_le64(b + 8));
	else if (kind == NODE_INFO)
		on_info(n, from, body);
	else if (kind == NODE_CHANGE || kind == NODE_TRANSFER)
		on_ask(n, from, kind, token, body);
	else if (kind == NODE_ANSWER)
		on_answer(n, token, body);
	else if (kind == NODE_JOIN)
		on_join(n, from, body);
	else if (kind == NODE_FETCH)
		node_fetch_asked(n, from, token, body);
	else if (kind == NODE_CHUNK)
		node_fetch_came(n, token, body);
	else if (kind == NODE_BASE)
		node_copy_base(n, from, token);
	else if (kind == NODE_SCRUB)
		n->scrub_wanted = token;
	mutex_unlock(&n->mutex);
}

void node_await(struct node *n, struct ask *a, uint64_t until_ms) REQUIRES(n->mutex)
{
	struct ask **at = &n->asks;

	a->next = n->asks;
	n->asks = a;
	while (!a->done && !node_has_ended(n) && node_pause(n, &n->ask_cond, until_ms))
		;
	while (*at != a)
		at = &(*at)->next;
	*at = a->next;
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

enum vs_err node_transfer(struct node *n, uint32_t to)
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
		err = ask_leader(n, NODE_TRANSFER, bytes_of(buf, sizeof buf));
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

/* --- a scrub of all nodes --- */

void node_scrub(struct node *n, uint64_t scrub)
{
	mutex_lock(&n->mutex);
	for (uint32_t i = 0; i < n->peer_count; i++)
		(void)n->cfg.net.request(n->cfg.net.arg, n->peers[i], NODE_SCRUB, scrub, NULL, 0);
	mutex_unlock(&n->mutex);
}

uint64_t node_scrub_wanted(struct node *n)
{
	uint64_t wanted;

	mutex_lock(&n->mutex);
	wanted = n->scrub_wanted != n->scrub_done ? n->scrub_wanted : 0;
	mutex_unlock(&n->mutex);
	return wanted;
}

void node_scrub_done(struct node *n, uint64_t scrub, uint64_t errors, uint64_t mended)
{
	mutex_lock(&n->mutex);
	n->scrub_done = scrub;
	n->scrub_errors = errors;
	n->scrub_mended = mended;
	n->info_ms = 0; /* tell it now */
	mutex_unlock(&n->mutex);
}

/* --- status --- */

static void fill_peer(struct node *n, const struct member *m, struct node_peer *p)
	REQUIRES(n->mutex)
{
	const struct node_info *i = info_of(n, m->id);
	uint64_t heard = i && i->id == m->id ? i->heard_ms : 0;

	*p = (struct node_peer){.id = m->id, .member = m->role};
	memcpy(p->addr, m->addr, sizeof p->addr);
	/* a node that has just started has not missed anybody yet */
	p->contact_ms = n->now_ms - (heard > n->start_ms ? heard : n->start_ms);
	p->known = p->contact_ms < NODE_SILENT_MS;
	if (!heard)
		return;
	p->role = i->role;
	p->applied = p->match = i->applied;
	p->free_bytes = i->free_bytes;
	p->scrub = i->scrub;
	p->scrub_errors = i->scrub_errors;
	p->scrub_mended = i->scrub_mended;
	p->sync_p50_us = i->sync_p50_us;
	p->sync_p99_us = i->sync_p99_us;
	memcpy(p->version, i->version, sizeof p->version);
}

/* One sentence; the worst that applies. */
static void explain(struct node *n, struct node_status *s) REQUIRES(n->mutex)
{
	uint32_t voters = 0, heard = 0;
	const struct node_peer *silent = NULL;

	for (uint32_t i = 0; i < s->count; i++) {
		const struct node_peer *p = &s->peer[i];

		voters += p->member == MEMBER_VOTER;
		heard += p->member == MEMBER_VOTER && p->known;
		if (!p->known && !silent)
			silent = p;
	}
	if (!s->leader)
		snprintf(s->why, sizeof s->why,
			 "no node leads: %u of %u voting nodes are heard of, %u are needed", heard,
			 voters, voters / 2 + 1);
	else if (silent)
		snprintf(s->why, sizeof s->why, "node %u (%s) is not heard of", silent->id,
			 silent->addr);
	else if (n->suspect)
		snprintf(s->why, sizeof s->why,
			 "the state of node %u is not that of the leader; if it stays so: "
			 "veristore-admin rebuild on the one that is wrong",
			 s->id);
	else if (n->full)
		snprintf(s->why, sizeof s->why, "the disk of node %u is full", n->full);
}

void node_status(struct node *n, struct node_status *out)
{
	struct raft_peer_status p[MEMBERS_MAX];
	const struct membership *m;
	uint32_t peers;

	memset(out, 0, sizeof *out);
	mutex_lock(&n->mutex);
	(void)node_now(n);
	out->id = n->cfg.id;
	out->leader = n->st.leader;
	out->cluster = n->cluster;
	out->term = n->st.hard.term;
	out->commit = n->st.commit;
	out->applied = n->applied;
	out->last = n->st.last;
	out->base = n->st.base;
	out->role = n->st.role;
	m = raft_members(n->raft);
	peers = raft_peers(n->raft, p);
	for (uint32_t i = 0; i < m->count; i++) {
		struct node_peer *to = &out->peer[out->count++];

		fill_peer(n, &m->m[i], to);
		if (to->id == n->st.leader)
			to->role = RAFT_LEADER; /* before it says so itself */
		if (to->id == n->cfg.id) {
			to->known = true;
			to->role = n->st.role;
			to->applied = n->applied;
			to->match = n->st.durable;
		}
		for (uint32_t k = 0; k < peers; k++) {
			if (p[k].id != to->id)
				continue;
			to->match = p[k].match;
			to->contact_ms = n->now_ms - p[k].contact_ms;
			to->known = to->contact_ms < NODE_SILENT_MS;
		}
		to->lag = out->commit > to->applied ? out->commit - to->applied : 0;
	}
	explain(n, out);
	mutex_unlock(&n->mutex);
}
