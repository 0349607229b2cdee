#include "consensus/cluster/cluster_revocation.h"

#include "consensus/cluster/cluster_int.h"
#include "consensus/net/transport.h"
#include "consensus/service/session.h"
#include "engine/object/object.h"

#include <stdio.h>

/* A member records its key a moment after it has started. */
enum { RECORD_WAIT_MS = 5000, RECORD_POLL_MS = 50 };
/* A daemon needs up to 3 s to load new files, and pauses for 2 s after a refusal. */
enum { RETURN_WAIT_MS = 7000, RETURN_POLL_MS = 200 };

/* A voter with one of these cannot stand in for a revoked one. */
#define UNFIT                                                                   \
	(NODE_FAULT_UNREACHABLE | NODE_FAULT_RESTORED | NODE_FAULT_RECOVERING | \
	 NODE_FAULT_DIVERGED | NODE_FAULT_DISK_FULL | NODE_FAULT_DISK_HUNG)

enum vs_err cluster_member_key(struct cluster *c, uint32_t id,
			       uint8_t fingerprint[TLS_FINGERPRINT_LEN])
{
	return revocation_member_key(store_keyspace(c->store), id, fingerprint);
}

bool cluster_member_is_revoked(struct cluster *c, uint32_t id)
{
	uint8_t fingerprint[TLS_FINGERPRINT_LEN];
	struct tls_status own;

	cluster_tls_status(c, &own);
	if (id == c->cfg.id)
		return cluster_is_revoked(c, own.fingerprint);
	return c->revoked && !cluster_member_key(c, id, fingerprint) &&
	       cluster_is_revoked(c, fingerprint);
}

/* --- revoking --- */

/* What the revocation of one key would do to the members. */
struct impact {
	uint32_t node;       /* a member that uses the key; 0: none */
	uint32_t voters;     /* in all */
	uint32_t hit;        /* voters that use the key */
	uint32_t unrecorded; /* reachable voters that may use it */
	uint32_t left;       /* working voters that would still be admitted */
	uint32_t confirmed;  /* of those, the ones that have reported within `since_ms` */
	bool hits_leader;
};

static struct impact assess(struct cluster *c, const uint8_t *fingerprint, uint32_t since_ms)
{
	struct impact im = {0};
	struct node_status st;

	node_status(cluster_node(c), &st);
	for (const struct node_peer *p = st.peer; p < node_status_end(&st); p++) {
		const bool reachable = !(p->health.faults & NODE_FAULT_UNREACHABLE);
		uint8_t used[TLS_FINGERPRINT_LEN];
		const bool recorded = !cluster_member_key(c, p->id, used);
		const bool hit = recorded && !memcmp(used, fingerprint, sizeof used);

		if (hit)
			im.node = p->id;
		if (p->member != MEMBER_VOTER)
			continue;
		im.voters++;
		im.hit += hit;
		im.hits_leader |= hit && p->id == st.leader;
		im.unrecorded += reachable && !recorded;
		if (p->health.faults & UNFIT || !recorded || hit || cluster_is_revoked(c, used))
			continue;
		im.left++;
		im.confirmed += p->id == st.id || p->report_age_ms < since_ms;
	}
	return im;
}

/* A member that has just failed is not yet known to be unreachable. */
static bool is_uncertain(const struct impact *im)
{
	return im->unrecorded ||
	       (im->hit && im->left > im->voters / 2 && im->confirmed <= im->voters / 2);
}

/* Check that a majority remains, and set r->node. */
static enum vs_err prepare(struct cluster *c, struct revocation *r)
{
	struct impact im = assess(c, r->fingerprint, 0);

	for (uint32_t ms = 0; is_uncertain(&im) && ms < RECORD_WAIT_MS; ms += RECORD_POLL_MS) {
		node_sleep(cluster_node(c), RECORD_POLL_MS);
		im = assess(c, r->fingerprint, ms);
	}
	if ((im.hit || im.unrecorded) && im.confirmed <= im.voters / 2)
		return VS_ERR_BUSY;
	if (im.node)
		r->node = im.node;
	/* This only saves an election: without it the others lose their leader. */
	if (im.hits_leader)
		(void)!node_transfer_leadership(cluster_node(c), c->cfg.id);
	return VS_OK;
}

/* The count is read first, so a revocation that the check has missed fails the condition. */
static enum vs_err try_revoke(struct cluster *c, struct revocation *r)
{
	struct keyspace *ks = store_keyspace(c->store);
	struct revocation earlier;
	uint32_t count = 0;
	struct txn t;
	enum vs_err err = cluster_barrier(c);

	if (!err)
		err = revocation_count(ks, &count);
	if (err)
		return err;
	err = revocation_get(ks, r->fingerprint, &earlier);
	if (!err)
		*r = earlier;
	if (err != VS_ERR_NOENT)
		return err;
	err = count < REVOCATIONS_MAX ? prepare(c, r) : VS_ERR_RANGE;
	if (err)
		return err;
	r->when_ns = keyspace_now_ns(ks);
	txn_init(&t);
	revocation_add(&t, count, r);
	return cluster_propose(c, &t);
}

enum vs_err cluster_revoke(struct cluster *c, struct revocation *r)
{
	struct tls_status own;
	enum vs_err err;

	vs_assert(c->revoked);
	if (c->transport)
		transport_digest_to_key(c->transport, r->fingerprint);
	cluster_tls_status(c, &own);
	if (!memcmp(own.fingerprint, r->fingerprint, sizeof own.fingerprint))
		return VS_ERR_PERM;
	do
		err = try_revoke(c, r);
	while (err == VS_ERR_COND);
	return err;
}

enum vs_err cluster_evict_revoked(struct cluster *c)
{
	return revocation_set_evict(c->revoked, store_keyspace(c->store));
}

/* --- by name --- */

struct holder_sweep {
	struct cluster *cluster;
	struct key_holder holder;
	const struct revocation *first;
	struct other_keys *keys;
};

static enum vs_err add_key_of_session(void *arg, const struct session *s)
{
	const struct holder_sweep *w = arg;

	if (strcmp(s->peer.name, w->holder.client) != 0)
		return VS_OK;
	return key_holder_add(store_keyspace(w->cluster->store), w->holder, s->peer.certificate);
}

/* The keys in use, which a store from before release 0.4.0 has not recorded. */
static enum vs_err add_present_keys(struct holder_sweep *w)
{
	struct keyspace *ks = store_keyspace(w->cluster->store);
	uint8_t fingerprint[TLS_FINGERPRINT_LEN];
	enum vs_err err;

	if (w->holder.role)
		return VS_OK;
	if (!w->holder.node)
		return session_each(ks, add_key_of_session, w);
	err = cluster_member_key(w->cluster, w->holder.node, fingerprint);
	return err ? err : key_holder_add(ks, w->holder, fingerprint);
}

static enum vs_err revoke_other_key(void *arg, const uint8_t *fingerprint)
{
	const struct holder_sweep *w = arg;
	struct revocation r = *w->first;
	uint32_t user;

	if (cluster_is_revoked(w->cluster, fingerprint))
		return VS_OK;
	user = assess(w->cluster, fingerprint, 0).node;
	if (user && user != w->holder.node) {
		w->keys->kept++;
		return VS_OK;
	}
	memcpy(r.fingerprint, fingerprint, sizeof r.fingerprint);
	w->keys->revoked++;
	return cluster_revoke(w->cluster, &r);
}

static enum vs_err sweep_holder(struct holder_sweep *w)
{
	enum vs_err err = cluster_barrier(w->cluster);

	w->keys->kept = 0;
	if (!err)
		err = add_present_keys(w);
	if (!err)
		err = key_holder_each(store_keyspace(w->cluster->store), w->holder,
				      revoke_other_key, w);
	return err ? err : cluster_evict_revoked(w->cluster);
}

enum vs_err cluster_revoke_holder(struct cluster *c, struct key_holder h,
				  const struct revocation *first,
				  const struct vs_progress *progress, struct other_keys *out)
{
	struct holder_sweep w = {c, h, first, out};
	enum vs_err err = key_holder_mark_revoked(store_keyspace(c->store), h);

	*out = (struct other_keys){0};
	if (h.role) /* no daemon returns with another key */
		return err ? err : sweep_holder(&w);
	for (uint32_t ms = 0; !err && !(err = sweep_holder(&w)) && ms < RETURN_WAIT_MS;
	     ms += RETURN_POLL_MS) {
		if (!progress->step(progress->arg, 0, 0))
			return VS_ERR_INTR;
		node_sleep(cluster_node(c), RETURN_POLL_MS);
	}
	return err;
}

/* --- removed members --- */

#define REMOVAL_KEYS \
	"removed/revoke/" /* cluster_forget drops them with the other "removed/" keys */

static void removal_key(struct key *k, uint32_t id)
{
	char name[32];

	snprintf(name, sizeof name, REMOVAL_KEYS "%u", id);
	cluster_key(k, name);
}

enum vs_err cluster_revoke_when_removed(struct cluster *c, uint32_t id)
{
	struct key k;

	removal_key(&k, id);
	return c->revoked
		       ? keyspace_put_from_reserve(store_keyspace(c->store), &k, bytes_of(NULL, 0))
		       : VS_OK;
}

enum vs_err cluster_revoke_removed(struct cluster *c, uint32_t id, struct other_keys *out)
{
	struct revocation r = {.node = id};
	struct holder_sweep w = {c, {.node = id}, &r, out};
	struct key k;
	struct txn t;
	enum vs_err err = cluster_member_key(c, id, r.fingerprint);

	*out = (struct other_keys){0};
	snprintf(r.name, sizeof r.name, "node-%u", id);
	if (!err)
		err = key_holder_mark_revoked(store_keyspace(c->store), w.holder);
	if (!err)
		err = sweep_holder(&w);
	if (err && err != VS_ERR_NOENT)
		return err;
	removal_key(&k, id);
	txn_init(&t);
	txn_del(&t, &k);
	return cluster_propose(c, &t);
}

/* The key was written while the node was a member, so this node's view is not from before its join.
 */
void cluster_revoke_all_removed(struct cluster *c)
{
	struct key prefix, k;

	if (!c->revoked || !cluster_in_session(c) || !node_keeps_up(cluster_node(c)))
		return;
	cluster_key(&prefix, REMOVAL_KEYS);
	for (k = prefix; !object_first_key(store_keyspace(c->store), &prefix, &k);
	     key_advance(&k)) {
		const uint32_t id = cluster_id_after(&prefix, &k);
		struct node_view view;

		node_view_with_standbys(cluster_node(c), &view);
		if (view.committed && !membership_find(&view.members, id) &&
		    membership_is_voter(&view.members, c->cfg.id))
			(void)!cluster_revoke_removed(c, id, &(struct other_keys){0});
	}
}

/* --- keys that a revocation has missed --- */

static enum vs_err stop_at_revoked_name(void *cluster, const struct session *s)
{
	struct cluster *c = cluster;
	const int64_t time_s = key_holder_revoked_at(store_keyspace(c->store),
						     (struct key_holder){.client = s->peer.name});

	return time_s && service_was_issued_by(c->service, s, time_s) ? VS_ERR_EXIST : VS_OK;
}

static bool has_escaped_revocation(struct cluster *c)
{
	const int64_t time_s = key_holder_revoked_at(store_keyspace(c->store),
						     (struct key_holder){.node = c->cfg.id});
	struct tls_status own;

	cluster_tls_status(c, &own);
	return time_s && own.issued_by <= time_s && !cluster_is_revoked(c, own.fingerprint);
}

struct escape {
	struct cluster *cluster;
	char fingerprint[TLS_FINGERPRINT_TEXT_MAX];
};

static enum vs_err stop_at_unrevoked(void *arg, const uint8_t *fingerprint)
{
	struct escape *e = arg;

	if (cluster_is_revoked(e->cluster, fingerprint))
		return VS_OK;
	tls_fingerprint_text(fingerprint, e->fingerprint);
	return VS_ERR_EXIST;
}

void cluster_find_escaped_key(struct cluster *c, char out[TLS_FINGERPRINT_TEXT_MAX])
{
	struct escape e = {.cluster = c};

	if (c->revoked) /* health reports a damaged store by itself */
		(void)!key_holder_each_escaped(store_keyspace(c->store), stop_at_unrevoked, &e);
	memcpy(out, e.fingerprint, sizeof e.fingerprint);
}

bool cluster_serves_revoked_name(struct cluster *c)
{
	return c->revoked && cluster_service(c) &&
	       (has_escaped_revocation(c) ||
		session_each(store_keyspace(c->store), stop_at_revoked_name, c) == VS_ERR_EXIST);
}
