/*
 * test_fs_sim: the simulated node (fs_sim.h) for some hundred seeds, VS_SEEDS
 * from VS_SEED_FIRST on, and checkers that notice what is wrong.
 */
#include "tests/lib/work.h"
#include "tests/sim/fs_sim.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include <cmocka.h>

enum { SEEDS = 300, OPS = 500 };

static void runs(uint32_t faults, uint64_t share)
{
	struct fs_sim_options o = {.ops = OPS, .faults = faults};
	uint64_t seeds = work_number("VS_SEEDS", SEEDS) / share + 1;

	o.seed = work_number("VS_SEED_FIRST", 1);
	assert_int_equal(fs_sim_seeds(&o, seeds, 3), 0);
}

static void test_no_faults(void **state)
{
	(void)state;
	runs(0, 4);
}

static void test_F26_F54_F55_F56_F63_F74_F89_F92_all_faults(void **state)
{
	(void)state;
	runs(FS_SIM_FAULTS, 1);
}

static void test_F89_kill(void **state)
{
	(void)state;
	runs(FS_SIM_KILL | FS_SIM_POWER, 4);
}

/* Seeds that failed once; tests/README.md says why. */
static void test_found_before(void **state)
{
	static const uint64_t seeds[] = {1366, 4614, 7030, 11240, 19123, 50212, 53631, 60037};

	(void)state;
	for (size_t i = 0; i < sizeof seeds / sizeof *seeds; i++) {
		struct fs_sim_options o = {.seed = seeds[i], .ops = 600, .faults = FS_SIM_FAULTS};

		assert_int_equal(fs_sim_seeds(&o, 1, 1), 0);
	}
}

/* --- the model itself */

static struct fsm_node *file_of(struct fsm *m, const char *text)
{
	struct fsm_node *n;

	fsm_init(m);
	assert_int_equal(fsm_make(m, OBJECT_ROOT, "f", 7, S_IFREG | 0644, NULL), VS_OK);
	n = fsm_node(m, 7);
	fsm_write(n, blob_new(text, strlen(text)), 0);
	fsm_commit(n);
	return n;
}

/* have: a directory with one file of these bytes, or none. */
static bool may_find(struct fsm *m, const char *text)
{
	char why[200];
	struct fsm have;
	bool ok;

	fsm_init(&have);
	if (text)
		(void)file_of(&have, text);
	ok = fsm_is_crashed(m, &have, why, sizeof why);
	fsm_fini(&have);
	return ok;
}

static void test_what_a_crash_may_leave(void **state)
{
	struct fsm_node *n;
	struct fsm m;

	(void)state;
	n = file_of(&m, "old");
	assert_true(may_find(&m, "old"));
	assert_false(may_find(&m, "odd"));
	assert_false(may_find(&m, NULL));
	/* replaced, not committed: the old one; after it the new one */
	fsm_truncate(n, 0);
	fsm_write(n, blob_new("new", 3), 0);
	assert_true(may_find(&m, "old"));
	assert_false(may_find(&m, "new") || may_find(&m, "") || may_find(&m, "nld"));
	fsm_maybe_commit(n);
	assert_true(may_find(&m, "old") && may_find(&m, "new"));
	assert_false(may_find(&m, ""));
	fsm_commit(n);
	assert_true(may_find(&m, "new"));
	assert_false(may_find(&m, "old"));
	/* in place: either */
	fsm_write(n, blob_new("now", 3), 0);
	assert_true(may_find(&m, "new") && may_find(&m, "now"));
	assert_false(may_find(&m, "old"));
	/* made, not committed: not there */
	n->stage = FSM_PENDING;
	assert_true(may_find(&m, NULL));
	assert_false(may_find(&m, "now"));
	fsm_fini(&m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_what_a_crash_may_leave),
		cmocka_unit_test(test_no_faults),
		cmocka_unit_test(test_found_before),
		cmocka_unit_test(test_F89_kill),
		cmocka_unit_test(test_F26_F54_F55_F56_F63_F74_F89_F92_all_faults),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
