/* veristore-admin sync: commit all open files; Linux does not pass syncfs to a FUSE daemon. */
#include "tools/admin/admin_options.h"
#include "tools/admin/output_file.h"
#include "tools/control/wire/json.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* Make the kernel send the dirty pages of shared mappings to the daemon. */
static enum admin_exit write_back(const char *mountpoint)
{
	enum admin_exit rc;
	int fd = open(mountpoint, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	/* Even root cannot open a user's mount, or one in another mount namespace. */
	if (fd < 0 && (errno == EACCES || errno == ENOENT)) {
		sync();
		return ADMIN_OK;
	}
	if (fd < 0)
		return target_cannot("opened", mountpoint);
	rc = syncfs(fd) < 0 ? target_cannot("synced", mountpoint) : ADMIN_OK;
	close(fd);
	return rc;
}

enum admin_exit admin_sync(struct admin_client *c, int argc, char **argv)
{
	struct admin_field mountpoint;
	struct admin_request r;
	struct admin_frame f;
	enum admin_exit rc, written = ADMIN_OK;

	if (admin_usage(c, &argc, &argv, NULL, 0, 0, "sync", &rc))
		return rc;
	admin_request_init(&r, "status", false);
	rc = admin_call(c, &r, &f);
	if (rc)
		return rc;
	if (!c->identity && *admin_text(&f, "mountpoint", &mountpoint))
		written = write_back(mountpoint.text);
	admin_request_init(&r, "sync", false);
	rc = admin_call(c, &r, &f);
	if (!rc && !written && c->json)
		json_line(stdout, json_pack("{s:b}", "ok", true));
	return rc ? rc : written;
}
