#include "fs/fuse/kernel_inode.h"

#include <dirent.h>
#include <stdio.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define HANDLE_TYPE 0x81 /* as fuse_encode_fh makes it */

void kernel_inode_init(struct kernel_inode *k, fuse_req_t req, const struct vfs_attr *a,
		       uint32_t user)
{
	const struct fuse_glue *g = fuse_glue_of(req);
	struct fuse_entry_param e;

	k->user = user;
	k->device = g->device;
	snprintf(k->mountpoint, sizeof k->mountpoint, "%s", g->mountpoint);
	fuse_entry_of(req, a, &e);
	k->handle.head.handle_type = HANDLE_TYPE;
	k->handle.head.handle_bytes = KERNEL_HANDLE_WORDS * sizeof(uint32_t);
	memcpy(k->handle.bytes + sizeof k->handle.head,
	       (uint32_t[KERNEL_HANDLE_WORDS]){(uint32_t)(e.ino >> 32), (uint32_t)e.ino,
					       (uint32_t)e.generation},
	       k->handle.head.handle_bytes);
}

bool kernel_inode_stat(int fd, struct statx *st)
{
	return !statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_SIZE, st);
}

/* Returns fd if that is the wanted inode; else closes it, and returns -1. */
static int keep_if_wanted(const struct kernel_inode *k, int fd)
{
	union kernel_handle found = {.head.handle_bytes = k->handle.head.handle_bytes};
	struct statx st;
	int mount_id;

	if (fd < 0 || (kernel_inode_stat(fd, &st) &&
		       makedev(st.stx_dev_major, st.stx_dev_minor) == k->device &&
		       !name_to_handle_at(fd, "", &found.head, &mount_id, AT_EMPTY_PATH) &&
		       !memcmp(found.bytes, k->handle.bytes, sizeof found.bytes)))
		return fd;
	close(fd);
	return -1;
}

static int open_by_handle(struct kernel_inode *k)
{
	const int root = open(k->mountpoint, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	int fd;

	if (root < 0)
		return -1;
	fd = open_by_handle_at(root, &k->handle.head, O_PATH | O_CLOEXEC);
	close(root);
	return keep_if_wanted(k, fd);
}

static int open_through_user(const struct kernel_inode *k, const _Atomic bool *is_wanted)
{
	const struct dirent *e;
	char path[32];
	int fd = -1;
	DIR *dir;

	snprintf(path, sizeof path, "/proc/%u/fd", k->user);
	dir = opendir(path);
	if (!dir)
		return -1;
	while (fd < 0 && *is_wanted && (e = readdir(dir)))
		fd = keep_if_wanted(k, openat(dirfd(dir), e->d_name, O_PATH | O_CLOEXEC));
	closedir(dir);
	return fd;
}

int kernel_inode_open(struct kernel_inode *k, const _Atomic bool *is_wanted)
{
	int fd;

	if (close_range(0, ~0u, CLOSE_RANGE_UNSHARE))
		return -1;
	fd = open_by_handle(k);
	return fd >= 0 ? fd : open_through_user(k, is_wanted);
}
