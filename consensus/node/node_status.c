/* Statistics that nodes exchange every second, and the status derived from them. */
#include "consensus/node/node_int.h"
#include "consensus/raft/quorum.h"
#include "engine/base/assert.h"

#include <stdio.h>

#define INFO_MS 1000u
#define OVERDUE_MS (2 * INFO_MS + INFO_MS / 2) /* two reports were missed */
#define BEHIND_MS 5000u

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
	does = n->st.leader && !n->failed && !n->stuck && !n->no_room && !n->close_hole;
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

/* --- health --- */

void node_set_certificate(struct node *n, int64_t expires_at, bool ca_first, bool files_unusable)
{
	mutex_lock(&n->mutex);
	n->monitor.cert_expiry_s = expires_at > 0 ? (uint64_t)expires_at : 0;
	n->monitor.cert_faults =
		(ca_first ? NODE_FAULT_CA_FIRST : 0) | (files_unusable ? NODE_FAULT_TLS_FILES : 0);
	mutex_unlock(&n->mutex);
}

void node_set_read_only(struct node *n, bool read_only)
{
	mutex_lock(&n->mutex);
	n->monitor.read_only = read_only;
	mutex_unlock(&n->mutex);
}

uint64_t node_damaged_items(const struct store_stats *stats)
{
	uint64_t by_reads = stats->corrupt_chunks + stats->tree.corrupt_pages;

	/* Reads and the scrub may have found the same items. */
	return stats->scrub.errors > by_reads ? stats->scrub.errors : by_reads;
}

static void count_election(struct node *n) REQUIRES(n->mutex)
{
	if (!n->st.leader || n->st.hard.term == n->monitor.leader_term)
		return;
	n->monitor.leader_term = n->st.hard.term;
	n->monitor.elections++;
}

uint64_t node_elections(struct node *n)
{
	uint64_t elections;

	mutex_lock(&n->mutex);
	count_election(n);
	elections = n->monitor.elections;
	mutex_unlock(&n->mutex);
	return elections;
}

/* Everything but the damage, which comes from the store. */
static void own_health(const struct node *n, struct node_health *h) REQUIRES(n->mutex)
{
	h->cert_expiry_s = n->monitor.cert_expiry_s;
	h->faults = n->monitor.cert_faults;
	h->faults |= n->monitor.read_only ? NODE_FAULT_READ_ONLY : 0;
	h->faults |= n->no_room || n->full == n->cfg.id ? NODE_FAULT_DISK_FULL : 0;
	h->faults |= n->st.hung && !n->no_room ? NODE_FAULT_DISK_HUNG : 0;
	h->faults |= n->suspect ? NODE_FAULT_DIVERGED : 0;
	h->faults |= n->st.damaged ? NODE_FAULT_RECOVERING : 0;
	h->faults |= n->st.restored ? NODE_FAULT_RESTORED : 0;
	h->faults |= n->st.leader ? 0 : NODE_FAULT_NO_LEADER;
}

/* A follower that is stuck has an old commit index, but still receives reports. */
static uint64_t highest_commit(const struct node *n) REQUIRES(n->mutex)
{
	uint64_t commit = n->st.commit;

	for (uint32_t i = 0; i < MEMBERS_MAX; i++)
		if (n->info[i].applied > commit)
			commit = n->info[i].applied;
	return commit;
}

/*
 * Lag is judged in time, not in entries: one entry can be stuck for ever, and thousands
 * are normal under load.
 */
static struct node_watch watch_member(const struct node *n, const struct node_info *old,
				      const struct node_info *info) REQUIRES(n->mutex)
{
	bool returned = old->id != info->id || old->watch.disconnected ||
			n->now_ms - old->heard_ms >= NODE_SILENT_MS;
	struct node_watch watch = old->watch;

	if (old->id != info->id || info->applied >= watch.target) {
		watch.target = highest_commit(n);
		watch.target_ms = n->now_ms;
	}
	if (returned || !n->st.leader || !(info->health.faults & NODE_FAULT_NO_LEADER))
		watch.led_ms = n->now_ms;
	watch.disconnected = false;
	return watch;
}

/* --- reports --- */

bool node_group_due(struct node *n)
{
	count_election(n);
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
				  .health.damaged = node_damaged_items(&st),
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
			 "the state at index %llu differs from the leader's: this node stops "
			 "serving until a majority decides",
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
			 "a majority confirms this node's state: serving again");
	}
	if (against >= quorum) {
		node_say(n, NODE_NEWS_DIVERGED,
			 "a majority agrees on another state at index %llu: this node will be "
			 "rebuilt",
			 (unsigned long long)own->mark_index);
		node_copy_rebuild(n);
	}
}

static void keep_info(struct node *n, const struct node_info *info) REQUIRES(n->mutex)
{
	struct node_watch watch;
	struct node_info *to;

	if (!membership_find(raft_members(n->raft), info->id))
		return;
	to = info_of(n, info->id);
	vs_assert(to); /* there are as many places as members */
	watch = watch_member(n, to, info);
	*to = *info;
	to->watch = watch;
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
	own_health(n, &info.health);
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
	writer_le32(&w, info.health.faults);
	writer_le64(&w, info.health.damaged);
	writer_le64(&w, info.health.cert_expiry_s);
	vs_assert(!w.bad);
	body.iov_len = w.len;
	for (uint32_t i = 0; i < n->peer_count; i++)
		(void)n->cfg.net.request(n->cfg.net.arg, n->peers[i], NODE_INFO, 0, &body, 1);
}

void node_on_info(struct node *n, uint32_t from, struct bytes body) REQUIRES(n->mutex)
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
	/* Older versions end here; the reader then yields zeros. */
	info.health.faults = reader_le32(&r) & (NODE_FAULT_UNREACHABLE - 1);
	info.health.damaged = reader_le64(&r);
	info.health.cert_expiry_s = reader_le64(&r);
	info.role = (enum raft_role)role;
	memcpy(info.version, version, sizeof info.version - 1);
	if (from == n->st.leader)
		n->keep = keep;
	(void)node_now(n);
	keep_info(n, &info);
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
	p->reported = true;
	p->health = i->health;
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

/*
 * Judged by reports, not by Raft's contact times: a new leader restarts those, and a node
 * with a hung disk may stop replying to appends while it still reports.
 */
static bool is_reachable(const struct node *n, const struct node_info *info) REQUIRES(n->mutex)
{
	if (!info)
		return n->st.leader && n->now_ms - n->start_ms < NODE_SILENT_MS;
	/* Without a leader, silence is the likely cause: allow less of it. */
	return !info->watch.disconnected &&
	       n->now_ms - info->heard_ms < (n->st.leader ? NODE_SILENT_MS : OVERDUE_MS);
}

static void add_observed_faults(struct node *n, struct node_peer *p) REQUIRES(n->mutex)
{
	const struct node_info *info = p->reported ? info_of(n, p->id) : NULL;

	if (p->id != n->cfg.id && !is_reachable(n, info)) {
		p->health.faults |= NODE_FAULT_UNREACHABLE;
	} else if (info && n->st.leader) {
		if (info->heard_ms - info->watch.target_ms >= BEHIND_MS)
			p->health.faults |= NODE_FAULT_BEHIND;
		if (info->heard_ms - info->watch.led_ms >= OVERDUE_MS)
			p->health.faults |= NODE_FAULT_ISOLATED;
	}
}

void node_status(struct node *n, struct node_status *out)
{
	struct raft_peer_status p[MEMBERS_MAX];
	const struct membership *m;
	uint64_t commit;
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
	commit = highest_commit(n);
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
			own_health(n, &to->health);
		}
		for (uint32_t k = 0; k < peers; k++) {
			if (p[k].id != to->id)
				continue;
			to->match = p[k].match;
			to->contact_ms = n->now_ms - p[k].contact_ms;
			to->known = to->contact_ms < NODE_SILENT_MS;
		}
		to->lag = commit > to->applied ? commit - to->applied : 0;
		add_observed_faults(n, to);
	}
	mutex_unlock(&n->mutex);
}
