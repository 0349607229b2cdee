#include "tools/s3/server/actor.h"

#include <stdlib.h>
#include <unistd.h>

#define POLL_MS 10u
#define SECOND_NS INT64_C(1000000000)

static bool is_in_group(void *actor, uint32_t gid)
{
	return groups_have(&((const struct actor *)actor)->groups, gid);
}

void actor_become(struct actor *a, uint32_t uid, uint32_t gid, const struct groups *groups)
{
	a->groups = *groups;
	a->call.uid = uid;
	a->call.gid = gid;
	a->call.in_group = is_in_group;
	a->call.caller = a;
	a->is_public = false;
}

void actor_note_clock(struct actor *a, int64_t client_s, uint64_t mono_ns)
{
	/* A signature has whole seconds.  The range keeps all differences from overflowing. */
	a->client_clock_ns = client_s > 0 && client_s <= UINT32_MAX
				     ? client_s * SECOND_NS + SECOND_NS / 2 - (int64_t)mono_ns
				     : 0;
}

int64_t actor_change_ns(const struct actor *a)
{
	struct expiry *e = keyspace_expiry(replica_keyspace(actor_replica(a)));

	if (!a->client_clock_ns || !e)
		return actor_now_ns(a);
	return clock_choose(a->client_clock_ns + (int64_t)clock_mono_ns(), actor_now_ns(a),
			    (int64_t)expiry_majority_ns(e));
}

enum vs_err actor_enter(struct actor *a)
{
	if (!a->gate || a->entered)
		return VS_OK;
	for (uint32_t ms = 0; !fs_enter(a->fs); ms += POLL_MS) {
		if (ms >= a->gate->timeout_ms || atomic_load(&a->gate->closed))
			return VS_ERR_TIMEOUT;
		usleep(POLL_MS * 1000);
	}
	a->entered = true;
	if (a->has_client)
		a->slot = files_begin_serving(a->fs);
	return VS_OK;
}

void actor_leave(struct actor *a)
{
	if (!a->entered)
		return;
	if (a->has_client)
		files_end_serving(a->fs, a->slot);
	fs_leave(a->fs);
	a->entered = false;
}

void actor_note_progress(struct actor *a)
{
	if (!a->entered || !a->has_client)
		return;
	files_end_serving(a->fs, a->slot);
	a->slot = files_begin_serving(a->fs);
}

enum vs_err actor_yield(struct actor *a)
{
	if (atomic_load(&a->gate->closed))
		return VS_ERR_BUSY;
	actor_leave(a);
	return actor_enter(a);
}

enum vs_err actor_may(const struct actor *a, const struct files_attr *attr, uint32_t access)
{
	struct vfs_call user = a->call;
	struct files_attr file = *attr;

	/* An id that no user has takes the place of root's. */
	if (a->is_ordinary && !user.uid) {
		user.uid = UINT32_MAX;
		file.uid = attr->uid ? attr->uid : UINT32_MAX;
	}
	return a->privileged ? VS_OK : files_check_access(a->fs, &user, &file, access);
}

enum vs_err actor_may_rename(const struct actor *a, const struct files_attr *dir,
			     const struct files_attr *entry)
{
	return a->privileged ? VS_OK : files_check_rename(a->fs, &a->call, dir, entry);
}

bool actor_enter_patiently(struct actor *a)
{
	while (actor_enter(a))
		if (atomic_load(&a->gate->closed))
			return false;
	return true;
}

/*
 * The kernel takes the directory's lock for this.  A request that holds the lock may be waiting for
 * a pause to end, and the pause waits for all who have entered.
 */
static enum vs_err VS_MUST_USE tell_kernel(struct actor *a, uint64_t dir, struct bytes name,
					   uint64_t id)
{
	actor_leave(a);
	vfs_changed(a->fs, dir, name, id);
	return actor_enter(a);
}

static enum vs_err VS_MUST_USE tell_attributes(struct actor *a, uint64_t id)
{
	return tell_kernel(a, id, bytes_text(""), 0); /* no name has changed */
}

static enum vs_err check_free(void *arg, const struct vfs_target *t)
{
	(void)arg;
	return t ? VS_ERR_EXIST : VS_OK;
}

const struct vfs_condition actor_if_free = {.check = check_free};

enum vs_err actor_place(struct actor *a, struct vfs_placement *p)
{
	struct bytes rest = p->path;
	enum vs_err err = vfs_place(a->fs, &a->call, p);

	if (!err && p->keeps_file)
		return tell_attributes(a, p->attr.id);
	if (!err)
		err = tell_kernel(a, p->dir, object_path_next(&rest),
				  S_ISDIR(p->mode) ? p->attr.id : p->replaced);
	if (!err)
		files_let_go(a->fs, p->replaced);
	return err;
}

enum vs_err actor_remove(struct actor *a, uint64_t dir, struct bytes name, bool is_dir,
			 struct vfs_condition condition)
{
	uint64_t removed = 0;
	enum vs_err err = vfs_remove_if(a->fs, &a->call, dir, name, is_dir, condition, &removed);

	if (!err)
		err = tell_kernel(a, dir, name, removed);
	if (!err)
		files_let_go(a->fs, removed);
	return err;
}

static int by_id(const void *a, const void *b)
{
	const struct vfs_removal *const *x = a, *const *y = b;

	return ((*x)->id > (*y)->id) - ((*x)->id < (*y)->id);
}

enum vs_err actor_remove_many(struct actor *a, struct vfs_removal **names, uint32_t count)
{
	enum vs_err err = VS_OK;

	qsort(names, count, sizeof(struct vfs_removal *), by_id);
	for (uint32_t passed; count && !err; names += passed, count -= passed) {
		const uint32_t batch = count < VFS_REMOVALS_MAX ? count : VFS_REMOVALS_MAX;

		passed = batch;
		err = files_remove_many(a->fs, &a->call, names, batch);
		for (uint32_t n = 0; n < batch && !err; n++) {
			if (!names[n]->done)
				continue;
			passed = n + 1; /* the rest may not have fitted */
			err = tell_kernel(a, names[n]->dir, names[n]->name, names[n]->id);
			if (!err)
				files_let_go(a->fs, names[n]->id);
		}
	}
	return err;
}

enum vs_err actor_set_xattr(struct actor *a, uint64_t id, const char *bucket, const char *key,
			    const char *name, struct bytes value)
{
	const struct vfs_xattr x = {bytes_text(name), value.len ? value : bytes_of(NULL, 0)};
	const enum vs_err err =
		files_change_xattr_at(a->fs, &a->call, id, bytes_text(bucket), bytes_text(key), x);

	if (err)
		return err == VS_ERR_NODATA ? VS_OK : err;
	return tell_attributes(a, id);
}

enum vs_err actor_change_mode(struct actor *a, uint64_t id, const char *bucket, const char *key,
			      struct vfs_mode_change change)
{
	const enum vs_err err = files_change_mode_at(a->fs, &a->call, id, bytes_text(bucket),
						     bytes_text(key), change);

	return err ? err : tell_attributes(a, id);
}

enum vs_err actor_sync(struct actor *a)
{
	return replica_sync(actor_replica(a), replica_last_index(actor_replica(a)));
}

void actor_release(struct actor *a, struct vfs_handle **h)
{
	if (*h && actor_enter_patiently(a))
		vfs_release(a->fs, *h);
	*h = NULL;
}
