/*
 * The absence of a member's session (object_absence.h): how the leader finds it, and how the member
 * returns.  The session's mark is the system key "ended/SESSION".
 */
#include "consensus/cluster/cluster_int.h"

#include "consensus/node/node_free_space.h"
#include "consensus/service/session.h"
#include "engine/object/object_absence.h"
#include "engine/store/store_tier.h"
#include "engine/volume/volume_view.h"

#include <stdio.h>

#define REPORT_LATE_MS 1500u
#define LAGGING                                                                               \
	(NODE_FAULT_BEHIND | NODE_FAULT_NO_LEADER | NODE_FAULT_DISK_SLOW | NODE_FAULT_LOSSY | \
	 NODE_FAULT_CLIENT_AWAY)

void cluster_absence_key(struct key *k, uint64_t session)
{
	char name[32];

	snprintf(name, sizeof name, "ended/%016llx", (unsigned long long)session);
	cluster_key(k, name);
}

static enum vs_err VS_MUST_USE load_absence(struct cluster *c, uint64_t session, struct absence *a)
{
	*a = (struct absence){.session = session};
	cluster_absence_key(&a->mark, session);
	return absence_load(store_keyspace(c->store), a);
}

bool cluster_has_ended(struct cluster *c, uint64_t session)
{
	return !load_absence(c, session, &(struct absence){0});
}

/* --- this member's own session --- */

void cluster_absence_begin(struct cluster *c)
{
	cluster_absence_key(&c->own_mark, c->session);
	c->absence_phase = cluster_has_ended(c, c->session);
}

void cluster_absence_applied(struct cluster *c, const struct log_record *rec)
{
	struct txn_reader r;
	struct txn_item it;
	enum vs_err err = txn_reader_init(&r, rec->meta);

	while (!err && !(err = txn_reader_next(&r, &it)))
		if (it.kind == (c->absence_phase % 2 ? TXN_DEL : TXN_PUT) &&
		    !bytes_cmp(it.key, key_bytes(&c->own_mark)))
			c->absence_phase++;
}

bool cluster_in_session(struct cluster *c)
{
	return atomic_load(&c->entered) && c->absence_phase % 2 == 0;
}

uint64_t cluster_absence_phase(struct cluster *c)
{
	return c->absence_phase;
}

void cluster_txn_require_presence(const struct cluster *c, struct txn *t)
{
	txn_if_absent(t, &c->own_mark);
}

/* cluster_return counts before it removes the mark, so one of the two always shows. */
uint64_t cluster_expiries(struct cluster *c)
{
	const bool has_ended = cluster_has_ended(c, c->session);

	return atomic_load(c->owner.returns) + has_ended;
}

static void report_return(struct cluster *c, const struct absence *a, uint32_t losses)
{
	const bool has_lost = a->state == ABSENCE_RELEASED || losses;
	char text[192] = "this node was away, and goes on with all its locks and open files";

	if (a->state == ABSENCE_RELEASED)
		snprintf(text, sizeof text,
			 "this node was away too long, and its session has expired: descriptors "
			 "with "
			 "locks, new files or mappings fail with EIO");
	else if (losses)
		snprintf(
			text, sizeof text,
			"this node was away too long: others have taken or changed %u of its locks "
			"and files, whose descriptors fail with EIO",
			losses);
	cluster_log(c, has_lost ? NODE_NEWS_SESSION_LOST : NODE_NEWS_MEMBERS, text);
}

enum vs_err cluster_return(struct cluster *c)
{
	struct keyspace *keys = store_keyspace(c->store);
	uint32_t losses = 0;
	struct absence a;
	struct txn t;
	enum vs_err err = load_absence(c, c->session, &a);

	a.is_own = true;
	if (!err)
		err = absence_return(keys, &a, &losses);
	/* The mount must not find a part of what the leader has begun to remove. */
	if (!err && a.state == ABSENCE_RELEASED)
		err = object_end_session(keys, c->session, &a.mark, SESSION_EVICTED);
	if (err)
		return err;
	atomic_fetch_add(c->owner.returns, 1);
	txn_init(&t);
	absence_txn_require(&t, &a);
	txn_del(&t, &a.mark);
	err = cluster_propose(c, &t);
	if (!err)
		report_return(c, &a, losses);
	return err;
}

/* --- the sessions of the others --- */

struct mount_walk {
	replica_mount_fn each;
	void *arg;
	uint64_t except;
	bool is_absent;
	enum vs_err err; /* of each, which may be VS_ERR_END */
};

static enum vs_err visit_client(void *arg, const struct session *s)
{
	struct mount_walk *w = arg;
	struct replica_mount m = {.session = s->id,
				  .volume = volume_tag_id(s->peer.volume),
				  .is_absent = w->is_absent};

	snprintf(m.name, sizeof m.name, "client %016llx (%s%sat %s, %.150s)",
		 (unsigned long long)s->id, s->peer.name, *s->peer.name ? " " : "", s->peer.address,
		 s->label);
	return w->err = s->id == w->except ? VS_OK : w->each(w->arg, &m);
}

static enum vs_err VS_MUST_USE visit_member(struct cluster *c, const struct member *member,
					    const struct mount_walk *w)
{
	struct replica_mount m = {0};
	struct node_record r;
	struct absence a;
	enum vs_err err = cluster_record(c, member->id, &r);

	if (err || r.session == w->except)
		return err == VS_ERR_NOENT ? VS_OK : err;
	err = load_absence(c, r.session, &a);
	if (err ? err != VS_ERR_NOENT : a.state == ABSENCE_RELEASED)
		return err;
	m.session = r.session;
	m.is_absent = !err && a.state == ABSENCE_SUSPENDED;
	snprintf(m.name, sizeof m.name, "node %u (at %s)", member->id, member->addr);
	return w->each(w->arg, &m);
}

enum vs_err cluster_each_mount(struct cluster *c, uint64_t except, replica_mount_fn each, void *arg)
{
	struct mount_walk w = {.each = each, .arg = arg, .except = except, .is_absent = true};
	enum vs_err err = VS_OK;
	struct node_view view;

	node_view(cluster_node(c), &view);
	for (uint32_t i = 0; i < view.members.count && !err; i++)
		err = visit_member(c, &view.members.m[i], &w);
	/* The absent ones first, so that one which returns meanwhile is not left out. */
	if (!err)
		err = session_each_absent(store_keyspace(c->store), visit_client, &w);
	w.is_absent = false;
	if (!err && !w.err)
		err = session_each(store_keyspace(c->store), visit_client, &w);
	return err ? err : w.err;
}

bool cluster_sessions_keep_up(struct cluster *c)
{
	struct node_status st;

	node_status(cluster_node(c), &st);
	for (const struct node_peer *p = st.peer; p < st.peer + st.count; p++) {
		struct node_record r;

		if ((p->report_age_ms > REPORT_LATE_MS || (p->health.faults & LAGGING)) &&
		    !cluster_record(c, p->id, &r) && !cluster_has_ended(c, r.session))
			return false;
	}
	return true;
}

static bool majority_works(const struct node_status *st)
{
	uint32_t voters = 0, working = 0;

	for (const struct node_peer *p = st->peer; p < st->peer + st->count; p++) {
		voters += p->member == MEMBER_VOTER;
		working += p->member == MEMBER_VOTER && p->known &&
			   !(p->health.faults & NODE_FAULT_STALLED);
	}
	return 2 * working > voters;
}

/* A node that cannot apply entries still answers, but cannot release its locks. */
static bool stays_stalled(struct cluster *c, const struct node_status *st, uint32_t position)
{
	const struct node_peer *p = &st->peer[position];
	const uint64_t now = store_mono_ns(c->store);
	struct stall *s = &c->stall[position];

	if (!(p->health.faults & NODE_FAULT_STALLED) || !majority_works(st))
		*s = (struct stall){0};
	else if (s->id != p->id || s->term != st->term)
		*s = (struct stall){p->id, st->term, now};
	if (!s->id || now - s->since_ns < c->cfg.lease_ms * UINT64_C(1000000))
		return false;
	s->id = 0; /* the node may begin again before its next report */
	return true;
}

/* The term in which this node, as the leader, finds that node id stays away; 0: it does not. */
static uint64_t term_of_absence(struct cluster *c, uint32_t id)
{
	struct node_status st;

	node_status(cluster_node(c), &st);
	if (st.role != RAFT_LEADER)
		return 0;
	if (node_status_find(&st, id) && node_status_find(&st, id)->is_standby)
		return 0; /* its session holds nothing */
	for (uint32_t i = 0; i < st.count; i++)
		if (st.peer[i].id == id &&
		    (id == st.id ||
		     (st.peer[i].contact_ms < c->cfg.lease_ms && !stays_stalled(c, &st, i))))
			return 0;
	return st.term;
}

/* The decision lapses with the term: the next leader may well hear that node. */
static enum vs_err VS_MUST_USE suspend_if_absent(struct cluster *c, uint32_t id,
						 const struct node_record *r, struct absence a,
						 bool is_returning)
{
	const uint64_t term = term_of_absence(c, id);
	struct txn_result result;
	enum vs_err err;
	char text[96];
	struct txn t;

	if (!term)
		return VS_OK;
	cluster_txn_if_record(&t, id, r);
	if (is_returning)
		absence_txn_require(&t, &a);
	else
		txn_if_absent(&t, &a.mark);
	a.state = ABSENCE_SUSPENDED;
	a.since_ns = keyspace_agreed_ns(store_keyspace(c->store));
	absence_txn_put(&t, &a);
	t.use_reserve = true;
	err = node_propose_in_term(cluster_node(c), term, &t, &result);
	txn_fini(&t);
	if (err)
		return err;
	snprintf(text, sizeof text, "node %u is absent: others may take its locks and open files",
		 id);
	cluster_log(c, NODE_NEWS_MEMBERS, text);
	return VS_OK;
}

/* Each time again: a leader may die half-way, or meet the delegation of a silent mount. */
static enum vs_err VS_MUST_USE tend_absence(struct cluster *c, uint32_t id, struct absence *a,
					    bool is_space_short)
{
	struct keyspace *keys = store_keyspace(c->store);
	struct node_view view;
	enum vs_err err;

	node_view(cluster_node(c), &view);
	if (!membership_find(&view.members, id))
		return object_end_session(keys, a->session, &a->mark, SESSION_CLOSED);
	err = absence_tend(keys, a, is_space_short);
	return err || a->state != ABSENCE_RELEASED
		       ? err
		       : object_end_session(keys, a->session, &a->mark, SESSION_EVICTED);
}

static enum vs_err VS_MUST_USE tend_member(struct cluster *c, uint32_t id, bool is_space_short)
{
	struct node_record r;
	struct absence a;
	enum vs_err err = cluster_record(c, id, &r);

	if (err)
		return err;
	err = load_absence(c, r.session, &a);
	if (err == VS_ERR_NOENT || (!err && a.state == ABSENCE_RETURNING))
		err = suspend_if_absent(c, id, &r, a, !err);
	if (!err)
		err = load_absence(c, r.session, &a);
	if (!err)
		err = tend_absence(c, id, &a, is_space_short);
	return err && err != VS_ERR_NOENT
		       ? err
		       : object_sweep_session(store_keyspace(c->store), r.old_session, NULL);
}

/* A shortage that has another cure, such as the tier's uploads, must cost no data. */
static bool is_space_short(struct cluster *c)
{
	struct node *n = cluster_node(c);
	const uint64_t avail_bytes = node_majority_space(n);
	struct store_space space;

	return !store_tier_active(c->store, NULL) && !node_disk_has_shrunk(n) &&
	       !store_space(c->store, &space) && avail_bytes != UINT64_MAX &&
	       avail_bytes < absence_space_margin(space.used_bytes + avail_bytes);
}

void cluster_tend_absences(struct cluster *c)
{
	const bool is_short = is_space_short(c);
	enum vs_err err = VS_OK;
	struct key prefix, k;

	cluster_key(&prefix, "node/");
	for (k = prefix; !err && !object_first_key(store_keyspace(c->store), &prefix, &k);
	     key_advance(&k)) {
		err = tend_member(c, cluster_id_after(&prefix, &k), is_short);
		if (err == VS_ERR_DELEGATED) /* its holder's turn may come next */
			err = VS_OK;
	}
	if (!err)
		(void)!session_tend_absences(store_keyspace(c->store), is_short); /* or next time */
}
