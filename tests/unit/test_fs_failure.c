/* What the daemon is told when a device error stops its store (F54), and what a writer loses. */
#include "tests/unit/test_fs_util.h"

static void expect_stopped(struct sync_waiter *waiter, enum vs_err err)
{
	(void)waiter;
	assert_int_equal(err, VS_ERR_STOPPED);
}

/* The thread whose sync has failed need not be the first to report. */
static void a_later_call_reports_the_first_error(void **state)
{
	struct world w = {.env = env_mem_new(1), .stepped = true};
	struct sync_waiter waiter = {.done = expect_stopped};

	(void)state;
	world_up(&w);
	make_dir(&w, OBJECT_ROOT, "unsynced");
	env_mem_fail_mask(w.env, ENV_MEM_SYNC);
	env_mem_fail_at(w.env, 1, ENV_MEM_FAIL_ONCE);
	waiter.index = replica_last_index(w.replica);
	replica_sync_async(w.replica, &waiter);
	assert_int_equal(w.device, VS_OK);

	assert_int_equal(replica_sync(w.replica, waiter.index), VS_ERR_STOPPED);
	assert_int_equal(w.device, VS_ERR_IO_SYNC);

	(void)fs_free(w.fs);
	replica_close(w.replica);
	assert_int_not_equal(store_close(w.store), VS_OK);
	env_mem_free(w.env);
}

static enum vs_err fail_to_measure(struct env *e, struct env_space *out)
{
	(void)e, (void)out;
	return VS_ERR_IO_DIR;
}

/* The writer exits at the error, and a majority could still commit what its close proposes. */
static void P2_a_device_error_in_a_write_keeps_the_old_version(void **state)
{
	struct world w = {.env = env_mem_new(1), .stepped = true};
	struct env *disk = env_mem_env(w.env);
	const struct env_ops *real = disk->ops;
	struct env_ops failing = *real;
	struct vfs_handle *h;
	uint64_t id;

	(void)state;
	failing.space = fail_to_measure;
	world_up(&w);
	id = make_file(&w, OBJECT_ROOT, "file", "old version");
	h = open_id(&w, id, VFS_OPEN_WRITE | VFS_OPEN_TRUNC);
	put(&w, h, 0, "new");
	env_mem_advance(w.env, 1000000000u);
	disk->ops = &failing;
	assert_int_equal(vfs_write(w.fs, &w.c, h, 3, " version", 8, false), VS_ERR_IO_DIR);
	disk->ops = real;
	assert_int_not_equal(vfs_flush(w.fs, &w.c, h), VS_OK);
	vfs_release(w.fs, h);
	expect_text(&w, id, "old version");
	world_free(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_later_call_reports_the_first_error),
		cmocka_unit_test(P2_a_device_error_in_a_write_keeps_the_old_version),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
