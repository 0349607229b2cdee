/*
 * Power loss under the real daemon: its data directory is on a disk that forgets
 * what was not synced (tests/lib/power_loss_disk.h).  The plug is pulled at a random moment under
 * nine kinds of clients; after the restart everything acknowledged is there, every
 * file is old or new, and scrub finds nothing wrong (F45, F46, F47, F63; P1, P2, P3).
 *
 * VS_MOUNT_SECONDS: time for all rounds (20).  VS_SEEDS: that many rounds instead.
 * VS_SEED_FIRST: the seed of the first round.
 */
#include "tests/lib/crowd.h"
#include "tests/lib/power_loss_disk.h"
#include "tests/lib/rand.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

enum { GONE_SECONDS = 60, OFF_MS = 3000 };

/* Names are durable when the call returns, or when something is synced after it. */
#define STRICT "segment=16M,commit=3600,durability=strict"
#define RELAXED "segment=16M,commit=3600"

static struct testfs tfs;
static struct plug disk;
static struct crowd crowd;
static bool sound; /* no test failed in the middle of a round */

/* --- the disk itself ------------------------------------------------------------- */

static void path_of(char *path, const char *name)
{
	snprintf(path, TESTFS_PATH + 64, "%s/%s", disk.dir, name);
}

/* Write text over the file from its start; synced or not. */
static void put(const char *name, const char *text, bool sync)
{
	char path[TESTFS_PATH + 64];
	int fd;

	path_of(path, name);
	fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	assert_true(fd >= 0);
	assert_int_equal(write(fd, text, strlen(text)), strlen(text));
	if (sync)
		assert_int_equal(fdatasync(fd), 0);
	close(fd);
}

static void sync_names(const char *dir)
{
	char path[TESTFS_PATH + 64];
	int fd;

	path_of(path, dir);
	fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	assert_true(fd >= 0);
	assert_int_equal(fsync(fd), 0);
	close(fd);
}

/* What the file holds, "-" when there is none. */
static const char *get(const char *name)
{
	static char text[64];
	char path[TESTFS_PATH + 64];
	ssize_t got;
	int fd;

	path_of(path, name);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0) {
		assert_int_equal(errno, ENOENT);
		return "-";
	}
	got = read(fd, text, sizeof text - 1);
	assert_true(got >= 0);
	text[got] = '\0';
	close(fd);
	return text;
}

/* Synced data and names stay, everything else is gone; open files are dead. */
static void test_disk_forgets(void **state)
{
	char from[TESTFS_PATH + 64], to[TESTFS_PATH + 64];
	char byte = 0;
	int fd;

	(void)state;
	if (testfs_missing())
		skip();
	path_of(from, "log");
	assert_int_equal(mkdir(from, 0700), 0);
	put("log/both", "old", true);
	put("data", "old", true);
	put("from", "moved", true);
	sync_names("log");
	sync_names("");
	put("log/both", "new", true);
	put("data", "NEW and longer", false);
	put("nameless", "x", true);
	path_of(from, "from");
	path_of(to, "to");
	assert_int_equal(rename(from, to), 0);
	assert_string_equal(get("data"), "NEW and longer");
	fd = open(to, O_RDWR | O_CLOEXEC);
	assert_true(fd >= 0);

	assert_true(plug_pull(&disk, 0));
	assert_int_equal(pwrite(fd, "x", 1, 0), -1);
	assert_int_equal(errno, EIO);
	assert_int_equal(open(to, O_RDWR | O_CLOEXEC), -1);
	assert_true(plug_restore(&disk, ENV_MEM_LOSE, 1));

	assert_int_equal(pread(fd, &byte, 1, 0), -1);
	close(fd);
	assert_string_equal(get("log/both"), "new");
	assert_string_equal(get("data"), "old");
	assert_string_equal(get("nameless"), "-");
	assert_string_equal(get("to"), "-");
	assert_string_equal(get("from"), "moved");
	/* an empty one for the daemon */
	plug_end(&disk);
	assert_true(plug_start(&disk, tfs.data, crowd.seed));
}

/* --- under the daemon ---------------------------------------------------------------- */

/* Later rounds reuse the files of the store, so only the first needs their names to be synced. */
static void test_new_store_outlasts_power_loss(void **state)
{
	char path[TESTFS_PATH + 64];
	int fd;

	(void)state;
	if (testfs_missing())
		skip();
	snprintf(path, sizeof path, "%s/file", tfs.mnt);
	assert_true(testfs_start(&tfs, STRICT));
	fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	assert_true(fd >= 0);
	assert_int_equal(close(fd), 0);
	assert_true(plug_pull(&disk, 0));
	(void)testfs_signal(&tfs, SIGKILL);
	assert_true(testfs_wait_gone(&tfs, GONE_SECONDS));
	assert_true(plug_restore(&disk, ENV_MEM_LOSE, 1));
	assert_true(testfs_start(&tfs, STRICT));
	assert_int_equal(access(path, F_OK), 0);
	assert_true(testfs_kill(&tfs));
	plug_end(&disk);
	assert_true(plug_start(&disk, tfs.data, crowd.seed));
}

/* Bring the power back after a loss that took the daemon with it. */
static void power_back(struct rnd *r)
{
	static const enum env_mem_crash modes[] = {ENV_MEM_TORN, ENV_MEM_TORN, ENV_MEM_BLOCKS,
						   ENV_MEM_LOSE, ENV_MEM_KEEP};

	assert_true(plug_restore(&disk, modes[rnd_below(r, sizeof modes / sizeof *modes)],
				 rnd_next(r)));
}

/* Most changes come in bursts: a few of them, or many. */
static uint32_t some_changes(struct rnd *r, uint32_t bits_max)
{
	return (uint32_t)rnd_between(r, 1, (uint64_t)1 << rnd_below(r, bits_max + 1));
}

/* The plug is pulled in the middle of some call, or between two. */
static void power_loss(struct rnd *r)
{
	uint64_t end = testfs_now_ms() + OFF_MS;

	if (rnd_chance(r, 3, 4)) {
		assert_true(plug_pull(&disk, some_changes(r, 11)));
		while (!plug_is_off(&disk) && testfs_now_ms() < end)
			testfs_sleep_ms(1);
	}
	assert_true(plug_pull(&disk, 0));
	/* it may have noticed and ended by itself */
	(void)testfs_signal(&tfs, SIGKILL);
	if (!testfs_wait_gone(&tfs, GONE_SECONDS))
		fail_msg("the daemon does not end: seed %llu", (unsigned long long)crowd.seed);
	power_back(r);
}

/* The plug is pulled while a daemon recovers. */
static void power_loss_in_start(struct rnd *r)
{
	char program[TESTFS_PATH + 16], dash_f[] = "-f";
	char *const argv[] = {program, dash_f, tfs.data, tfs.mnt, NULL};

	snprintf(program, sizeof program, "%s/veristore", tfs.bin);
	assert_true(plug_pull(&disk, some_changes(r, 7)));
	/* it ends with its disk; when it needed fewer changes, after a second */
	(void)testfs_run(argv, NULL, 1);
	assert_true(plug_pull(&disk, 0));
	power_back(r);
}

/* Start, look at what the rounds before left, and lose power under new clients. */
static void one_round(void)
{
	struct rnd r = rnd_of(~crowd.seed);
	bool strict = rnd_chance(&r, 2, 3);

	if (rnd_chance(&r, 1, 4))
		power_loss_in_start(&r);
	assert_true(testfs_start(&tfs, strict ? STRICT : RELAXED));
	assert_true(crowd_check(&crowd));
	if (crowd.round % 3 == 2)
		crowd_check_store(&crowd);
	crowd_start(&crowd, strict ? CROWD_ALL : CROWD_SYNCED);
	testfs_sleep_ms((uint32_t)rnd_below(&r, rnd_chance(&r, 1, 4) ? 1500 : 300));
	crowd_flags(&crowd, false, true);
	power_loss(&r);
	crowd_join(&crowd);
	crowd_next(&crowd);
}

static void test_power_loss(void **state)
{
	uint64_t seconds = testfs_env("VS_MOUNT_SECONDS", 20), rounds = testfs_env("VS_SEEDS", 0);
	uint64_t begin = testfs_now_ms(), first = crowd.seed;

	(void)state;
	if (testfs_missing())
		skip();
	for (uint64_t k = 0;
	     rounds ? k < rounds : k == 0 || testfs_now_ms() - begin < seconds * 1000; k++)
		one_round();
	assert_true(testfs_start(&tfs, STRICT));
	assert_true(crowd_check(&crowd));
	crowd_check_store(&crowd);
	assert_true(testfs_kill(&tfs));
	sound = true;
	print_message("seeds %llu to %llu, %llu ms\n", (unsigned long long)first,
		      (unsigned long long)crowd.seed - 1,
		      (unsigned long long)(testfs_now_ms() - begin));
}

/* The test is tested: a daemon that leaves out its syncs is caught. */
static void test_left_out_sync_is_noticed(void **state)
{
	uint64_t acked, end = testfs_now_ms() + GONE_SECONDS * 1000;

	(void)state;
	if (testfs_missing())
		skip();
	if (!sound)
		fail_msg("not run after the failure before");
	assert_true(testfs_start(&tfs, STRICT));
	crowd_start(&crowd, 1 << CLIENT_CREATE);
	assert_true(plug_ignore_syncs(&disk));
	acked = crowd_acked(&crowd);
	while (crowd_acked(&crowd) < acked + 5) {
		assert_true(testfs_now_ms() < end);
		testfs_sleep_ms(1);
	}
	crowd_flags(&crowd, false, true);
	assert_true(plug_pull(&disk, 0));
	(void)testfs_signal(&tfs, SIGKILL);
	assert_true(testfs_wait_gone(&tfs, GONE_SECONDS));
	crowd_join(&crowd);
	assert_true(plug_restore(&disk, ENV_MEM_LOSE, 1));
	print_message("expected: files are missing\n");
	assert_false(testfs_start(&tfs, STRICT) && crowd_check(&crowd));
}

static int setup(void **state)
{
	(void)state;
	if (testfs_missing()) {
		print_message("skipped: %s\n", testfs_missing());
		return 0;
	}
	return crowd_init(&crowd, &tfs,
			  testfs_env("VS_SEED_FIRST", testfs_now_ms() % 1000000 * 1000)) &&
			       testfs_init(&tfs) && plug_start(&disk, tfs.data, crowd.seed)
		       ? 0
		       : -1;
}

static int teardown(void **state)
{
	(void)state;
	crowd_fini(&crowd);
	if (tfs.pid)
		(void)testfs_kill(&tfs);
	plug_end(&disk);
	if (tfs.top[0])
		testfs_fini(&tfs);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_disk_forgets),
		cmocka_unit_test(test_new_store_outlasts_power_loss),
		cmocka_unit_test(test_power_loss),
		cmocka_unit_test(test_left_out_sync_is_noticed),
	};

	return cmocka_run_group_tests(tests, setup, teardown);
}
