#include "tools/control/serve_cluster.h"

#include "consensus/cluster/cluster_revocation.h"
#include "engine/base/assert.h"
#include "tools/control/admin_commands.h"

#include <stdio.h>

#define LOOK_MS 200u
#define FIRST_LOOK_MS 20u
#define REPORTS_MS 4000u /* for the reports of all nodes to arrive */

/* --- status --- */

static void put_number(struct writer *w, uint32_t id, const char *what, uint64_t v)
{
	char name[ADMIN_NAME_MAX];

	snprintf(name, sizeof name, "node%u_%s", id, what);
	admin_put_number(w, name, v);
}

static void put_text(struct writer *w, uint32_t id, const char *what, const char *text)
{
	char name[ADMIN_NAME_MAX];

	snprintf(name, sizeof name, "node%u_%s", id, what);
	admin_put_text(w, name, text);
}

static const char *role_of(const struct node_peer *p)
{
	if (p->is_standby)
		return "standby";
	if (!p->known)
		return "silent";
	return p->member == MEMBER_LEARNER ? "learner" : raft_role_name(p->role);
}

/* The fields without an id are those of the standby that is furthest behind. */
static void put_standbys(const struct node_status *st, struct writer *w)
{
	struct node_lag worst = {0};

	for (const struct node_peer *p = st->peer + st->count; p < node_status_end(st); p++) {
		put_number(w, p->id, "lag_ms", p->standby_lag.ms);
		put_number(w, p->id, "lag_bytes", p->standby_lag.bytes);
		put_number(w, p->id, "has_caught_up", p->standby_lag.is_dated);
		if (!worst.id || p->standby_lag.ms > worst.ms)
			worst = p->standby_lag;
	}
	admin_put_number(w, "standbys", st->standby_count);
	if (!worst.id)
		return;
	admin_put_number(w, "standby_lag_ms", worst.ms);
	admin_put_number(w, "standby_lag_bytes", worst.bytes);
}

void serve_put_cluster(struct replica *r, const struct node_status *st, struct writer *w)
{
	char ids[256] = "";
	size_t len = 0;

	admin_put_number(w, "node", st->id);
	admin_put_number(w, "leader", st->leader);
	admin_put_number(w, "feature_level", cluster_feature_level(replica_store(r)));
	admin_put_number(w, "nodes", st->count);
	put_standbys(st, w);
	for (uint32_t i = 0; i < st->count + st->standby_count; i++) {
		const struct node_peer *p = &st->peer[i];

		len += (size_t)snprintf(ids + len, sizeof ids - len, "%s%u", i ? " " : "", p->id);
		put_text(w, p->id, "role", role_of(p));
		put_text(w, p->id, "addr", p->addr);
		put_number(w, p->id, "match", p->match);
		put_number(w, p->id, "applied", p->applied);
		put_number(w, p->id, "lag", p->lag);
		put_number(w, p->id, "contact_ms", p->contact_ms);
		put_number(w, p->id, "free_bytes", p->free_bytes);
		put_number(w, p->id, "fsync_p99_us", p->sync_p99_us);
		put_text(w, p->id, "version", p->version);
	}
	admin_put_text(w, "node_ids", ids);
}

static bool awaits_report(const struct node_status *st)
{
	for (const struct node_peer *p = st->peer; p < st->peer + st->count; p++)
		if (p->id != st->id && !p->reported && !(p->health.faults & NODE_FAULT_UNREACHABLE))
			return true;
	return false;
}

/* A sole member elects itself just after its start, and any other soon hears from a leader. */
static bool awaits_election(struct replica *r, const struct node_status *st)
{
	struct store_stats stats;

	if (!st->count || st->leader)
		return false;
	store_stats(replica_store(r), &stats);
	return stats.uptime_ns / 1000000 < (st->count == 1 ? REPORTS_MS : REPORTS_MS / 2);
}

void serve_await_reports(struct replica *r)
{
	struct node_status st;

	for (uint32_t ms = 0; ms <= REPORTS_MS && replica_cluster_status(r, &st) &&
			      (awaits_report(&st) || awaits_election(r, &st));
	     ms += FIRST_LOOK_MS)
		node_sleep(replica_node(r), FIRST_LOOK_MS);
}

const char *serve_role(struct replica *r)
{
	struct node_status st;

	if (!replica_cluster_status(r, &st))
		return "single";
	return cluster_is_standby(replica_cluster(r)) ? "standby" : raft_role_name(st.role);
}

const char *serve_peer_obstacle(const struct node_peer *p)
{
	const uint32_t faults = p->health.faults;

	if (faults & NODE_FAULT_STARVED)
		return "lacks memory, threads or file descriptors";
	if (faults & NODE_FAULT_DISK_HUNG)
		return "waits for a disk that does not respond";
	if (faults & NODE_FAULT_DISK_FULL && faults & NODE_FAULT_STALLED)
		return "waits for disk space";
	return NULL;
}

static bool can_work(const struct node_peer *p)
{
	return p->known && !serve_peer_obstacle(p);
}

/* --- scrub --- */

/*
 * Update the peers in st that have no result for this scrub, and return how many are still
 * working.  A result is kept, since the check before a rebuild may begin another scrub.
 */
static uint32_t collect_scrubs(struct node *n, struct node_status *st, uint64_t scrub)
{
	struct node_status now;
	uint32_t count = 0;

	node_status(n, &now);
	for (uint32_t i = 0; i < st->count; i++) {
		struct node_peer *p = &st->peer[i];

		if (p->id == st->id || p->scrub == scrub)
			continue;
		p->known = false;
		if (node_status_find(&now, p->id))
			*p = *node_status_find(&now, p->id);
		if (can_work(p) && p->scrub != scrub) {
			node_scrub_ask(n, p->id, scrub);
			count++;
		}
	}
	return count;
}

enum vs_err serve_put_scrubs(struct node *n, uint64_t scrub, const struct store_scrub_result *own,
			     const struct vs_progress *progress, struct writer *w)
{
	struct node_status st;
	uint32_t left;
	char ids[256] = "";
	size_t len = 0;

	node_scrub_done(n, scrub, own->errors, own->repaired);
	node_status(n, &st);
	st.count += st.standby_count;
	for (;;) {
		left = collect_scrubs(n, &st, scrub);
		if (!progress->step(progress->arg, st.count - left, st.count))
			return VS_ERR_INTR;
		if (!left)
			break;
		node_sleep(n, LOOK_MS);
	}
	for (uint32_t i = 0; i < st.count; i++) {
		const struct node_peer *p = &st.peer[i];
		bool self = p->id == st.id;

		len += (size_t)snprintf(ids + len, sizeof ids - len, "%s%u", i ? " " : "", p->id);
		put_text(w, p->id, "scrub", self || p->scrub == scrub ? "done" : "silent");
		if (!self && p->scrub != scrub && p->known && serve_peer_obstacle(p))
			put_text(w, p->id, "scrub_obstacle", serve_peer_obstacle(p));
		put_number(w, p->id, "scrub_errors", self ? own->errors : p->scrub_errors);
		/* A scrub that could not be done reports one error, but finds no damage. */
		if (!self && p->scrub == scrub && p->scrub_errors == 1 && !p->health.damaged)
			put_number(w, p->id, "scrub_failed", 1);
		put_number(w, p->id, "scrub_mended", self ? own->repaired : p->scrub_repaired);
	}
	admin_put_text(w, "node_ids", ids);
	return VS_OK;
}

/* --- changes --- */

/* The node of this daemon; NULL with a sentence when there is none. */
static struct node *node_of(void *arg, char *why)
{
	const struct admin_commands *c = arg;
	struct node *n = replica_node(c->replica);

	if (!n)
		snprintf(why, ADMIN_WHY_MAX, "this file system is not part of a cluster");
	return n;
}

static uint64_t number_of(struct bytes request, const char *name)
{
	struct admin_field f;

	return admin_find(request, name, ADMIN_NUMBER, &f) ? 0 : f.number;
}

/* The member as the group knows it; false with a sentence when there is none. */
static bool find(struct node *n, uint32_t id, struct member *out, char *why)
{
	const struct member *m;
	struct node_view view;

	node_view_with_standbys(n, &view);
	m = membership_find(&view.members, id);
	if (m)
		*out = *m;
	else
		snprintf(why, ADMIN_WHY_MAX, "there is no node %u in this cluster", id);
	return m;
}

/* As find, for a node that may vote. */
static enum vs_err find_candidate(struct node *n, uint32_t id, struct member *out, char *why)
{
	if (!find(n, id, out, why))
		return VS_ERR_NOENT;
	if (!member_is_standby(out))
		return VS_OK;
	snprintf(why, ADMIN_WHY_MAX,
		 "node %u is a standby, which never votes or leads; see veristore-admin "
		 "force-new-cluster if it is to take over",
		 id);
	return VS_ERR_PERM;
}

/* Wait until the other voters that can work have applied what is committed now. */
static enum vs_err await_voters(struct node *n, uint32_t leaving,
				const struct vs_progress *progress)
{
	struct node_status st;
	uint64_t commit;

	node_status(n, &st);
	for (commit = st.commit;; node_status(n, &st)) {
		const struct node_peer *p = st.peer;

		while (p < st.peer + st.count && (p->id == leaving || p->member != MEMBER_VOTER ||
						  !can_work(p) || p->applied >= commit))
			p++;
		if (p == st.peer + st.count)
			return VS_OK;
		if (!progress->step(progress->arg, 0, 0))
			return VS_ERR_INTR;
		node_sleep(n, LOOK_MS);
	}
}

/* By the latest reports, which may lag behind the scrubs of `copies`. */
static bool has_sufficient_copy(struct node *n, const struct node_status *copies, uint64_t scrub,
				uint32_t leaving)
{
	struct node_peer gone = {.id = leaving};
	struct node_status now;

	node_status(n, &now);
	if (node_status_find(&now, leaving))
		gone = *node_status_find(&now, leaving);
	for (const struct node_peer *c = copies->peer; c < copies->peer + copies->count; c++)
		for (const struct node_peer *p = now.peer; p < now.peer + now.count; p++)
			if (p->id == c->id && c->scrub == scrub &&
			    cluster_copy_suffices(p, c->scrub_errors, &gone))
				return true;
	return false;
}

/* A local scrub takes evicted data to be safe. */
static enum vs_err secure_tier(struct replica *r, uint32_t leaving,
			       const struct vs_progress *progress, char *why)
{
	struct tier *t = replica_tier(r);
	struct node_status st;
	enum vs_err err;

	node_status(replica_node(r), &st);
	err = t ? tier_secure(t, leaving == st.id ? TIER_LEAVER_SELF : TIER_LEAVER_RUNNING,
			      progress)
		: VS_OK;
	if (!err || err == VS_ERR_INTR)
		return err;
	snprintf(why, ADMIN_WHY_MAX,
		 "node %u is kept, because it may hold the last copy of data that the bucket "
		 "does not return (%s); see veristore-admin health",
		 leaving, vs_err_text(err));
	return VS_ERR_BUSY;
}

/* A node that cannot scrub may have a good copy all the same. */
static void explain_no_copy(struct node *n, uint32_t leaving, bool scrubbed, char *why)
{
	struct node_status st;

	node_status(n, &st);
	for (const struct node_peer *p = st.peer; p < st.peer + st.count; p++) {
		if (p->id == leaving || p->member != MEMBER_VOTER || !p->known ||
		    !serve_peer_obstacle(p))
			continue;
		snprintf(why, ADMIN_WHY_MAX,
			 "node %u is kept, because no other copy is verified: node %u %s; see "
			 "veristore-admin health",
			 leaving, p->id, serve_peer_obstacle(p));
		return;
	}
	if (scrubbed)
		snprintf(why, ADMIN_WHY_MAX,
			 "no other node passed its scrub, so node %u may hold the last good copy "
			 "of some data and is kept; see veristore-admin status",
			 leaving);
	else
		snprintf(why, ADMIN_WHY_MAX, "no other node has a copy");
}

/* That node may hold the last good copy of something; see cluster_copy_suffices. */
static enum vs_err verify_other_copy(struct replica *r, uint32_t leaving,
				     const struct vs_progress *progress, char *why)
{
	struct node *n = replica_node(r);
	uint64_t scrub = store_now_ns(replica_store(r));
	uint32_t others = 0, left;
	struct node_status st;
	enum vs_err err = replica_barrier(r);

	if (!err)
		err = await_voters(n, leaving, progress);
	if (!err)
		err = secure_tier(r, leaving, progress, why);
	if (err)
		return err;
	node_status(n, &st);
	for (uint32_t i = 0; i < st.count; i++)
		if (st.peer[i].id != leaving && st.peer[i].member == MEMBER_VOTER &&
		    can_work(&st.peer[i]))
			st.peer[others++] = st.peer[i];
	st.count = others;
	st.id = leaving; /* so that this node scrubs too, if it stays */
	while ((left = collect_scrubs(n, &st, scrub))) {
		if (!progress->step(progress->arg, others - left, others))
			return VS_ERR_INTR;
		node_sleep(n, LOOK_MS);
	}
	for (uint32_t waited_ms = 0; others && waited_ms < REPORTS_MS; waited_ms += LOOK_MS) {
		if (has_sufficient_copy(n, &st, scrub, leaving))
			return VS_OK;
		node_sleep(n, LOOK_MS);
	}
	explain_no_copy(n, leaving, others > 0, why);
	return others ? VS_ERR_BUSY : VS_ERR_NOTSUP;
}

/* A member that is full like the whole cluster still counts: it stores all that the others do. */
static bool can_store(const struct node_peer *p)
{
	const uint32_t faults = p->health.faults;

	return !(faults & (NODE_FAULT_UNREACHABLE | NODE_FAULT_BLOCKED | NODE_FAULT_STALLED |
			   NODE_FAULT_DISK_HUNG)) &&
	       !(faults & NODE_FAULT_DISK_FULL &&
		 faults & (NODE_FAULT_SQUEEZED | NODE_FAULT_SHRUNK));
}

/* What arrives at first may have been on its way. */
static bool awaits_contact(const struct node_status *st, uint32_t waited_ms)
{
	for (const struct node_peer *p = st->peer; p < st->peer + st->count; p++)
		if (p->id != st->id && p->member == MEMBER_VOTER && can_store(p) &&
		    p->contact_ms + LOOK_MS >= waited_ms)
			return true;
	return false;
}

/* A voter that has just failed still counts as reachable, so each must be heard from anew. */
static void fresh_status(struct node *n, struct node_status *st)
{
	node_status(n, st);
	for (uint32_t ms = 0; ms <= REPORTS_MS && awaits_contact(st, ms); ms += FIRST_LOOK_MS) {
		node_sleep(n, FIRST_LOOK_MS);
		node_status(n, st);
	}
}

/*
 * Whether a majority remains when that node gains or loses its vote.  A change takes effect before
 * it commits, so one that leaves none cannot be undone.
 */
static enum vs_err check_majority(struct replica *r, uint32_t id, const char *action,
				  bool will_vote, char *why)
{
	const struct node_peer *missing = NULL;
	uint32_t voters = 0, able = 0;
	bool changes = false;
	struct node_status st;
	/* Without a leader, this node does not know who is running. */
	const enum vs_err err =
		replica_cluster_status(r, &st) && st.leader ? VS_OK : replica_barrier(r);

	if (err)
		return err;
	serve_await_reports(r);
	fresh_status(replica_node(r), &st);
	for (const struct node_peer *p = st.peer; p < st.peer + st.count; p++) {
		const bool votes = p->id == id ? will_vote : p->member == MEMBER_VOTER;

		changes |= votes != (p->member == MEMBER_VOTER);
		voters += votes;
		able += votes && can_store(p);
		missing = votes && !can_store(p) ? p : missing;
	}
	if (!changes || !missing || able > voters / 2)
		return VS_OK;
	if (missing->health.faults & NODE_FAULT_STARVED) {
		snprintf(why, ADMIN_WHY_MAX, "%s node %u would leave no majority while node %u %s",
			 action, id, missing->id, serve_peer_obstacle(missing));
		return VS_ERR_NOTSUP; /* as when the shortage prevents its scrub */
	}
	snprintf(why, ADMIN_WHY_MAX,
		 "%s node %u would leave no majority, because node %u %s or remove that node first",
		 action, id, missing->id,
		 missing->health.faults & NODE_FAULT_UNREACHABLE ? "is unreachable; start"
								 : "cannot write to its disk; fix");
	return VS_ERR_BUSY;
}

static bool has_other_voter(struct node *n, uint32_t id)
{
	struct node_status st;

	node_status(n, &st);
	for (const struct node_peer *p = st.peer; p < node_status_end(&st); p++)
		if (p->id != id && p->member == MEMBER_VOTER)
			return true;
	return false;
}

/* Nothing can be fetched from a node that is down, and its directory stays as it is. */
static bool can_supply_data(struct node *n, uint32_t id)
{
	struct node_status st;

	node_status(n, &st);
	for (const struct node_peer *p = st.peer; p < node_status_end(&st); p++)
		if (p->id == id)
			return p->reported && !(p->health.faults & NODE_FAULT_UNREACHABLE);
	return false;
}

/* A node that has removed itself can propose nothing, so it leaves this to the others. */
static enum vs_err revoke_removed(struct replica *r, uint32_t id, bool is_self,
				  const struct vs_progress *progress, struct writer *out, char *why)
{
	struct cluster *c = replica_cluster(r);
	uint8_t key[TLS_FINGERPRINT_LEN];
	struct other_keys keys = {0};
	struct tls_status tls;
	enum vs_err err;

	cluster_tls_status(c, &tls);
	if (!tls.expires_at)
		return VS_OK;
	err = is_self ? VS_OK : cluster_revoke_removed(c, id, &keys);
	if (err) {
		snprintf(why, ADMIN_WHY_MAX,
			 "node %u is removed, but its certificate is not revoked yet (%s); the "
			 "members keep trying, see veristore-admin revoke list",
			 id, vs_err_text(err));
		return err;
	}
	admin_put_text(out, "certificate",
		       cluster_member_key(c, id, key) ? "unknown"
		       : keys.kept                    ? "shared"
		       : is_self                      ? "revoking"
						      : "revoked");
	if (!is_self && replica_back_up_access(r, progress))
		admin_put_number(out, "backup_failed", 1);
	return VS_OK;
}

static enum vs_err remove_member(struct replica *r, uint32_t id, const struct vs_progress *progress,
				 struct writer *out, char *why)
{
	struct node_status st;
	enum vs_err err = check_majority(r, id, "removing", false, why);
	const bool is_checked = can_supply_data(replica_node(r), id);

	if (!err && !has_other_voter(replica_node(r), id)) {
		snprintf(why, ADMIN_WHY_MAX, "node %u is the only voter; add another member first",
			 id);
		return VS_ERR_BUSY;
	}
	admin_put_number(out, "unchecked", !is_checked);
	if (!err && is_checked)
		err = verify_other_copy(r, id, progress, why);
	if (!err) /* the scrubs may have taken hours */
		err = check_majority(r, id, "removing", false, why);
	if (!err)
		err = cluster_revoke_when_removed(replica_cluster(r), id);
	if (err)
		return err;
	err = cluster_remove_member(replica_cluster(r), id);
	node_status(replica_node(r), &st);
	if (err == VS_ERR_TIMEOUT && id == st.id)
		snprintf(why, ADMIN_WHY_MAX,
			 "this node was cut off before it learned whether it is removed; check "
			 "'member list' on another node");
	return err ? err : revoke_removed(r, id, id == st.id, progress, out, why);
}

static enum vs_err check_room(struct node *n, const struct member *m, char *why)
{
	struct node_view view;

	node_view_with_standbys(n, &view);
	if (!membership_set(&view.members, m))
		return VS_OK;
	if (view.members.count == MEMBERS_MAX)
		snprintf(why, ADMIN_WHY_MAX, "a cluster can have at most %u members", MEMBERS_MAX);
	else
		snprintf(why, ADMIN_WHY_MAX, "the addresses of all members together are too long");
	return VS_ERR_INVAL;
}

/* For a member it changes the address, and a standby stays one. */
static enum vs_err add_member(struct replica *r, struct member m, char *why)
{
	char unused[ADMIN_WHY_MAX];
	struct member have;
	enum vs_err err = replica_barrier(r);
	const bool exists = !err && find(replica_node(r), m.id, &have, unused);

	if (exists && member_is_standby(&m) && !member_is_standby(&have)) {
		snprintf(why, ADMIN_WHY_MAX,
			 "node %u is a voter, and cannot become a standby; choose a new id", m.id);
		return VS_ERR_EXIST;
	}
	m.promote &= !(exists && member_is_standby(&have));
	if (!err)
		err = check_room(replica_node(r), &m, why);
	/* It is a learner until it has caught up there. */
	if (!err && exists && strcmp(have.addr, m.addr) != 0)
		err = check_majority(r, m.id, "moving", false, why);
	if (err || !cluster_was_removed(replica_cluster(r), m.id))
		return err ? err : node_member_set(replica_node(r), &m);
	snprintf(why, ADMIN_WHY_MAX,
		 "node %u was removed, and its id cannot be used again; choose a new id", m.id);
	return VS_ERR_EXIST;
}

enum vs_err serve_member(void *arg, struct bytes request, const struct vs_progress *progress,
			 struct writer *out, char *why)
{
	struct replica *r = ((const struct admin_commands *)arg)->replica;
	struct node *n = node_of(arg, why);
	struct member m = {.id = (uint32_t)number_of(request, "id")};
	struct admin_field op, addr;

	if (!n || !m.id || admin_find(request, "op", ADMIN_TEXT, &op))
		return n ? VS_ERR_INVAL : VS_ERR_NOTSUP;
	if (!strcmp(op.text, "remove"))
		return find(n, m.id, &m, why) ? remove_member(r, m.id, progress, out, why)
					      : VS_ERR_NOENT;
	if (!strcmp(op.text, "promote")) {
		enum vs_err err = find_candidate(n, m.id, &m, why);

		if (!err)
			err = check_majority(r, m.id, "promoting", true, why);
		m.role = MEMBER_VOTER;
		m.promote = false;
		return err ? err : node_member_set(n, &m);
	}
	m.promote = !strcmp(op.text, "add");
	if ((!m.promote && strcmp(op.text, "add-standby") != 0) ||
	    admin_find(request, "addr", ADMIN_TEXT, &addr) || strlen(addr.text) >= sizeof m.addr)
		return VS_ERR_INVAL;
	memcpy(m.addr, addr.text, strlen(addr.text));
	m.role = MEMBER_LEARNER;
	return add_member(r, m, why);
}

enum vs_err serve_transfer(void *arg, struct bytes request, const struct vs_progress *progress,
			   struct writer *out, char *why)
{
	struct node *n = node_of(arg, why);
	uint32_t to = (uint32_t)number_of(request, "to");
	struct node_status st;
	struct member m;
	enum vs_err err;

	(void)progress;
	if (!n)
		return VS_ERR_NOTSUP;
	err = to ? find_candidate(n, to, &m, why) : VS_OK;
	if (!err)
		err = node_transfer_leadership(n, to);
	if (err)
		return err;
	node_status(n, &st);
	admin_put_number(out, "leader", st.leader);
	admin_put_number(out, "term", st.term);
	return VS_OK;
}

/* Whether enough other voters are reachable for this node to give up its copy. */
static bool others_suffice(struct node *n)
{
	uint32_t voters = 0, others = 0, reachable = 0;
	struct node_status st;

	node_status(n, &st);
	for (uint32_t i = 0; i < st.count; i++) {
		const struct node_peer *p = &st.peer[i];

		if (p->member != MEMBER_VOTER)
			continue;
		voters++;
		others += p->id != st.id;
		reachable += p->id != st.id && p->known;
	}
	return reachable == others || reachable > voters / 2;
}

static enum vs_err check_others_reachable(struct node *n, char *why)
{
	if (others_suffice(n))
		return VS_OK;
	snprintf(why, ADMIN_WHY_MAX,
		 "the other reachable nodes are not a majority; start the missing ones first");
	return VS_ERR_BUSY;
}

enum vs_err serve_rebuild(void *arg, struct bytes request, const struct vs_progress *progress,
			  struct writer *out, char *why)
{
	struct replica *r = ((const struct admin_commands *)arg)->replica;
	struct node *n = node_of(arg, why);
	struct node_status st;
	enum vs_err err;

	(void)request;
	(void)out;
	serve_await_reports(r);
	err = n ? check_others_reachable(n, why) : VS_ERR_NOTSUP;
	if (err)
		return err;
	node_status(n, &st);
	err = verify_other_copy(r, st.id, progress, why);
	if (!err) /* the scrubs may have taken hours */
		err = check_others_reachable(n, why);
	if (err)
		return err;
	err = replica_rebuild(r);
	if (!err)
		((struct admin_commands *)arg)->rebuilds = true;
	if (err == VS_ERR_BUSY)
		snprintf(why, ADMIN_WHY_MAX,
			 "another node is rebuilding; wait until it has finished");
	if (err == VS_ERR_NOTSUP)
		snprintf(why, ADMIN_WHY_MAX, "no other node has a copy");
	return err;
}

enum vs_err serve_wait(void *arg, struct bytes request, const struct vs_progress *progress,
		       struct writer *out, char *why)
{
	struct node *n = node_of(arg, why);
	uint64_t index = number_of(request, "index");
	struct node_status st;
	enum vs_err err;

	if (!n)
		return VS_ERR_NOTSUP;
	do {
		node_status(n, &st);
		if (!progress->step(progress->arg, st.applied, index))
			return VS_ERR_INTR;
		err = st.applied < index ? node_wait(n, index) : VS_OK;
	} while (err == VS_ERR_NO_QUORUM);
	node_status(n, &st);
	admin_put_number(out, "applied_index", st.applied);
	return err;
}
