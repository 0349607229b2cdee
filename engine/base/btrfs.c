#include "engine/base/btrfs.h"

#include <linux/btrfs.h>
#include <linux/btrfs_tree.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/statfs.h>

#define SPACES_MAX 64u /* more than there are pairs of a type and a profile */
#define REDUNDANT (BTRFS_BLOCK_GROUP_PROFILE_MASK & ~BTRFS_BLOCK_GROUP_RAID0)

static bool keeps_one_copy(int fd)
{
	struct btrfs_ioctl_space_args *all =
		calloc(1, sizeof *all + SPACES_MAX * sizeof all->spaces[0]);
	bool one;

	if (!all)
		return false;
	all->space_slots = SPACES_MAX;
	one = !ioctl(fd, BTRFS_IOC_SPACE_INFO, all);
	for (uint64_t i = 0; one && i < all->total_spaces; i++)
		if (all->spaces[i].flags & BTRFS_BLOCK_GROUP_DATA)
			one = !(all->spaces[i].flags & REDUNDANT);
	free(all);
	return one;
}

void btrfs_overwrite_in_place(int fd)
{
	struct statfs fs;
	struct stat st;
	int flags = 0;

	if (fstatfs(fd, &fs) || (uint32_t)fs.f_type != BTRFS_SUPER_MAGIC || fstat(fd, &st) ||
	    st.st_size || !keeps_one_copy(fd) || ioctl(fd, FS_IOC_GETFLAGS, &flags))
		return;
	flags |= FS_NOCOW_FL;
	(void)ioctl(fd, FS_IOC_SETFLAGS, &flags);
}
