#include "tests/sim/scene.h"

#include "consensus/lease/roster.h"
#include "fs/ops/ops.h"
#include "fs/record/delegation.h"
#include "fs/state/acl.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define LEASE_MS 300u
#define BURST_MAX 10u

/* --- nodes --- */

void scene_up(void *scene, uint32_t id)
{
	struct scene *s = scene;
	struct fs_config fc = {.replica = mesh_replica(s->m, id), .dirty_bytes = FS_DIRTY_MIN};

	if (s->mounted) {
		fc.lease_ms = LEASE_MS;
		fc.commit_ms = 1000;
		fc.recovered_s = 60;
	}
	vs_assert(fs_new(&fc, &s->fs[id]) == VS_OK);
	if (s->old_kernel[id])
		km_free(s->old_kernel[id]);
	s->old_kernel[id] = s->kernel[id];
	s->kernel[id] = km_new(s->m, id, s->fs[id], &s->stats);
}

void scene_down(void *scene, uint32_t id)
{
	struct scene *s = scene;

	km_disconnect(s->kernel[id]);
	(void)fs_free(s->fs[id]);
}

void scene_free_kernels(struct scene *s)
{
	for (uint32_t id = 1; id <= NODES; id++) {
		km_free(s->kernel[id]);
		if (s->old_kernel[id])
			km_free(s->old_kernel[id]);
	}
}

enum vs_err scene_mount(struct scene *s)
{
	s->mounted = true;
	for (uint32_t id = 1; id <= NODES; id++) {
		scene_down(s, id);
		scene_up(s, id);
	}
	return scene_settle(s);
}

enum vs_err scene_epoch(struct scene *s)
{
	struct fs *fs = s->fs[s->id];
	struct roster r;
	enum vs_err err = roster_load(replica_store(fs->replica), &r);

	if (!err)
		err = roster_change(replica_store(fs->replica), &r, 0, NULL);
	return err ? err : replica_lease_barrier(fs->replica, 0, NULL);
}

enum vs_err scene_settle(struct scene *s)
{
	enum vs_err err;

	for (uint32_t id = 1; id <= NODES; id++)
		(void)replica_lease_covers(s->fs[id]->replica, OBJECT_ROOT);
	usleep(3 * LEASE_MS * 1000);
	s->id = 1;
	err = scene_epoch(s);
	for (uint32_t id = 1; id <= NODES && !err; id++)
		err = replica_lease_barrier(s->fs[id]->replica, 0, NULL);
	return err;
}

enum vs_err scene_delay(struct scene *s)
{
	s->delay_us = (uint32_t)strtoul(s->word[1], NULL, 10) * 1000;
	return VS_OK;
}

/* --- paths --- */

static struct km_call call_of(const struct scene *s)
{
	bool old = !strcmp(s->word[0], "oldstat");

	return (struct km_call){.k = (old ? s->old_kernel : s->kernel)[s->id],
				.pid = s->pid,
				.delay_us = s->delay_us};
}

/* Walk to the last component of the path. */
static enum vs_err walk_to(struct km_call *c, const char *path, uint64_t *dir, struct bytes *name)
{
	struct vfs_attr a = {.id = OBJECT_ROOT};
	enum vs_err err = VS_OK;

	path += *path == '/';
	for (const char *end; !err && (end = strchr(path, '/')); path = end + 1)
		err = km_lookup(c, a.id, bytes_of(path, (size_t)(end - path)), &a);
	*dir = a.id;
	*name = bytes_of(path, strlen(path));
	return err;
}

enum vs_err scene_walk(struct scene *s, struct vfs_attr *out)
{
	struct km_call c = call_of(s);
	struct bytes name;
	enum vs_err err = walk_to(&c, s->word[2], &out->id, &name);

	return err || !name.len ? err : km_lookup(&c, out->id, name, out);
}

enum vs_err scene_stat(struct scene *s)
{
	struct km_call c = call_of(s);
	struct vfs_attr a;
	enum vs_err err = scene_walk(s, &a);

	if (err || !strcmp(s->word[0], "lookup"))
		return err;
	err = km_getattr(&c, a.id, &a);
	if (!err && !strcmp(s->word[0], "mtime"))
		snprintf(s->result, sizeof s->result, "%lld", (long long)a.mtime_ns);
	else if (!err)
		snprintf(s->result, sizeof s->result, "%o %llu", a.mode & 07777,
			 (unsigned long long)a.size);
	return err;
}

static bool count_entry(void *count, const struct vfs_dirent *d)
{
	(void)d;
	++*(uint32_t *)count;
	return true;
}

enum vs_err scene_list(struct scene *s)
{
	struct km_call c = call_of(s);
	uint32_t count = 0;
	struct vfs_attr a;
	enum vs_err err = scene_walk(s, &a);

	if (!err)
		err = km_list(&c, a.id, count_entry, &count);
	snprintf(s->result, sizeof s->result, "%u", count);
	return err;
}

enum vs_err scene_noacl(struct scene *s)
{
	struct bytes name = bytes_of(ACL_DEFAULT, strlen(ACL_DEFAULT));
	struct vfs_attr a;
	enum vs_err err = scene_walk(s, &a);

	return err ? err : vfs_removexattr(s->fs[s->id], &s->c, a.id, name);
}

enum vs_err scene_xattr(struct scene *s)
{
	struct vfs_attr a;
	enum vs_err err = scene_walk(s, &a);

	return err ? err
		   : vfs_setxattr(s->fs[s->id], &s->c, a.id, bytes_text("user.a"), bytes_text("b"),
				  0);
}

enum vs_err scene_cached(struct scene *s)
{
	struct km_call c = call_of(s);
	struct vfs_attr a;
	enum vs_err err = scene_walk(s, &a);

	if (!err)
		err = km_getattr(&c, a.id, &a);
	snprintf(s->result, sizeof s->result, "%s", c.hit ? "yes" : "no");
	return err;
}

enum vs_err scene_pause(struct scene *s)
{
	fs_pause(s->fs[s->id]);
	return fs_resume(s->fs[s->id]);
}

enum vs_err scene_mkdir(struct scene *s)
{
	struct km_call c = call_of(s);
	struct bytes name;
	struct vfs_attr a;
	uint64_t dir;
	enum vs_err err = walk_to(&c, s->word[2], &dir, &name);

	return err ? err : vfs_make(s->fs[s->id], &s->c, dir, name, S_IFDIR | 0755, 0, &a);
}

enum vs_err scene_parent(struct scene *s, uint64_t *dir, struct bytes *name)
{
	struct km_call c = call_of(s);

	return walk_to(&c, s->word[2], dir, name);
}

enum vs_err scene_burst(struct scene *s)
{
	const struct bytes name = bytes_text("burst");
	struct fs *fs = s->fs[s->id];
	struct vfs_attr dir, a;
	struct vfs_handle *h;
	enum vs_err err = scene_walk(s, &dir);

	s->c.of_program = true;
	for (uint32_t n = 0; !err && !delegation_is_held(fs, dir.id); n++) {
		err = n < BURST_MAX
			      ? vfs_create(fs, &s->c, dir.id, name, 0644, VFS_OPEN_WRITE, &h, &a)
			      : VS_ERR_BUSY;
		if (err)
			break;
		err = vfs_flush(fs, &s->c, h);
		vfs_release(fs, h);
		if (!err)
			err = vfs_unlink(fs, &s->c, dir.id, name);
	}
	return err;
}

enum vs_err scene_chmod(struct scene *s)
{
	struct vfs_setattr to = {.set = VFS_SET_MODE,
				 .mode = (uint32_t)strtoul(s->word[3], NULL, 8)};
	struct vfs_attr a;
	enum vs_err err = scene_walk(s, &a);

	return err ? err : vfs_setattr(s->fs[s->id], &s->c, a.id, &to, &a);
}

enum vs_err scene_remove(struct scene *s)
{
	struct km_removal r = {.kind = *s->word[3] ? KM_RENAME : KM_RMDIR,
			       .looks_up = !strcmp(s->word[0], "mv"),
			       .gap_us = (uint32_t)strtoul(s->word[4], NULL, 10) * 1000};
	struct replica *replica = s->fs[s->id]->replica;
	struct km_call c = call_of(s);
	enum vs_err err = walk_to(&c, s->word[2], &r.dir, &r.name);

	if (!err)
		err = walk_to(&c, s->word[3], &r.to_dir, &r.to_name);
	if (!err && !(replica_lease_covers(replica, r.dir).object &&
		      replica_lease_covers(replica, r.to_dir).object))
		err = vfs_fresh(s->fs[s->id]);
	return err ? err : km_remove(&c, &s->c, &r);
}

/* --- open files --- */

enum vs_err scene_flock(struct scene *s)
{
	struct km_call c = {.k = s->kernel[s->f->node], .pid = s->pid};
	struct object_lock l = {.flock = true,
				.write = true,
				.owner = (uint64_t)(s->f - s->file),
				.end = UINT64_MAX};

	return km_try_lock(&c, &s->c, s->f->h, &l);
}

enum vs_err scene_exit(struct scene *s)
{
	struct km_call c = {.k = s->kernel[s->f->node], .pid = s->pid};

	return km_close(&c, &s->c, s->f->h, (uint32_t)strtoul(s->word[2], NULL, 10) * 1000);
}
