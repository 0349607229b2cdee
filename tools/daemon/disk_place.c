#include "tools/daemon/disk_place.h"

#include "engine/base/checksum.h"

#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <linux/btrfs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

/* The first line of a small file; "" if it cannot be read. */
static const char *read_line(const char *directory, const char *name, char line[PATH_MAX])
{
	FILE *f;

	snprintf(line, PATH_MAX, "%.2000s/%s", directory, name);
	f = fopen(line, "re");
	if (!f || !fgets(line, PATH_MAX, f))
		*line = 0;
	if (f)
		fclose(f);
	line[strcspn(line, "\n")] = 0;
	return line;
}

static uint64_t hash_of(const char *text)
{
	return *text ? checksum_xxh3(text, strlen(text)) : 0;
}

/* `device` is a directory of sysfs.  The names of disks, such as sda, change between starts. */
static uint64_t place_of_device(const char *device)
{
	static const char *const names[] = {"dm/uuid", "md/uuid", "wwid", "serial", "device/wwid"};
	char disk[PATH_MAX], line[PATH_MAX];
	uint64_t sum = hash_of(read_line(device, "partition", line));
	struct stat image;

	snprintf(disk, sizeof disk, "%.2000s%s", device, sum ? "/.." : "");
	for (size_t i = 0; i < sizeof names / sizeof *names; i++)
		sum += hash_of(read_line(disk, names[i], line));
	sum += hash_of(read_line(disk, "loop/backing_file", line));
	return sum + (stat(line, &image) ? 0 : image.st_ino);
}

/* The files of btrfs have the number of no real device. */
static void name_devices(int fd, char pattern[PATH_MAX])
{
	struct btrfs_ioctl_fs_info_args btrfs = {0};
	struct stat st = {0};
	char id[2 * BTRFS_FSID_SIZE + 1];

	if (fd < 0 || fstat(fd, &st) || major(st.st_dev) || ioctl(fd, BTRFS_IOC_FS_INFO, &btrfs)) {
		snprintf(pattern, PATH_MAX, "/sys/dev/block/%u:%u", major(st.st_dev),
			 minor(st.st_dev));
		return;
	}
	for (size_t i = 0; i < BTRFS_FSID_SIZE; i++)
		snprintf(id + 2 * i, sizeof id - 2 * i, "%02x", btrfs.fsid[i]);
	snprintf(pattern, PATH_MAX, "/sys/fs/btrfs/%.8s-%.4s-%.4s-%.4s-%.12s/devices/*", id, id + 8,
		 id + 12, id + 16, id + 20);
}

uint64_t disk_place(const char *directory)
{
	const int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	char line[PATH_MAX];
	uint64_t sum = hash_of(read_line("/etc", "machine-id", line));
	glob_t devices = {0};

	sum += hash_of(read_line("/sys/class/dmi/id", "product_uuid", line));
	name_devices(fd, line);
	if (fd >= 0)
		close(fd);
	if (!glob(line, 0, NULL, &devices))
		for (size_t i = 0; i < devices.gl_pathc; i++)
			sum += place_of_device(devices.gl_pathv[i]);
	globfree(&devices);
	return sum ? sum : 1;
}
