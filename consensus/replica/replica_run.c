/*
 * A replica on one store: starting and stopping its cluster and tier, and the two threads that do
 * what nobody waits for.
 *
 *   follow    keeps a spare segment ready, and syncs what was acknowledged without a sync at most
 *             FOLLOW_MS after it was ordered; in a cluster it watches the free space instead,
 *             and records when a restored node has caught up
 *   maintain  checkpoints, collects garbage, cleans, and does the cluster's maintenance
 */
#include "consensus/replica/replica_df.h"

#include "consensus/cluster/cluster_revocation.h"
#include "consensus/node/node_free_space.h"
#include "consensus/service/history.h"
#include "engine/base/assert.h"
#include "engine/base/timeouts.h"
#include "engine/object/object.h"
#include "engine/store/store_volume.h"

#define FOLLOW_MS 20u
#define MAINTAIN_MS 1000u
#define WATCH_MS 100u
#define IDLE_WATCH_MS (4 * WATCH_MS) /* the grace clock still counts all of it */
#define PACE_MS 2u /* between steps of maintenance, so that it leaves the machine usable */

static void fail(void *arg, enum vs_err err)
{
	replica_fail(arg, err);
}

static void advance_grace_clock(struct local_replica *r)
{
	const uint64_t before_ms = r->follow_clock.run_ms;
	const uint64_t now_ms =
		run_clock_read(&r->follow_clock, store_mono_ns(r->store) / 1000000, 5 * WATCH_MS);
	const uint64_t step_ns = before_ms ? (now_ms - before_ms) * 1000000 : 0;

	atomic_fetch_add(&r->grace_ns, cluster_sessions_keep_up(r->cluster)
					       ? step_ns
					       : step_ns / TIMEOUT_GRACE_SLOWDOWN);
}

void replica_step_follow(struct replica *replica)
{
	struct local_replica *r = local_replica_of(replica);

	if (!r->cluster)
		(void)!replica_sync(&r->base, replica_last_index(&r->base));
	store_prepare(r->store);
	/* what needs space fails before the writer of the log runs out of it */
	if (r->cluster) {
		node_update_free_space(cluster_node(r->cluster));
		advance_grace_clock(r);
		replica_sample_freed(r);
		if (store_wants_cleaning(r->store))
			replica_kick(replica);
		cluster_identity_save(r->cluster);
		if (!cluster_has_entered(r->cluster) && node_keeps_up(cluster_node(r->cluster)))
			replica_kick(replica); /* other founders wait for this one */
	}
}

bool replica_step_maintain(struct replica *replica)
{
	struct local_replica *r = local_replica_of(replica);
	struct store_stats st;
	bool more;

	if (r->cluster) {
		cluster_tend(r->cluster);
		cluster_revoke_all_removed(r->cluster);
		replica_df_tend(r);
	}
	more = store_maintain(r->store);
	if (r->shortage_ns && !env_shortage(r->config.env))
		r->shortage_ns = 0;
	store_stats(r->store, &st);
	/* a checkpoint that failed stops the store, whatever the reason was */
	if (st.stopped &&
	    !(r->cluster && st.stopped == VS_ERR_CORRUPT_RECORD)) /* see node_work_write */
		replica_fail(r, st.stopped);
	return more;
}

/* In a cluster nothing waits for a sync: the room on the disk is looked at. */
static void follow_wait(struct local_replica *r) REQUIRES(r->mutex)
{
	if (r->cluster) {
		bool was_idle;

		mutex_unlock(&r->mutex);
		was_idle = node_sleep_while_idle(cluster_node(r->cluster), IDLE_WATCH_MS);
		mutex_lock(&r->mutex);
		if (!was_idle && !r->stop)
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
	struct local_replica *r = arg;

	mutex_lock(&r->mutex);
	while (!r->stop) {
		follow_wait(r);
		if (r->stop)
			break;
		mutex_unlock(&r->mutex);
		replica_step_follow(&r->base);
		mutex_lock(&r->mutex);
	}
	mutex_unlock(&r->mutex);
	return NULL;
}

static void *maintain_main(void *arg)
{
	struct local_replica *r = arg;

	mutex_lock(&r->mutex);
	while (!r->stop) {
		bool more;

		r->kick = false;
		mutex_unlock(&r->mutex);
		more = replica_step_maintain(&r->base);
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
	struct local_replica *r = arg;

	r->config.users.drain(r->config.arg);
}

static void renew(void *arg)
{
	replica_request_replacement(arg, VS_OK);
}

static enum vs_err measure_space(void *arg, struct wire_space *out)
{
	struct replica_space all, majority;
	enum vs_err err = replica_space(arg, &all);

	if (!err)
		err = replica_majority_space(arg, &majority);
	if (!err)
		*out = (struct wire_space){all.total_bytes,      all.avail_bytes,
					   all.sure_bytes,       majority.total_bytes,
					   majority.avail_bytes, majority.sure_bytes};
	return err;
}

static enum vs_err measure_capacity(void *arg, uint64_t reserved_bytes, struct wire_capacity *out)
{
	struct replica_capacity c;
	enum vs_err err = replica_capacity(arg, reserved_bytes, &c);

	if (!err)
		*out = (struct wire_capacity){c.total_bytes, c.avail_bytes, c.metadata_bytes,
					      c.objects};
	return err;
}

static enum vs_err describe_chunks(void *arg, struct chunk_status *chunks, uint32_t count)
{
	return replica_describe_chunks(arg, chunks, count);
}

static uint64_t returning_bytes(void *arg, uint64_t session)
{
	return replica_returning_to(arg, session);
}

static enum vs_err secure_tier(void *arg, uint32_t node, bool runs, uint64_t request)
{
	const struct local_replica *r = arg;
	enum tier_leaver who = runs ? TIER_LEAVER_RUNNING : TIER_LEAVER_SILENT;

	if (node == r->config.cluster->id)
		who = TIER_LEAVER_SELF;
	return r->tier ? tier_secure_poll(r->tier, who, request) : VS_OK;
}

static enum vs_err begin_cluster(struct local_replica *r)
{
	struct cluster_owner owner = {.store = r->store,
				      .env = r->config.env,
				      .uid = r->config.uid,
				      .gid = r->config.gid,
				      .rebuilds = r->config.rebuilds,
				      .failed = fail,
				      .kick = kick,
				      .space = {measure_space, measure_capacity, kick,
						describe_chunks, returning_bytes, r},
				      .mark = r->config.mark,
				      .returns = &r->returns,
				      .renew = renew,
				      .secure = secure_tier,
				      .drain = r->config.users.drain ? drain : NULL,
				      .arg = r};
	enum vs_err err = cluster_open(r->config.cluster, &owner, &r->cluster);

	if (!err && !r->base.session)
		r->base.session = r->cluster_config.session = cluster_session(r->cluster);
	return err;
}

/* Whoever owned anything here is gone: this store has one mount. */
static enum vs_err begin_alone(struct local_replica *r)
{
	const struct replica_config *c = &r->config;
	enum vs_err err = history_begin_run(r->store, c->mark);

	if (!err)
		err = object_sweep_sessions(store_keyspace(r->store), c->session);
	if (!err)
		err = object_format(store_keyspace(r->store), c->uid, c->gid, 0755);
	r->base.session = c->session;
	return err || c->session ? err : store_new_volume_ids(r->store, 0, 1, &r->base.session);
}

static enum vs_err prepare_tier(void *arg)
{
	const struct local_replica *r = arg;

	return cluster_barrier(r->cluster);
}

static uint32_t member_ids(void *arg, uint32_t ids[TIER_MEMBERS_MAX])
{
	const struct local_replica *r = arg;
	struct node_status st;

	_Static_assert(MEMBERS_MAX <= TIER_MEMBERS_MAX, "every member takes part in a detach");
	node_status(cluster_node(r->cluster), &st);
	for (uint32_t i = 0; i < st.count; i++)
		ids[i] = st.peer[i].id;
	return st.count;
}

static enum vs_err transfer_leadership(void *arg, uint32_t to)
{
	const struct local_replica *r = arg;

	return node_transfer_leadership(cluster_node(r->cluster), to);
}

static enum vs_err open_tier(struct local_replica *r)
{
	const struct replica_config *c = &r->config;
	const struct tier_group group = {c->cluster ? c->cluster->id : 0, prepare_tier, member_ids,
					 r, transfer_leadership};

	return c->tier ? tier_open(r->store, c->tier, c->cluster ? &group : NULL, &r->tier) : VS_OK;
}

static enum vs_err start_threads(struct local_replica *r)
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

enum vs_err replica_start(struct local_replica *r)
{
	enum vs_err err;

	vs_assert(r->store && !r->cluster && !r->tier && !r->threads);
	mutex_lock(&r->mutex);
	r->stop = false;
	r->replacement_due = false;
	r->damage = VS_OK;
	mutex_unlock(&r->mutex);
	atomic_store(&r->failed, false);
	store_set_collector(r->store, object_gc_step);
	err = open_tier(r);
	if (!err)
		err = r->config.cluster ? begin_cluster(r) : begin_alone(r);
	if (!err)
		replica_set_read_only(&r->base, r->config.read_only);
	if (!err && !r->config.stepped)
		err = start_threads(r);
	if (!err && !r->config.stepped && r->tier)
		err = tier_start(r->tier);
	if (err)
		replica_stop(r);
	return err;
}

void replica_stop(struct local_replica *r)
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
	r->threads = false;
	r->cluster = NULL;
	r->tier = NULL;
}

void replica_set_read_only(struct replica *replica, bool read_only)
{
	struct local_replica *r = local_replica_of(replica);

	r->config.read_only = read_only;
	/* A standby's own lack of space must not have it delete or rewrite the cluster's files. */
	atomic_store(&r->base.read_only,
		     read_only || (r->cluster && cluster_is_standby(r->cluster)));
	if (r->cluster)
		node_set_read_only(cluster_node(r->cluster), read_only);
	else
		store_set_leader(r->store, !read_only);
	if (r->tier)
		tier_set_read_only(r->tier, read_only);
}
