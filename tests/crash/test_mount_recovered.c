/*
 * After a crash a name shows what P2 promises, and the other version is under /.recovered.
 *
 * test-suite: long
 */
#include "tests/lib/mountcase.h"

#include <sys/mount.h>

#define AS_USER "setpriv --reuid 1000 --regid 1000 --clear-groups "
/* The case's directory in each recovery, as a shell pattern. */
#define SAVED "m2/.recovered/*/${PWD##*/}"

enum { REPLACE = O_WRONLY | O_CREAT | O_TRUNC };

/* Wait until the timer has saved two new files in turn, and so all that were open before. */
static void await_timer(void)
{
	for (int n = 0; n < 2; n++) {
		char marker[48];
		pid_t pid;

		snprintf(marker, sizeof marker, "marker-%llu", (unsigned long long)testfs_now_ms());
		pid = hold("A/marker", REPLACE, marker);
		wait_until(!*shell_output("grep -rqF %s d1/", marker));
		assert_int_equal(release(pid), 0);
		assert_ok(unlink("A/marker"));
	}
}

static void crash(void)
{
	assert_true(testfs_kill(&mounts.node[0]));
	assert_true(testcluster_start(&mounts, 0));
}

static void save_and_crash(void)
{
	await_timer();
	crash();
}

/* In a cluster the files appear when the restarted node has ended its old session. */
static void assert_saved(const char *name, const char *text)
{
	wait_until(!*shell_output("test -e " SAVED "/%s", name));
	assert_string_equal(shell_output("cat " SAVED "/%s", name), text);
}

static void assert_store_is_sound(void)
{
	assert_true(testfs_signal(&mounts.node[0], SIGTERM));
	assert_true(testfs_wait_gone(&mounts.node[0], 120));
	assert_quiet("veristore-admin fsck d1/ >fsck || cat fsck");
	assert_true(testcluster_start(&mounts, 0));
}

static char *repeated(size_t len)
{
	static char text[(32 << 20) + 1];

	memset(text, 'x', len);
	text[len] = '\0';
	return text;
}

static void unfinished_files(void)
{
	pid_t finished;

	assert_quiet("cd A; mkdir -p a/b; printf old >replaced; printf old >finished");
	hold("A/a/b/created", REPLACE, "new file");
	hold("A/replaced", REPLACE, "new version");
	hold("A/large", REPLACE, repeated(3000001));
	hold("A/removed", REPLACE, "unwanted");
	finished = hold("A/finished", REPLACE, "whole");
	await_timer();
	assert_int_equal(release(finished), 0);
	assert_quiet("rm A/removed; mv A/a A/moved");
	crash();
	assert_saved("moved/b/created", "new file");
	assert_saved("replaced", "new version");
	wait_until(!strcmp(shell_output("cat " SAVED "/large | tr -cd x | wc -c"), "3000001"));
	assert_output("find " SAVED " -type f -printf '%f\n' | sort", "created\nlarge\nreplaced");
	assert_output("cd B; grep -r '' | sort", "finished:whole\nreplaced:old");
	assert_errno(access("B/large", F_OK), ENOENT);
	assert_quiet("! ls -a m1/ m2/ | grep recovered");
	assert_store_is_sound();
	assert_saved("replaced", "new version");
	assert_output("mv " SAVED
		      "/replaced B/; rm -r m2/.recovered/*; ls m1/.recovered; cat A/replaced",
		      "new version");
}

static void redirect(const char *path)
{
	execlp("sh", "sh", "-c", "{ /bin/echo half; : >${0#A/}.started; exec sleep 600; } >$0",
	       path, NULL);
}

/* Leaves the previous version of f, "text", to be recovered. */
static void crash_during_redirect(void)
{
	file_put("A/f", "text");
	spawn(redirect, "A/f");
	wait_until(!access("f.started", F_OK));
	crash();
}

/* The shell closes a duplicate of the descriptor, which commits the truncation. */
static void shell_redirect(void)
{
	assert_quiet(
		"echo yesterday >A/small; seq 100000 >A/large; echo 1 >A/done; echo 2 >A/done");
	spawn(redirect, "A/small");
	spawn(redirect, "A/large");
	wait_until(!access("small.started", F_OK) && !access("large.started", F_OK));
	crash();
	assert_saved("small", "yesterday");
	wait_until(!*shell_output("seq 100000 | cmp - " SAVED "/large"));
	assert_output("cat B/small B/large B/done; test ! -e " SAVED "/done", "half\nhalf\n2");
	assert_store_is_sound();
}

static void permissions(void)
{
	static const char *const names[] = {"public",   "own", "closed/f",
					    "denied/f", "acl", "home/f"};
	char path[32];

	assert_quiet("cd A; mkdir closed denied home; chmod 700 closed home; chown 1000 home; "
		     "setfacl -m u:1000:- denied;"
		     "touch acl own {closed,denied,home}/f; setfacl -m u:1000:r acl;"
		     "chown 1000 own {closed,denied,home}/f");
	for (size_t n = 0; n < sizeof names / sizeof *names; n++) {
		snprintf(path, sizeof path, "A/%s", names[n]);
		hold(path, REPLACE, names[n]);
	}
	save_and_crash();
	for (size_t n = 0; n < sizeof names / sizeof *names; n++)
		assert_saved(names[n], names[n]);
	/* Only its owner reads a version, so none stays exposed when its live file is restricted.
	 */
	assert_output("find " SAVED " -type f -exec " AS_USER "grep -sh . {} ';' | sort",
		      "home/f\nown");
	assert_quiet("! " AS_USER "ls " SAVED "/closed 2>/dev/null");
	assert_quiet("! " AS_USER "rm -f " SAVED "/public 2>/dev/null");
	assert_quiet(AS_USER "rm -f " SAVED "/home/f");
}

static void status_and_backup(void)
{
	crash_during_redirect();
	assert_saved("f", "text");
	assert_quiet("veristore-admin -s d1 gc >/dev/null; veristore-admin -s d1 scrub >/dev/null;"
		     "veristore-admin -s d1 backup backup &>/dev/null; veristore-admin restore "
		     "backup restored &>/dev/null;"
		     "veristore-admin fsck restored >/dev/null");
	assert_saved("f", "text");
	assert_non_null(strstr(shell_output("veristore-admin -s d2 status"), ".recovered"));
}

static void hold_unfinished_files(void)
{
	file_put("A/replaced", "old");
	hold("A/created", REPLACE, "one");
	hold("A/empty", REPLACE, "");
	hold("A/large", REPLACE, repeated(3000001));
	hold("A/replaced", REPLACE, "two");
}

/* An orderly stop commits new files.  A replaced file keeps its old content (P2). */
static void assert_stop_keeps_everything(void)
{
	assert_store_is_sound();
	assert_output("cd B; cat created empty replaced; tr -cd x <large | wc -c", "oneold3000001");
	assert_saved("replaced", "two");
	assert_output("ls " SAVED, "replaced");
}

static void stopped_before_a_save(void)
{
	hold_unfinished_files();
	assert_stop_keeps_everything();
}

static void stopped_after_a_save(void)
{
	hold_unfinished_files();
	await_timer();
	assert_stop_keeps_everything();
}

static void real_entry_of_that_name(void)
{
	mountcase_discard();
	assert_quiet(
		"printf mine >mine; veristore-admin -s d1 object put .recovered mine >/dev/null");
	crash_during_redirect();
	assert_file("m2/.recovered", "mine");
	assert_output("ls -a m2/ | grep recovered", ".recovered");
	wait_until(!strcmp(shell_output("cat m2/.recovered.veristore/*/${PWD##*/}/f"), "text"));
	assert_ok(rename("m2/.recovered", "B/mine"));
	assert_saved("f", "text");
}

static void expiry(void)
{
	mountcase_discard();
	file_put("A/f", "old");
	hold("A/f", REPLACE, "text");
	hold("A/linked", REPLACE, "linked");
	hold("A/only", REPLACE, "only copy");
	save_and_crash();
	assert_saved("only", "only copy");
	assert_saved("f", "text");
	assert_saved("linked", "linked");
	assert_quiet("ln " SAVED "/linked B/");
	mounts.options = "commit=1,recovered=2";
	assert_true(testcluster_crash(&mounts));
	wait_until(!*shell_output("test ! -e " SAVED "/linked"));
	assert_quiet("test ! -e " SAVED "/f");
	sleep(3); /* nothing may happen, for longer than a pass takes to come */
	assert_saved("only", "only copy");
	assert_quiet("rm " SAVED "/only");
	wait_until(!*shell_output("find m2/.recovered/ -mindepth 1"));
	assert_file("A/linked", "linked");
	assert_store_is_sound();
}

static void switched_off(void)
{
	crash_during_redirect();
	assert_output("cat A/f; test ! -e " SAVED, "half");
}

/* P7: a file that fits only without the recovered one is written without an error.  The
 * only copy of a new file stays. */
static void evicted_for_space(void)
{
	struct testfs *t = &mounts.node[0];

	mountcase_discard();
	assert_true(testfs_kill(t));
	if (mount("small", t->data, "tmpfs", 0, "size=160M,mode=700"))
		skip();
	assert_true(testcluster_start(&mounts, 0));
	assert_quiet("mkdir $(readlink A)");
	file_put("A/f", "old");
	hold("A/f", REPLACE, repeated(32 << 20));
	hold("A/g", REPLACE, repeated(32 << 20));
	save_and_crash();
	assert_output("cat " SAVED "/[fg] | wc -c", "67108864");
	assert_quiet("head -c 56M /dev/urandom >A/new");
	assert_quiet("test ! -e " SAVED "/f");
	assert_quiet("! head -c 40M /dev/urandom 2>/dev/null >A/more");
	assert_output("wc -c <" SAVED "/g", "33554432");
	assert_store_is_sound();
}

/* A removal is no truncation. */
static void removed_after_a_save(void)
{
	char text[8] = {0};
	int fd;

	file_put("A/f", "committed");
	fd = file_open("A/f", O_RDWR | O_TRUNC | O_APPEND);
	file_write(fd, "one");
	wait_until(file_stat("B/f").st_size == 3);
	assert_ok(unlink("B/f"));
	file_write(fd, "two");
	assert_int_equal(pread(fd, text, sizeof text - 1, 0), 6);
	assert_string_equal(text, "onetwo");
	assert_ok(ftruncate(fd, 4));
	file_write(fd, "en");
	assert_int_equal(pread(fd, text, sizeof text - 1, 0), 6);
	assert_string_equal(text, "oneten");
	assert_ok(close(fd));
}

/* Each written block is an extent, so the copy in /.recovered takes several transactions. */
static void put_scattered(const char *path, int blocks)
{
	const int fd = file_open(path, REPLACE);

	for (int n = 0; n < blocks; n++)
		assert_int_equal(pwrite(fd, &n, sizeof n, n * 8192L), sizeof n);
	assert_ok(close(fd));
}

static void assert_scattered(int fd, int blocks)
{
	for (int n = 0, got; n < blocks; n++) {
		assert_int_equal(pread(fd, &got, sizeof got, n * 8192L), sizeof got);
		assert_int_equal(got, n);
	}
	assert_int_equal(lseek(fd, 0, SEEK_END), (blocks - 1) * 8192L + sizeof(int));
	assert_ok(close(fd));
}

static bool shows(int fd, const char *expected)
{
	char text[8] = "";

	return pread(fd, text, sizeof text - 1, 0) == (ssize_t)strlen(expected) &&
	       !strcmp(text, expected);
}

static void the_committed_version_is_recovered_beside_a_reader(void)
{
	enum { REMOVE, RENAME_OVER };

	for (int how = REMOVE; how <= RENAME_OVER; how++) {
		const int blocks = how == REMOVE ? 2 : 700;
		pid_t writer;
		int reader;

		put_scattered("A/f", blocks);
		reader = file_open("C/f", O_RDONLY);
		writer = hold("A/f", REPLACE, "half");
		wait_until(file_stat("B/f").st_size == 4);
		assert_quiet(how == REMOVE ? "rm B/f" : "echo new >B/g; mv B/g B/f");
		assert_int_equal(release(writer), 0);
		assert_scattered(file_open(shell_output("printf %%s " SAVED "/f"), O_RDONLY),
				 blocks);
		assert_quiet("rm " SAVED "/f");
		wait_until(shows(reader, "half"));
		assert_ok(close(reader));
	}
	assert_store_is_sound();
}

static void remove_file(const char *path)
{
	assert_true(!unlink(path) || errno == ENOENT);
}

static void racing_removals_recover_one_copy(void)
{
	pid_t writer, first, second;

	put_scattered("A/f", 3000);
	writer = hold("A/f", REPLACE, "half");
	wait_until(file_stat("B/f").st_size == 4 && file_stat("C/f").st_size == 4);
	first = spawn(remove_file, "B/f");
	second = spawn(remove_file, "C/f");
	assert_int_equal(join(first), 0);
	assert_int_equal(join(second), 0);
	assert_int_equal(release(writer), 0);
	assert_output("find m2/.recovered/ -type f -size +20M | wc -l", "1");
	assert_scattered(file_open(shell_output("printf %%s " SAVED "/f"), O_RDONLY), 3000);
	assert_store_is_sound();
}

/* The writer has recorded the old directory, and a client cannot search for the new one. */
static void a_removal_after_a_move_keeps_the_path(void)
{
	pid_t writer;

	file_put("A/f", "committed");
	writer = hold("A/f", REPLACE, "half");
	wait_until(file_stat("B/f").st_size == 4);
	assert_quiet("mkdir B/d; mv B/f B/d/g; rm B/d/g");
	assert_int_equal(release(writer), 0);
	assert_output("cat " SAVED "/d/g", "committed");
}

#define CASES(nodes)                                                    \
	MOUNTCASE(unfinished_files, nodes, "commit=1"),                 \
		MOUNTCASE(shell_redirect, nodes, "commit=1"),           \
		MOUNTCASE(permissions, nodes, "commit=1"),              \
		MOUNTCASE(status_and_backup, nodes, "commit=1"),        \
		MOUNTCASE(stopped_before_a_save, nodes, "commit=3600"), \
		MOUNTCASE(stopped_after_a_save, nodes, "commit=1"),     \
		MOUNTCASE(expiry, nodes, "commit=1")

int main(void)
{
	static const struct mountcase cases[] = {
		CASES(1),
		MOUNTCASE(real_entry_of_that_name, 1, "commit=1"),
		MOUNTCASE(evicted_for_space, 1, "commit=1"),
		MOUNTCASE(switched_off, 1, "recovered=0"),
		CASES(3),
		MOUNTCASE(removed_after_a_save, 3, "commit=1"),
		MOUNTCASE(racing_removals_recover_one_copy, 3, "commit=1"),
		MOUNTCASE(a_removal_after_a_move_keeps_the_path, 3, "commit=1"),
		MOUNTCASE(the_committed_version_is_recovered_beside_a_reader, 3, "commit=1"),
	};

	return mountcase_main(cases, sizeof cases / sizeof *cases);
}
