#include "tools/control/serve_remount.h"

#include "consensus/client/client.h"
#include "fs/fs.h"
#include "fs/fuse/async_call.h"
#include "tools/common/logfile.h"
#include "tools/common/mountinfo.h"
#include "tools/supervise/supervised.h"

#include <errno.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

static void set_atime(struct fs *fs, unsigned long flags)
{
	enum vfs_atime mode = VFS_ATIME_RELATIVE;

	if (flags & (MS_RDONLY | MS_NOATIME))
		mode = VFS_ATIME_NEVER;
	else if (flags & MS_STRICTATIME)
		mode = VFS_ATIME_STRICT;
	vfs_set_atime(fs, mode, !(flags & MS_NODIRATIME));
}

struct remount_async_call {
	const char *mountpoint;
	unsigned long flags;
	int *error;
};

/* The kernel syncs the mount first, so this must not keep a killed worker's descriptors open. */
static bool remount_apart(const void *arg)
{
	const struct remount_async_call *e = arg;
	const bool failed = close_range(0, ~0u, CLOSE_RANGE_UNSHARE) ||
			    mount("", e->mountpoint, "", MS_REMOUNT | e->flags, NULL);

	*e->error = failed ? errno : 0;
	return !failed;
}

/* Returns 0 or an errno value. */
static int set_kernel_flags(const char *mountpoint, unsigned long flags)
{
	int error = ENOMEM; /* if there is no thread */

	/* A remount without any atime flag would keep the old mode. */
	if (!(flags & (MS_NOATIME | MS_STRICTATIME)))
		flags |= MS_RELATIME;
	(void)async_call_run(remount_apart, &(struct remount_async_call){mountpoint, flags, &error},
			     sizeof(struct remount_async_call), ASYNC_CALL_FOREVER, NULL);
	return error;
}

void serve_remount_initial(const struct config *config, struct fs *fs, const char *mountpoint)
{
	int error = config_needs_remount(config) && !supervised_resumes()
			    ? set_kernel_flags(mountpoint, config->mount_flags)
			    : 0;

	set_atime(fs, config->mount_flags);
	/* The daemon keeps access times itself, so those flags work without privileges. */
	if (error && (error != EPERM || config->mount_flags & MS_NOSYMFOLLOW))
		logfile(LOG_ID_MOUNT_FLAGS, "cannot set the mount flags of %s: %s", mountpoint,
			strerror(error));
}

static enum vs_err refuse(char *why, const char *reason)
{
	snprintf(why, ADMIN_WHY_MAX, "%s", reason);
	return VS_ERR_CONFIG;
}

static bool may_write(struct client *client)
{
	struct client_status status;

	client_status(client, &status);
	return status.may_write;
}

enum vs_err serve_remount(void *arg, struct bytes request, const struct vs_progress *progress,
			  struct writer *out, char *why)
{
	struct admin_commands *c = arg;
	struct admin_field options;
	struct mountinfo m;
	unsigned long flags;
	int error;

	_Static_assert(ADMIN_WHY_MAX >= CONFIG_WHY_MAX, "config_remount writes to why");
	(void)progress;
	(void)out;
	if (!c->config || admin_find(request, "options", ADMIN_TEXT, &options))
		return VS_ERR_INVAL;
	if (!mountinfo_veristore(c->mountpoint, &m) || strcmp(m.source, c->data_dir) != 0)
		return refuse(why, "the file system is no longer on its original mount point");
	if (config_remount(c->config, options.text, &flags, why))
		return VS_ERR_CONFIG;
	if (c->never_writable && !(flags & MS_RDONLY))
		return refuse(why,
			      "the store was opened for reading only; unmount and mount again");
	if (c->client && !may_write(c->client) && !(flags & MS_RDONLY))
		return refuse(why, "the client's certificate is read-only");
	if ((flags & (MS_SYNCHRONOUS | MS_DIRSYNC)) &&
	    fs_config(c->fs)->durability != FS_DURABILITY_STRICT)
		return refuse(why,
			      "sync and dirsync need durability=strict; unmount and mount again");
	error = set_kernel_flags(c->mountpoint, flags);
	if (error == EBUSY)
		return refuse(why, "the mount is busy: files are open for writing");
	if (error)
		return refuse(why, error == EPERM ? "only a mount made by root can be remounted"
						  : strerror(error));
	set_atime(c->fs, flags);
	if (supervised_memory())
		supervised_memory()->mount_flags = flags;
	c->read_only = flags & MS_RDONLY;
	if (c->client)
		client_set_read_only(c->client, flags & MS_RDONLY);
	else
		replica_set_read_only(c->replica, flags & MS_RDONLY);
	return VS_OK;
}
