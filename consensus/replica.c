/*
 * Proposals go to the store, which has them ordered by the cluster when there
 * is one; two threads do what nobody waits for.
 *
 *   follow   keeps a spare segment ready and syncs what was acknowledged
 *            without a sync, at most FOLLOW_MS after it was ordered; in a
 *            cluster it watches the room on the disk instead
 *   maintain checkpoints, collects, cleans; the cluster's duties
 */
#include "consensus/replica.h"

#include "engine/base/assert.h"
#include "engine/base/thread.h"

#include <stdatomic.h>
#include <stdlib.h>

#define FOLLOW_MS 20u
#define MAINTAIN_MS 1000u
#define WATCH_MS 100u
#define PACE_MS 2u /* between steps of maintenance, so that it leaves the machine usable */

struct replica {
	struct replica_config config;
	struct cluster *cluster; /* NULL: a group of one */
	struct tier *tier;
	uint64_t session;
	_Atomic bool failed, read_only;

	struct mutex mutex;
	struct cond follow_cond, maintain_cond;
	bool stop GUARDED_BY(mutex);
	bool kick GUARDED_BY(mutex);
	bool unsynced GUARDED_BY(mutex); /* the follow thread has something to do */
	bool threads;
	pthread_t follow, maintain;
};

static void fail(void *arg, enum vs_err err)
{
	struct replica *r = arg;

	if (!atomic_exchange(&r->failed, true) && r->config.failed)
		r->config.failed(r->config.arg, err);
}

static enum vs_err check(struct replica *r, enum vs_err err)
{
	if (vs_err_stops(err))
		fail(r, err);
	return err;
}

void replica_step_follow(struct replica *r)
{
	if (!r->cluster)
		check(r, store_sync(r->config.store, store_last_index(r->config.store)));
	store_prepare(r->config.store);
	/* what needs space fails before the writer of the log runs out of it */
	if (r->cluster)
		node_update_free_space(cluster_node(r->cluster));
}

bool replica_step_maintain(struct replica *r)
{
	struct store_stats st;
	bool more;

	if (r->cluster)
		cluster_tend(r->cluster);
	more = store_maintain(r->config.store);
	store_stats(r->config.store, &st);
	/* a checkpoint that failed stops the store, whatever the reason was */
	if (st.stopped)
		fail(r, st.stopped);
	return more;
}

/* In a cluster nothing waits for a sync: the room on the disk is looked at. */
static void follow_wait(struct replica *r) REQUIRES(r->mutex)
{
	if (r->cluster) {
		cond_wait_ms(&r->follow_cond, &r->mutex, WATCH_MS);
		return;
	}
	while (!r->unsynced && !r->stop)
		cond_wait(&r->follow_cond, &r->mutex);
	if (!r->stop)
		cond_wait_ms(&r->follow_cond, &r->mutex, FOLLOW_MS);
	r->unsynced = false;
}

static void *follow_main(void *arg)
{
	struct replica *r = arg;

	mutex_lock(&r->mutex);
	while (!r->stop) {
		follow_wait(r);
		if (r->stop)
			break;
		mutex_unlock(&r->mutex);
		replica_step_follow(r);
		mutex_lock(&r->mutex);
	}
	mutex_unlock(&r->mutex);
	return NULL;
}

static void *maintain_main(void *arg)
{
	struct replica *r = arg;

	mutex_lock(&r->mutex);
	while (!r->stop) {
		bool more;

		r->kick = false;
		mutex_unlock(&r->mutex);
		more = replica_step_maintain(r);
		mutex_lock(&r->mutex);
		if (!r->stop && !r->kick)
			cond_wait_ms(&r->maintain_cond, &r->mutex, more ? PACE_MS : MAINTAIN_MS);
	}
	mutex_unlock(&r->mutex);
	return NULL;
}

static void kick(void *arg)
{
	replica_kick(arg);
}

static void drain(void *arg)
{
	struct replica *r = arg;

	r->config.drain(r->config.arg);
}

static void renew(void *arg)
{
	struct replica *r = arg;

	r->config.renew(r->config.arg);
}

static enum vs_err begin_cluster(struct replica *r)
{
	struct cluster_owner owner = {.store = r->config.store,
				      .env = r->config.env,
				      .uid = r->config.uid,
				      .gid = r->config.gid,
				      .failed = fail,
				      .kick = kick,
				      .renew = renew,
				      .drain = r->config.drain ? drain : NULL,
				      .arg = r};
	enum vs_err err = cluster_open(r->config.cluster, &owner, &r->cluster);

	r->config.cluster = NULL; /* the caller's, and only for now */
	if (!err)
		r->session = cluster_session(r->cluster);
	return err;
}

/* Whoever owned anything here is gone: this store has one mount. */
static enum vs_err begin_alone(struct replica *r)
{
	const struct replica_config *c = &r->config;
	enum vs_err err = object_sweep_sessions(c->store, 0);

	if (!err)
		err = object_format(c->store, c->uid, c->gid, 0755);
	return err ? err : store_new_ids(c->store, 1, &r->session);
}

static enum vs_err prepare_tier(void *arg)
{
	struct replica *r = arg;
	uint32_t blocker;
	enum vs_err err = cluster_barrier(r->cluster);

	return err ? err : cluster_require_feature(r->cluster, CLUSTER_FEATURE_TIER, &blocker);
}

static uint32_t member_ids(void *arg, uint32_t ids[TIER_MEMBERS_MAX])
{
	struct node_status st;

	_Static_assert(MEMBERS_MAX <= TIER_MEMBERS_MAX, "every member takes part in a detach");
	node_status(replica_node(arg), &st);
	for (uint32_t i = 0; i < st.count; i++)
		ids[i] = st.peer[i].id;
	return st.count;
}

static enum vs_err transfer_leadership(void *arg, uint32_t to)
{
	return node_transfer_leadership(replica_node(arg), to);
}

static enum vs_err open_tier(struct replica *r)
{
	const struct replica_config *c = &r->config;
	const struct tier_group group = {c->cluster ? c->cluster->id : 0, prepare_tier, member_ids,
					 r, transfer_leadership};

	return c->tier ? tier_open(c->store, c->tier, c->cluster ? &group : NULL, &r->tier) : VS_OK;
}

static enum vs_err start_threads(struct replica *r)
{
	if (pthread_create(&r->follow, NULL, follow_main, r))
		return VS_ERR_NOMEM;
	if (!pthread_create(&r->maintain, NULL, maintain_main, r)) {
		r->threads = true;
		return VS_OK;
	}
	mutex_lock(&r->mutex);
	r->stop = true;
	cond_signal(&r->follow_cond);
	mutex_unlock(&r->mutex);
	pthread_join(r->follow, NULL);
	return VS_ERR_NOMEM;
}

enum vs_err replica_open(const struct replica_config *config, struct replica **out)
{
	struct replica *r = calloc(1, sizeof *r);
	enum vs_err err;

	if (!r)
		return VS_ERR_NOMEM;
	r->config = *config;
	mutex_init(&r->mutex);
	cond_init(&r->follow_cond);
	cond_init(&r->maintain_cond);
	store_set_collector(config->store, object_gc_step);
	err = open_tier(r);
	if (!err)
		err = config->cluster ? begin_cluster(r) : begin_alone(r);
	if (!err)
		replica_set_read_only(r, config->read_only);
	if (!err && !config->stepped)
		err = start_threads(r);
	if (!err && !config->stepped && r->tier)
		err = tier_start(r->tier);
	if (err)
		replica_close(r);
	else
		*out = r;
	return err;
}

void replica_close(struct replica *r)
{
	mutex_lock(&r->mutex);
	r->stop = true;
	cond_signal(&r->follow_cond);
	cond_signal(&r->maintain_cond);
	mutex_unlock(&r->mutex);
	if (r->tier)
		tier_cancel(r->tier);
	/* a thread may wait for a majority that does not come */
	if (r->cluster)
		node_stop(cluster_node(r->cluster));
	if (r->threads) {
		pthread_join(r->follow, NULL);
		pthread_join(r->maintain, NULL);
	}
	if (r->tier)
		tier_join(r->tier);
	if (r->cluster)
		cluster_close(r->cluster);
	if (r->tier)
		tier_close(r->tier);
	mutex_fini(&r->mutex);
	cond_fini(&r->follow_cond);
	cond_fini(&r->maintain_cond);
	free(r);
}

void replica_set_read_only(struct replica *r, bool read_only)
{
	atomic_store(&r->read_only, read_only);
	if (r->cluster)
		node_set_read_only(cluster_node(r->cluster), read_only);
	else
		store_set_leader(r->config.store, !read_only);
	if (r->tier)
		tier_set_read_only(r->tier, read_only);
}

bool replica_is_read_only(struct replica *r)
{
	return atomic_load(&r->read_only);
}

bool replica_clustered(const struct replica *r)
{
	return r->cluster;
}

enum vs_err replica_barrier(struct replica *r)
{
	return r->cluster ? cluster_barrier(r->cluster) : VS_OK;
}

enum vs_err replica_space(struct replica *r, struct store_space *out)
{
	uint64_t room = r->cluster ? node_free_space(cluster_node(r->cluster)) : UINT64_MAX;
	enum vs_err err = store_space(r->config.store, out);

	if (!err && room < out->avail_bytes) {
		out->total_bytes -= out->avail_bytes - room;
		out->avail_bytes = room;
	}
	if (!err && room < out->sure_bytes)
		out->sure_bytes = room;
	return err;
}

void replica_set_observer(struct replica *r, node_seen_fn seen, void *arg)
{
	if (r->cluster)
		node_set_observer(cluster_node(r->cluster), seen, arg);
}

bool replica_cluster_status(struct replica *r, struct node_status *out)
{
	if (r->cluster)
		node_status(cluster_node(r->cluster), out);
	return r->cluster;
}

enum vs_err replica_rebuild(struct replica *r)
{
	return r->cluster ? cluster_rebuild(r->cluster) : VS_ERR_NOTSUP;
}

struct node *replica_node(struct replica *r)
{
	return r->cluster ? cluster_node(r->cluster) : NULL;
}

struct cluster *replica_cluster(struct replica *r)
{
	return r->cluster;
}

struct tier *replica_tier(struct replica *r)
{
	return r->tier;
}

void replica_tier_status(struct replica *r, struct tier_status *out)
{
	if (r->tier)
		tier_status(r->tier, out);
	else
		memset(out, 0, sizeof *out);
}

struct store *replica_store(struct replica *r)
{
	return r->config.store;
}

uint64_t replica_session(struct replica *r)
{
	return r->session;
}

enum vs_err replica_propose(struct replica *r, const struct txn *t, struct txn_result *out)
{
	enum vs_err err = store_propose(r->config.store, t, out);

	if (!err && !r->cluster) {
		mutex_lock(&r->mutex);
		if (!r->unsynced) {
			r->unsynced = true;
			cond_signal(&r->follow_cond);
		}
		mutex_unlock(&r->mutex);
	}
	return check(r, err);
}

enum vs_err replica_sync(struct replica *r, uint64_t index)
{
	return check(r, store_sync(r->config.store, index));
}

void replica_sync_async(struct replica *r, struct sync_waiter *w)
{
	store_sync_async(r->config.store, w);
}

void replica_kick(struct replica *r)
{
	mutex_lock(&r->mutex);
	r->kick = true;
	cond_signal(&r->maintain_cond);
	mutex_unlock(&r->mutex);
}
