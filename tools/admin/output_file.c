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

static const char *directory_of(const char *name, char dir[PATH_MAX])
{
	const char *slash = strrchr(name, '/');

	snprintf(dir, PATH_MAX, "%.*s", slash ? (int)(slash - name) + 1 : 1, slash ? name : ".");
	return dir;
}

/* Whether name is a link such as /dev/stdout, which must be written through, not replaced. */
static bool names_descriptor(const char *name)
{
	char dir[PATH_MAX];
	struct stat st;

	return !lstat(name, &st) && S_ISLNK(st.st_mode) &&
	       (output_same_file(directory_of(name, dir), "/proc/self/fd") ||
		output_same_file(name, "/proc/self/fd/1") ||
		output_same_file(name, "/proc/self/fd/2"));
}

enum admin_exit target_open(struct target *t, const char *name)
{
	enum admin_exit rc = output_check_file(name);
	struct stat st;

	t->name = name && strcmp(name, "-") != 0 ? name : NULL;
	t->part[0] = 0;
	t->fd = STDOUT_FILENO;
	if (rc || !t->name)
		return rc;
	if (stat(t->name, &st) == 0 && !S_ISREG(st.st_mode))
		t->fd = open(t->name, O_WRONLY | O_CLOEXEC);
	else if (names_descriptor(t->name))
		t->fd = open(t->name, O_WRONLY | O_APPEND | O_CLOEXEC);
	else
		t->fd = create_part(t);
	return t->fd < 0 ? target_cannot("written", t->name) : ADMIN_OK;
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

enum admin_exit target_close(struct target *t, enum admin_exit rc, bool durable)
{
	if (!t->name)
		return rc;
	if (!rc && durable && t->part[0] && fsync(t->fd) < 0)
		rc = target_cannot("written", t->name);
	if (close(t->fd) < 0 && !rc)
		rc = target_cannot("written", t->name);
	if (t->part[0] && !rc &&
	    (rename(t->part, t->name) < 0 || (durable && !sync_dir_of(t->name))))
		rc = target_cannot("written", t->name);
	if (t->part[0] && rc)
		unlink(t->part);
	return rc;
}
