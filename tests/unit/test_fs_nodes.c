/*
 * test_fs_nodes: three whole nodes with real threads, for the thread sanitizer; in
 * tests/sim they take turns.  Writers on all nodes append to one file while leadership
 * moves, and each byte is there in the end.
 */
#include "engine/base/assert.h"
#include "fs/coherence/lock.h"
#include "fs/fs.h"
#include "tests/lib/mesh.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <sys/stat.h>

#include <cmocka.h>

enum { NODES = 3, WRITERS = 6, APPENDS = 60, LEN = 1000 };

static struct mesh *mesh;
static struct fs *node[NODES + 1];
static struct vfs_attr file;

static void up(void *arg, uint32_t id)
{
	struct fs_config fc = {.replica = mesh_replica(mesh, id), .commit_ms = 10};

	(void)arg;
	vs_assert(!fs_new(&fc, &node[id]));
}

static void down(void *arg, uint32_t id)
{
	(void)arg;
	(void)fs_free(node[id]);
}

static void *append(void *arg)
{
	struct object_lock l = {.owner = *(uint8_t *)arg};
	struct fs *fs = node[1 + l.owner % NODES];
	struct vfs_call c = {0};
	uint8_t buf[LEN];

	memset(buf, (int)l.owner, sizeof buf);
	for (int i = 0; i < APPENDS; i++) {
		struct vfs_handle *h;

		vs_assert(!vfs_fresh(fs));
		vs_assert(!vfs_open(fs, &c, file.id, VFS_OPEN_WRITE | VFS_OPEN_APPEND, &h));
		vs_assert(!lock_take_with(fs, &c, h, &l));
		vs_assert(!vfs_write(fs, &c, h, 0, buf, sizeof buf, false));
		vs_assert(!vfs_flush(fs, &c, h));
		lock_close(fs, file.id, l.owner, false);
		vfs_release(fs, h);
	}
	return NULL;
}

static void F94_F96_appends(void **state)
{
	struct mesh_config mc = {.count = NODES, .absent_ms = UINT32_MAX, .up = up, .down = down};
	static uint8_t all[WRITERS * APPENDS * LEN + 1];
	uint32_t bytes_of_writer[256] = {0};
	pthread_t thread[WRITERS];
	uint8_t who[WRITERS];
	struct vfs_call c = {0};
	struct vfs_handle *h;
	size_t got;

	(void)state;
	mesh_new_with(&mc, &mesh);
	vs_assert(!vfs_fresh(node[1]));
	vs_assert(!vfs_make(node[1], &c, OBJECT_ROOT, bytes_of("f", 1), S_IFREG, 0, &file));
	for (uint8_t i = 0; i < WRITERS; i++) {
		who[i] = i;
		vs_assert(!pthread_create(&thread[i], NULL, append, &who[i]));
	}
	for (uint32_t id = 1; id <= NODES; id++)
		vs_assert(!node_transfer_leadership(replica_node(mesh_replica(mesh, id)), id));
	for (int i = 0; i < WRITERS; i++)
		vs_assert(!pthread_join(thread[i], NULL));
	vs_assert(!vfs_fresh(node[2]) && !vfs_open(node[2], &c, file.id, 0, &h));
	vs_assert(!vfs_read(node[2], h, 0, all, sizeof all, &got));
	vfs_release(node[2], h);
	assert_int_equal(got, sizeof all - 1);
	while (got)
		bytes_of_writer[all[--got]]++;
	for (int i = 0; i < WRITERS; i++)
		assert_int_equal(bytes_of_writer[i], APPENDS * LEN);
	mesh_free(mesh);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(F94_F96_appends)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
