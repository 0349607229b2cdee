/* Opening and closing a replica, the replacement of its store, and access to its parts. */
#include "consensus/replica/replica_df.h"

#include "engine/base/assert.h"
#include "engine/store/install.h"

#include <stdlib.h>

#define RETRY_MS 50u /* between barriers that fail while the node catches up */

/* empty: the store to put in its place; NULL: a complete one is beside it, or it stays. */
static enum vs_err swap_store(struct local_replica *r, enum vs_err damage,
			      const struct node_empty_store *empty)
{
	struct env *env = r->config.env;

	/* Its state is given up, so a failure to save it does not matter. */
	(void)store_close(r->store);
	r->store = NULL;
	if (empty && !env->ops->lock(env, CLUSTER_STORE_LOCK)) {
		/* After a failure, open_store finds the old store or a damaged one. */
		(void)!install_empty_closed(env, &empty->sizes, &empty->hard);
		env->ops->unlock(env);
	}
	return r->config.open_store(r->config.arg, damage, &r->store);
}

/* replica_start; a store that proves to be damaged is replaced, once. */
static enum vs_err start_or_rebuild(struct local_replica *r)
{
	enum vs_err err = replica_start(r);

	if (!r->config.rebuilds || !replica_rebuild_cures(err))
		return err;
	err = swap_store(r, err, NULL);
	return err ? err : replica_start(r);
}

enum vs_err replica_open(const struct replica_config *config, struct replica **out)
{
	struct local_replica *r = calloc(1, sizeof *r);
	enum vs_err err;

	if (!r || !(r->df = replica_df_new())) {
		free(r);
		return VS_ERR_NOMEM;
	}
	vs_assert(config->cluster ? config->open_store != NULL : !config->rebuilds);
	r->base.keyspace = (struct keyspace){&replica_keyspace_ops, r};
	r->base.ops = &replica_local_ops;
	r->base.clustered = config->cluster;
	r->base.chunk_bytes = store_chunk_bytes(config->store);
	r->config = *config;
	if (config->cluster) {
		r->cluster_config = *config->cluster;
		r->config.cluster = &r->cluster_config;
	}
	if (config->tier) {
		r->tier_config = *config->tier;
		r->config.tier = &r->tier_config;
	}
	r->store = config->store;
	atomic_init(&r->base.read_only, config->read_only);
	mutex_init(&r->mutex);
	cond_init(&r->follow_cond);
	cond_init(&r->maintain_cond);
	cond_init(&r->replace_cond);
	err = start_or_rebuild(r);
	if (err)
		replica_close(&r->base);
	else
		*out = &r->base;
	return err;
}

void replica_close(struct replica *replica)
{
	struct local_replica *r = local_replica_of(replica);

	replica_replacer_stop(&r->base);
	replica_stop(r);
	replica_df_free(r->df);
	mutex_fini(&r->mutex);
	cond_fini(&r->follow_cond);
	cond_fini(&r->maintain_cond);
	cond_fini(&r->replace_cond);
	free(r);
}

/* --- replacing the store --- */

bool replica_replacement_due(struct replica *replica)
{
	struct local_replica *r = local_replica_of(replica);
	bool due;

	mutex_lock(&r->mutex);
	due = r->replacement_due;
	mutex_unlock(&r->mutex);
	return due;
}

enum vs_err replica_replace_store(struct replica *replica)
{
	struct local_replica *r = local_replica_of(replica);
	struct node_empty_store empty;
	enum vs_err damage, err;
	bool in_place;

	vs_assert(r->cluster && replica_replacement_due(&r->base));
	/* Calls that wait for a majority would hold up the pause. */
	node_stop(cluster_node(r->cluster));
	in_place = node_rebuilds_in_place(cluster_node(r->cluster), &empty);
	r->config.users.pause(r->config.arg);
	replica_stop(r);
	mutex_lock(&r->mutex);
	damage = r->damage;
	mutex_unlock(&r->mutex);
	err = swap_store(r, damage, in_place ? &empty : NULL);
	if (!err)
		err = start_or_rebuild(r);
	r->config.users.reopened(r->config.arg, err);
	return err;
}

static bool is_cancelled(struct local_replica *r)
{
	const struct vs_cancel *cancel = r->cluster_config.cancel;

	return atomic_load(&r->replacer_stops) || (cancel && cancel->wanted(cancel->arg));
}

static bool is_due_or_cancelled(void *arg)
{
	return replica_replacement_due(arg) || is_cancelled(arg);
}

enum vs_err replica_catch_up(struct replica *replica)
{
	struct local_replica *r = local_replica_of(replica);
	const struct vs_cancel cancel = {is_due_or_cancelled, r};
	enum vs_err err = VS_OK;

	while (!err && !is_cancelled(r)) {
		if (replica_replacement_due(&r->base)) {
			err = replica_replace_store(&r->base);
			continue;
		}
		if (!replica_lease_barrier(replica, 0, &cancel))
			break;
		mutex_lock(&r->mutex);
		if (!r->replacement_due)
			(void)cond_wait_ms(&r->replace_cond, &r->mutex, RETRY_MS);
		mutex_unlock(&r->mutex);
	}
	return err;
}

/* False: the replacer is to stop. */
static bool await_replacement(struct local_replica *r)
{
	mutex_lock(&r->mutex);
	while (!r->replacement_due && !atomic_load(&r->replacer_stops))
		cond_wait(&r->replace_cond, &r->mutex);
	mutex_unlock(&r->mutex);
	return !is_cancelled(r);
}

static void *replacer_main(void *arg)
{
	struct local_replica *r = arg;

	while (await_replacement(r) && !replica_replace_store(&r->base) &&
	       !replica_catch_up(&r->base))
		r->config.users.resume(r->config.arg);
	return NULL;
}

enum vs_err replica_replacer_start(struct replica *replica)
{
	struct local_replica *r = local_replica_of(replica);

	vs_assert(!r->replacer_runs);
	if (!r->config.cluster)
		return VS_OK;
	r->replacer_runs = !pthread_create(&r->replacer, NULL, replacer_main, r);
	return r->replacer_runs ? VS_OK : VS_ERR_NOMEM;
}

void replica_replacer_stop(struct replica *replica)
{
	struct local_replica *r = local_replica_of(replica);

	if (!r->replacer_runs)
		return;
	mutex_lock(&r->mutex);
	atomic_store(&r->replacer_stops, true);
	cond_broadcast(&r->replace_cond);
	mutex_unlock(&r->mutex);
	pthread_join(r->replacer, NULL);
	r->replacer_runs = false;
}

/* --- the parts --- */

bool replica_cluster_status(struct replica *replica, struct node_status *out)
{
	struct local_replica *r = local_replica_of(replica);

	if (r->cluster)
		node_status(cluster_node(r->cluster), out);
	return r->cluster;
}

enum vs_err replica_rebuild(struct replica *replica)
{
	struct local_replica *r = local_replica_of(replica);

	return r->cluster ? cluster_rebuild(r->cluster) : VS_ERR_NOTSUP;
}

struct node *replica_node(struct replica *replica)
{
	struct local_replica *r = local_replica_of(replica);

	return r->cluster ? cluster_node(r->cluster) : NULL;
}

struct cluster *replica_cluster(struct replica *replica)
{
	struct local_replica *r = local_replica_of(replica);

	return r->cluster;
}

struct tier *replica_tier(struct replica *replica)
{
	struct local_replica *r = local_replica_of(replica);

	return r->tier;
}

enum vs_err replica_back_up_access(struct replica *replica, const struct vs_progress *progress)
{
	struct tier *tier = replica_tier(replica);
	struct tier_status status;

	replica_tier_status(replica, &status);
	if (status.state.mode != TIER_ACTIVE)
		return status.backups.outdated ? VS_ERR_INVAL : VS_OK;
	return tier_has_backups(tier) ? tier_back_up(tier, progress) : VS_OK;
}

void replica_tier_status(struct replica *replica, struct tier_status *out)
{
	struct local_replica *r = local_replica_of(replica);
	struct store_space space;

	if (r->tier)
		tier_status(r->tier, out);
	else
		memset(out, 0, sizeof *out);
	if (out->writable && !replica_group_space(r, &space))
		out->writable = !tier_is_all_reserved(r->tier, &space);
}

struct store *replica_store(struct replica *replica)
{
	struct local_replica *r = local_replica_of(replica);

	return r->store;
}
