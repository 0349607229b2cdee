#include "tools/common/directory_store.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define ROOT_MAX (PATH_MAX - 512) /* leaves space for the names of objects */

struct directory_store {
	struct objstore objects; /* first, since that is what callers have */
	size_t directory_len;    /* of the part of root that must exist */
	char root[ROOT_MAX];
};

static const struct directory_store *store_of(const struct objstore *o)
{
	return (const struct directory_store *)o;
}

static const char *path_of(const struct objstore *o, const char *name, char path[PATH_MAX])
{
	snprintf(path, PATH_MAX, "%s/%s", store_of(o)->root, name);
	return path;
}

static enum vs_err refuse(char *why, const char *action)
{
	snprintf(why, OBJSTORE_WHY_MAX, "%scannot %s: %s",
		 errno == ENOSPC || errno == EDQUOT ? DIRECTORY_FULL ": " : "", action,
		 strerror(errno));
	return VS_ERR_TIER_REFUSED;
}

/* Make the last name in path durable. */
static bool sync_parent(char *path)
{
	char *slash = strrchr(path, '/');
	bool is_synced;
	int fd;

	*slash = 0;
	fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	*slash = '/';
	is_synced = fd >= 0 && !fsync(fd);
	if (fd >= 0)
		close(fd);
	return is_synced;
}

static bool make_folders(const struct objstore *o, char *path)
{
	bool is_made = true;

	for (char *slash = path + store_of(o)->directory_len;
	     is_made && (slash = strchr(slash + 1, '/'));) {
		*slash = 0;
		is_made = mkdir(path, 0700) ? errno == EEXIST : sync_parent(path);
		*slash = '/';
	}
	return is_made;
}

static bool write_and_close(int fd, struct bytes data)
{
	FILE *f = fdopen(fd, "w");
	bool is_written;

	if (!f) {
		close(fd);
		return false;
	}
	is_written = fwrite(data.p, 1, data.len, f) == data.len && !fflush(f) && !fsync(fd);
	return !fclose(f) && is_written;
}

static enum vs_err put_file(struct objstore *o, const char *name, struct bytes data,
			    bool *confirmed, char *why)
{
	char path[PATH_MAX], part[PATH_MAX + sizeof ".XXXXXX"];
	enum vs_err err;
	int fd;

	snprintf(part, sizeof part, "%s.XXXXXX", path_of(o, name, path));
	fd = make_folders(o, path) ? mkostemp(part, O_CLOEXEC) : -1;
	if (fd < 0)
		return refuse(why, "create a file");
	*confirmed = write_and_close(fd, data) && !rename(part, path) && sync_parent(path);
	if (*confirmed)
		return VS_OK;
	err = refuse(why, "write a file");
	unlink(part);
	return err;
}

static enum vs_err get_file(struct objstore *o, const char *name, uint32_t off, void *buf,
			    uint32_t len, char *why)
{
	char path[PATH_MAX];
	FILE *f = fopen(path_of(o, name, path), "re");
	enum vs_err err = VS_OK;

	if (!f)
		return errno == ENOENT ? VS_ERR_NOENT : refuse(why, "open a file");
	if (fseeko(f, off, SEEK_SET) || fread(buf, 1, len, f) != len)
		err = feof(f) ? VS_ERR_NOENT : refuse(why, "read a file");
	fclose(f);
	return err;
}

static enum vs_err remove_file(struct objstore *o, const char *name, char *why)
{
	char path[PATH_MAX];

	path_of(o, name, path);
	return (unlink(path) ? errno == ENOENT : sync_parent(path)) ? VS_OK
								    : refuse(why, "delete a file");
}

static enum vs_err list_files(struct objstore *o, struct objstore_listing *listing, char *why)
{
	char path[PATH_MAX];
	DIR *dir = opendir(path_of(o, listing->prefix, path));
	const struct dirent *entry;
	enum vs_err err;
	struct stat st;

	if (!dir) {
		path[store_of(o)->directory_len] = 0;
		return errno == ENOENT && !stat(path, &st) ? VS_OK
							   : refuse(why, "open the directory");
	}
	for (errno = 0; (entry = readdir(dir)); errno = 0) {
		if (fstatat(dirfd(dir), entry->d_name, &st, 0)) {
			if (errno != ENOENT)
				break;
		} else if (S_ISREG(st.st_mode) && listing->each) {
			snprintf(path, sizeof path, "%s%s", listing->prefix, entry->d_name);
			listing->each(listing->arg, path, (uint64_t)st.st_size);
		}
	}
	err = errno ? refuse(why, "read the directory") : VS_OK;
	closedir(dir);
	return err;
}

static void close_store(struct objstore *o)
{
	free(o);
}

enum vs_err directory_store_open(const char *directory, const char *below, struct objstore **out)
{
	struct directory_store *d = calloc(1, sizeof *d);

	if (!d)
		return VS_ERR_NOMEM;
	if (snprintf(d->root, sizeof d->root, "%s/%s", directory, below) >= (int)sizeof d->root) {
		free(d);
		return VS_ERR_NAMETOOLONG;
	}
	d->directory_len = strlen(directory);
	d->objects.put = put_file;
	d->objects.get = get_file;
	d->objects.remove = remove_file;
	d->objects.list = list_files;
	d->objects.close = close_store;
	*out = &d->objects;
	return VS_OK;
}
