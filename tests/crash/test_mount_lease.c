/*
 * Leases and kernel caches on real mounts, and mounts whose node is stopped or alone.  A busy
 * machine can lose a lease at any time, so what a lease saves is counted in tests/scenario/cost_*.
 */
/* test-suite: long, ci */
#include "tests/lib/mountcase.h"
#include "tests/lib/syscalls.h"

#include <linux/fs.h>

#define READS "operation_duration_seconds_count{operation=\"read\"}"

/* By how much the command raises a counter of node n. */
static uint64_t cost(uint32_t n, const char *counter, const char *command)
{
	uint64_t before = metric(n, counter);

	assert_string_equal(shell_output("here=%c; %s", 'A' + n, command), "");
	return metric(n, counter) - before;
}

static void copies_keep_attributes(void)
{
	assert_quiet("mkdir src; for n in {1..50}; do seq $((n * 40)) >src/$n; done;"
		     "chown 7:8 src/*; chmod 640 src/*; tar cf src.tar src");
	assert_quiet("for m in A B C; do cp -a src $(mktemp -dp $m);"
		     "tar xf src.tar -C $(mktemp -dp $m); done");
	assert_quiet("for d in B/*; do tar df src.tar -C $d; done");
}

static void default_acl_is_removed(void)
{
	assert_quiet("mkdir A/d; setfacl -dm u:7:r A/d; setfacl -k B/d; getfacl -cd C/d");
	assert_quiet("setfattr -x system.posix_acl_default B/d");
}

static void no_requests_for_rereading(void)
{
	for (int version = 0; version < 2; version++) {
		assert_quiet("head -c 1000000 /dev/urandom >f; cp f A/f");
		for (uint32_t n = 1; n < 3; n++) {
			assert_true(cost(n, READS, "cmp f $here/f") > 0);
			assert_int_equal(cost(n, READS, "cmp f $here/f"), 0);
		}
	}
}

/* Opens the file on node 1 while `log` has unsaved writes.  -1: the descriptor is cached. */
static int open_beside_writer(int log, const char *path)
{
	uint64_t reads;
	char byte;
	int fd;

	assert_int_equal(pwrite(log, "x", 1, 0), 1);
	fd = file_open(path, O_RDONLY);
	reads = metric(1, READS);
	for (int n = 0; n < 10; n++)
		assert_int_equal(pread(fd, &byte, 1, 0), 1);
	if (metric(1, READS) - reads == 10)
		return fd;
	assert_ok(close(fd));
	return -1;
}

/* Each commit drops the pages, so a scan of a changing file must do without read-ahead. */
static void scan_reads_a_growing_file_once(void)
{
	enum { APPENDS = 200, SIZE = 32 << 20 };
	static char buf[32 << 10];
	uint64_t reads;
	int log, fd;

	assert_quiet("truncate -s 32M A/log");
	log = file_open("A/log", O_WRONLY);
	wait_until((fd = open_beside_writer(log, "B/log")) >= 0);
	assert_ok(close(log));
	log = file_open("A/log", O_WRONLY | O_APPEND | O_DSYNC);
	reads = metric(1, READS);
	for (int n = 0; n < APPENDS; n++) {
		assert_int_equal(read(fd, buf, sizeof buf), sizeof buf);
		file_write(log, "x");
	}
	assert_int_equal(metric(1, READS) - reads, APPENDS);
	/* Neither a read past the old end nor stat sees the old size. */
	wait_until(pread(fd, buf, sizeof buf, SIZE) == APPENDS);
	assert_int_equal(read(fd, buf, sizeof buf), sizeof buf);
	file_write(log, "x");
	assert_int_equal(read(fd, buf, sizeof buf), sizeof buf);
	assert_int_equal(file_stat("B/log").st_size, SIZE + APPENDS + 1);
}

static void barriers_without_leases(void)
{
	file_put("A/f", "text");
	for (uint32_t n = 0; n < 3; n++)
		assert_true(cost(n, BARRIERS, "for n in {1..100}; do test -s $here/f; done") >=
			    100);
}

static void expect_new_state(const char *dir)
{
	assert_ok(chdir(dir));
	assert_errno(access("d/f", F_OK), ENOENT);
	assert_int_equal(file_stat("f").st_size, 5);
	assert_file("f", "newer");
}

/* The kernel of a stopped daemon must not answer from its cache after a change has returned. */
static void stopped_lease_holder(void)
{
	pid_t reader;

	mountcase_discard();
	assert_quiet("mkdir A/d; touch A/d/f; printf old >A/f");
	await_lease("B/f");
	assert_file("B/f", "old");
	assert_file("B/d/f", "");
	assert_true(testfs_signal(&mounts.node[1], SIGSTOP));
	assert_ok(rename("A/d", "A/e"));
	file_put("A/f", "newer");
	reader = spawn(expect_new_state, "B");
	testfs_sleep_ms(100); /* a stale answer needs no daemon */
	assert_true(testfs_signal(&mounts.node[1], SIGCONT));
	assert_int_equal(join(reader), 0);
}

/* A name that a stopped node has just created is not given to two files. */
static void stopped_creator(void)
{
	pid_t holder;
	int fd;

	mountcase_discard();
	assert_quiet("mkdir B/d; touch B/d/{1..20}");
	holder = hold("B/d/lock", O_WRONLY | O_CREAT | O_EXCL, "first");
	assert_true(testfs_signal(&mounts.node[1], SIGSTOP));
	fd = open("A/d/lock", O_WRONLY | O_CREAT | O_EXCL, 0644);
	if (fd >= 0) {
		file_write(fd, "second");
		assert_ok(close(fd));
	}
	assert_true(testfs_signal(&mounts.node[1], SIGCONT));
	assert_int_equal(release(holder) != 0, fd >= 0);
	assert_file("B/d/lock", fd < 0 ? "first" : "second");
	assert_file("C/d/lock", fd < 0 ? "first" : "second");
}

static void append_forever(const char *path)
{
	for (int fd = file_open(path, O_WRONLY | O_APPEND | O_SYNC);;)
		file_write(fd, "line");
}

static void read_until_error(const char *path)
{
	static char data[1 << 17];
	int fd;

	while ((fd = open(path, O_RDONLY)) >= 0) {
		while (read(fd, data, sizeof data) > 0)
			;
		close(fd);
	}
}

/* P9: a thread that invalidates pages waits for READ requests, which a killed daemon never answers.
 */
static void killed_under_readers(void)
{
	pid_t writer;

	mountcase_discard();
	assert_quiet("head -c 8M /dev/zero >A/f");
	writer = spawn(append_forever, "A/f");
	for (int round = 0; round < 8; round++) {
		off_t size = file_stat("B/f").st_size;
		pid_t readers[4];

		for (int n = 0; n < 4; n++)
			readers[n] = spawn(read_until_error, "B/f");
		wait_until(file_stat("A/f").st_size > size + 200);
		assert_true(testfs_signal(&mounts.node[1], SIGKILL));
		for (int n = 0; n < 4; n++)
			assert_int_equal(join(readers[n]), 0);
		assert_true(testfs_wait_gone(&mounts.node[1], WAIT_SECONDS));
		assert_true(testcluster_start(&mounts, 1));
	}
	assert_ok(kill(writer, SIGKILL));
	assert_int_equal(join(writer), 128 + SIGKILL);
}

/* Each refused write makes the daemon drop the file's pages, on a single node too. */
static void write_while_refused(const char *path)
{
	int fd = file_open(path, O_RDWR);

	assert_ok(syscalls_set_flags(fd, FS_IMMUTABLE_FL));
	while (pwrite(fd, "x", 1, 0) < 0 && errno == EPERM)
		;
}

static void killed_under_refused_writes(void)
{
	mountcase_discard();
	for (int round = 0; round < 8; round++) {
		pid_t users[5];
		uint64_t reads;
		char path[16];

		snprintf(path, sizeof path, "A/%d", round);
		assert_string_equal(shell_output("head -c 8M /dev/zero >%s", path), "");
		reads = metric(0, READS);
		for (int n = 0; n < 5; n++)
			users[n] = spawn(n ? read_until_error : write_while_refused, path);
		wait_until(metric(0, READS) > reads + 200);
		assert_true(testfs_signal(&mounts.node[0], SIGKILL));
		for (int n = 0; n < 5; n++)
			assert_int_equal(join(users[n]), 0);
		assert_true(testfs_wait_gone(&mounts.node[0], WAIT_SECONDS));
		assert_true(testfs_start(&mounts.node[0], ""));
	}
}

static void stat_cached(const char *dir)
{
	assert_ok(chdir(dir));
	assert_int_equal(file_stat("f").st_size, 3);
	assert_errno(access("none", F_OK), ENOENT);
}

static void long_kernel_timeouts(void)
{
	file_put("A/f", "old");
	assert_int_equal(join(spawn(stat_cached, "B")), 0);
	assert_true(testfs_signal(&mounts.node[1], SIGSTOP));
	testfs_sleep_ms(500); /* longer than a lease */
	assert_int_equal(join(spawn(stat_cached, "B")), 0);
	assert_true(testfs_signal(&mounts.node[1], SIGCONT));
	/* Contents stay close-to-open, and a stale size or missing name destroys nothing. */
	file_put("A/f", "longer");
	file_put("A/none", "one");
	await_lease("B/f");
	assert_file("B/f", "longer");
	assert_output("printf + >>B/f; printf + >>B/none; cat C/f C/none", "longer+one+");
}

static void kernel_timeouts_expire(void)
{
	file_put("A/f", "old");
	assert_int_equal(join(spawn(stat_cached, "B")), 0);
	assert_ok(rename("A/f", "A/none"));
	testfs_sleep_ms(600);
	assert_errno(access("B/f", F_OK), ENOENT);
	assert_file("B/none", "old");
}

/* With timeout=600, a call that waits for a majority outlasts the limit of a command. */
static void lose_majority(bool leads)
{
	static const char *const commands[] = {"ls A/",      "stat A/f",    "cat A/f",
					       "mkdir A/d",  "touch A/new", "rm A/f",
					       "mv A/f A/g", "flock 9",     "sync m1/"};
	int fd;

	mountcase_discard();
	file_put("A/f", "text");
	assert_string_equal(shell_output("veristore-admin -s d1 transfer-leader %d >/dev/null",
					 leads ? 1 : 2),
			    "");
	fd = file_open("A/f", O_RDONLY);
	assert_ok(dup2(fd, 9));
	assert_true(testfs_kill(&mounts.node[1]) && testfs_kill(&mounts.node[2]));
	wait_until(strstr(shell_output("veristore-admin -s d1 health"), "unavailable"));
	/* Until it steps down a leader proposes, and a proposal cannot be interrupted. */
	wait_until(strstr(shell_output("veristore-admin -s d1 status --json | grep '.leader.:'"),
			  ": 0"));
	wait_until(!strcmp(shell_output("timeout 0.2 stat A/f"), " [exit 124]"));
	for (size_t n = 0; n < sizeof commands / sizeof *commands; n++) {
		const char *out = shell_output("timeout --foreground -s %s 0.1 %s 2>/dev/null",
					       n % 2 ? "KILL" : "INT", commands[n]);

		if (strcmp(out, n % 2 ? " [exit 137]" : " [exit 124]") != 0)
			fail_msg("%s: %s", commands[n], out);
	}
	/* More waiting calls than the daemon has threads. */
	assert_quiet("for n in {1..80}; do stat A/$n &>/dev/null & done; sleep 0.3;"
		     "df m1/ >/dev/null; mountpoint -q m1/; kill $(jobs -p); wait");
	assert_ok(close(fd));
	assert_ok(close(9));
	wait_until(!*shell_output("umount $(readlink m1)"));
	assert_true(testfs_wait_gone(&mounts.node[0], 60));
	assert_true(testcluster_start(&mounts, 1) && testcluster_start(&mounts, 0));
	assert_output("ls B/", "f");
}

static void leader_without_majority(void)
{
	lose_majority(true);
}

static void follower_without_majority(void)
{
	lose_majority(false);
}

int main(void)
{
	static const struct mountcase cases[] = {
		MOUNTCASE(copies_keep_attributes, 3, ""),
		MOUNTCASE(default_acl_is_removed, 3, ""),
		MOUNTCASE(no_requests_for_rereading, 3, ""),
		MOUNTCASE(scan_reads_a_growing_file_once, 3, ""),
		MOUNTCASE(stopped_lease_holder, 3, ""),
		MOUNTCASE(stopped_creator, 3, ""),
		MOUNTCASE(killed_under_readers, 3, ""),
		MOUNTCASE(killed_under_refused_writes, 1, ""),
		MOUNTCASE(barriers_without_leases, 3, "lease=0"),
		MOUNTCASE(long_kernel_timeouts, 3,
			  "attr_timeout=600,entry_timeout=600,negative_timeout=600"),
		MOUNTCASE(kernel_timeouts_expire, 3,
			  "attr_timeout=0.5,entry_timeout=0.5,negative_timeout=0.5"),
		MOUNTCASE(leader_without_majority, 3, "timeout=600"),
		MOUNTCASE(follower_without_majority, 3, "timeout=600"),
	};

	return mountcase_main(cases, sizeof cases / sizeof *cases);
}
