/* test_tools_queues: the commands that read many files see what mounts have queued (P4). */
#include "tests/sim/holder.h"
#include "tools/control/serve_open_files.h"

static uint64_t files_after_wait(void)
{
	struct keyspace *keys = stored_keys();
	struct volume_usage used;

	OK(serve_await_queues(mesh_replica(g->m, g->other)));
	OK(volume_get_usage(keys, t.own.id, &used));
	return used.files;
}

static void the_usage_has_the_queue(void **state)
{
	(void)state;
	for (uint32_t pause_ms = 0; pause_ms <= 900; pause_ms += 300) {
		uint64_t before;

		new_dir();
		before = files_after_wait();
		for (char name[] = "a"; *name < 'k'; ++*name) {
			g->c.index = 0;
			OK(make_in_dir(holder, name));
		}
		assert_int_equal(g->c.index, 0);
		coop_pause(holder, pause_ms * MS);
		assert_int_equal(files_after_wait(), before + 10);
		burst(g, holder, dir); /* it has not been recalled */
		pass_ms(3 * GRACE_MS); /* the removed files go */
	}
}

static void a_silent_holder_is_passed_over(void **state)
{
	uint64_t began_ms;

	(void)state;
	queue();
	coop_pause(holder, 10000 * MS);
	OK(vfs_fresh(g->fs[g->other]));
	began_ms = fs_now_ms(g->fs[g->other]);
	OK(serve_await_queues(mesh_replica(g->m, g->other)));
	assert_in_range(fs_now_ms(g->fs[g->other]) - began_ms, 1000, 3000);
	OK(finish());
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		ON(the_usage_has_the_queue, CLIENT | FSYNC),
		ON(the_usage_has_the_queue, MEMBER | FSYNC),
		ON(a_silent_holder_is_passed_over, CLIENT | FSYNC),
	};

	cmocka_set_test_filter(getenv("VS_CASE"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
