#include "tools/csi/containers.h"

#include "tools/common/words.h"

#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <unistd.h>

#define POD_ID_LEN 36
#define PODS "/pods/"
#define VOLUMES "/volumes/kubernetes.io~csi/"

/* Kubelet's targets are DIRECTORY/pods/ID/volumes/kubernetes.io~csi/VOLUME/mount. */
static bool find_pod(const char *target, char name[sizeof "pod" + POD_ID_LEN])
{
	const char *end = strstr(target, VOLUMES);

	if (!end || (size_t)(end - target) < strlen(PODS) + POD_ID_LEN ||
	    strncmp(end - POD_ID_LEN - strlen(PODS), PODS, strlen(PODS)) != 0)
		return false;
	snprintf(name, sizeof "pod" + POD_ID_LEN, "pod%.*s", POD_ID_LEN, end - POD_ID_LEN);
	return true;
}

/* systemd writes the dashes in the name of a pod's cgroup as underscores. */
static bool names_pod(char *cgroup, const char *pod)
{
	for (char *at = cgroup; (at = strchr(at, '_'));)
		*at = '-';
	return strstr(cgroup, pod);
}

/* The device is the third field of a line of mountinfo. */
static bool names_device(char *mount, const char *device)
{
	const char *first = strchr(mount, ' '), *second = first ? strchr(first + 1, ' ') : NULL;

	return second && !strncmp(second + 1, device, strlen(device));
}

static bool has_line(int process, const char *file, bool (*is)(char *line, const char *text),
		     const char *text)
{
	const int fd = openat(process, file, O_RDONLY | O_CLOEXEC);
	FILE *f = fd < 0 ? NULL : fdopen(fd, "r");
	bool is_found = false;
	char *line = NULL;
	size_t cap = 0;

	while (f && !is_found && getline(&line, &cap, f) > 0)
		is_found = is(line, text);
	free(line);
	if (f)
		fclose(f);
	else if (fd >= 0)
		close(fd);
	return is_found;
}

/* The open directory stands for one process, even if its id is used again meanwhile. */
void containers_end(const struct mount_entry *dead)
{
	char pod[sizeof "pod" + POD_ID_LEN], device[32];
	DIR *all = find_pod(dead->point, pod) ? opendir("/proc") : NULL;
	unsigned count = 0;

	if (!all)
		return;
	snprintf(device, sizeof device, "0:%u ", dead->minor);
	for (const struct dirent *e; (e = readdir(all));) {
		const int process = isdigit((unsigned char)*e->d_name)
					    ? openat(dirfd(all), e->d_name, O_DIRECTORY | O_CLOEXEC)
					    : -1;

		if (process < 0)
			continue;
		if (has_line(process, "cgroup", names_pod, pod) &&
		    has_line(process, "mountinfo", names_device, device))
			count += !pidfd_send_signal(process, SIGKILL, NULL, 0);
		close(process);
	}
	closedir(all);
	if (count)
		words_line(stderr, "Repair(%s): killed %u processes of %s, whose mount has ended",
			   dead->volume, count, pod);
}
