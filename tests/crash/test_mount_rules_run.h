/*
 * test_mount_rules_run: run cases on a plain directory of ext4 and on the mount and
 * compare their notes.  VS_CASE=NAME runs one.
 */
#ifndef VS_TESTS_MOUNT_RULES_RUN_H
#define VS_TESTS_MOUNT_RULES_RUN_H

#include "tests/crash/test_mount_rules_util.h"
#include "tests/lib/skip.h"

struct rules_case {
	const char *name;
	void (*run)(void);
};

/* Run case k in a new directory below top, in a child; its notes are in file out. */
static void run_case(const struct rules_case *c, size_t k, const char *top, const char *out)
{
	char dir[TESTFS_PATH + 64];
	int status;
	pid_t pid = fork();

	assert_true(pid >= 0);
	if (pid == 0) {
		snprintf(dir, sizeof(dir), "%s/case%zu", top, k);
		notes = fopen(out, "we");
		umask(0);
		if (!notes || mkdir(dir, 0755) != 0 || chdir(dir) != 0)
			_exit(1);
		c->run();
		_exit(fclose(notes) == 0 ? 0 : 1);
	}
	assert_int_equal(waitpid(pid, &status, 0), pid);
	if (status != 0)
		fail_msg("%s in %s: status %d", c->name, top, status);
}

/* Print the lines that differ; their number. */
static int compare(const char *name, const char *plain, const char *mount)
{
	FILE *a = fopen(plain, "re"), *b = fopen(mount, "re");
	char x[9000], y[9000], context[9000] = "";
	int count = 0;

	assert_true(a && b);
	while (fgets(x, sizeof(x), a) && fgets(y, sizeof(y), b)) {
		if (strcmp(x, y) != 0 && ++count <= 100)
			print_error("%s, after %s  ext4  %s  mount %s", name, context, x, y);
		memcpy(context, x, sizeof(x));
	}
	assert_true(feof(a) || fgets(y, sizeof(y), b) == NULL);
	fclose(a);
	fclose(b);
	return count;
}

static struct testfs tfs;
static const struct rules_case *the_cases;
static size_t the_count;

static void test_rules(void **state)
{
	char plain[TESTFS_PATH + 16], a[TESTFS_PATH + 16], b[TESTFS_PATH + 16];
	const char *only = getenv("VS_CASE");
	int count = 0;
	struct statfs f;

	(void)state;
	skip_unless_root();
	if (testfs_missing())
		skip();
	if (statfs(tfs.top, &f) != 0 || f.f_type != EXT4_MAGIC) {
		print_message("skipped: nothing to compare with, %s is not on ext4\n", tfs.top);
		skip();
	}
	memset(long255, 'n', 255);
	memset(long256, 'n', 256);
	for (size_t k = 0; k < 4096; k++)
		path4096[k] = k % 2 ? '/' : '.';
	memcpy(path4095, path4096, 4095);
	snprintf(plain, sizeof(plain), "%s/plain", tfs.top);
	snprintf(a, sizeof(a), "%s/a", tfs.top);
	snprintf(b, sizeof(b), "%s/b", tfs.top);
	assert_int_equal(mkdir(plain, 0755), 0);
	for (size_t k = 0; k < the_count; k++) {
		if (only && strcmp(only, the_cases[k].name) != 0)
			continue;
		run_case(&the_cases[k], k, plain, a);
		run_case(&the_cases[k], k, tfs.mnt, b);
		count += compare(the_cases[k].name, a, b);
	}
	assert_int_equal(count, 0);
}

static int setup(void **state)
{
	(void)state;
	if (geteuid())
		return 0;
	if (testfs_missing()) {
		print_message("skipped: %s\n", testfs_missing());
		return 0;
	}
	return testfs_init(&tfs) && testfs_start(&tfs, "allow_other,dev,suid") ? 0 : -1;
}

static int teardown(void **state)
{
	(void)state;
	if (tfs.top[0])
		testfs_fini(&tfs);
	return 0;
}

static int rules_run(const struct rules_case *cases, size_t count)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_rules)};

	the_cases = cases;
	the_count = count;
	return cmocka_run_group_tests(tests, setup, teardown);
}

#endif
