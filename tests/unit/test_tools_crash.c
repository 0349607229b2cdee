/* test_tools_crash: a process that dies leaves the place and a backtrace in its log. */
#include "engine/base/assert.h"
#include "tools/common/logfile.h"
#include "tools/daemon/crash.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

static void fail_an_assertion(void)
{
	vs_assert(getpid() == 0);
}

static void write_to_protected_page(void)
{
	/* cppcheck-suppress invalidFunctionArg ; -1 is right for MAP_ANONYMOUS */
	volatile char *page = mmap(NULL, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	*page = 1;
}

static void expect_report(void (*crash)(void), int sig, const char *text)
{
	int fd = memfd_create("log", 0), status = 0;
	char path[32], log[16384] = "";
	pid_t child;

	assert_true(fd >= 0);
	snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
	child = fork();
	if (!child) {
		setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
		crash_handler_install();
		if (!logfile_open(LOG_TARGET_FILE, path, LOG_LEVEL_ERROR))
			crash();
		_exit(0);
	}
	assert_int_equal(waitpid(child, &status, 0), child);
	assert_true(WIFSIGNALED(status));
	assert_int_equal(WTERMSIG(status), sig);
	assert_true(pread(fd, log, sizeof log - 1, 0) > 0);
	close(fd);
	assert_non_null(strstr(log, text));
	assert_non_null(strstr(log, " error daemon VS1008 backtrace #3 "));
	assert_non_null(strstr(log, "test_tools_crash(+0x"));
}

static void assertion(void **state)
{
	(void)state;
	expect_report(fail_an_assertion, SIGABRT, "assertion failed at " __FILE__ ":");
}

static void invalid_access(void **state)
{
	(void)state;
	expect_report(write_to_protected_page, SIGSEGV, "(SIGSEGV) at address 0x");
}

/* The log computes dates itself, because a signal handler cannot call gmtime_r. */
static void dates_agree_with_libc(void **state)
{
	(void)state;
	for (time_t s = 0; s < INT64_C(4200000000); s += 11 * 86400 + 3601) {
		char line[256], expected[32];
		struct tm tm;
		size_t len = strftime(expected, sizeof expected, "%FT%T", gmtime_r(&s, &tm));

		logfile_line(LOG_ID_CRASHED, (uint64_t)s * 1000000000, "", line, sizeof line);
		assert_memory_equal(line, expected, len);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(assertion),
		cmocka_unit_test(invalid_access),
		cmocka_unit_test(dates_agree_with_libc),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
