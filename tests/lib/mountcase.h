/*
 * mountcase: the fixture and the assertions of cmocka tests that use real mounts.
 *
 * A case runs in a directory with these symbolic links:
 *
 *   A, B, C      a new directory, as seen through the mounts of nodes 1, 2 and 3
 *   m1, m2, m3   the mount points
 *   d1, d2, d3   the data directories
 *
 * With one node, all three lead to that node.  Consecutive cases with the same options share
 * their daemons.  VS_CASE is a pattern of the cases to run; VS_WAIT_SECONDS limits each wait.
 *
 * Every close commits a file, also the close of an inherited descriptor in a child.  A case that
 * needs an uncommitted file while it runs commands therefore uses hold().
 *
 * Thread rule: one thread.
 */
#ifndef VS_TESTS_MOUNTCASE_H
#define VS_TESTS_MOUNTCASE_H

#include "tests/lib/testcluster.h"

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

#define WAIT_SECONDS ((uint32_t)testfs_env("VS_WAIT_SECONDS", 120))

struct mountcase {
	const char *name;
	void (*run)(void);
	uint32_t nodes; /* 1 or 3 */
	const char *options;
};
#define MOUNTCASE(run, nodes, options)               \
	{                                            \
#run "/" #nodes, run, nodes, options \
	}

extern struct testcluster mounts;

/* Run the cases, or skip them without root or FUSE.  Returns the exit status. */
int mountcase_main(const struct mountcase *cases, size_t count);
/* The next case gets new daemons. */
void mountcase_discard(void);

#define assert_ok(call)                                             \
	do {                                                        \
		if ((call) < 0)                                     \
			fail_msg("%s: %s", #call, strerror(errno)); \
	} while (0)
/* "success", or the name of errno if the result is negative. */
const char *outcome(long result);
#define assert_errno(call, name) assert_string_equal(outcome(call), #name)
#define assert_file(path, text) assert_string_equal(file_text(path), text)
#define assert_output(command, text) assert_string_equal(shell_output("%s", command), text)
#define assert_quiet(command) assert_output(command, "")
#define wait_until(condition)                                                     \
	for (uint64_t end_ = testfs_now_ms() + WAIT_SECONDS * 1000; !(condition); \
	     testfs_sleep_ms(50))                                                 \
		if (testfs_now_ms() > end_)                                       \
	fail_msg("timed out: %s", #condition)

/* Open with mode 0644, or fail.  The descriptor is closed when the case ends. */
int file_open(const char *path, int flags);
void file_write(int fd, const char *text);
/* A shared mapping of the first len bytes, which children do not inherit. */
char *file_map(int fd, size_t len, int protection);
/* Create or replace a file and close it. */
void file_put(const char *path, const char *text);
/* The start of the file or the name of the errno; valid until the next call. */
const char *file_text(const char *path);
struct stat file_stat(const char *path);

/*
 * Run a command with `bash -e -o pipefail`, with the programs under test in PATH.  Returns its
 * output without the last newline, followed by " [exit N]" if it failed; valid until the next call.
 */
const char *shell_output(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* A counter of mounts.node[n], named without the prefix "veristore_". */
uint64_t metric(uint32_t n, const char *name);
#define BARRIERS (mounts.clients ? "mount_barriers_total" : "read_barriers_total")
/* Wait until node 2's read lease covers the file at path, below B.  The file is not opened. */
void await_lease(const char *path);

/* Run a function in a child without the case's descriptors.  A failed assertion ends the child. */
pid_t spawn(void (*run)(const char *arg), const char *arg);
/* Wait for the child.  Returns its exit status, or 128 plus the signal that ended it. */
int join(pid_t pid);
/* Start a child that has opened path and written text.  It keeps the file open until release(). */
pid_t hold(const char *path, int flags, const char *text);
/* Let the child close its file.  Returns the errno of that close, or 0. */
int release(pid_t pid);

#endif
