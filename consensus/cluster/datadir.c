#include "consensus/cluster/datadir.h"

#include "consensus/cluster/cluster_int.h"
#include "consensus/cluster/command_history.h"
#include "consensus/cluster/lag_file.h"
#include "consensus/cluster/takeover.h"
#include "engine/base/env_overlay.h"
#include "engine/store/superblock.h"
#include "engine/tier/tier.h"

#include <stdio.h>

static enum vs_err read_member_identity(struct env *env, struct identity *out)
{
	enum vs_err err = identity_read(env, out);

	return !err && !out->cluster ? VS_ERR_NOENT : err;
}

static enum vs_err read_members(struct store *s, struct datadir_info *info)
{
	const struct identity *id = &info->identity;
	uint8_t value[8 + MEMBERSHIP_ENCODED_MAX];
	size_t len = 0;
	struct key k;
	enum vs_err err;

	info->members = *identity_members(id);
	cluster_key(&k, "members");
	err = store_get(s, &k, value, sizeof value, &len);
	if (err == VS_ERR_NOENT && (id->flags & IDENTITY_LEGACY) && cluster_record_count(s) == 1)
		return membership_set(&info->members,
				      &(struct member){.id = id->node, .role = MEMBER_VOTER});
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	if (len < 8 || len > sizeof value)
		return VS_ERR_CORRUPT_VALUE;
	if (get_le64(value) < id->members_index)
		return VS_OK;
	return membership_decode(&info->members, bytes_of(value + 8, len - 8));
}

/* The file outlasts a rebuild, after which the store has less than it says. */
static void read_age(struct env *env, struct datadir_info *info)
{
	struct node_lags lags;

	info->is_standby = membership_is_standby(&info->members, info->identity.node);
	info->has_age = false;
	lag_file_read(env, &lags);
	for (const struct node_lag *l = lags.lag; l < lags.lag + lags.count; l++) {
		if (l->id != info->identity.node || !l->is_dated || l->index > info->last_index)
			continue;
		info->has_age = true;
		info->age_ms = lags.age_ms + l->ms;
	}
}

/* A member is dialed at the address that readdress has given it. */
static void apply_moves(struct datadir_info *info)
{
	for (struct member *m = info->members.m; m < info->members.m + info->members.count; m++) {
		const struct member *to = membership_find(&info->identity.moved, m->id);

		if (to)
			memcpy(m->addr, to->addr, sizeof m->addr);
	}
}

enum vs_err datadir_peek(struct env *env, struct datadir_info *out)
{
	const enum vs_err err = read_member_identity(env, &out->identity);

	if (err)
		return err;
	out->members = *identity_members(&out->identity);
	out->last_index = UINT64_MAX;
	apply_moves(out);
	read_age(env, out);
	return VS_OK;
}

enum vs_err datadir_inspect(struct env *env, struct datadir_info *out)
{
	struct store_config config = {0};
	struct store_report report;
	struct store *s;
	enum vs_err err = read_member_identity(env, &out->identity);

	if (!err)
		err = env_overlay_open(env, &config.env);
	if (err)
		return err;
	err = store_open(&config, &report, &s);
	if (!err) {
		out->last_index = report.log.last_index;
		err = read_members(s, out);
		apply_moves(out);
		read_age(env, out);
		(void)store_close(s); /* writes only to the overlay */
	}
	env_overlay_close(config.env);
	return err;
}

/* An unreadable superblock is left for store_open to report. */
static enum vs_err ask_superblock(struct env *env, bool *is_member)
{
	struct superblock sb = {.member = false};
	struct env_file *f;
	uint32_t valid;
	enum vs_err err = env->ops->open(env, SUPERBLOCK_FILE, ENV_READ, &f);

	if (!err) {
		err = superblock_read(env, f, &sb, &valid);
		env->ops->close(f);
	}
	*is_member = !err && sb.member;
	return vs_err_is_shortage(err) ? err : VS_OK;
}

enum vs_err datadir_check_standalone(struct env *env, char *why, size_t cap)
{
	struct datadir_info info = {0};
	const struct identity *id = &info.identity;
	char node[16] = "ID";
	enum vs_err err = identity_read(env, &info.identity);
	bool is_member = err || !identity_is_standalone(id);
	const enum vs_err shortage = err == VS_ERR_NOENT ? ask_superblock(env, &is_member) : VS_OK;

	if (shortage || !is_member)
		return shortage;
	if (!err)
		err = datadir_inspect(env, &info);
	if (err && err != VS_ERR_NOENT && vs_err_class(err) != VS_CLASS_DAMAGE)
		return err;
	if (!err && info.members.count == 1 && info.members.m[0].id == id->node &&
	    !(id->flags & (IDENTITY_FORCING | IDENTITY_FENCED)))
		return VS_OK;
	if (id->node)
		snprintf(node, sizeof node, "%u", id->node);
	snprintf(why, cap,
		 "it belongs to a cluster and cannot be written on its own; start it with "
		 "node=%s and its cluster= or join= option, or read it with -o ro; if the "
		 "majority is lost for good, use veristore-admin force-new-cluster",
		 node);
	return VS_ERR_CONFIG;
}

/* Read the identity under the store's lock, and let `change` write it. */
static enum vs_err edit_identity(struct env *env,
				 enum vs_err (*change)(struct env *env, struct identity *id,
						       const struct membership *m),
				 const struct membership *m)
{
	struct identity id;
	/* The first read keeps a lock file out of a directory that is no store. */
	enum vs_err err = read_member_identity(env, &id);

	if (!err)
		err = env->ops->lock(env, CLUSTER_STORE_LOCK);
	if (err)
		return err;
	err = read_member_identity(env, &id);
	if (!err)
		err = change(env, &id, m);
	env->ops->unlock(env);
	return err;
}

static enum vs_err begin_forcing(struct env *env, struct identity *id,
				 const struct membership *unused)
{
	(void)unused;
	id->flags |= IDENTITY_FORCING;
	return identity_write(env, id);
}

static enum vs_err finish_forcing(struct env *env, struct identity *id,
				  const struct membership *old)
{
	const struct member *was = membership_find(old, id->node);
	struct identity next = {.node = id->node,
				.fenced_cluster = id->cluster,
				.members = *old,
				.founders = {1, {{.id = id->node, .role = MEMBER_VOTER}}}};

	if (was)
		memcpy(next.founders.m[0].addr, was->addr, sizeof was->addr);
	/* Run twice in a row, the command must go on fencing the original cluster. */
	if (id->fenced_cluster && old->count == 1) {
		next.fenced_cluster = id->fenced_cluster;
		next.members = identity_awaits_takeover(id) ? id->members : *old;
	}
	(void)!env->ops->unlink(env, LAG_FILE); /* a leader drops what is not of its standbys */
	while (!next.cluster)
		env->ops->random(env, &next.cluster, sizeof next.cluster);
	return identity_write(env, &next);
}

enum vs_err datadir_force_new_cluster(struct env *env)
{
	struct store_config config = {.env = env};
	struct store_report report;
	struct datadir_info info;
	struct store *s;
	enum vs_err closed, err = datadir_inspect(env, &info);

	/* Opening the store applies uncommitted entries: it must never rejoin the old cluster. */
	if (!err)
		err = edit_identity(env, begin_forcing, NULL);
	if (!err)
		err = store_open(&config, &report, &s);
	if (err)
		return err;
	err = tier_mark_copy(s); /* the old members may still need the packs */
	if (!err)
		err = takeover_revoke_others(store_keyspace(s), info.identity.node);
	if (!err && cluster_feature_level(s) >= COMMAND_HISTORY_LEVEL)
		err = command_history_add(store_keyspace(s),
					  &(struct command_record){.node = info.identity.node,
								   .caller = "local",
								   .command = "force-new-cluster"});
	if (!err)
		err = cluster_forget(s);
	closed = store_close(s);
	if (err || closed)
		return err ? err : closed;
	return edit_identity(env, finish_forcing, &info.members);
}

static enum vs_err set_moved(struct env *env, struct identity *id,
			     const struct membership *addresses)
{
	enum vs_err err = VS_OK;

	for (uint32_t i = 0; i < addresses->count && !err; i++)
		err = membership_set(&id->moved, &addresses->m[i]);
	return err ? err : identity_write(env, id);
}

enum vs_err datadir_readdress(struct env *env, const struct membership *addresses)
{
	return edit_identity(env, set_moved, addresses);
}

static enum vs_err clear_restored(struct env *env, struct identity *id,
				  const struct membership *unused)
{
	(void)unused;
	id->flags = (id->flags & ~(uint32_t)IDENTITY_RESTORED) | IDENTITY_CONFIRMED;
	return identity_advance(env, id);
}

enum vs_err datadir_confirm_move(struct env *env)
{
	return edit_identity(env, clear_restored, NULL);
}
