#include "tools/daemon/member_file.h"

#include "tools/common/logfile.h"
#include "tools/config/config.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define SUFFIX ".member"

static char path[CONFIG_TLS_MAX + sizeof SUFFIX], directory[CONFIG_TLS_MAX];
static bool is_required;

static const char *obstacle(void)
{
	static char text[CONFIG_WHY_MAX];

	if (!access(path, F_OK))
		snprintf(text, sizeof text,
			 "the data directory holds no cluster, but this machine has been a member; "
			 "mount its disk, or join under a new id; to create a new cluster, delete "
			 "%.250s",
			 path);
	else if (is_required && access(directory, W_OK))
		snprintf(text, sizeof text,
			 "the data directory holds no cluster, and %.250s cannot be written; to "
			 "create "
			 "a cluster, add cluster= for this start only",
			 path);
	else
		return NULL;
	return text;
}

static bool open_and_sync(const char *name, int flags)
{
	const int fd = open(name, flags | O_RDONLY | O_CLOEXEC | O_NONBLOCK, 0644);
	const bool synced = fd >= 0 && !fsync(fd);

	if (fd >= 0)
		close(fd);
	return synced;
}

static bool set(void)
{
	/* Such a directory is an obstacle by itself. */
	if (access(directory, W_OK))
		return true;
	if (open_and_sync(path, O_CREAT | O_NOFOLLOW) && open_and_sync(directory, O_DIRECTORY))
		return true;
	logfile(LOG_ID_CLUSTER_DISK, "cannot create %s: %s", path, strerror(errno));
	return false;
}

const struct cluster_marker *member_file_marker(const struct config_cluster *c)
{
	static const struct cluster_marker marker = {obstacle, set};
	const char *slash = strrchr(c->identity, '/');

	if (!slash)
		return NULL;
	snprintf(path, sizeof path, "%s" SUFFIX, c->identity);
	snprintf(directory, sizeof directory, "%.*s", (int)(slash + 1 - c->identity), c->identity);
	is_required = c->members_from_identity;
	return &marker;
}
