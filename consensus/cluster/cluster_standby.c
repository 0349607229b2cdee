/*
 * The role of a standby at the start of a node, and the file of lags.  A node joins as a standby,
 * and is one until it is removed or datadir_force_new_cluster makes it a cluster of its own.
 */
#include "consensus/cluster/cluster_int.h"
#include "consensus/cluster/lag_file.h"

/* A standby's file says how old its state is.  The others only bridge a restart. */
#define STANDBY_SAVE_MS 900u
#define MEMBER_SAVE_MS 60000u
/* With an older index, a restarted member would think that the standby is beyond its log. */
#define STALLED_MS 2000u

enum vs_err cluster_standby_begin(struct cluster *c)
{
	const struct identity *id = &c->identity;

	/* A node that was removed keeps the role that it has been told to have. */
	c->is_standby = membership_find(identity_members(id), id->node)
				? membership_is_standby(identity_members(id), id->node)
				: c->cfg.standby;
	if (c->is_standby && c->cfg.serves_files)
		return cluster_refuse(c, "a standby serves no files: start it with --no-mount and "
					 "without s3=; to let it take over, stop it and run "
					 "veristore-admin force-new-cluster");
	if (c->is_standby || !c->cfg.standby)
		return VS_OK;
	if (!id->fenced_cluster)
		return cluster_refuse(c, "this node has joined as a voter, and cannot become a "
					 "standby; remove the option standby, or remove the node "
					 "and " CLUSTER_JOIN_ANEW);
	cluster_log(
		c, NODE_NEWS_MEMBERS,
		"this node has taken over and is no longer a standby; remove the option standby");
	return VS_OK;
}

bool cluster_is_standby(const struct cluster *c)
{
	return c->is_standby;
}

/* An earlier date of the standby's own state holds until there is a later one. */
static bool dates_own_state(const struct cluster *c, const struct node_lags *lags)
{
	for (uint32_t i = 0; i < lags->count; i++)
		if (lags->lag[i].id == c->cfg.id)
			return lags->lag[i].is_dated;
	return false;
}

/* After an error, such as a full disk, the next call tries again. */
void cluster_standby_save_lags(struct cluster *c)
{
	const int64_t interval_ms = c->is_standby ? STANDBY_SAVE_MS : MEMBER_SAVE_MS;
	struct node_lags lags;
	uint64_t measured_ms;
	uint32_t shape = 0;

	node_lags(atomic_load(&c->node), &lags);
	measured_ms = store_mono_ns(c->store) / 1000000 - lags.age_ms;
	for (uint32_t i = 0; i < lags.count; i++)
		shape = shape * 5 + 1 + lags.lag[i].is_dated + 2 * (lags.lag[i].ms > STALLED_MS);
	if (c->is_standby && !dates_own_state(c, &lags))
		return;
	if (shape == c->lags_saved_shape &&
	    (!shape || (int64_t)(measured_ms - c->lags_saved_ms) < interval_ms))
		return;
	if (lag_file_write(c->owner.env, &lags))
		return;
	c->lags_saved_ms = measured_ms;
	c->lags_saved_shape = shape;
}
