#include "tools/csi/node.h"

#include "tools/csi/identity.h"
#include "tools/csi/staged.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>

enum {
	STAGE_UNSTAGE_VOLUME = 1,
	GET_VOLUME_STATS = 2,
	EXPAND_VOLUME = 3,
	VOLUME_CONDITION = 4,
	SINGLE_NODE_MULTI_WRITER = 5,
	GET_VOLUME_HEALTH = 7,
};

/*
 * A path as the table of mounts has it.  Its last part may be a mount that hangs, so only the
 * parent is resolved.  If that is missing, nothing is mounted there.
 */
static enum grpc_code resolve(const char *given, const char *what, char out[PATH_MAX], char *why)
{
	char copy[PATH_MAX], parent[PATH_MAX], *name;
	size_t len = strlen(given);
	struct statx st;

	while (len > 1 && given[len - 1] == '/')
		len--;
	snprintf(copy, sizeof copy, "%.*s", (int)len, given);
	name = strrchr(copy, '/');
	if (*given != '/' || len >= PATH_MAX || !name || !name[1] || !strcmp(name, "/.") ||
	    !strcmp(name, "/.."))
		return grpc_fail(why, GRPC_INVALID_ARGUMENT, "the %s is %s", what,
				 *given ? "not the absolute path of a directory" : "missing");
	*name++ = 0;
	if (!realpath(*copy ? copy : "/", parent))
		memcpy(parent, copy, strlen(copy) + 1);
	if (snprintf(out, PATH_MAX, "%s/%s", strcmp(parent, "/") ? parent : "", name) >= PATH_MAX)
		return grpc_fail(why, GRPC_INVALID_ARGUMENT, "the %s is too long", what);
	if (!statx(AT_FDCWD, out, AT_SYMLINK_NOFOLLOW | AT_STATX_DONT_SYNC, STATX_TYPE, &st) &&
	    !S_ISDIR(st.stx_mode))
		return grpc_fail(why, GRPC_INVALID_ARGUMENT, "the %s is not a directory", what);
	return GRPC_OK;
}

static enum grpc_code open_volume(struct grpc_call *call, const char *id, struct staged *v)
{
	const struct node_plugin *node = call->arg;

	return staged_open(v, &node->state, id, NAME_LOCK_WAIT_MS, call->why);
}

/* No volume has this attribute, so the answer is ENODATA unless the mount has lost a lock or its
 * queue. */
static bool refuses_changes(const char *path)
{
	struct statvfs unused;

	return lremovexattr(path, "trusted.veristore.probe") && errno == EIO &&
	       !statvfs(path, &unused);
}

/* --- mounting --- */

static enum grpc_code stage(struct grpc_call *call, const void *request)
{
	const Csi__StageRequest *r = request;
	char path[PATH_MAX];
	struct capability c;
	struct staged v;
	enum grpc_code code = resolve(r->staging_target_path, "staging path", path, call->why);

	if (!code)
		code = capability_parse(r->volume_capability, GRPC_FAILED_PRECONDITION, &c,
					call->why);
	if (code || (code = open_volume(call, r->volume_id, &v)))
		return code;
	code = staged_stage(&v, path, &c);
	staged_close(&v);
	return code;
}

static enum grpc_code publish(struct grpc_call *call, const void *request)
{
	const Csi__PublishRequest *r = request;
	char staging_path[PATH_MAX], target[PATH_MAX];
	struct capability c;
	struct staged v;
	enum grpc_code code = resolve(r->target_path, "target path", target, call->why);

	if (!code)
		code = capability_parse(r->volume_capability, GRPC_FAILED_PRECONDITION, &c,
					call->why);
	if (!code && *r->volume_id && !*r->staging_target_path)
		code = grpc_fail(call->why, GRPC_FAILED_PRECONDITION,
				 "the staging path is missing");
	if (!code)
		code = resolve(r->staging_target_path, "staging path", staging_path, call->why);
	if (code || (code = open_volume(call, r->volume_id, &v)))
		return code;
	c.is_read_only |= r->readonly;
	/* Kubelet keeps a volume staged if the next pod is there before the last has gone. */
	if (v.record && v.record->is_exclusive &&
	    !mounts_find(v.table, MOUNT_GUARD, v.name, NULL) && refuses_changes(v.record->path))
		code = staged_stop_client(&v);
	if (!code)
		code = staged_publish(&v, staging_path, target, &c);
	staged_close(&v);
	return code;
}

/* A volume whose id is invalid is mounted nowhere, and an error would keep its pod for ever. */
static enum grpc_code undo(struct grpc_call *call, const Csi__VolumeAtPath *r, const char *what,
			   enum grpc_code (*step)(struct staged *v, const char *path))
{
	char path[PATH_MAX];
	struct staged v;
	enum grpc_code code = resolve(r->path, what, path, call->why);

	if (code || (code = open_volume(call, r->volume_id, &v)))
		return code == GRPC_NOT_FOUND ? GRPC_OK : code;
	code = step(&v, path);
	staged_close(&v);
	return code;
}

static enum grpc_code unstage(struct grpc_call *call, const void *request)
{
	return undo(call, request, "staging path", staged_unstage);
}

static enum grpc_code unpublish(struct grpc_call *call, const void *request)
{
	return undo(call, request, "target path", staged_unpublish);
}

/* --- usage, health and size --- */

struct examination {
	struct statvfs usage;
	char problem[256]; /* empty: none */
};

/* Without `given`, it looks at the staging path. */
static enum grpc_code find_mount(struct grpc_call *call, const char *id, const char *given,
				 char path[PATH_MAX], bool *is_mounted)
{
	const struct mount_entry *top;
	struct staged v;
	enum grpc_code code = open_volume(call, id, &v);

	if (code)
		return code;
	if (!v.record)
		code = grpc_fail(call->why, GRPC_NOT_FOUND, "volume '%s' is not staged", id);
	else if (resolve(*given ? given : v.record->path, "volume path", path, call->why) ||
		 (strcmp(path, v.record->path) != 0 &&
		  !mounts_find(v.table, MOUNT_GUARD, id, path)))
		code = grpc_fail(call->why, GRPC_NOT_FOUND, "volume '%s' is not on %s", id, given);
	top = code ? NULL : mounts_top(v.table, path);
	*is_mounted = top && top->kind == MOUNT_CLIENT && state_client_runs(v.state, id);
	staged_close(&v);
	return code;
}

static void ask_mount(const char *path, struct examination *e)
{
	struct statx st;

	if (statx(AT_FDCWD, path, AT_STATX_FORCE_SYNC, STATX_NLINK, &st) ||
	    (st.stx_nlink && statvfs(path, &e->usage)))
		snprintf(e->problem, sizeof e->problem,
			 "the mount fails (%m): the cluster has no majority or cannot be reached, "
			 "or the volume was deleted");
	else if (!st.stx_nlink)
		snprintf(e->problem, sizeof e->problem, "the volume was deleted");
	else if (refuses_changes(path))
		snprintf(
			e->problem, sizeof e->problem,
			"the mount refuses changes, because it has lost a lock or unsaved changes; "
			"delete the pods that use the volume on this node");
}

/*
 * The mount may wait for a majority, so the volume is not kept open meanwhile.  Only one call waits
 * for each mount, because those that kubelet has given up would else take all threads.
 */
static enum grpc_code examine(struct grpc_call *call, const Csi__VolumeAtPath *r,
			      struct examination *e)
{
	char path[PATH_MAX], key[NAMES_MAX + 1], unused[GRPC_WHY_MAX];
	bool is_mounted = false;
	struct name_lock lock;
	const enum grpc_code code = find_mount(call, r->volume_id, r->path, path, &is_mounted);

	*e = (struct examination){0};
	if (code)
		return code;
	snprintf(key, sizeof key, "?%s", r->volume_id);
	if (!is_mounted) {
		snprintf(e->problem, sizeof e->problem,
			 "the volume's client has ended; see the log of the mounter");
	} else if (name_lock_take(&lock, key, NAME_LOCK_WAIT_MS, unused)) {
		snprintf(e->problem, sizeof e->problem, "the mount does not answer");
	} else {
		ask_mount(path, e);
		name_lock_release(&lock);
	}
	return GRPC_OK;
}

static Csi__Usage usage_of(Csi__Unit unit, uint64_t total, uint64_t unused, uint64_t available)
{
	Csi__Usage usage = CSI__USAGE__INIT;

	usage.unit = unit;
	usage.total = (int64_t)total;
	usage.used = (int64_t)(total - unused);
	usage.available = (int64_t)available;
	return usage;
}

static enum grpc_code get_stats(struct grpc_call *call, const void *request)
{
	const Csi__VolumeAtPath *r = request;
	Csi__StatsResponse response = CSI__STATS_RESPONSE__INIT;
	Csi__Condition condition = CSI__CONDITION__INIT;
	struct examination e;
	const struct statvfs *u = &e.usage;
	Csi__Usage bytes, inodes;
	enum grpc_code code;

	if (!*r->path)
		return grpc_fail(call->why, GRPC_INVALID_ARGUMENT, "the volume path is missing");
	code = examine(call, r, &e);
	if (code)
		return code;
	bytes = usage_of(CSI__UNIT__BYTES, u->f_blocks * u->f_frsize, u->f_bfree * u->f_frsize,
			 u->f_bavail * u->f_frsize);
	inodes = usage_of(CSI__UNIT__INODES, u->f_files, u->f_ffree, u->f_ffree);
	/* Kubelet drops the condition of a response without usage, so zeros stand for unknown. */
	response.usage = (Csi__Usage *[]){&bytes, &inodes};
	response.n_usage = 2;
	condition.abnormal = *e.problem != 0;
	condition.message = *e.problem ? e.problem : "the volume is mounted";
	response.volume_condition = &condition;
	return grpc_reply(call, &response.base);
}

static enum grpc_code get_health(struct grpc_call *call, const void *request)
{
	const Csi__VolumeAtPath *r = request;
	Csi__HealthResponse response = CSI__HEALTH_RESPONSE__INIT;
	Csi__HealthEntry entry = CSI__HEALTH_ENTRY__INIT;
	Csi__Health health = CSI__HEALTH__INIT;
	struct examination e;
	const enum grpc_code code = examine(call, r, &e);

	if (code)
		return code;
	entry.status = CSI__HEALTH_STATUS__INACCESSIBLE;
	entry.reason = "MountFails";
	entry.message = e.problem;
	health.volume_id = r->volume_id;
	health.health_statuses = (Csi__HealthEntry *[]){&entry};
	health.n_health_statuses = *e.problem != 0;
	response.volume_health = &health;
	return grpc_reply(call, &response.base);
}

/* A mount follows the volume's limit by itself, so it only has to be there. */
static enum grpc_code expand(struct grpc_call *call, const void *request)
{
	const Csi__VolumeAtPath *r = request;
	char path[PATH_MAX];
	bool is_mounted;

	if (!*r->path)
		return grpc_fail(call->why, GRPC_INVALID_ARGUMENT, "the volume path is missing");
	return find_mount(call, r->volume_id, r->path, path, &is_mounted);
}

/* --- the node --- */

static enum grpc_code get_capabilities(struct grpc_call *call, const void *request)
{
	static const int32_t types[] = {
		STAGE_UNSTAGE_VOLUME, GET_VOLUME_STATS,         EXPAND_VOLUME,
		VOLUME_CONDITION,     SINGLE_NODE_MULTI_WRITER, GET_VOLUME_HEALTH};

	(void)request;
	return identity_reply_capabilities(call, types, sizeof types / sizeof *types);
}

static enum grpc_code get_info(struct grpc_call *call, const void *request)
{
	const struct node_plugin *node = call->arg;
	Csi__NodeInfo response = CSI__NODE_INFO__INIT;

	(void)request;
	response.node_id = node->id;
	return grpc_reply(call, &response.base);
}

#define NODE "/csi.v1.Node/Node"

const struct grpc_method node_plugin_methods[] = {
	{NODE "StageVolume", GRPC_CHANGE, &csi__stage_request__descriptor, stage},
	{NODE "UnstageVolume", GRPC_CHANGE, &csi__volume_at_path__descriptor, unstage},
	{NODE "PublishVolume", GRPC_CHANGE, &csi__publish_request__descriptor, publish},
	{NODE "UnpublishVolume", GRPC_CHANGE, &csi__volume_at_path__descriptor, unpublish},
	{NODE "GetVolumeStats", GRPC_QUERY, &csi__volume_at_path__descriptor, get_stats},
	{NODE "GetVolumeHealth", GRPC_QUERY, &csi__volume_at_path__descriptor, get_health},
	{NODE "ExpandVolume", GRPC_QUERY, &csi__volume_at_path__descriptor, expand},
	{NODE "GetCapabilities", GRPC_INSTANT, &csi__empty__descriptor, get_capabilities},
	{NODE "GetInfo", GRPC_INSTANT, &csi__empty__descriptor, get_info},
	{0},
};
