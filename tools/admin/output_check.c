#include "tools/admin/output_check.h"

#include "tools/common/mountinfo.h"

#include <fnmatch.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* The entries of a data directory that belong to the store or its daemon. */
static const char *const reserved[] = {"super",       "tree",      "log",      "lock",
				       "segments.*",  "creating",  "building", "incoming*",
				       "veristore.*", ADMIN_SOCKET};

bool output_same_file(const char *a, const char *b)
{
	struct stat x, y;

	return !stat(a, &x) && !stat(b, &y) && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

const char *output_path(const char *name)
{
	return name && strcmp(name, "-") != 0 ? name : "/proc/self/fd/1";
}

static bool has_entry(const char *dir, const char *name)
{
	char path[PATH_MAX];

	return snprintf(path, sizeof path, "%s/%s", dir, name) < (int)sizeof path &&
	       !access(path, F_OK);
}

/* A damaged store that has lost one of these entries still counts. */
static bool is_store(const char *dir)
{
	return has_entry(dir, "super") + has_entry(dir, "tree") + has_entry(dir, "log") +
		       has_entry(dir, "lock") >=
	       3;
}

/* Like realpath, but the last component is kept as it is and need not exist. */
static bool resolve_parent(const char *path, char out[PATH_MAX])
{
	char copy[PATH_MAX], parent[PATH_MAX];

	snprintf(copy, sizeof copy, "%s", path);
	if (!realpath(dirname(copy), parent))
		return false;
	snprintf(copy, sizeof copy, "%s", path);
	return snprintf(out, PATH_MAX, "%s/%s", parent, basename(copy)) < PATH_MAX;
}

/* Whether the absolute path is a part of a store.  If so, it is cut down to the data directory. */
static bool find_owner(char *path)
{
	for (char *slash; (slash = strrchr(path, '/'));) {
		*slash = 0;
		for (size_t i = 0; i < sizeof reserved / sizeof *reserved; i++)
			if (!fnmatch(reserved[i], slash + 1, 0) && is_store(path))
				return true;
	}
	return false;
}

enum admin_exit output_check_file(const char *name)
{
	char path[PATH_MAX];

	name = output_path(name);
	if (!(realpath(name, path) && find_owner(path)) &&
	    !(resolve_parent(name, path) && find_owner(path)))
		return ADMIN_OK;
	admin_say("%s is part of the store in %s; choose a path outside the data directory", name,
		  path);
	return ADMIN_FAILED;
}

/* The mounts of one VeriStore file system are different devices with the same inode numbers. */
static bool contains_on_other_mount(const char *dir, const char *input)
{
	char outer[MOUNTINFO_PATH_MAX], inner[MOUNTINFO_PATH_MAX], twin[2 * MOUNTINFO_PATH_MAX];
	struct stat x, y;

	if (!mountinfo_store_path(dir, outer) || !mountinfo_store_path(input, inner) ||
	    !mountinfo_below(inner, outer))
		return false;
	snprintf(twin, sizeof twin, "%s%s", dir, inner + (outer[1] ? strlen(outer) : 0));
	return !stat(twin, &x) && !stat(input, &y) && x.st_ino == y.st_ino;
}

bool output_contains(const char *dir, const char *input)
{
	char path[PATH_MAX];

	if (!realpath(strcmp(input, "-") != 0 ? input : "/proc/self/fd/0", path))
		return false;
	if (contains_on_other_mount(dir, path))
		return true;
	for (char *slash; (slash = strrchr(path, '/')); *slash = 0)
		if (output_same_file(path, dir))
			return true;
	return false;
}

enum admin_exit output_check_new_store(const char *dir, const char *input)
{
	if (output_contains(dir, input))
		admin_say("writing to %s would overwrite the input %s; name a new directory", dir,
			  input);
	else if (is_store(dir) && !has_entry(dir, "building") && !has_entry(dir, "creating"))
		admin_say("%s holds a store already; name a new directory", dir);
	else
		return output_check_file(dir);
	return ADMIN_FAILED;
}
