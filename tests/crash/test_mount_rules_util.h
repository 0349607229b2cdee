/*
 * test_mount_rules_util: noting what calls return, and the small helpers of the
 * cases of test_mount_rules.c.
 */
#ifndef VS_TESTS_MOUNT_RULES_UTIL_H
#define VS_TESTS_MOUNT_RULES_UTIL_H

#include "tests/lib/testfs.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

enum { ALICE = 1001, BOB = 1002, TEAM = 2000, EXT4_MAGIC = 0xef53 };

static FILE *notes;
static char long255[256], long256[257], path4095[4096], path4096[4097];

/* What not every test that includes this uses. */
#pragma GCC diagnostic ignored "-Wunused-function"

/* --- noting ----------------------------------------------------------------------- */

static void note_result(int line, const char *call, long result)
{
	int err = errno;

	fprintf(notes, "%d: %s = ", line, call);
	if (result < 0)
		fprintf(notes, "%s\n", strerrorname_np(err));
	else
		fprintf(notes, "%ld\n", result);
}

/* Make the call and note what it returned. */
#define R(call) note_result(__LINE__, #call, (errno = 0, (long)(call)))
/* The same for one that returns a descriptor, which is closed. */
#define F(call) note_result(__LINE__, #call, shut((errno = 0, (call))))

static long shut(int fd)
{
	int err = errno;

	if (fd >= 0)
		close(fd);
	errno = err;
	return fd < 0 ? -1 : 0;
}

static void note_stat(int line, const char *name)
{
	struct stat st;

	if (lstat(name, &st) != 0) {
		fprintf(notes, "%d: %s: %s\n", line, name, strerrorname_np(errno));
		return;
	}
	fprintf(notes, "%d: %s: mode %o links %lu owner %u:%u", line, name, st.st_mode,
		(unsigned long)st.st_nlink, st.st_uid, st.st_gid);
	if (!S_ISDIR(st.st_mode))
		fprintf(notes, " size %lld", (long long)st.st_size);
	if (S_ISCHR(st.st_mode) || S_ISBLK(st.st_mode))
		fprintf(notes, " device %u,%u", major(st.st_rdev), minor(st.st_rdev));
	fputc('\n', notes);
}
#define S(name) note_stat(__LINE__, name)

static bool differ(struct timespec a, struct timespec b)
{
	return a.tv_sec != b.tv_sec || a.tv_nsec != b.tv_nsec;
}

/* Which times of up to three names the call changes. */
#define T(a, b, c, call)                                \
	do {                                            \
		const char *const names_[] = {a, b, c}; \
		struct stat old_[3];                    \
                                                        \
		note_before(names_, old_);              \
		R(call);                                \
		note_times(__LINE__, names_, old_);     \
	} while (0)

/* ext4 takes its times from the coarse clock, which stands still while a timer tick is late. */
static void await_tick(void)
{
	struct timespec now, coarse;

	clock_gettime(CLOCK_REALTIME, &now);
	do {
		testfs_sleep_ms(1);
		clock_gettime(CLOCK_REALTIME_COARSE, &coarse);
	} while (coarse.tv_sec < now.tv_sec ||
		 (coarse.tv_sec == now.tv_sec && coarse.tv_nsec <= now.tv_nsec));
}

static void note_before(const char *const *names, struct stat *old)
{
	for (int k = 0; k < 3; k++)
		if (!names[k] || lstat(names[k], &old[k]) != 0)
			memset(&old[k], 0, sizeof(old[k]));
	await_tick();
}

static void note_times(int line, const char *const *names, const struct stat *old)
{
	struct stat st;

	for (int k = 0; k < 3; k++)
		if (names[k] && lstat(names[k], &st) == 0)
			fprintf(notes, "%d: %s:%s%s%s\n", line, names[k],
				differ(st.st_atim, old[k].st_atim) ? " atime" : "",
				differ(st.st_mtim, old[k].st_mtim) ? " mtime" : "",
				differ(st.st_ctim, old[k].st_ctim) ? " ctime" : "");
}

/* --- helpers of cases --------------------------------------------------------------- */

static void touch(const char *name, mode_t mode)
{
	int fd = open(name, O_CREAT | O_WRONLY | O_EXCL, 0600);

	if (fd < 0 || fchmod(fd, mode) != 0 || write(fd, "text", 4) != 4)
		fprintf(notes, "touch %s: %s\n", name, strerrorname_np(errno));
	if (fd >= 0)
		close(fd);
}

static void directory(const char *name, mode_t mode)
{
	if (mkdir(name, 0700) != 0 || chmod(name, mode) != 0)
		fprintf(notes, "mkdir %s: %s\n", name, strerrorname_np(errno));
}

/* Run what as another user, with one group more (0: none); notes go on in the same file. */
static void as(uid_t uid, gid_t gid, gid_t more, void (*what)(void))
{
	pid_t pid;

	fflush(notes);
	pid = fork();
	if (pid == 0) {
		if (setgroups(more ? 1 : 0, &more) != 0 || setresgid(gid, gid, gid) != 0 ||
		    setresuid(uid, uid, uid) != 0)
			_exit(1);
		what();
		fflush(notes);
		_exit(0);
	}
	if (pid < 0 || waitpid(pid, NULL, 0) != pid)
		abort();
}

static int bind_socket(const char *name)
{
	struct sockaddr_un a = {.sun_family = AF_UNIX};
	int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0), rc;

	snprintf(a.sun_path, sizeof(a.sun_path), "%s", name);
	rc = bind(fd, (struct sockaddr *)&a, sizeof(a));
	shut(fd);
	return rc;
}

static void note_fstat(int line, int fd)
{
	struct stat st;

	if (fstat(fd, &st) != 0)
		fprintf(notes, "%d: fstat: %s\n", line, strerrorname_np(errno));
	else
		fprintf(notes, "%d: mode %o links %lu owner %u:%u\n", line, st.st_mode,
			(unsigned long)st.st_nlink, st.st_uid, st.st_gid);
}

/* How many names the directory has, with dots. */
static int count_names(int fd)
{
	DIR *d = fd < 0 ? NULL : fdopendir(dup(fd));
	int count = d ? 0 : -1;

	while (d && readdir(d))
		count++;
	if (d)
		closedir(d);
	return count;
}

static int truncate_open(const char *name, off_t size, int flags)
{
	int fd = open(name, flags | O_CLOEXEC), rc = ftruncate(fd, size);

	shut(fd);
	return rc;
}

static int write_to(const char *name, const char *text, int flags)
{
	int fd = open(name, O_WRONLY | O_CLOEXEC | flags, 0644);
	int rc = fd < 0 ? -1 : (int)write(fd, text, strlen(text));

	shut(fd);
	return rc;
}

static int read_from(const char *name, int flags)
{
	char b[64];
	int fd = open(name, O_RDONLY | O_CLOEXEC | flags), rc = (int)read(fd, b, sizeof(b));

	shut(fd);
	return rc;
}

static int set_times(const char *name, long a_nsec, long m_nsec, int flags)
{
	const struct timespec t[2] = {{1000000000, a_nsec}, {1100000000, m_nsec}};

	return utimensat(AT_FDCWD, name, t, flags);
}

/* The time the file was made: 0 when it is the one its atime shows still. */
static int born(const char *name)
{
	struct statx x;

	if (statx(AT_FDCWD, name, 0, STATX_BTIME | STATX_ATIME, &x) != 0 ||
	    !(x.stx_mask & STATX_BTIME))
		return -1;
	return x.stx_btime.tv_sec != x.stx_atime.tv_sec ||
	       x.stx_btime.tv_nsec != x.stx_atime.tv_nsec;
}

static void note_seconds(int line, const char *name)
{
	struct stat st;

	if (lstat(name, &st) == 0)
		fprintf(notes, "%d: %s: atime %s mtime %s\n", line, name,
			st.st_atim.tv_sec < 1500000000 ? "set" : "now",
			st.st_mtim.tv_sec < 1500000000 ? "set" : "now");
}

#endif
