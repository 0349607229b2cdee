#include "tools/daemon/background.h"

#include "tools/common/probe.h"
#include "tools/common/words.h"

#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>
#include <sys/wait.h>
#include <unistd.h>

#define SENTENCE_MAX 2048u
#define ANSWER_MS 30000u

static int to_parent = -1; /* -1: in the foreground */
static atomic_bool told;
static bool fails_at_exit;

static _Noreturn void end_parent(const char *sentence)
{
	if (sentence)
		words_line(stderr, "veristore: %s", sentence);
	/* no atexit handlers: they are the child's */
	_exit(sentence ? 1 : 0);
}

/* What the child has to say: "R", or "E" and a sentence; "" when it ended without a word. */
static void listen_to(int fd, char buf[SENTENCE_MAX])
{
	size_t got = 0;
	ssize_t n;

	do {
		n = read(fd, buf + got, SENTENCE_MAX - 1 - got);
		got += n > 0 ? (size_t)n : 0;
	} while ((n > 0 || (n < 0 && errno == EINTR)) && buf[0] != 'R');
	buf[got] = 0;
}

static _Noreturn void be_parent(int fd, pid_t child, const char *mountpoint)
{
	char said[SENTENCE_MAX] = "", sentence[256];
	int status = 0, is_dir;

	listen_to(fd, said);
	if (said[0] == 'E')
		end_parent(said + 1);
	if (said[0] == 'R') {
		if (mountpoint && probe_stat(mountpoint, ANSWER_MS, &is_dir) == VS_ERR_TIMEOUT)
			end_parent("the mount does not respond");
		end_parent(NULL);
	}
	while (waitpid(child, &status, 0) < 0 && errno == EINTR)
		;
	if (WIFSIGNALED(status))
		snprintf(sentence, sizeof sentence, "the daemon was killed by signal %d (%s)",
			 WTERMSIG(status), strsignal(WTERMSIG(status)));
	else
		snprintf(sentence, sizeof sentence, "the daemon exited with status %d",
			 WEXITSTATUS(status));
	end_parent(sentence);
}

void background_start(bool foreground, const char *mountpoint)
{
	int fd[2];
	pid_t pid;

	if (foreground)
		return;
	if (pipe2(fd, O_CLOEXEC) < 0)
		end_parent("cannot create a pipe: too many open files");
	pid = fork();
	if (pid < 0)
		end_parent("cannot fork: out of memory or processes");
	if (pid) {
		close(fd[1]);
		be_parent(fd[0], pid, mountpoint);
	}
	to_parent = fd[1];
	/* what the caller had open may lie in the mount and would keep it busy for ever */
	if (to_parent > STDERR_FILENO + 1)
		close_range(STDERR_FILENO + 1, (unsigned)to_parent - 1, 0);
	close_range((unsigned)to_parent + 1, ~0u, 0);
}

/* The whole text, so that the parent never reads half a sentence. */
static void tell(char kind, const char *sentence)
{
	char buf[SENTENCE_MAX];
	const char *text = buf;
	size_t len;

	snprintf(buf, sizeof buf, "%c%s", kind, sentence);
	len = strlen(buf);
	while (len) {
		ssize_t n = write(to_parent, text, len);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			break; /* the parent is gone: nobody to tell */
		text += n;
		len -= (size_t)n;
	}
	/* The parent reads a failure to its end. */
	if (kind == 'R' || !fails_at_exit)
		close(to_parent);
}

/* False: there is no parent, or it has been told. */
static bool leave(int messages_fd)
{
	int null;

	if (atomic_exchange(&told, true) || to_parent < 0)
		return false;
	setsid();
	if (chdir("/") < 0)
		fputs("veristore: cannot change to the root directory\n", stderr);
	null = open("/dev/null", O_RDWR);
	if (null >= 0) {
		dup2(null, STDIN_FILENO);
		dup2(null, STDOUT_FILENO);
		dup2(messages_fd >= 0 ? messages_fd : null, STDERR_FILENO);
		if (null > STDERR_FILENO)
			close(null);
	}
	return true;
}

void background_ready(int messages_fd)
{
	if (leave(messages_fd))
		tell('R', "");
}

void background_leave(int messages_fd)
{
	if (leave(messages_fd))
		close(to_parent);
}

void background_failed(const char *sentence)
{
	if (atomic_exchange(&told, true))
		return;
	if (to_parent < 0) {
		words_line(stderr, "veristore: %s", sentence);
		return;
	}
	tell('E', sentence);
}

void background_fail_at_exit(void)
{
	fails_at_exit = true;
}
