/* What the daemon is told when a device error stops its store (F54). */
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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_later_call_reports_the_first_error),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
