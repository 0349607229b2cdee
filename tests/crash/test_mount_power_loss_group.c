/*
 * Power loss in a group of three real nodes, each on a disk that forgets what was not
 * synced (tests/lib/power_loss_disk.h), under nine kinds of clients on one of the mounts.
 *
 *   one node    a node without clients loses power: no call fails, it comes back (F64, P6)
 *   all nodes   at the same moment: everything acknowledged is there afterwards (F63, P1)
 *
 * VS_MOUNT_SECONDS: time for all rounds (20).  VS_SEEDS: that many rounds instead.
 * VS_SEED_FIRST: the seed of the first round.
 */
/* test-suite: long, ci */
#include "tests/lib/crowd.h"
#include "tests/lib/power_loss_disk.h"
#include "tests/lib/rand.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

enum { NODES = 3, GONE_SECONDS = 60, LEADER_SECONDS = 120, CHANGES_MAX = 500 };

static struct node {
	struct testfs tfs;
	struct plug disk;
} node[NODES];
static struct crowd crowd; /* on the mount of the first */
static uint32_t net;       /* 127.x.y.1: no port can be somebody else's */

static void start(uint32_t k)
{
	char options[512];
	int n = snprintf(options, sizeof options,
			 "segment=8M,cache=32M,dirty=32M,commit=3600,timeout=3600,node=%u,cluster=",
			 k + 1);

	for (uint32_t i = 0; i < NODES; i++)
		n += snprintf(options + n, sizeof options - (size_t)n, "%s%u@127.%u.%u.1:%u",
			      i ? "+" : "", i + 1, net / 250 + 1, net % 250 + 1, 7001 + i);
	assert_true(testfs_start(&node[k].tfs, options));
}

/* Power is gone: the daemon, too. */
static void take_down(uint32_t k, struct rnd *r)
{
	assert_true(plug_pull(&node[k].disk, 0));
	(void)testfs_signal(&node[k].tfs, SIGKILL);
	if (!testfs_wait_gone(&node[k].tfs, GONE_SECONDS))
		fail_msg("node %u does not end: seed %llu", k + 1, (unsigned long long)crowd.seed);
	assert_true(plug_restore(&node[k].disk, rnd_chance(r, 1, 4) ? ENV_MEM_LOSE : ENV_MEM_TORN,
				 rnd_next(r)));
}

static void wait_for_leader(void)
{
	uint64_t end = testfs_now_ms() + LEADER_SECONDS * 1000;
	char out[CROWD_OUT_MAX];

	while (testfs_admin(&node[0].tfs, "status", out, sizeof out) != 0 ||
	       testfs_number(out, "leader") - 1 >= NODES) {
		if (testfs_now_ms() > end)
			fail_msg("nobody leads: seed %llu: %s", (unsigned long long)crowd.seed,
				 out);
		testfs_sleep_ms(20);
	}
}

/* The clients do not notice; what they did is there, and stays. */
static void one_node(struct rnd *r)
{
	uint32_t k = (uint32_t)rnd_between(r, 1, NODES - 1);

	assert_true(plug_pull(&node[k].disk, (uint32_t)rnd_between(r, 1, CHANGES_MAX)));
	testfs_sleep_ms((uint32_t)rnd_below(r, 1000));
	take_down(k, r);
	testfs_sleep_ms((uint32_t)rnd_below(r, 500));
	start(k);
	crowd_flags(&crowd, true, false);
	crowd_join(&crowd);
}

static void all_nodes(struct rnd *r)
{
	crowd_flags(&crowd, false, true);
	for (uint32_t k = 0; k < NODES; k++)
		assert_true(plug_pull(&node[k].disk, 0));
	for (uint32_t k = 0; k < NODES; k++)
		take_down(k, r);
	crowd_join(&crowd);
	for (uint32_t k = 0; k < NODES; k++)
		start(k);
	wait_for_leader();
}

static void one_round(void)
{
	struct rnd r = rnd_of(~crowd.seed);

	crowd_start(&crowd, CROWD_ALL);
	testfs_sleep_ms((uint32_t)rnd_below(&r, 1000));
	if (rnd_chance(&r, 1, 3))
		one_node(&r);
	else
		all_nodes(&r);
	assert_true(crowd_check(&crowd));
	crowd_next(&crowd);
}

static void test_power_loss_F63_F64(void **state)
{
	uint64_t seconds = testfs_env("VS_MOUNT_SECONDS", 20), rounds = testfs_env("VS_SEEDS", 0);
	uint64_t begin = testfs_now_ms(), first = crowd.seed;
	char out[CROWD_OUT_MAX];

	(void)state;
	if (testfs_missing())
		skip();
	for (uint32_t k = 0; k < NODES; k++)
		start(k);
	wait_for_leader();
	for (uint64_t k = 0;
	     rounds ? k < rounds : k == 0 || testfs_now_ms() - begin < seconds * 1000; k++)
		one_round();
	for (uint32_t k = 0; k < NODES; k++) {
		assert_int_equal(testfs_admin(&node[k].tfs, "scrub", out, sizeof out), 0);
		assert_int_equal(testfs_number(out, "scrub_errors"), 0);
	}
	print_message("seeds %llu to %llu, %llu ms\n", (unsigned long long)first,
		      (unsigned long long)crowd.seed - 1,
		      (unsigned long long)(testfs_now_ms() - begin));
}

static int setup(void **state)
{
	uint64_t seed = testfs_env("VS_SEED_FIRST", testfs_now_ms() % 1000000 * 1000);
	struct rnd r = rnd_of(testfs_now_ms());

	(void)state;
	if (testfs_missing()) {
		print_message("skipped: %s\n", testfs_missing());
		return 0;
	}
	net = (uint32_t)rnd_below(&r, 250 * 250);
	for (uint32_t k = 0; k < NODES; k++)
		if (!testfs_init(&node[k].tfs) ||
		    !plug_start(&node[k].disk, node[k].tfs.data, seed + k))
			return -1;
	return crowd_init(&crowd, &node[0].tfs, seed) ? 0 : -1;
}

static int teardown(void **state)
{
	(void)state;
	crowd_fini(&crowd);
	for (uint32_t k = 0; k < NODES; k++) {
		if (node[k].tfs.pid)
			(void)testfs_kill(&node[k].tfs);
		plug_end(&node[k].disk);
		if (node[k].tfs.top[0])
			testfs_fini(&node[k].tfs);
	}
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_power_loss_F63_F64),
	};

	return cmocka_run_group_tests(tests, setup, teardown);
}
