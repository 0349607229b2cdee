#include "tools/daemon/unused_store.h"

#include "consensus/cluster/identity.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

/* While it is there, the store counts as half made (engine/store/manage/open.c). */
#define MARK "creating"
#define LOCK "lock"

static bool remove_name(int dir, const char *name, int flags)
{
	return !unlinkat(dir, name, flags) || errno == ENOENT;
}

static enum vs_err remove_segment(void *dir, const char *name)
{
	char path[sizeof "log/" + NAME_MAX];

	snprintf(path, sizeof path, "log/%s", name);
	return remove_name(*(const int *)dir, path, 0) ? VS_OK : VS_ERR_BUSY;
}

/* After a failure or a crash, the mark makes the next start begin anew. */
static void remove_files(struct env *disk, int dir)
{
	static const char *const files[] = {"super",
					    "tree",
					    "segments.0",
					    "segments.1",
					    IDENTITY_FILE,
					    "veristore.stamp0",
					    "veristore.stamp1",
					    "veristore.seen"};
	const int mark = openat(dir, MARK, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);

	if (mark < 0 || close(mark) || fsync(dir))
		return;
	for (size_t i = 0; i < sizeof files / sizeof *files; i++)
		if (!remove_name(dir, files[i], 0))
			return;
	if (!disk->ops->list(disk, "log", remove_segment, &dir) &&
	    remove_name(dir, "log", AT_REMOVEDIR) && !fsync(dir) && remove_name(dir, MARK, 0))
		(void)remove_name(dir, LOCK, 0);
}

bool unused_store_has_identity(const char *data_dir)
{
	char path[PATH_MAX + sizeof IDENTITY_FILE];

	snprintf(path, sizeof path, "%s/" IDENTITY_FILE, data_dir);
	return !access(path, F_OK) || errno != ENOENT;
}

void unused_store_remove(struct env *disk, const char *data_dir)
{
	const int dir = open(data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (dir < 0)
		return;
	if (!disk->ops->lock(disk, LOCK)) {
		remove_files(disk, dir);
		disk->ops->unlock(disk);
	}
	close(dir);
}
