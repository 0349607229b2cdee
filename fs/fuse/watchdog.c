#include "fs/fuse/watchdog.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

struct watchdog {
	pthread_t thread;
	pthread_barrier_t meeting; /* once the thread has its table, and at the stop */
	int pipe_fd, abort_fd;
	bool holds_pipe;
	pid_t child;
};

/* Root can open it even where the control file system is not mounted. */
static int open_abort_file(uint32_t connection)
{
	char path[64];
	int fd, context, root = -1;

	snprintf(path, sizeof path, "/sys/fs/fuse/connections/%u/abort", connection);
	fd = open(path, O_WRONLY | O_CLOEXEC);
	if (fd >= 0)
		return fd;
	context = fsopen("fusectl", FSOPEN_CLOEXEC);
	if (context < 0)
		return -1;
	if (!fsconfig(context, FSCONFIG_CMD_CREATE, NULL, NULL, 0))
		root = fsmount(context, FSMOUNT_CLOEXEC, 0);
	close(context);
	if (root < 0)
		return -1;
	snprintf(path, sizeof path, "%u/abort", connection);
	fd = openat(root, path, O_WRONLY | O_CLOEXEC);
	close(root);
	return fd;
}

/* In a session of its own, so that it survives a kill of the process group.  0: it failed. */
static pid_t spawn_child(int pipe_fd, int abort_fd)
{
	char *argv[] = {"sh", "-c", "read end; echo 1", "fuse-watchdog", NULL}, *env[] = {NULL};
	posix_spawn_file_actions_t files;
	posix_spawnattr_t attr;
	pid_t pid = 0;

	posix_spawn_file_actions_init(&files);
	posix_spawnattr_init(&attr);
	if (posix_spawn_file_actions_adddup2(&files, pipe_fd, STDIN_FILENO) ||
	    posix_spawn_file_actions_adddup2(&files, abort_fd, STDOUT_FILENO) ||
	    posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO) ||
	    posix_spawn_file_actions_addchdir_np(&files, "/") ||
	    posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSID) ||
	    posix_spawn(&pid, "/bin/sh", &files, &attr, argv, env))
		pid = 0;
	posix_spawnattr_destroy(&attr);
	posix_spawn_file_actions_destroy(&files);
	return pid;
}

static void *hold_pipe(void *arg)
{
	struct watchdog *w = arg;

	w->holds_pipe = !close_range(0, (unsigned)w->pipe_fd - 1, CLOSE_RANGE_UNSHARE) &&
			!close_range((unsigned)w->pipe_fd + 1, ~0u, 0);
	pthread_barrier_wait(&w->meeting);
	pthread_barrier_wait(&w->meeting);
	return NULL;
}

/* False: there is no thread. */
static bool start(struct watchdog *w, int abort_fd)
{
	int fds[2];
	bool running;

	if (pipe2(fds, O_CLOEXEC))
		return false;
	w->pipe_fd = fds[1];
	pthread_barrier_init(&w->meeting, NULL, 2);
	running = !pthread_create(&w->thread, NULL, hold_pipe, w);
	if (running)
		pthread_barrier_wait(&w->meeting);
	close(fds[1]);
	if (w->holds_pipe)
		w->child = spawn_child(fds[0], abort_fd);
	close(fds[0]);
	return running;
}

struct watchdog *watchdog_start(uint32_t connection)
{
	int abort_fd = open_abort_file(connection);
	struct watchdog *w;

	if (abort_fd < 0)
		return NULL;
	w = calloc(1, sizeof *w);
	if (!w || !start(w, abort_fd)) {
		free(w);
		close(abort_fd);
		return NULL;
	}
	w->abort_fd = abort_fd;
	return w;
}

void watchdog_abort(const struct watchdog *w)
{
	if (w)
		(void)!write(w->abort_fd, "1", 1);
}

void watchdog_stop(struct watchdog *w)
{
	if (!w)
		return;
	if (w->child) {
		kill(w->child, SIGKILL);
		while (waitpid(w->child, NULL, 0) < 0 && errno == EINTR)
			;
	}
	pthread_barrier_wait(&w->meeting);
	pthread_join(w->thread, NULL);
	pthread_barrier_destroy(&w->meeting);
	close(w->abort_fd);
	free(w);
}

void watchdog_abort_connection(uint32_t connection)
{
	const int fd = open_abort_file(connection);

	if (fd < 0)
		return;
	(void)!write(fd, "1", 1);
	close(fd);
}
