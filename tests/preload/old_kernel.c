/*
 * For LD_PRELOAD: the kernel's INIT request does not offer to map files with direct I/O, as before
 * Linux 6.6.  The daemon then uses the page cache for O_RDWR.
 */
#include <linux/fuse.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <unistd.h>

#define DIRECT_IO_ALLOW_MMAP (1u << 4) /* in flags2 */

struct init_request {
	struct fuse_in_header head;
	struct fuse_init_in in;
};

static void edit_request(int fd, void *buf, size_t len, ssize_t got)
{
	struct init_request r;
	struct stat st;

	if (got != (ssize_t)sizeof r || len < sizeof r)
		return;
	memcpy(&r, buf, sizeof r);
	if (r.head.opcode != FUSE_INIT || fstat(fd, &st) || st.st_rdev != makedev(10, 229))
		return;
	r.in.flags2 &= ~DIRECT_IO_ALLOW_MMAP;
	memcpy(buf, &r, sizeof r);
}

ssize_t readv(int fd, const struct iovec *parts, int count)
{
	const ssize_t got = preadv2(fd, parts, count, -1, 0);

	if (got > 0)
		edit_request(fd, parts->iov_base, parts->iov_len, got);
	return got;
}

ssize_t read(int fd, void *buf, size_t len)
{
	return readv(fd, &(struct iovec){buf, len}, 1);
}
