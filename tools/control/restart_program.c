#include "tools/control/restart_program.h"

#include "engine/base/clock.h"
#include "engine/base/thread.h"
#include "tools/common/mountinfo.h"
#include "tools/common/version.h"
#include "tools/common/words.h"
#include "tools/supervise/supervised.h"

#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define OWN_PROGRAM "/proc/self/exe"
#define HEALTH_MS 2000 /* a status request waits for it */
#define CHECK_MS 30000
#define FAILURE_MS                                                                    \
	10000u /* the program may only lack a library or a file, which can come later \
		*/
#define OUTPUT_MAX 8192u
#define PREFIX "veristore: "
#define UNUSABLE "the program file is missing, incomplete or not executable"

static char started_as[MOUNTINFO_PATH_MAX], started_in[MOUNTINFO_PATH_MAX];

/* What health has found by running a program other than the running one. */
struct trial {
	struct stat file;
	uint64_t ended_ms;
	enum vs_err err;
	char why[CONFIG_WHY_MAX];
};

static bool is_same_file(const struct stat *a, const struct stat *b)
{
	return a->st_dev == b->st_dev && a->st_ino == b->st_ino && a->st_size == b->st_size &&
	       a->st_ctim.tv_sec == b->st_ctim.tv_sec && a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

void restart_note_program(void)
{
	struct stat found, own;

	if (mountinfo_absolute((const char *)getauxval(AT_EXECFN), started_as) ||
	    stat(started_as, &found) || stat(OWN_PROGRAM, &own) || !is_same_file(&found, &own))
		*started_as = 0;
	if (!getcwd(started_in, sizeof started_in))
		*started_in = 0;
}

static const char *installed_path(void)
{
	const char *supervised = supervised_program();

	return supervised ? supervised : started_as;
}

/* 0: it could not be executed. */
static pid_t spawn(char *const *argv, int output)
{
	posix_spawn_file_actions_t files;
	pid_t pid = 0;

	posix_spawn_file_actions_init(&files);
	/* Relative paths in the options start where the daemon did. */
	if ((!access(started_in, X_OK) &&
	     posix_spawn_file_actions_addchdir_np(&files, started_in)) ||
	    posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO) ||
	    posix_spawn_file_actions_adddup2(&files, output, STDERR_FILENO) ||
	    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0) ||
	    posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1) ||
	    posix_spawn(&pid, installed_path(), &files, NULL, argv, environ))
		pid = 0;
	posix_spawn_file_actions_destroy(&files);
	return pid;
}

/*
 * Run the installed program, and keep the start of its output.  VS_ERR_CONFIG: it has failed.
 * VS_ERR_TIMEOUT: it was silent for ms.  VS_ERR_IO_OPEN: it could not be executed.
 */
static enum vs_err run(char *const *argv, int ms, char *text, size_t cap)
{
	int fds[2], status = 0;
	size_t len = 0;
	ssize_t got = 1;
	pid_t pid;

	*text = 0;
	if (pipe2(fds, O_CLOEXEC))
		return VS_ERR_IO_OPEN;
	pid = spawn(argv, fds[1]);
	close(fds[1]);
	while (got > 0 && len < cap - 1 &&
	       poll(&(struct pollfd){.fd = fds[0], .events = POLLIN}, 1, ms) > 0) {
		got = read(fds[0], text + len, cap - 1 - len);
		len += got > 0 ? (size_t)got : 0;
	}
	text[len] = 0;
	close(fds[0]);
	if (!pid)
		return VS_ERR_IO_OPEN;
	if (got)
		kill(pid, SIGKILL);
	while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	return got ? VS_ERR_TIMEOUT : status ? VS_ERR_CONFIG : VS_OK;
}

/* Warnings come before the error. */
static const char *last_message(char *output)
{
	const char *text = words_trim(output), *end = strrchr(text, '\n');

	text = end ? end + 1 : text;
	return strncmp(text, PREFIX, strlen(PREFIX)) ? text : text + strlen(PREFIX);
}

/* As run.  why has the program's message after VS_ERR_CONFIG. */
static enum vs_err run_check(const struct config *c, const char *mountpoint, const char *options,
			     int ms, char *why)
{
	char list[CONFIG_GIVEN_MAX], source[CONFIG_PATH_MAX], point[CONFIG_PATH_MAX],
		output[OUTPUT_MAX];
	char *mounted[] = {"veristore", "--check=worker", "-f",  "-o", list,
			   "--",        source,           point, NULL};
	char *unmounted[] = {"veristore", "--check=worker", "-f", "-o", list, "--no-mount",
			     "--",        source,           NULL};
	enum vs_err err;

	snprintf(list, sizeof list, "%s", options);
	snprintf(source, sizeof source, "%s", c->source);
	snprintf(point, sizeof point, "%s", mountpoint);
	err = run(c->no_mount ? unmounted : mounted, ms, output, sizeof output);
	snprintf(why, CONFIG_WHY_MAX, "%s", *output ? last_message(output) : UNUSABLE);
	return err;
}

enum vs_err restart_run_check(const struct config *c, const char *mountpoint, const char *options,
			      char *why)
{
	const enum vs_err err = run_check(c, mountpoint, options, CHECK_MS, why);

	if (err == VS_ERR_TIMEOUT)
		return config_error(why, "veristore --check does not finish");
	return err ? VS_ERR_CONFIG : VS_OK;
}

/* A wrapper script may do anything, so it is not run. */
static bool is_elf(const char *path)
{
	const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	char magic[SELFMAG];
	const bool is =
		fd >= 0 && read(fd, magic, SELFMAG) == SELFMAG && !memcmp(magic, ELFMAG, SELFMAG);

	if (fd >= 0)
		close(fd);
	return is;
}

/* As run, for a program other than the running one. */
static enum vs_err try_program(const struct config *c, const char *mountpoint, char *why)
{
	char *argv[] = {"veristore", "--version", NULL};
	char text[OUTPUT_MAX], version[32];
	const enum vs_err err = run(argv, HEALTH_MS, text, sizeof text);

	if (sscanf(text, "veristore %31s", version) == 1 && strverscmp(version, VS_VERSION) < 0)
		return config_error(why, "the installed program is of an older release than the "
					 "running one");
	if (err == VS_ERR_CONFIG)
		return config_error(why, UNUSABLE);
	return err ? err : run_check(c, mountpoint, c->given, HEALTH_MS, why);
}

enum vs_err restart_check_program(const struct config *c, const char *mountpoint, char *why)
{
	static struct mutex mutex = {PTHREAD_MUTEX_INITIALIZER};
	static struct trial last GUARDED_BY(mutex);
	const char *path = installed_path();
	struct stat installed, own;
	enum vs_err err;

	if (!*path)
		return VS_OK;
	if (stat(path, &installed) || !S_ISREG(installed.st_mode) || !installed.st_size ||
	    access(path, X_OK))
		return config_error(why, UNUSABLE);
	if (stat(OWN_PROGRAM, &own) || is_same_file(&installed, &own) || !is_elf(path))
		return VS_OK;
	mutex_lock(&mutex);
	if (!is_same_file(&installed, &last.file) || last.err == VS_ERR_IO_OPEN ||
	    (last.err && clock_mono_ms() - last.ended_ms >= FAILURE_MS)) {
		last.file = installed;
		last.err = try_program(c, mountpoint, last.why);
		last.ended_ms = clock_mono_ms();
	}
	err = last.err;
	memcpy(why, last.why, sizeof last.why);
	mutex_unlock(&mutex);
	return err == VS_ERR_CONFIG ? err : VS_OK; /* a shortage says nothing about the program */
}
