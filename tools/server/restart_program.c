#include "tools/server/restart_program.h"

#include "engine/base/thread.h"
#include "tools/common/mountinfo.h"
#include "tools/common/version.h"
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
#define ANSWER_MS 2000

static char started_as[MOUNTINFO_PATH_MAX];

static bool is_same_file(const struct stat *a, const struct stat *b)
{
	return a->st_dev == b->st_dev && a->st_ino == b->st_ino &&
	       a->st_ctim.tv_sec == b->st_ctim.tv_sec && a->st_ctim.tv_nsec == b->st_ctim.tv_nsec;
}

void restart_note_program(void)
{
	struct stat found, own;

	if (mountinfo_absolute((const char *)getauxval(AT_EXECFN), started_as) ||
	    stat(started_as, &found) || stat(OWN_PROGRAM, &own) || !is_same_file(&found, &own))
		*started_as = 0;
}

const char *restart_program_path(void)
{
	const char *supervised = supervised_program();

	return supervised ? supervised : started_as;
}

/* A script passes.  The section headers end an ELF file. */
static bool is_cut_short(int fd, uint64_t size)
{
	Elf64_Ehdr h;

	return pread(fd, &h, sizeof h, 0) == sizeof h && !memcmp(h.e_ident, ELFMAG, SELFMAG) &&
	       h.e_ident[EI_CLASS] == ELFCLASS64 &&
	       h.e_shoff + (uint64_t)h.e_shnum * h.e_shentsize > size;
}

const char *restart_check_program(void)
{
	const char *path = restart_program_path();
	struct stat st;
	bool is_whole;
	int fd;

	if (!*path)
		return NULL;
	is_whole = !stat(path, &st) && S_ISREG(st.st_mode) && st.st_size && !access(path, X_OK);
	fd = is_whole ? open(path, O_RDONLY | O_CLOEXEC) : -1;
	if (fd >= 0) {
		is_whole = !is_cut_short(fd, (uint64_t)st.st_size);
		close(fd);
	}
	return is_whole ? NULL : "the program file is missing, incomplete or not executable";
}

/* The first output of `path --version`, or "".  False: it gave no answer, but may another time. */
static bool ask_version(const char *path, char *text, size_t cap)
{
	char *argv[] = {"veristore", "--version", NULL}, *env[] = {NULL};
	posix_spawn_file_actions_t files;
	ssize_t len = -1;
	pid_t pid = 0;
	int fds[2];

	if (pipe2(fds, O_CLOEXEC))
		return false;
	posix_spawn_file_actions_init(&files);
	if (posix_spawn_file_actions_adddup2(&files, fds[1], STDOUT_FILENO) ||
	    posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO) ||
	    posix_spawn(&pid, path, &files, NULL, argv, env))
		pid = 0;
	posix_spawn_file_actions_destroy(&files);
	close(fds[1]);
	if (pid && poll(&(struct pollfd){.fd = fds[0], .events = POLLIN}, 1, ANSWER_MS) > 0)
		len = read(fds[0], text, cap - 1);
	close(fds[0]);
	text[len > 0 ? len : 0] = 0;
	if (pid)
		kill(pid, SIGKILL);
	while (pid && waitpid(pid, NULL, 0) < 0 && errno == EINTR)
		;
	return len >= 0;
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

bool restart_program_is_older(void)
{
	static struct mutex mutex = {PTHREAD_MUTEX_INITIALIZER}; /* of the next two */
	static struct stat asked;
	static bool was_older;
	const char *path = restart_program_path();
	char text[64], version[32];
	struct stat installed, own;
	bool is_older;

	if (!*path || stat(path, &installed) || stat(OWN_PROGRAM, &own) ||
	    is_same_file(&installed, &own) || !is_elf(path))
		return false;
	mutex_lock(&mutex);
	if (!is_same_file(&installed, &asked) && ask_version(path, text, sizeof text)) {
		asked = installed;
		was_older = sscanf(text, "veristore %31s", version) == 1 &&
			    strverscmp(version, VS_VERSION) < 0;
	}
	is_older = was_older && is_same_file(&installed, &asked);
	mutex_unlock(&mutex);
	return is_older;
}
