/* test_fs_client_idle: members and clients without work sleep. */
#include "tests/sim/client_group.h"

static void an_idle_cluster_sleeps(void **state)
{
	enum { SECONDS = 10, TURNS_A_SECOND = 260 };
	struct group g;
	uint64_t turns;

	(void)state;
	begin(&g);
	pass_ms(15000);
	turns = coop_turns();
	pass_ms(SECONDS * 1000);
	turns = coop_turns() - turns;
	mesh_free(g.m);
	assert_in_range(turns / SECONDS, 1, TURNS_A_SECOND);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(an_idle_cluster_sleeps)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
