#include "consensus/cluster/cluster_activity.h"
#include "consensus/cluster/cluster_int.h"

#include "consensus/cluster/disk_share.h"
#include "consensus/cluster/lag_file.h"
#include "engine/base/assert.h"

#include <stdlib.h>

#define TIMEOUT_MS 30000u
#define LEASE_MS 30000u
#define ASK_MS 500u /* for a client that is attached, but slow */
#define FORM_STEP_MS 20u

/* --- what the node says --- */

static void node_failed(void *arg, enum vs_err err)
{
	const struct cluster *c = arg;

	c->owner.failed(c->owner.arg, err);
}

static void node_told(void *arg, enum node_news what, const char *text)
{
	const struct cluster *c = arg;

	cluster_log(c, what, text);
	if ((what == NODE_NEWS_LEADER || what == NODE_NEWS_MEMBERS) && c->owner.kick)
		c->owner.kick(c->owner.arg);
}

static void node_drain(void *arg)
{
	struct cluster *c = arg;

	c->owner.drain(c->owner.arg);
}

static void node_renew(void *arg)
{
	const struct cluster *c = arg;

	c->owner.renew(c->owner.arg);
}

static enum vs_err order(void *arg, const struct txn *t, const uint8_t *table,
			 struct txn_result *out)
{
	return lease_propose(arg, t, table, out);
}

static void on_lease_request(void *arg, uint32_t from, uint16_t kind, uint64_t token,
			     struct bytes body)
{
	lease_request(cluster_lease(arg), from, kind, token, body);
}

static enum vs_err barrier(void *arg, const struct vs_cancel *cancel)
{
	struct cluster *c = arg;
	struct node *n = atomic_load(&c->node);
	uint32_t left = c->cfg.timeout_ms / FORM_STEP_MS;
	enum vs_err err = node_barrier_cancellable(n, cancel);

	/*
	 * Before the first leader made the root directory there is nothing to read; and
	 * what a session took before it was entered, nobody would release.
	 */
	while (!err && !cluster_in_session(c)) {
		if (!left--)
			return VS_ERR_NO_QUORUM;
		if (cancel && cancel->wanted(cancel->arg))
			return VS_ERR_INTR;
		c->owner.kick(c->owner.arg);
		node_sleep(n, FORM_STEP_MS);
		err = node_barrier_cancellable(n, cancel);
	}
	return err;
}

static void on_call_request(void *arg, uint32_t from, uint16_t kind, uint64_t token,
			    struct bytes body)
{
	struct cluster *c = arg;

	if (kind == NODE_CALL_REPLY)
		calls_on_reply(&c->calls, from, token, body);
	else if (kind == NODE_ACTIVITY)
		cluster_on_activity_request(c, from, token);
	else
		callbacks_on_request(&c->callbacks, cluster_node(c), from, token, body);
}

static bool ask(void *arg, uint64_t session, struct bytes callback)
{
	struct cluster *c = arg;

	return !callbacks_send(&c->callbacks, cluster_node(c), session, callback, ASK_MS,
			       &(uint8_t){0});
}

static void node_applied(void *arg, const struct log_record *rec, bool happened)
{
	struct cluster *c = arg;

	if (!happened) {
		service_refused(c->service, rec->meta);
		return;
	}
	lease_note_applied(c->lease);
	cluster_absence_applied(c, rec);
	service_applied(c->service, rec->term, rec->index, rec->meta);
	cluster_revocation_applied(c, rec);
	cluster_witness_applied(c, rec);
}

/* --- clients --- */

static bool recall_clients(void *arg, uint64_t party, const struct lease_change *change)
{
	const struct cluster *c = arg;

	return service_recall(c->service, party, change);
}

static void relay_callback(void *arg, uint64_t session, uint32_t from, uint64_t token,
			   struct bytes callback)
{
	const struct cluster *c = arg;

	service_ask(c->service, session, from, token, callback);
}

static enum vs_err admit_session(void *arg, uint64_t session, const struct vs_cancel *cancel)
{
	struct cluster *c = arg;
	struct node_record r;
	struct node_view view;
	enum vs_err err = barrier(c, cancel);

	if (err)
		return err;
	node_view(cluster_node(c), &view);
	for (uint32_t i = 0; i < view.members.count; i++)
		if (!cluster_record(c, view.members.m[i].id, &r) &&
		    (r.session == session || r.old_session == session))
			return VS_ERR_ACCES;
	return VS_OK;
}

static enum vs_err each_mount(void *c, uint64_t except, replica_mount_fn each, void *arg)
{
	return cluster_each_mount(c, except, each, arg);
}

static uint32_t feature_level(void *arg)
{
	const struct cluster *c = arg;

	return cluster_feature_level(c->store);
}

static bool sessions_keep_up(void *arg)
{
	return cluster_sessions_keep_up(arg);
}

static void service_told(void *arg, const char *text)
{
	cluster_log(arg, NODE_NEWS_PEER, text);
}

static enum vs_err make_service(struct cluster *c, struct node *n)
{
	const struct service_config sc = {.id = c->cfg.id,
					  .buffer_bytes = c->cfg.buffer_bytes,
					  .session_ms = c->cfg.lease_ms,
					  .store = c->store,
					  .node = n,
					  .lease = c->lease,
					  .callbacks = &c->callbacks,
					  .space = c->owner.space,
					  .mark = c->owner.mark,
					  .activity = c->cfg.activity,
					  .env = c->owner.env,
					  .admit = admit_session,
					  .each_mount = each_mount,
					  .feature_level = feature_level,
					  .sessions_keep_up = sessions_keep_up,
					  .news = service_told,
					  .arg = c};

	return service_new(&sc, &c->service);
}

/* --- life --- */

static enum vs_err make_node(struct cluster *c)
{
	struct node_config nc = {.id = c->cfg.id,
				 .store = c->store,
				 .env = c->owner.env,

				 .net = c->net,
				 .cluster = c->identity.cluster,
				 .timeout_ms = c->cfg.timeout_ms,
				 .window_bytes = c->cfg.buffer_bytes / 4,
				 .absent_ms = c->cfg.absent_ms,
				 .mark_ms = c->cfg.mark_ms,
				 .version = c->cfg.version,
				 .rebuilds = c->owner.rebuilds,
				 .renew = node_renew,
				 .drain = c->owner.drain ? node_drain : NULL,
				 .rebuild_request = cluster_rebuild_request,
				 .failed = node_failed,
				 .news = node_told,
				 .lease_request = on_lease_request,
				 .call_request = on_call_request,
				 .applied = node_applied,
				 .arg = c};
	struct lease_config lc = {.id = c->cfg.id,
				  .store = c->store,
				  .net = c->net,
				  .timeout_ms = c->cfg.timeout_ms,
				  .is_standby = c->is_standby,
				  .barrier = barrier,
				  .recall_clients = recall_clients,
				  .ask = ask,
				  .arg = c};
	enum vs_err err;

	mutex_lock(&c->identity_mutex);
	nc.members = c->identity.founders;
	nc.seeds = c->identity.members;
	nc.seeds_index = c->identity.members_index;
	nc.moved = c->identity.moved;
	nc.restored = c->identity.flags & IDENTITY_RESTORED;
	nc.confirmed = c->identity.flags & IDENTITY_CONFIRMED;
	mutex_unlock(&c->identity_mutex);
	nc.disk_share = c->saved_share = disk_share_read(c->owner.env);
	lag_file_read(c->owner.env, &nc.lags);
	err = node_new(&nc, &lc.node);
	if (!err) {
		calls_connect(&c->calls, c->cfg.id, &c->net, node_first_session(lc.node));
		err = lease_new(&lc, &c->lease);
	}
	if (!err)
		err = make_service(c, lc.node);
	if (err)
		node_free(lc.node);
	else
		atomic_store(&c->node, lc.node);
	return err;
}

static enum vs_err set_up(struct cluster *c)
{
	enum vs_err err = cluster_identity_begin(c);

	if (!err)
		err = cluster_standby_begin(c);
	if (!err)
		err = cluster_feature_check(c);
	if (err)
		return err;
	if (c->cfg.net)
		c->net = *c->cfg.net;
	else
		err = cluster_connect(c);
	cluster_absence_begin(c);
	if (!err)
		err = make_node(c);
	if (err)
		return err;
	store_set_order(c->store, order, c->lease);
	store_set_fetch(c->store, node_fetch, atomic_load(&c->node));
	err = node_start(atomic_load(&c->node));
	if (!err)
		err = lease_start(c->lease);
	return err ? err : cluster_accept(c);
}

struct cluster *cluster_new(const struct cluster_config *config, const struct cluster_owner *owner)
{
	struct cluster *c = calloc(1, sizeof *c);

	if (!c)
		return NULL;
	c->cfg = *config;
	c->owner = *owner;
	c->store = owner->store;
	if (!c->cfg.timeout_ms)
		c->cfg.timeout_ms = TIMEOUT_MS;
	if (!c->cfg.lease_ms)
		c->cfg.lease_ms = LEASE_MS;
	if (!c->cfg.feature_level || c->cfg.feature_level > CLUSTER_FEATURE_LATEST)
		c->cfg.feature_level = CLUSTER_FEATURE_LATEST;
	mutex_init(&c->mutex);
	mutex_init(&c->identity_mutex);
	cond_init(&c->cond);
	c->session = config->session;
	while (!c->session)
		owner->env->ops->random(owner->env, &c->session, sizeof c->session);
	owner->env->ops->random(owner->env, &c->rebuild.token, sizeof c->rebuild.token);
	calls_init(&c->calls);
	callbacks_init(&c->callbacks, &c->calls, c->owner.env, c->session, relay_callback, c);
	return c;
}

enum vs_err cluster_open(const struct cluster_config *config, const struct cluster_owner *owner,
			 struct cluster **out)
{
	struct cluster *c = cluster_new(config, owner);
	enum vs_err err;

	if (!c)
		return VS_ERR_NOMEM;
	err = set_up(c);
	if (err)
		cluster_close(c);
	else
		*out = c;
	return err;
}

void cluster_save_disk_share(struct cluster *c)
{
	const uint64_t share = node_disk_share(cluster_node(c));

	if (share != c->saved_share && !disk_share_write(c->owner.env, share))
		c->saved_share = share;
}

void cluster_close(struct cluster *c)
{
	struct node *n = atomic_load(&c->node);

	if (n)
		node_stop(n);
	lease_stop(c->lease);
	service_stop(c->service);
	cluster_disconnect(c);
	if (n) {
		cluster_identity_save(c);
		cluster_save_disk_share(c);
		store_set_order(c->store, NULL, NULL);
		store_set_fetch(c->store, NULL, NULL);
	}
	node_free(n);
	cluster_witness_close(c);
	service_free(c->service);
	lease_free(c->lease);
	callbacks_fini(&c->callbacks);
	calls_fini(&c->calls);
	cluster_lockout_free(c);
	mutex_fini(&c->mutex);
	mutex_fini(&c->identity_mutex);
	cond_fini(&c->cond);
	free(c);
}

uint64_t cluster_session(const struct cluster *c)
{
	return c->session;
}

bool cluster_has_entered(const struct cluster *c)
{
	return atomic_load(&c->entered);
}

struct lease *cluster_lease(struct cluster *c)
{
	return c->lease;
}

struct callbacks *cluster_callbacks(struct cluster *c)
{
	return &c->callbacks;
}

struct service *cluster_service(struct cluster *c)
{
	return cluster_node(c) ? c->service : NULL;
}

enum vs_err cluster_barrier(struct cluster *c)
{
	return barrier(c, NULL);
}
