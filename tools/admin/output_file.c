#include "tools/admin/output_file.h"

#include "tools/admin/output_check.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LINKS_MAX 40u /* that the kernel follows */

enum admin_exit target_cannot(const char *what, const char *name)
{
	admin_say("%s: cannot be %s: %s", name, what, strerror(errno));
	return ADMIN_FAILED;
}

/* The temporary file has an unpredictable name and mode 0600 from the start. */
static int create_part(struct target *t)
{
	const char *slash = strrchr(t->name, '/');

	if (snprintf(t->part, sizeof t->part, "%.*s.veristore-XXXXXX.part",
		     slash ? (int)(slash - t->name) + 1 : 0, t->name) >= (int)sizeof t->part) {
		errno = ENAMETOOLONG;
		return -1;
	}
	return mkostemps(t->part, strlen(".part"), O_CLOEXEC);
}

/* It ends in a slash. */
static const char *directory_of(const char *name, char dir[PATH_MAX])
{
	const char *slash = strrchr(name, '/');

	snprintf(dir, PATH_MAX, "%.*s", slash ? (int)(slash - name) + 1 : 2, slash ? name : "./");
	return dir;
}

/* The descriptor that a name such as /dev/stdout leads to, or -1. */
static int descriptor_of(const char *name)
{
	char path[PATH_MAX], dir[PATH_MAX], link[PATH_MAX];

	snprintf(path, sizeof path, "%s", name);
	for (uint32_t n = 0; n < LINKS_MAX; n++) {
		const char *last = basename(path);
		ssize_t len;

		if (output_same_file(directory_of(path, dir), "/proc/self/fd") ||
		    output_same_file(dir, "/proc/thread-self/fd")) {
			char *end;
			const long number = strtol(last, &end, 10);

			return end != last && !*end && number <= INT_MAX ? (int)number : -1;
		}
		len = readlink(path, link, sizeof link);
		if (len <= 0 || snprintf(path, sizeof path, "%s%.*s", *link == '/' ? "" : dir,
					 (int)len, link) >= (int)sizeof path)
			break;
	}
	return -1;
}

/* Only an inherited descriptor lacks FD_CLOEXEC. */
static int duplicate_output(int fd)
{
	if (!fcntl(fd, F_GETFD) && (fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDONLY)
		return fcntl(fd, F_DUPFD_CLOEXEC, 0);
	errno = EBADF;
	return -1;
}

enum admin_exit target_open(struct target *t, const char *name)
{
	enum admin_exit rc = output_check_file(name);
	struct stat st;
	int fd;

	t->name = name && strcmp(name, "-") != 0 ? name : NULL;
	t->part[0] = 0;
	t->fd = STDOUT_FILENO;
	t->keeps_existing = false;
	if (rc || !t->name)
		return rc;
	fd = descriptor_of(t->name);
	if (stat(t->name, &st) == 0 && !S_ISREG(st.st_mode))
		t->fd = open(t->name, O_WRONLY | O_CLOEXEC);
	else if (fd >= 0)
		t->fd = duplicate_output(fd);
	else
		t->fd = create_part(t);
	return t->fd < 0 ? target_cannot("written", t->name) : ADMIN_OK;
}

bool target_would_overwrite(const char *name)
{
	struct stat st;

	if (!strcmp(name, "-") || descriptor_of(name) >= 0)
		return false;
	/* A symbolic link that leads nowhere would be replaced, too. */
	return stat(name, &st) ? !lstat(name, &st) : S_ISREG(st.st_mode) || S_ISBLK(st.st_mode);
}

bool target_is_file_of(const struct target *t, int fd)
{
	struct stat a, b;

	return !fstat(t->fd, &a) && !fstat(fd, &b) && a.st_dev == b.st_dev && a.st_ino == b.st_ino;
}

void target_share(const struct target *t, mode_t mode)
{
	mode_t mask = umask(077);
	struct stat old;

	umask(mask);
	if (!t->part[0])
		return;
	if (!stat(t->name, &old))
		mode &= old.st_mode;
	/* If the file system has no modes, the file is left as it was created. */
	(void)fchmod(t->fd, 0600 | (mode & 0066 & ~mask));
}

bool target_write(const struct target *t, const void *data, size_t len)
{
	const uint8_t *p = data;

	while (len) {
		ssize_t n = write(t->fd, p, len);

		if (n < 0 && errno == EINTR)
			continue;
		if (n <= 0)
			return false;
		p += n;
		len -= (size_t)n;
	}
	return true;
}

/* The name of the file that was renamed survives a power loss, too. */
static bool sync_dir_of(const char *name)
{
	char dir[PATH_MAX];
	const bool is_readable = !access(directory_of(name, dir), R_OK);
	const int fd = open(is_readable ? dir : name, O_RDONLY | O_CLOEXEC);
	int rc;

	if (fd < 0)
		return false;
	rc = is_readable ? fsync(fd) : syncfs(fd);
	close(fd);
	return rc == 0;
}

int target_rename_new(int from_dir, const char *from, int to_dir, const char *to)
{
	struct stat st;

	if (!renameat2(from_dir, from, to_dir, to, RENAME_NOREPLACE))
		return 0;
	if (errno != EINVAL)
		return -1;
	/* NFS does not know the flag. */
	if (fstatat(to_dir, to, &st, AT_SYMLINK_NOFOLLOW))
		return renameat(from_dir, from, to_dir, to);
	errno = EEXIST;
	return -1;
}

static int give_name(const struct target *t)
{
	return t->keeps_existing ? target_rename_new(AT_FDCWD, t->part, AT_FDCWD, t->name)
				 : rename(t->part, t->name);
}

enum admin_exit target_close(struct target *t, enum admin_exit rc, bool durable)
{
	if (!t->name)
		return rc;
	if (!rc && durable && t->part[0] && fsync(t->fd) < 0)
		rc = target_cannot("written", t->name);
	if (close(t->fd) < 0 && !rc)
		rc = target_cannot("written", t->name);
	if (t->part[0] && !rc && (give_name(t) < 0 || (durable && !sync_dir_of(t->name))))
		rc = target_cannot("written", t->name);
	if (t->part[0] && rc)
		unlink(t->part);
	return rc;
}
