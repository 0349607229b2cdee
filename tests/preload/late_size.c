/* For LD_PRELOAD: a thread stalls before each notification that raises the size of a file. */
#include <linux/fuse.h>
#include <string.h>
#include <sys/uio.h>
#include <time.h>

static const struct timespec stall = {.tv_sec = 1, .tv_nsec = 500000000};

ssize_t writev(int fd, const struct iovec *parts, int count)
{
	struct fuse_out_header head = {0};

	if (count && parts->iov_len >= sizeof head)
		memcpy(&head, parts->iov_base, sizeof head);
	if (!head.unique && head.error == FUSE_NOTIFY_STORE)
		nanosleep(&stall, NULL);
	return pwritev2(fd, parts, count, -1, 0);
}
