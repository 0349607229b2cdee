/* client_group: members with two clients, A and B, and the calls that a kernel would make. */
#ifndef VS_TESTS_CLIENT_GROUP_H
#define VS_TESTS_CLIENT_GROUP_H

#include "consensus/service/session.h"
#include "fs/coherence/cache.h"
#include "fs/coherence/lock.h"
#include "fs/fs.h"
#include "fs/record/delegation.h"
#include "tests/lib/coop.h"
#include "tests/lib/mesh.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)
#define MS UINT64_C(1000000)

enum { A = MESH_NODES + 1, B, LEASE_MS = 300, SESSION_MS = 10000, GRACE_MS = 8000 };

struct group {
	struct mesh *m;
	struct fs *fs[MESH_MOUNTS + 1];
	struct vfs_call c;
	uint32_t commit_ms;            /* of the mounts that start from now on */
	uint32_t dirty_bytes;          /* likewise */
	uint32_t recovered_s;          /* likewise */
	enum fs_durability durability; /* likewise */
	uint32_t member, other;        /* of client A at first, and of client B; neither leads */
};

static inline void up(void *arg, uint32_t id)
{
	struct group *g = arg;
	struct fs_config fc = {.replica = mesh_replica(g->m, id),
			       .dirty_bytes = g->dirty_bytes,
			       .durability = g->durability,
			       .commit_ms = g->commit_ms,
			       .recovered_s = g->recovered_s,
			       .lease_ms = LEASE_MS,
			       .grace_ms = GRACE_MS};

	OK(fs_new(&fc, &g->fs[id]));
}

static inline void down(void *arg, uint32_t id)
{
	struct group *g = arg;

	(void)fs_free(g->fs[id]);
}

static inline void pass_ms(uint32_t ms)
{
	for (; ms >= 100; ms -= 100)
		usleep(100000);
}

/* mc has the number of nodes, and may have sizes. */
static inline void begin_sized(struct group *g, struct mesh_config mc, bool read_only,
			       uint32_t dirty_bytes)
{
	const uint32_t nodes = mc.count;

	mc.timeout_ms = 30000;
	mc.lease_ms = SESSION_MS;
	mc.seed = 1;
	mc.up = up;
	mc.down = down;
	mc.arg = g;
	*g = (struct group){.dirty_bytes = dirty_bytes};
	coop_begin(1, 30);
	mesh_new_with(&mc, &g->m);
	for (uint32_t id = 1; id <= nodes; id++)
		OK(vfs_fresh(g->fs[id]));
	pass_ms(2000);
	g->member = mesh_leader(g->m) % nodes + 1;
	g->other = g->member % nodes + 1;
	mesh_prepare_client(g->m, A, g->member, read_only);
	mesh_prepare_client(g->m, B, g->other, false);
	mesh_start(g->m, A);
	mesh_start(g->m, B);
}

static inline void begin_from(struct group *g, struct mesh_config mc, bool read_only)
{
	begin_sized(g, mc, read_only, FS_DIRTY_MIN);
}

static inline void begin_with(struct group *g, uint32_t nodes, bool read_only)
{
	begin_from(g, (struct mesh_config){.count = nodes}, read_only);
}

static inline void begin(struct group *g)
{
	begin_with(g, 3, false);
}

static inline struct client_status status_of(struct group *g, uint32_t id)
{
	struct client_status st;

	client_status(mesh_client(g->m, id), &st);
	return st;
}

static inline struct service_stats service_of(struct group *g, uint32_t id)
{
	struct service_stats st;

	service_stats(cluster_service(replica_cluster(mesh_replica(g->m, id))), &st);
	return st;
}

static inline void restart_members(struct group *g, void (*end)(struct mesh *m, uint32_t id))
{
	for (uint32_t id = 1; id <= 3; id++)
		mesh_cut(g->m, id, true);
	for (uint32_t id = 1; id <= 3; id++)
		end(g->m, id);
	for (uint32_t id = 1; id <= 3; id++) {
		mesh_cut(g->m, id, false);
		mesh_start(g->m, id);
	}
}

/* --- as a kernel would call --- */

static inline enum vs_err look_up(struct group *g, uint32_t id, uint64_t dir, const char *name,
				  struct vfs_attr *a)
{
	enum vs_err err = cache_fresh(g->fs[id], dir, 0, NULL);

	if (!err)
		err = cache_fresh_entry(g->fs[id], dir, bytes_text(name), NULL, &(uint64_t){0});
	return err ? err : vfs_lookup(g->fs[id], dir, bytes_text(name), a);
}

static inline uint64_t make_dir(struct group *g, uint32_t id, const char *name)
{
	struct vfs_attr a;

	OK(vfs_make(g->fs[id], &g->c, OBJECT_ROOT, bytes_text(name), S_IFDIR | 0755, 0, &a));
	return a.id;
}

static inline uint64_t write_file(struct group *g, uint32_t id, uint64_t dir, const char *name,
				  size_t len)
{
	uint8_t *data = malloc(len + 1);
	struct vfs_handle *h;
	struct vfs_attr a;

	assert_non_null(data);
	memset(data, name[0], len);
	OK(cache_fresh(g->fs[id], dir, 0, NULL));
	OK(vfs_create(g->fs[id], &g->c, dir, bytes_text(name), 0644, VFS_OPEN_WRITE | VFS_OPEN_EXCL,
		      &h, &a));
	OK(cache_fresh(g->fs[id], a.id, 0, NULL));
	OK(vfs_write(g->fs[id], &g->c, h, 0, data, len, false));
	OK(vfs_flush(g->fs[id], &g->c, h));
	vfs_release(g->fs[id], h);
	free(data);
	return a.id;
}

static inline struct vfs_handle *open_file(struct group *g, uint32_t id, uint64_t file,
					   uint32_t flags)
{
	struct vfs_handle *h;

	OK(cache_fresh(g->fs[id], file, 0, NULL));
	OK(vfs_open(g->fs[id], &g->c, file, flags, &h));
	return h;
}

static inline void expect_byte(struct group *g, uint32_t id, struct vfs_handle *h, uint64_t off,
			       char want)
{
	size_t got;
	char byte;

	OK(vfs_read(g->fs[id], h, off, &byte, 1, &got));
	assert_int_equal(got, 1);
	assert_int_equal(byte, want);
}

static inline enum vs_err lock(struct group *g, uint32_t id, struct vfs_handle *h)
{
	struct object_lock want = {.flock = true, .write = true, .owner = 1, .end = UINT64_MAX};

	OK(vfs_fresh(g->fs[id]));
	return lock_take_with(g->fs[id], &g->c, h, &want);
}

/* Until the lease of a mount covers the object. */
static inline void cover(struct group *g, uint32_t id, uint64_t object)
{
	for (uint32_t n = 0; !cache_is_current(g->fs[id], object); n++) {
		assert_true(n < 1000);
		OK(cache_fresh(g->fs[id], object, 0, NULL));
		usleep(10000);
	}
}

/* A program creates and removes a file until the directory is delegated to its mount. */
static inline void burst(struct group *g, uint32_t id, uint64_t dir)
{
	g->c.of_program = true;
	cover(g, id, dir);
	for (uint32_t n = 0; !delegation_is_held(g->fs[id], dir); n++) {
		assert_true(n < 10);
		(void)write_file(g, id, dir, "burst", 0);
		OK(vfs_unlink(g->fs[id], &g->c, dir, bytes_text("burst")));
	}
}

#endif
