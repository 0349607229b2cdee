/*
 * kernel_inode: lets a thread of the daemon open a file on its own mount, without a name.
 *
 * It tries the file handle, which needs CAP_DAC_READ_SEARCH, and then the descriptors of a program
 * in /proc.  Either way the inode is verified.
 *
 * Thread rule: a kernel_inode is constant, and may outlive the mount.
 */
#ifndef VS_FS_KERNEL_INODE_H
#define VS_FS_KERNEL_INODE_H

#include "fs/fuse/fuse_ops.h"

#include <fcntl.h>
#include <limits.h>
#include <sys/stat.h>

#define KERNEL_HANDLE_WORDS 3u

union kernel_handle {
	struct file_handle head;
	uint8_t bytes[sizeof(struct file_handle) + KERNEL_HANDLE_WORDS * sizeof(uint32_t)];
};

struct kernel_inode {
	uint32_t user; /* a thread that may have it open */
	dev_t device;
	char mountpoint[PATH_MAX];
	union kernel_handle handle;
};

void kernel_inode_init(struct kernel_inode *k, fuse_req_t req, const struct vfs_attr *a,
		       uint32_t user);
/*
 * An O_PATH descriptor, or -1.  Call it in a new thread, which loses all other descriptors: after
 * kill -9 its call waits until /dev/fuse is closed (P9).  The search ends when *is_wanted is false.
 */
int kernel_inode_open(struct kernel_inode *k, const _Atomic bool *is_wanted);
/* The size and device that the kernel has cached. */
bool kernel_inode_stat(int fd, struct statx *st);

#endif
