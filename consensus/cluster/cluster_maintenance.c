/*
 * The duties that cluster.h lists.  Each can be interrupted anywhere and is
 * done again; two nodes that do the same do no harm.
 */
#include "consensus/cluster/cluster_int.h"

#include "consensus/cluster/revocation.h"
#include "consensus/service/history.h"
#include "consensus/service/session.h"
#include "engine/base/assert.h"
#include "engine/object/object.h"
#include "engine/object/object_lifetime.h"

#include <stdio.h>
#include <stdlib.h>

#define SWEEP_SLOTS 16u /* in one transaction */

/* VS_ERR_NOENT: it is not. */
static enum vs_err is_there(struct cluster *c, const struct key *k)
{
	uint8_t none[1];
	size_t len;

	return store_get(c->store, k, none, 0, &len);
}

/* --- forming the group --- */

/* Whether the first leader has made the root directory. */
static enum vs_err is_formed(struct cluster *c)
{
	struct key k;

	cluster_key(&k, "cluster");
	return is_there(c, &k);
}

/* A single node's store may become a group's: what its last mount left goes. */
static enum vs_err form(struct cluster *c)
{
	uint8_t id[8];
	struct key k;
	struct txn t;
	enum vs_err err = object_sweep_sessions(store_keyspace(c->store), 0);

	if (!err)
		err = object_format(store_keyspace(c->store), c->owner.uid, c->owner.gid, 0755);
	if (err)
		return err;
	put_le64(id, c->identity.cluster);
	cluster_key(&k, "cluster");
	txn_init(&t);
	txn_if_absent(&t, &k);
	txn_put(&t, &k, bytes_of(id, sizeof id));
	err = cluster_propose(c, &t);
	return err == VS_ERR_COND ? VS_OK : err;
}

/* --- proposal slots --- */

/*
 * Forget the proposal slots of the life before the last one.  Those of the last may have a second
 * copy of a proposal under way still.
 */
static enum vs_err sweep_slots(struct cluster *c, uint64_t slots)
{
	enum vs_err err = VS_OK;
	struct txn t;

	txn_init(&t);
	for (uint32_t i = 0; i < NODE_PROPOSAL_SLOTS && slots && !err; i++) {
		struct key k;

		key_u64(&k, KEY_SESSION, slots + i);
		if (!is_there(c, &k))
			txn_del(&t, &k);
		if (t.items && (t.items == SWEEP_SLOTS || i + 1 == NODE_PROPOSAL_SLOTS)) {
			err = cluster_propose(c, &t);
			txn_init(&t);
		}
	}
	txn_fini(&t);
	return err;
}

/* --- how long each member keeps what expires --- */

static void declare_lifetimes(struct cluster *c, struct txn *t)
{
	struct keyspace *keys = store_keyspace(c->store);

	lifetime_txn_declare(keys, t, LIFETIMES_RECOVERED, c->cfg.id, c->cfg.recovered_s);
	lifetime_txn_declare(keys, t, LIFETIMES_UPLOAD, c->cfg.id, c->cfg.upload_expiry_s);
}

/* The leader's duty. */
static void drop_lifetimes_of_former_members(struct cluster *c, const char *name)
{
	struct key prefix, k;

	cluster_key(&prefix, name);
	for (k = prefix; !object_first_key(store_keyspace(c->store), &prefix, &k);
	     key_advance(&k)) {
		struct node_status st;
		struct txn_result result;
		struct txn t;
		bool member = false;

		node_status(cluster_node(c), &st);
		for (uint32_t i = 0; i < st.count; i++)
			member |= st.peer[i].id == cluster_id_after(&prefix, &k);
		if (member || st.role != RAFT_LEADER)
			continue;
		txn_init(&t);
		t.use_reserve = true;
		txn_del(&t, &k);
		/* A later term may undo the removal.  The next round repeats a failed attempt. */
		(void)!node_propose_in_term(cluster_node(c), st.term, &t, &result);
		txn_fini(&t);
	}
}

/* --- out of a group --- */

enum vs_err cluster_forget(struct store *s)
{
	static const char *const names[] = {"members",       "cluster",
					    "rebuild",       "node/",
					    "ended/",        "supports/",
					    "removed/",      REVOCATION_MEMBER_KEYS,
					    SESSION_KEYS,    LIFETIMES_RECOVERED,
					    LIFETIMES_UPLOAD};
	const size_t count = sizeof names / sizeof *names;
	enum vs_err err = VS_ERR_END;
	struct txn_result res;
	struct key prefix, k;
	struct txn t;

	txn_init(&t);
	for (size_t i = 0; i <= count && err == VS_ERR_END; i++) {
		if (i < count)
			cluster_key(&prefix, names[i]);
		else
			key_kind(&prefix, KEY_LEASE);
		k = prefix;
		for (err = VS_OK; !err && !(err = object_first_key(store_keyspace(s), &prefix, &k));
		     txn_reset(&t)) {
			t.use_reserve = true;
			txn_del(&t, &k);
			err = store_propose(s, &t, &res);
		}
	}
	txn_fini(&t);
	return err == VS_ERR_END ? VS_OK : err;
}

/* --- sessions --- */

/* The majority may need snapshots first, and node_maintain moves from one transfer to the next. */
static bool keep_log_meanwhile(void *node)
{
	node_maintain(node);
	return node_rebuild_need(node) != NODE_REBUILD_NOT_NEEDED;
}

/* This life begins: what the last one left is undone, others are told. */
static enum vs_err enter(struct cluster *c)
{
	struct node_record old = {0}, new = {.store_id = c->identity.store,
					     .session = c->session,
					     .slots = node_first_session(cluster_node(c))};
	struct key k;
	struct txn t;
	/* what the last life was doing may be in the log and not yet applied here */
	enum vs_err err =
		node_barrier_cancellable(cluster_node(c),
					 &(struct vs_cancel){keep_log_meanwhile, cluster_node(c)});

	if (!err)
		err = is_formed(c);
	if (err == VS_ERR_NOENT && node_leads(cluster_node(c)))
		err = form(c);
	if (err)
		return err;
	err = cluster_record(c, c->cfg.id, &old);
	if (err && err != VS_ERR_NOENT)
		return err;
	if (!err && old.store_id != new.store_id)
		return cluster_refuse(c, CLUSTER_FOREIGN);
	if (old.slots == new.slots)
		return VS_OK; /* the answer was lost */
	new.old_session = old.session == c->session ? old.old_session : old.session;
	new.old_slots = old.slots;
	err = object_sweep_session(store_keyspace(c->store), old.old_session, NULL);
	if (!err)
		err = session_hand_over(store_keyspace(c->store), new.old_session);
	if (!err)
		err = object_sweep_session(store_keyspace(c->store), new.old_session, NULL);
	if (!err)
		err = sweep_slots(c, old.old_slots);
	if (err)
		return err;
	cluster_txn_if_record(&t, c->cfg.id, old.store_id ? &old : NULL);
	cluster_txn_put_record(&t, c->cfg.id, &new);
	cluster_feature_declare(c, &t);
	declare_lifetimes(c, &t);
	cluster_absence_key(&k, new.old_session);
	txn_del(&t, &k);
	return cluster_propose(c, &t);
}

/*
 * After kill -9, peers compare only what a checkpoint has.  So one follows the skipped terms that
 * begin a history.  After an error the next call tries again.
 */
static void extend_history(struct cluster *c)
{
	uint64_t term;

	service_extend_history(c->service);
	term = history_position(c->store).term;
	if (term >= c->saved_term + NODE_TERM_GAP && !store_checkpoint(c->store, NULL))
		c->saved_term = term;
}

void cluster_tend(struct cluster *c)
{
	struct node *n = cluster_node(c);
	enum vs_err err = VS_OK;
	struct service_stats clients = {0};
	struct tls_status tls;

	cluster_tls_status(c, &tls);
	node_set_certificate(n, tls.expires_at, tls.ca_expires_first, *tls.problem != 0);
	node_set_trusted_cas(n, tls.trusted);
	if (tls.expires_at && cluster_service(c)) {
		service_stats(cluster_service(c), &clients);
		node_set_client_expiry(n, clients.expires_at);
	}
	if (atomic_load(&c->expelled)) {
		c->owner.failed(c->owner.arg, VS_ERR_CONFIG);
		return;
	}
	cluster_identity_save(c);
	cluster_revocations_save(c);
	cluster_save_disk_share(c);
	cluster_lockout_tend(c);
	cluster_witness_report(c);
	store_set_leader(c->store, node_leads(n));
	node_maintain(n);
	if (cluster_rebuild_ask(c))
		return;
	/* the rest would wait for a majority, and keep this thread from the store's own work */
	if (!node_keeps_up(n) || node_rebuild_need(n) != NODE_REBUILD_NOT_NEEDED)
		return;
	if (!atomic_load(&c->entered)) {
		err = enter(c);
		if (!err)
			err = cluster_feature_begin(c);
		if (!err && c->owner.mark)
			extend_history(c); /* before the mount shows anything */
		if (!err) {
			cluster_witness_check_log(
				c); /* before this node's writes are acknowledged */
			atomic_store(&c->entered, true);
		}
		if (err == VS_ERR_CONFIG || err == VS_ERR_CORRUPT_PAGE)
			c->owner.failed(c->owner.arg, err);
	}
	if (!err)
		cluster_witness_check_log(c);
	if (!err && cluster_has_ended(c, c->session))
		err = cluster_return(c);
	if (!err)
		err = cluster_rebuild_tend(c);
	if (!err)
		err = cluster_publish_addresses(c);
	if (!err)
		err = cluster_feature_tend(c);
	if (!err)
		extend_history(c);
	/* This node's own session may be waiting for a silent holder to become absent. */
	if (err && err != VS_ERR_DELEGATED)
		return;
	if (node_leads(n)) {
		cluster_tend_absences(c);
		drop_lifetimes_of_former_members(c, LIFETIMES_RECOVERED);
		drop_lifetimes_of_former_members(c, LIFETIMES_UPLOAD);
	}
	service_expire_sessions(c->service);
	if (!err)
		cluster_revocation_tend(c);
}
