/* test_fs_late_commit: attributes that change between a write and its commit. */
#include "tests/sim/client_group.h"

#define CAPS bytes_text("security.capability")

static const uint32_t opens[] = {VFS_OPEN_WRITE, VFS_OPEN_WRITE | VFS_OPEN_TRUNC,
				 VFS_OPEN_WRITE | VFS_OPEN_APPEND};

/* A user without privileges writes on A. */
static struct vfs_handle *begin_write(struct group *g, uint64_t file, uint32_t flags)
{
	struct vfs_handle *h = open_file(g, A, file, flags);

	OK(vfs_write(g->fs[A], &(struct vfs_call){.uid = 99, .kill_priv = true}, h, 0, "x", 1,
		     flags & VFS_OPEN_APPEND));
	return h;
}

static struct vfs_attr set(struct group *g, uint32_t id, uint64_t file, struct vfs_setattr s)
{
	struct vfs_attr a;

	OK(vfs_fresh(g->fs[id]));
	OK(vfs_setattr(g->fs[id], &g->c, file, &s, &a));
	return a;
}

static struct vfs_attr end_write(struct group *g, struct vfs_handle *h)
{
	const uint64_t file = vfs_handle_id(h);
	struct vfs_attr a;

	OK(vfs_flush(g->fs[A], &g->c, h));
	vfs_release(g->fs[A], h);
	OK(vfs_fresh(g->fs[B]));
	OK(vfs_getattr(g->fs[B], file, &a));
	return a;
}

static void privileges_cover_only_the_content_that_their_mount_saw(void **state)
{
	struct group g;
	uint64_t file;

	(void)state;
	begin(&g);
	file = write_file(&g, A, OBJECT_ROOT, "f", 1);
	for (size_t n = 0; n < sizeof opens / sizeof *opens; n++) {
		for (uint32_t id = A; id <= B; id++) {
			struct vfs_handle *h = begin_write(&g, file, opens[n]);

			(void)set(&g, id, file,
				  (struct vfs_setattr){.set = VFS_SET_MODE, .mode = 06755});
			OK(vfs_setxattr(g.fs[id], &g.c, file, CAPS, bytes_text("c"), 0));
			assert_int_equal(end_write(&g, h).mode & 07777, id == A ? 06755 : 0755);
			assert_int_equal(vfs_getxattr(g.fs[B], file, CAPS, &(char){0}, 1,
						      &(size_t){0}),
					 id == A ? VS_OK : VS_ERR_NODATA);
		}
	}
	mesh_free(g.m);
}

static void only_an_explicit_time_sets_the_mtime_back(void **state)
{
	struct group g;
	uint64_t file;

	(void)state;
	begin(&g);
	file = write_file(&g, A, OBJECT_ROOT, "f", 1);
	for (size_t n = 0; n < sizeof opens / sizeof *opens; n++) {
		struct vfs_handle *h = begin_write(&g, file, opens[n]);
		struct vfs_attr touched;

		pass_ms(1000);
		touched = set(&g, B, file, (struct vfs_setattr){.set = VFS_SET_MTIME_NOW});
		pass_ms(1000);
		assert_true(end_write(&g, h).mtime_ns > touched.mtime_ns);
		h = begin_write(&g, file, opens[n]);
		(void)set(&g, A, file, (struct vfs_setattr){.set = VFS_SET_MTIME, .mtime_ns = 7});
		assert_int_equal(end_write(&g, h).mtime_ns, 7);
	}
	mesh_free(g.m);
}

static int64_t mtime_on(struct group *g, uint32_t id)
{
	struct vfs_attr a = {0};

	OK(look_up(g, id, OBJECT_ROOT, "lock", &a));
	return a.mtime_ns;
}

/* As the heartbeat of a lock file, before and after its first save. */
static void the_times_of_a_new_file_are_shared(void **state)
{
	(void)state;
	for (size_t len = 0; len < 2; len++) {
		struct vfs_setattr touch = {.set = VFS_SET_MTIME};
		struct vfs_handle *h;
		struct vfs_attr a;
		struct group g;

		begin(&g);
		g.commit_ms = 1000;
		g.recovered_s = 60;
		mesh_stop(g.m, A);
		mesh_start(g.m, A);
		cover(&g, A, OBJECT_ROOT);
		OK(vfs_create(g.fs[A], &g.c, OBJECT_ROOT, bytes_text("lock"), 0644,
			      VFS_OPEN_WRITE | VFS_OPEN_TRUNC | VFS_OPEN_EXCL, &h, &a));
		if (len)
			OK(vfs_write(g.fs[A], &g.c, h, 0, "1", len, false));
		for (touch.mtime_ns = 1; touch.mtime_ns < 6; touch.mtime_ns++) {
			(void)set(&g, A, a.id, touch);
			assert_int_equal(mtime_on(&g, B), touch.mtime_ns);
			pass_ms(700);
		}
		assert_true(h->inode->has_saved);
		(void)set(&g, len ? A : B, a.id, touch);
		assert_int_equal(mtime_on(&g, A), touch.mtime_ns);
		assert_int_equal(end_write(&g, h).mtime_ns, touch.mtime_ns);
		mesh_free(g.m);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(privileges_cover_only_the_content_that_their_mount_saw),
		cmocka_unit_test(only_an_explicit_time_sets_the_mtime_back),
		cmocka_unit_test(the_times_of_a_new_file_are_shared),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
