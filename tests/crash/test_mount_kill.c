/*
 * The daemon ends in every way under nine kinds of clients, and starts again:
 * everything acknowledged is there, every file is old or new, nothing zeroed or
 * half-written shows, unlinked files stay away, scrub and gc find nothing wrong
 * (F89, F90, F91, F92; P1, P2, P3, P9).
 *
 * VS_MOUNT_SECONDS: time for all rounds (25).  VS_SEEDS: that many rounds of
 * each way instead.  VS_SEED_FIRST: the seed of the first round.
 */
/* test-suite: long, ci */
#include "tests/lib/crowd.h"
#include "tests/lib/rand.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cmocka.h>

enum { GONE_SECONDS = 60 };

enum way {
	WAY_KILL,       /* kill -9 */
	WAY_KILL_START, /* and again kill -9 of the daemons that recover */
	WAY_TERM,       /* SIGTERM with open files */
	WAY_BUSY,       /* fusermount3 -u is refused; kill -9 */
	WAY_LAZY,       /* fusermount3 -uz; it ends when the last client did */
	WAY_STOP,       /* SIGSTOP, SIGCONT, nothing happens; kill -9 */
	WAYS
};
/* No commit by itself: what a client did not ask for must not be half there. */
#define COMMIT_LATE "commit=3600"
/* Of a hundred. */
static const uint32_t way_share[WAYS] = {40, 15, 12, 8, 15, 10};

static struct testfs tfs;
static struct crowd crowd;
static bool broken; /* a test failed in the middle of a round */

/* End the daemon under the clients; on return both are gone. */
static void end_daemon(enum way way, struct rnd *r)
{
	switch (way) {
	case WAY_BUSY:
		assert_true(tfs.plain || !testfs_unmount(&tfs, false));
		testfs_sleep_ms((uint32_t)rnd_below(r, 50));
		break;
	case WAY_STOP:
		assert_true(testfs_signal(&tfs, tfs.plain ? 0 : SIGSTOP));
		testfs_sleep_ms((uint32_t)rnd_below(r, 200));
		assert_true(testfs_signal(&tfs, SIGCONT));
		testfs_sleep_ms((uint32_t)rnd_below(r, 100));
		break;
	case WAY_LAZY:
		assert_true(testfs_unmount(&tfs, true));
		testfs_sleep_ms((uint32_t)rnd_below(r, 100));
		assert_true(testfs_signal(&tfs, 0));
		crowd_flags(&crowd, true, false);
		crowd_join(&crowd);
		assert_true(testfs_wait_gone(&tfs, GONE_SECONDS));
		assert_false(testfs_mounted(&tfs));
		return;
	default:
		break;
	}
	crowd_flags(&crowd, tfs.plain, true);
	if (way == WAY_TERM)
		crowd_cut(&crowd);
	assert_true(testfs_signal(&tfs, way == WAY_TERM ? SIGTERM : SIGKILL));
	if (!testfs_wait_gone(&tfs, GONE_SECONDS))
		fail_msg("the daemon does not end: seed %llu", (unsigned long long)crowd.seed);
	crowd_join(&crowd);
	if (way == WAY_TERM)
		assert_false(testfs_mounted(&tfs));
}

static void one_round(enum way way)
{
	struct rnd r = rnd_of(crowd.seed ^ (uint64_t)way << 56);

	crowd_start(&crowd, CROWD_ALL);
	testfs_sleep_ms((uint32_t)rnd_below(&r, rnd_chance(&r, 1, 4) ? 1500 : 300));
	end_daemon(way, &r);
	for (uint64_t k = way == WAY_KILL_START ? rnd_between(&r, 1, 3) : 0; k && !tfs.plain; k--) {
		assert_true(testfs_start(&tfs, COMMIT_LATE));
		testfs_sleep_ms((uint32_t)rnd_below(&r, 20));
		assert_true(testfs_kill(&tfs));
	}
	assert_true(testfs_start(&tfs, rnd_chance(&r, 1, 4) ? "commit=3600,cache=4M,dirty=8M"
							    : COMMIT_LATE));
	assert_true(crowd_check(&crowd));
	if (crowd.round % 3 == 0)
		crowd_check_store(&crowd);
	crowd_next(&crowd);
}

static void run_way(enum way way)
{
	uint64_t seconds = testfs_env("VS_MOUNT_SECONDS", 25), rounds = testfs_env("VS_SEEDS", 0);
	uint64_t begin = testfs_now_ms(), first = crowd.seed;

	if (testfs_missing())
		skip();
	if (broken)
		fail_msg("not run after the failure before");
	broken = true;
	for (uint64_t k = 0;
	     rounds ? k < rounds
		    : k == 0 || testfs_now_ms() - begin < seconds * 10 * way_share[way];
	     k++)
		one_round(way);
	broken = false;
	print_message("seeds %llu to %llu, %llu ms\n", (unsigned long long)first,
		      (unsigned long long)crowd.seed - 1,
		      (unsigned long long)(testfs_now_ms() - begin));
}

static void test_kill(void **state)
{
	(void)state;
	run_way(WAY_KILL);
}

static void test_kill_in_recovery(void **state)
{
	(void)state;
	run_way(WAY_KILL_START);
}

static void test_term(void **state)
{
	(void)state;
	run_way(WAY_TERM);
}

static void test_busy(void **state)
{
	(void)state;
	run_way(WAY_BUSY);
}

static void test_lazy(void **state)
{
	(void)state;
	run_way(WAY_LAZY);
}

static void test_stop_cont(void **state)
{
	(void)state;
	run_way(WAY_STOP);
}

/* All removed: no inode and no chunk is left of what the crashes cut off (F92). */
static void test_nothing_is_left(void **state)
{
	struct statvfs before, after;
	struct stat st;
	uint64_t kept;
	char out[CROWD_OUT_MAX];

	(void)state;
	if (testfs_missing())
		skip();
	if (broken)
		fail_msg("not run after the failure before");
	crowd_remove(&crowd);
	/* The directory itself stays.  It has an inode, and times, from the first recovery on. */
	snprintf(out, sizeof(out), "%s/.recovered", tfs.mnt);
	testfs_remove(out);
	kept = stat(out, &st) == 0 && st.st_mtime != 0;
	/* It belongs to root, so other users can only empty the directories in it. */
	if (kept && geteuid() != 0)
		kept += st.st_nlink - 2;
	crowd_check_store(&crowd);
	if (tfs.plain)
		return;
	assert_int_equal(statvfs(tfs.mnt, &after), 0);
	assert_int_equal(testfs_admin(&tfs, "status", out, sizeof(out)), 0);
	if (testfs_number(out, "live_bytes") != 0)
		fail_msg("live bytes in an empty file system: %s", out);
	assert_true(testfs_unmount_idle(&tfs));
	assert_true(testfs_wait_gone(&tfs, GONE_SECONDS));
	/* an empty one tells how many inodes that is */
	snprintf(tfs.data, sizeof(tfs.data), "%s/data2", tfs.top);
	assert_true(testfs_start(&tfs, NULL));
	assert_int_equal(statvfs(tfs.mnt, &before), 0);
	assert_int_equal(after.f_files - after.f_ffree, before.f_files - before.f_ffree + kept);
}

static int setup(void **state)
{
	(void)state;
	if (testfs_missing()) {
		print_message("skipped: %s\n", testfs_missing());
		return 0;
	}
	/* small segments: many are sealed, cleaned and recycled in a short time */
	return crowd_init(&crowd, &tfs,
			  testfs_env("VS_SEED_FIRST", testfs_now_ms() % 1000000 * 1000)) &&
			       testfs_init(&tfs) && testfs_start(&tfs, "segment=16M," COMMIT_LATE)
		       ? 0
		       : -1;
}

static int teardown(void **state)
{
	(void)state;
	crowd_fini(&crowd);
	if (tfs.top[0])
		testfs_fini(&tfs);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_kill),
		cmocka_unit_test(test_kill_in_recovery),
		cmocka_unit_test(test_term),
		cmocka_unit_test(test_busy),
		cmocka_unit_test(test_lazy),
		cmocka_unit_test(test_stop_cont),
		cmocka_unit_test(test_nothing_is_left),
	};

	return cmocka_run_group_tests(tests, setup, teardown);
}
