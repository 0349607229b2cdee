#include "tools/csi/staged.h"

#include "tools/csi/containers.h"
#include "tools/csi/mounter.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool client_runs(const struct staged *v)
{
	return state_client_runs(v->state, v->name);
}

static const struct mount_entry *next_guard(const struct staged *v, const struct mount_entry *after)
{
	return mounts_find(after ? after->next : v->table, MOUNT_GUARD, v->name, NULL);
}

static const struct mount_entry *client_at(const struct staged *v, const char *point)
{
	return mounts_find(v->table, MOUNT_CLIENT, v->name, point);
}

/*
 * The targets keep their dead mounts until there is a new one.  A container then fails to start,
 * and is tried again; on the guard it would run with an empty directory.
 */
static enum grpc_code clear_dead_client(struct staged *v)
{
	const struct mount_entry *dead;
	enum grpc_code code;

	if (!v->record || client_runs(v))
		return GRPC_OK;
	for (const struct mount_entry *g = NULL; (g = next_guard(v, g));)
		if ((dead = client_at(v, g->point))) {
			mounts_abort(dead);
			containers_end(dead);
		}
	dead = client_at(v, v->record->path);
	if (!dead)
		return GRPC_OK;
	mounts_abort(dead);
	code = mounts_detach(v->table, v->name, v->record->path, v->why);
	return code ? code : mounts_load(&v->table, v->why);
}

enum grpc_code staged_open(struct staged *v, const struct state *state, const char *id,
			   uint32_t wait_ms, char *why)
{
	enum grpc_code code = names_check_volume_id(id, why);

	*v = (struct staged){.state = state, .why = why};
	snprintf(v->name, sizeof v->name, "%s", id);
	if (code || (code = name_lock_take(&v->lock, v->name, wait_ms, why)))
		return code;
	code = state_read_volume(state, v->name, &v->record, why);
	if (!code)
		code = mounts_load(&v->table, why);
	if (!code)
		code = clear_dead_client(v);
	if (code)
		staged_close(v);
	return code;
}

void staged_close(struct staged *v)
{
	csi__start_request__free_unpacked(v->record, NULL);
	mounts_free(v->table);
	name_lock_release(&v->lock);
}

static enum grpc_code ask_mounter(const struct staged *v, const char *method,
				  const ProtobufCMessage *request)
{
	char why[GRPC_WHY_MAX];
	const enum grpc_code code = grpc_ask(v->state->mounter_socket, method, request, 0, why);

	return code ? grpc_fail(v->why, code, "mounter: %s", why) : GRPC_OK;
}

/* Kubelet does not stage a volume again while it believes it staged, so other calls do this too. */
static enum grpc_code ensure_client(struct staged *v, const Csi__StartRequest *record)
{
	enum grpc_code code;

	if (client_at(v, record->path))
		return GRPC_OK;
	code = ask_mounter(v, MOUNTER_START, &record->base);
	if (!code)
		code = mounts_load(&v->table, v->why);
	if (!code && !client_at(v, record->path))
		code = grpc_fail(v->why, GRPC_FAILED_PRECONDITION,
				 "%s was unmounted, but its client still runs; stop the pods that "
				 "use volume '%s' on this node",
				 record->path, v->name);
	return code;
}

static enum grpc_code refuse_other_volume(const struct staged *v, const char *path)
{
	const struct mount_entry *top = mounts_top(v->table, path);

	if (!top || !strcmp(top->volume, v->name))
		return GRPC_OK;
	return grpc_fail(v->why, GRPC_ALREADY_EXISTS, "volume '%s' is mounted on %s", top->volume,
			 path);
}

static bool is_in_use(const struct staged *v)
{
	return client_runs(v) || next_guard(v, NULL);
}

enum grpc_code staged_stage(struct staged *v, char *path, struct capability *c)
{
	Csi__StartRequest wanted = CSI__START_REQUEST__INIT;
	enum grpc_code code = refuse_other_volume(v, path);

	wanted.volume_id = v->name;
	wanted.path = path;
	wanted.options = c->options;
	wanted.is_exclusive = c->has_one_node && !c->is_read_only;
	if (code)
		return code;
	if (!v->record || !is_in_use(v))
		code = state_write_volume(v->state, &wanted, v->why);
	else if (strcmp(v->record->path, path) != 0)
		code = grpc_fail(v->why, GRPC_FAILED_PRECONDITION, "volume '%s' is staged on %s",
				 v->name, v->record->path);
	else if (strcmp(v->record->options, c->options) != 0)
		code = grpc_fail(v->why, GRPC_ALREADY_EXISTS,
				 "volume '%s' is staged with other mount options", v->name);
	if (!code)
		code = ensure_client(v, &wanted);
	if (code && !v->record && !is_in_use(v))
		state_forget_volume(v->state, v->name);
	return code;
}

enum grpc_code staged_stop_client(struct staged *v)
{
	Csi__Id request = CSI__ID__INIT;
	enum grpc_code code;

	request.id = v->name;
	code = ask_mounter(v, MOUNTER_STOP, &request.base);
	/* A node that is being drained may have no mounter. */
	if (code && client_runs(v))
		return code;
	code = mounts_load(&v->table, v->why);
	return code ? code : clear_dead_client(v);
}

enum grpc_code staged_unstage(struct staged *v, const char *path)
{
	const struct mount_entry *guard = next_guard(v, NULL);
	enum grpc_code code;

	if (!v->record || strcmp(v->record->path, path) != 0)
		return GRPC_OK;
	if (guard)
		return grpc_fail(v->why, GRPC_FAILED_PRECONDITION,
				 "volume '%s' is still published on %s", v->name, guard->point);
	code = staged_stop_client(v);
	if (!code)
		state_forget_volume(v->state, v->name);
	return code;
}

static enum grpc_code check_target(const struct staged *v, const char *target,
				   const struct capability *c)
{
	for (const struct mount_entry *g = NULL; (g = next_guard(v, g));) {
		const bool is_same = !strcmp(g->point, target);

		if (is_same && g->is_read_only != c->is_read_only)
			return grpc_fail(v->why, GRPC_ALREADY_EXISTS, "%s is published as %s",
					 target, g->is_read_only ? "read-only" : "writable");
		if (!is_same && c->has_one_target)
			return grpc_fail(v->why, GRPC_FAILED_PRECONDITION,
					 "the access mode allows one target, and that is %s",
					 g->point);
	}
	return refuse_other_volume(v, target);
}

static enum grpc_code bind_target(const struct staged *v, const char *target)
{
	const struct mount_entry *client = client_at(v, v->record->path);
	const struct mount_entry *guard = mounts_find(v->table, MOUNT_GUARD, v->name, target);

	if (!client || !guard)
		return grpc_fail(v->why, GRPC_UNAVAILABLE, "%s has just been unmounted",
				 client ? target : v->record->path);
	return mounts_bind(v->table, client, guard, v->why);
}

static enum grpc_code add_target(struct staged *v, const char *target, bool is_read_only)
{
	char unused[GRPC_WHY_MAX];
	enum grpc_code code;

	if (mkdir(target, 0750) && errno != EEXIST)
		return grpc_fail(v->why, GRPC_INTERNAL, "cannot create %s: %m", target);
	code = mounts_add_guard(v->name, target, is_read_only, v->why);
	if (!code)
		code = mounts_load(&v->table, v->why);
	if (!code)
		code = bind_target(v, target);
	if (code)
		(void)mounts_detach(v->table, v->name, target, unused);
	return code;
}

enum grpc_code staged_publish(struct staged *v, const char *staging_path, const char *target,
			      const struct capability *c)
{
	enum grpc_code code;

	if (!v->record || strcmp(v->record->path, staging_path) != 0)
		return grpc_fail(v->why, GRPC_FAILED_PRECONDITION,
				 "volume '%s' is not staged on %s", v->name, staging_path);
	if (!strcmp(target, staging_path))
		return grpc_fail(v->why, GRPC_INVALID_ARGUMENT, "the target is the staging path");
	if (strcmp(v->record->options, c->options) != 0)
		return grpc_fail(
			v->why, GRPC_FAILED_PRECONDITION,
			"volume '%s' is mounted on this node with other mount options; give "
			"all its PersistentVolumes the same",
			v->name);
	code = check_target(v, target, c);
	if (!code)
		code = ensure_client(v, v->record);
	if (code)
		return code;
	if (mounts_find(v->table, MOUNT_GUARD, v->name, target))
		return bind_target(v, target);
	return add_target(v, target, c->is_read_only);
}

enum grpc_code staged_unpublish(struct staged *v, const char *target)
{
	enum grpc_code code = GRPC_OK;

	if (mounts_find(v->table, MOUNT_GUARD, v->name, target))
		code = mounts_detach(v->table, v->name, target, v->why);
	else if (mounts_top(v->table, target))
		return GRPC_OK; /* that is no target of this volume */
	if (!code && rmdir(target) && errno != ENOENT)
		code = grpc_fail(v->why, GRPC_INTERNAL, "cannot remove %s: %m", target);
	return code;
}

enum grpc_code staged_repair(struct staged *v)
{
	enum grpc_code code;

	if (!v->record || !next_guard(v, NULL))
		return GRPC_OK;
	code = ensure_client(v, v->record);
	if (code)
		return code;
	for (const struct mount_entry *g = NULL; (g = next_guard(v, g));) {
		const enum grpc_code bound = bind_target(v, g->point);

		code = bound ? bound : code;
	}
	return code;
}
