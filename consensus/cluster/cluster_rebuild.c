/*
 * Rebuilding a damaged member from its peers, under its own id.
 *
 * A store that is damaged, has diverged or leaves no space for a state transfer may still hold the
 * last good copy of something, so it is given up only with the leader's consent:
 *   1. The node sends NODE_REBUILD_ASK every second, with a body of one byte if it serves chunks.
 *   2. The leader has the other voters scrub their stores, and answers NODE_REBUILD_WAIT.
 *      It also saves what only that node has of the packs of a tier.
 *   3. Once one of them has all that the node has, and those that are reachable are a majority
 *      of all voters, it commits the system key "rebuild", which admits one node at a time, and
 *      answers NODE_REBUILD_GRANT: u64 term, u32 chunk bytes, u32 segment bytes.
 *   4. The node restarts with an empty store, catches up without a vote and removes the key.
 * A standby needs no key, and so never keeps a voter waiting.
 * A read-only node does not ask.  It keeps its store, and reports NODE_FAULT_REBUILD_HELD.
 */
#include "consensus/cluster/cluster_int.h"
#include "consensus/raft/quorum.h"
#include "engine/store/install.h"

#include <stdio.h>

#define GRANT_LEN 16u
#define ASK_MS 250u
#define ASKER_SILENT_MS 10000u
#define RETRY_MS UINT64_C(60000) /* doubles with each failed check, since scrubs are expensive */
#define RETRY_DOUBLINGS 10u

static uint64_t now_ms(const struct cluster *c)
{
	return c->owner.env->ops->now_mono_ns(c->owner.env) / 1000000;
}

/* --- one rebuild at a time --- */

/* The node that is being rebuilt; 0: none. */
static uint32_t rebuilding(struct cluster *c)
{
	uint8_t id[4];
	struct key k;
	size_t len;

	cluster_key(&k, "rebuild");
	return store_get(c->store, &k, id, sizeof id, &len) ? 0 : get_le32(id);
}

/* Take or release the right to rebuild on behalf of a node. */
static enum vs_err set_rebuilding(struct cluster *c, uint32_t node, bool begin)
{
	uint8_t id[4];
	struct key k;
	struct txn t;

	put_le32(id, node);
	cluster_key(&k, "rebuild");
	txn_init(&t);
	if (begin) {
		txn_if_absent(&t, &k);
		txn_put(&t, &k, bytes_of(id, sizeof id));
	} else {
		txn_if_value(&t, &k, bytes_of(id, sizeof id));
		txn_del(&t, &k);
	}
	return cluster_propose(c, &t);
}

/* VS_ERR_BUSY: another node is being rebuilt. */
static enum vs_err claim_rebuild(struct cluster *c, uint32_t node)
{
	enum vs_err err = rebuilding(c) == node ? VS_OK : set_rebuilding(c, node, true);

	return err == VS_ERR_COND ? VS_ERR_BUSY : err;
}

/* A rebuild ends when this node has caught up, or when the node has left the cluster. */
static enum vs_err release_rebuild(struct cluster *c)
{
	struct node *n = cluster_node(c);
	uint32_t node = rebuilding(c);

	if (!node ||
	    (node == c->cfg.id ? c->rebuild.wanted || !node_is_whole(n) : node_knows(n, node)))
		return VS_OK;
	return set_rebuilding(c, node, false);
}

enum vs_err cluster_rebuild(struct cluster *c)
{
	enum vs_err err = cluster_barrier(c);

	if (!err && !c->is_standby)
		err = claim_rebuild(c, c->cfg.id);
	return err ? err : node_rebuild(cluster_node(c));
}

/* --- messages --- */

/*
 * Serve one node at a time.  The one that holds the key goes first, since all wait for it.  One
 * that lacks a majority gives way, since the missing voter may be the other that asks.
 */
static void take_ask(struct cluster *c, uint32_t from, uint64_t token, bool runs)
{
	struct rebuild *r = &c->rebuild;
	bool holds_key = c->store && rebuilding(c) == from, queued;

	mutex_lock(&c->mutex);
	if (!r->asker || r->asker == from || holds_key || r->lacks_majority) {
		r->lacks_majority &= r->asker == from;
		r->asker = from;
		r->asker_token = token;
		r->asker_runs = runs;
		r->asked_ms = now_ms(c);
	}
	queued = r->asker != from && r->hopeful;
	mutex_unlock(&c->mutex);
	if (queued && from != c->cfg.id)
		(void)c->net.request(c->net.arg, from, NODE_REBUILD_WAIT, token, NULL, 0);
}

void cluster_rebuild_request(void *arg, uint32_t from, uint16_t kind, uint64_t token,
			     struct bytes body)
{
	struct cluster *c = arg;
	struct rebuild *r = &c->rebuild;
	const uint8_t *p = body.p;

	if (kind == NODE_REBUILD_ASK) {
		take_ask(c, from, token, body.len > 0);
		return;
	}
	mutex_lock(&c->mutex);
	if (kind == NODE_REBUILD_WAIT && token == r->token) {
		r->unanswered_ms = 0;
	} else if (kind == NODE_REBUILD_GRANT && token == r->token && body.len == GRANT_LEN) {
		r->granted = true;
		r->hard = (struct replog_hard){.term = get_le64(p),
					       .vote = from,
					       .damage_to = UINT64_MAX,
					       .damage_term = get_le64(p)};
		r->sizes.chunk_bytes = get_le32(p + 8);
		r->sizes.segment_bytes = get_le32(p + 12);
		cond_broadcast(&c->cond);
	}
	mutex_unlock(&c->mutex);
}

static void send_to(struct cluster *c, uint32_t to, uint16_t kind, uint64_t token,
		    struct iovec body)
{
	if (to == c->cfg.id)
		cluster_rebuild_request(c, to, kind, token, bytes_of(body.iov_base, body.iov_len));
	else
		(void)c->net.request(c->net.arg, to, kind, token, &body, body.iov_len ? 1 : 0);
}

/* --- the leader --- */

/* NULL: that node has not finished its scrub. */
static const struct rebuild_result *result_of(const struct rebuild_check *check, uint32_t id)
{
	for (uint32_t i = 0; i < check->done_count; i++)
		if (check->done[i].node == id)
			return &check->done[i];
	return NULL;
}

bool cluster_copy_suffices(const struct node_peer *copy, uint64_t scrub_errors,
			   const struct node_peer *leaving)
{
	if (copy->health.faults & NODE_FAULT_DIVERGED)
		return false;
	return !scrub_errors || (!copy->damage.other && copy->damage.chunks == scrub_errors &&
				 copy->damage.digest == leaving->damage.digest);
}

static void take_result(struct cluster *c, const struct node_peer *p)
{
	struct rebuild_check *check = &c->rebuild.check;
	char text[128];

	check->done[check->done_count++] =
		(struct rebuild_result){p->id, p->scrub_errors,
					p->scrub_errors && p->health.damaged};
	if (!p->scrub_errors && !(p->health.faults & NODE_FAULT_DIVERGED))
		return;
	check->retry_ms = now_ms(c) + (RETRY_MS << check->attempt);
	snprintf(text, sizeof text, "node %u is to be rebuilt, but node %u is damaged too",
		 check->node, p->id);
	cluster_log(c, NODE_NEWS_DISK, text);
}

/* A node that cannot run may never have reported. */
static const struct node_peer *asker_of(const struct node_status *st, uint32_t id)
{
	static const struct node_peer unknown;
	const struct node_peer *p = node_status_find(st, id);

	return p ? p : &unknown;
}

/* A new leader counts every node as known at first, so this goes by their reports too. */
static bool others_are_majority(const struct node_status *st, uint32_t asker)
{
	uint32_t voters = 0, reachable = 0;

	for (const struct node_peer *p = st->peer; p < st->peer + st->count; p++) {
		voters += p->member == MEMBER_VOTER;
		reachable += p->member == MEMBER_VOTER && p->id != asker && p->known &&
			     p->reported && !(p->health.faults & NODE_FAULT_UNREACHABLE);
	}
	return reachable >= quorum_size(voters);
}

/* VS_OK: a reachable copy is verified.  VS_ERR_BUSY: one may still be.  Else VS_ERR_NO_QUORUM. */
static enum vs_err check_copies(struct cluster *c, const struct node_status *st)
{
	struct rebuild_check *check = &c->rebuild.check;
	const struct node_peer *asker = asker_of(st, check->node);
	uint32_t pending = 0;
	bool verified = false;

	for (uint32_t i = 0; i < st->count; i++) {
		const struct node_peer *p = &st->peer[i];
		const struct rebuild_result *result;

		if (p->member != MEMBER_VOTER || p->id == check->node || !p->known)
			continue;
		if (!result_of(check, p->id) && p->scrub == check->scrub &&
		    check->done_count < MEMBERS_MAX)
			take_result(c, p);
		result = result_of(check, p->id);
		verified |= result && cluster_copy_suffices(p, result->errors, asker);
		/* The operator has cured it, so there is no reason to wait. */
		if (result && result->damaged && !p->health.damaged)
			check->retry_ms = now_ms(c);
		pending += !result;
		if (!result && p->applied >= check->commit)
			node_scrub_ask(cluster_node(c), p->id, check->scrub);
	}
	if (!verified && !pending)
		return VS_ERR_NO_QUORUM;
	return verified ? VS_OK : VS_ERR_BUSY;
}

static void begin_check(struct cluster *c, struct rebuild_check check)
{
	c->owner.env->ops->random(c->owner.env, &check.scrub, sizeof check.scrub);
	check.scrub |= 1;
	c->rebuild.check = check;
}

static void grant(struct cluster *c, uint64_t term)
{
	const struct rebuild_check *check = &c->rebuild.check;
	uint8_t body[GRANT_LEN];
	struct store_stats stats;

	store_stats(c->store, &stats);
	put_le64(body, term);
	put_le32(body + 8, stats.chunk_bytes);
	put_le32(body + 12, stats.segment_bytes);
	send_to(c, check->node, NODE_REBUILD_GRANT, check->token,
		(struct iovec){body, sizeof body});
}

static void serve_asker(struct cluster *c, const struct node_status *st)
{
	struct rebuild *r = &c->rebuild;
	struct rebuild_check fresh = {.commit = st->commit};
	bool lacks_majority, runs;
	enum vs_err err;

	mutex_lock(&c->mutex);
	if (st->role != RAFT_LEADER || now_ms(c) - r->asked_ms > ASKER_SILENT_MS)
		r->asker = 0;
	r->hopeful &= r->asker != 0;
	fresh.node = r->asker;
	fresh.token = r->asker_token;
	runs = r->asker_runs;
	lacks_majority = r->lacks_majority = !others_are_majority(st, r->asker);
	mutex_unlock(&c->mutex);
	if (!fresh.node) {
		r->check.node = 0;
		return;
	}
	if (fresh.node != r->check.node || fresh.token != r->check.token)
		begin_check(c, fresh);
	err = lacks_majority ? VS_ERR_NO_QUORUM : check_copies(c, st);
	if (!err && c->owner.secure)
		err = c->owner.secure(c->owner.arg, fresh.node, runs, r->check.scrub);
	if (!err && !asker_of(st, fresh.node)->is_standby)
		err = claim_rebuild(c, fresh.node);
	mutex_lock(&c->mutex);
	r->hopeful = !err || err == VS_ERR_BUSY;
	if (!err)
		r->asker = 0;
	mutex_unlock(&c->mutex);
	if (!err) {
		grant(c, st->term);
	} else if (err == VS_ERR_BUSY) {
		send_to(c, fresh.node, NODE_REBUILD_WAIT, fresh.token, (struct iovec){0});
	} else if (r->check.retry_ms && now_ms(c) >= r->check.retry_ms) {
		fresh.attempt = r->check.attempt + (r->check.attempt < RETRY_DOUBLINGS);
		begin_check(c, fresh);
	}
}

/* --- a node that still runs --- */

/* NULL: the store is to be kept. */
static const char *rebuild_reason(struct cluster *c)
{
	enum node_rebuild_need need = node_rebuild_need(cluster_node(c));
	struct store_damage damage;

	if (need == NODE_REBUILD_DIVERGED)
		return "has diverged";
	if (need == NODE_REBUILD_NO_SPACE)
		return "leaves no space for a snapshot";
	damage = store_damage(c->store);
	/* A rebuild brings no chunk that a fetch could not get. */
	return need == NODE_REBUILD_DAMAGED || damage.other || damage.unlisted ? "is damaged"
									       : NULL;
}

enum vs_err cluster_rebuild_ask(struct cluster *c)
{
	struct rebuild *r = &c->rebuild;
	struct node_status st;
	const char *reason;
	char text[160];
	bool wanted, held, granted;

	node_status(cluster_node(c), &st);
	/* A node that joins may know a leader, but no members yet. */
	reason = st.count > 1 || (st.leader && st.leader != st.id) ? rebuild_reason(c) : NULL;
	wanted = node_note_rebuild_need(cluster_node(c), reason != NULL);
	held = reason && !wanted;
	if ((wanted && !r->wanted) || (held && !r->held)) {
		snprintf(text, sizeof text, "the store %s; %s", reason,
			 held ? "it is kept for as long as this node is mounted read-only"
			      : "it will be rebuilt once another node has verified its copy");
		cluster_log(c, NODE_NEWS_DISK, text);
	}
	r->wanted = wanted;
	r->held = held;
	mutex_lock(&c->mutex);
	granted = r->granted;
	r->granted = false;
	mutex_unlock(&c->mutex);
	if (r->wanted && granted)
		return node_rebuild(cluster_node(c));
	if (r->wanted && st.leader)
		send_to(c, st.leader, NODE_REBUILD_ASK, r->token, (struct iovec){&(uint8_t){1}, 1});
	return VS_OK;
}

enum vs_err cluster_rebuild_tend(struct cluster *c)
{
	struct node_status st;

	node_status(cluster_node(c), &st);
	serve_asker(c, &st);
	return release_rebuild(c);
}

/* --- a damaged node that cannot run --- */

static enum vs_err await_grant(struct cluster *c, const struct membership *members,
			       const struct vs_cancel *cancel)
{
	struct rebuild *r = &c->rebuild;
	enum vs_err err = VS_ERR_BUSY;

	while (err == VS_ERR_BUSY) {
		if (atomic_load(&c->expelled))
			return VS_ERR_CONFIG;
		if (cancel->wanted(cancel->arg))
			return VS_ERR_INTR;
		for (uint32_t i = 0; i < members->count; i++) {
			const struct member *m = &members->m[i];
			const struct member *moved = membership_find(&c->identity.moved, m->id);

			if (m->id == c->cfg.id)
				continue;
			c->net.peer(c->net.arg, m->id, moved ? moved->addr : m->addr);
			send_to(c, m->id, NODE_REBUILD_ASK, r->token, (struct iovec){0});
		}
		mutex_lock(&c->mutex);
		if (!r->granted)
			(void)cond_wait_ms(&c->cond, &c->mutex, ASK_MS);
		if (r->granted)
			err = VS_OK;
		else if ((r->unanswered_ms += ASK_MS) > c->cfg.timeout_ms)
			err = VS_ERR_NO_QUORUM;
		mutex_unlock(&c->mutex);
	}
	return err;
}

static enum vs_err ask_for_grant(struct cluster *c, const struct membership *members,
				 const struct vs_cancel *cancel)
{
	enum vs_err err;

	if (c->cfg.net) {
		c->net = *c->cfg.net;
		c->cfg.listen(c->cfg.arg, cluster_rebuild_request, c);
		err = await_grant(c, members, cancel);
		c->cfg.listen(c->cfg.arg, NULL, NULL);
		return err;
	}
	err = cluster_connect(c);
	if (!err)
		err = cluster_accept(c);
	if (!err)
		err = await_grant(c, members, cancel);
	cluster_disconnect(c);
	return err;
}

static enum vs_err heal(struct cluster *c, const struct vs_cancel *cancel)
{
	struct identity *id = &c->identity;
	const struct membership *members;
	uint32_t voters;
	enum vs_err err = cluster_identity_load(c);

	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_NOTSUP : err;
	members = id->flags & IDENTITY_LEGACY ? &c->cfg.members : identity_members(id);
	voters = membership_voters(members);
	if (!voters || voters - membership_is_voter(members, id->node) < quorum_size(voters))
		return VS_ERR_NOTSUP;
	err = identity_advance(c->owner.env, id);
	if (!err)
		err = ask_for_grant(c, members, cancel);
	if (err)
		return err;
	/* The hard state is lost with the store, exactly as on a restored disk. */
	id->flags |= IDENTITY_RESTORED;
	err = identity_write(c->owner.env, id);
	return err ? err : install_empty_closed(c->owner.env, &c->rebuild.sizes, &c->rebuild.hard);
}

enum vs_err cluster_heal(const struct cluster_config *config, struct env *env,
			 const struct vs_cancel *cancel)
{
	struct cluster *c = cluster_new(config, &(struct cluster_owner){.env = env});
	enum vs_err err;

	if (!c)
		return VS_ERR_NOMEM;
	err = env->ops->lock(env, CLUSTER_STORE_LOCK);
	if (!err) {
		err = heal(c, cancel);
		env->ops->unlock(env);
	}
	cluster_close(c);
	return err;
}
