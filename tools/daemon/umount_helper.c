#include "tools/daemon/umount_helper.h"

#include <errno.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

bool umount_helper_register(const struct mountpoint *place)
{
	struct mountpoint copy = *place;
	char *argv[] = {"mount",
			"--fake",
			"--internal-only",
			"--no-canonicalize",
			"-t",
			"fuse.veristore",
			"-o",
			"helper=veristore",
			copy.source,
			copy.path,
			NULL};
	int status = 1;
	pid_t pid;

	if (geteuid() || access("/sbin/umount.veristore", X_OK))
		return true;
	if (posix_spawn(&pid, "/bin/mount", NULL, NULL, argv, environ))
		return false;
	while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
		;
	return !status;
}
