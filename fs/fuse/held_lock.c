#include "fs/fuse/held_lock.h"

#include "fs/ops/vfs.h"

#include <dirent.h>
#include <fcntl.h>
#include <glob.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/stat.h>
#include <unistd.h>

/* A line of /proc/locks (proc(5)): "1: FLOCK  ADVISORY  WRITE PID 00:MINOR:INODE 0 EOF". */
static bool names_lock(const char *line, uint32_t minor, struct lock_user *out)
{
	char kind[16], pid[16], file[64], device[16];
	const size_t len = (size_t)snprintf(device, sizeof device, "00:%02x:", minor);

	if (sscanf(line, "%*s %15s %*s %*s %15s %63s", kind, pid, file) != 3 ||
	    !strstr("FLOCK POSIX OFDLCK", kind) || strncmp(file, device, len) != 0)
		return false;
	*out = (struct lock_user){strtoull(file + len, NULL, 10), (int32_t)strtol(pid, NULL, 10)};
	return true;
}

bool held_lock_find(struct fs *fs, uint32_t minor, uint64_t id, struct lock_user *out)
{
	bool is_found = false;
	char line[256];
	FILE *f;

	if (vfs_shared(fs))
		return lock_user_find(fs, id, out);
	f = fopen("/proc/locks", "re");
	if (!f)
		return false;
	while (!is_found && fgets(line, sizeof line, f))
		is_found = names_lock(line, minor, out) && (!id || out->id == id);
	fclose(f);
	return is_found;
}

/* It sends no request to any mount.  A mapping keeps a flock after the last close. */
static bool has_locked_file(struct fs *fs, uint32_t minor, int process)
{
	/* Once the main thread has ended, only the others show the descriptors. */
	static const char *const places[] = {"{fd,map_files}", "task/*/fd"};
	glob_t files = {0};
	bool has = false;
	char pattern[64];

	for (size_t n = 0; n < sizeof places / sizeof *places && !files.gl_pathc; n++) {
		snprintf(pattern, sizeof pattern, "/proc/self/fd/%d/%s/*", process, places[n]);
		(void)glob(pattern, GLOB_BRACE | GLOB_NOSORT, NULL, &files);
	}
	for (size_t n = 0; n < files.gl_pathc && !has; n++) {
		struct statx st;

		has = !statx(AT_FDCWD, files.gl_pathv[n], AT_STATX_DONT_SYNC, STATX_INO, &st) &&
		      !st.stx_dev_major && st.stx_dev_minor == minor &&
		      held_lock_find(fs, minor, st.stx_ino, &(struct lock_user){0});
	}
	globfree(&files);
	return has;
}

/* The open directory stands for one process, even if its id is used again meanwhile. */
void held_lock_kill_users(struct fs *fs, uint32_t minor, void (*killed)(long pid))
{
	DIR *all = held_lock_find(fs, minor, 0, &(struct lock_user){0}) ? opendir("/proc") : NULL;

	if (!all)
		return;
	for (const struct dirent *e; (e = readdir(all));) {
		const long pid = strtol(e->d_name, NULL, 10);
		const int process = pid > 1 && pid != getpid()
					    ? openat(dirfd(all), e->d_name, O_DIRECTORY | O_CLOEXEC)
					    : -1;

		if (process < 0)
			continue;
		if (has_locked_file(fs, minor, process) &&
		    !pidfd_send_signal(process, SIGKILL, NULL, 0))
			killed(pid);
		close(process);
	}
	closedir(all);
}
