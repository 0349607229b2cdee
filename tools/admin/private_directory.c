#include "tools/admin/private_directory.h"

#include "engine/object/object_acl.h"
#include "tools/admin/output_file.h"

#include <dirent.h>
#include <errno.h>
#include <inttypes.h>
#include <linux/fs.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

/* The stream of a directory below dir_fd; or NULL. */
static DIR *open_entries(int dir_fd, const char *name)
{
	const int fd = openat(dir_fd, name, OPEN_DIRECTORY);
	DIR *dir = fd < 0 ? NULL : fdopendir(fd);

	if (!dir && fd >= 0)
		close(fd);
	return dir;
}

/* NULL at the end, with errno 0, and after an error. */
static const char *next_entry(DIR *dir)
{
	const struct dirent *e;

	do {
		errno = 0;
		e = readdir(dir);
	} while (e && (!strcmp(e->d_name, ".") || !strcmp(e->d_name, "..")));
	return e ? e->d_name : NULL;
}

bool directory_is_empty(int dir_fd, const char *name)
{
	DIR *dir = open_entries(dir_fd, name);
	const bool is_empty = dir && !next_entry(dir) && !errno;

	if (dir)
		closedir(dir);
	return is_empty;
}

/* In an append-only directory it could be created, but not removed. */
static bool is_protected(int dir_fd)
{
	int flags = 0;

	return !ioctl(dir_fd, FS_IOC_GETFLAGS, &flags) && flags & (FS_IMMUTABLE_FL | FS_APPEND_FL);
}

enum admin_exit private_directory_create(int parent_fd, const char *shown,
					 struct private_directory *out)
{
	char path[sizeof out->name + 32];
	struct stat st;

	*out = (struct private_directory){.parent_fd = parent_fd, .fd = -1, .shown = shown};
	if (is_protected(parent_fd)) {
		admin_say("cannot restore %s: its directory is immutable or append-only", shown);
		return ADMIN_FAILED;
	}
	snprintf(path, sizeof path, "/proc/self/fd/%d/" PRIVATE_DIRECTORY_NAME, parent_fd);
	if (!mkdtemp(path))
		return target_cannot("restored", shown);
	memcpy(out->name, strrchr(path, '/') + 1, sizeof out->name);
	out->fd = openat(parent_fd, out->name, OPEN_DIRECTORY);
	if (out->fd < 0)
		return target_cannot("restored", shown);
	/* Whoever may write to the parent could have put a directory of their own in its place. */
	if (fstat(out->fd, &st) || st.st_uid != geteuid() || st.st_mode & 022) {
		close(out->fd);
		out->fd = -1;
		admin_say("cannot restore %s: %s beside it is not private", shown, out->name);
		return ADMIN_FAILED;
	}
	/* The files get the ACLs that they had, and must inherit none. */
	if (fremovexattr(out->fd, ACL_DEFAULT) && errno != ENODATA && errno != ENOTSUP)
		return target_cannot("restored", shown);
	return ADMIN_OK;
}

/* Delete the files and empty directories in dir, and move the other directories to top_fd. */
static uint64_t flatten(int top_fd, const char *directory, uint64_t *moved)
{
	DIR *dir = open_entries(top_fd, directory);
	uint64_t gone = 0;

	for (const char *name; dir && (name = next_entry(dir));) {
		char fresh[32];

		snprintf(fresh, sizeof fresh, "old-%" PRIu64, ++*moved);
		gone += !unlinkat(dirfd(dir), name, 0) ||
			!unlinkat(dirfd(dir), name, AT_REMOVEDIR) ||
			!renameat(dirfd(dir), name, top_fd, fresh);
	}
	if (dir)
		closedir(dir);
	return gone;
}

/* Returns whether anything was deleted or moved. */
static bool clear_one_level(int top_fd, uint64_t *moved)
{
	DIR *dir = open_entries(top_fd, ".");
	uint64_t gone = 0;

	for (const char *name; dir && (name = next_entry(dir));)
		if (!unlinkat(top_fd, name, 0) || !unlinkat(top_fd, name, AT_REMOVEDIR))
			gone++;
		else if (errno == ENOTEMPTY)
			gone += flatten(top_fd, name, moved);
	if (dir)
		closedir(dir);
	return gone > 0;
}

/*
 * The daemon may still be working on an interrupted request.  It takes the directory over by its
 * name, so after a rename it cannot put a half deleted copy in place.
 */
static bool take_back(struct private_directory *p)
{
	char name[sizeof p->name];

	memcpy(name, p->name, sizeof name);
	name[sizeof name - 2] = '-';
	if (target_rename_new(p->parent_fd, p->name, p->parent_fd, name))
		return false;
	memcpy(p->name, name, sizeof name);
	return true;
}

/* Flattening the tree works at any depth, and cannot enter a file system that is mounted in it. */
enum admin_exit private_directory_remove(struct private_directory *p)
{
	enum admin_exit rc = ADMIN_OK;
	uint64_t moved = 0;
	bool is_ours;

	if (p->fd < 0)
		return ADMIN_OK;
	is_ours = !p->is_offered || take_back(p);
	while (is_ours && clear_one_level(p->fd, &moved))
		continue;
	if (is_ours ? unlinkat(p->parent_fd, p->name, AT_REMOVEDIR) : errno != ENOENT) {
		admin_say("cannot delete the directory %s at %s: %s", p->name, p->shown,
			  strerror(errno));
		rc = ADMIN_FAILED;
	}
	close(p->fd);
	p->fd = -1;
	return rc;
}
