#include "tools/supervise/succession.h"

#include "engine/base/checksum.h"

#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

/* The kernel gives a device number to the next mount while its supervisor is still ending. */
static socklen_t make_name(const char *mountpoint, uint32_t minor, struct sockaddr_un *out)
{
	*out = (struct sockaddr_un){.sun_family = AF_UNIX};
	return (socklen_t)offsetof(struct sockaddr_un, sun_path) + 1 +
	       (socklen_t)snprintf(out->sun_path + 1, sizeof out->sun_path - 1,
				   "veristore-succession/%" PRIu32 "/%016" PRIx64, minor,
				   checksum_xxh3(mountpoint, strlen(mountpoint)));
}

static bool has_own_user(int fd)
{
	struct ucred peer;

	return !getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) &&
	       peer.uid == geteuid();
}

static int keep_if(bool is_good, int fd)
{
	if (!is_good && fd >= 0)
		close(fd);
	return is_good ? fd : -1;
}

int succession_listen(const char *mountpoint, uint32_t minor)
{
	struct sockaddr_un name;
	const socklen_t len = make_name(mountpoint, minor, &name);
	const int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	return keep_if(fd >= 0 && !bind(fd, (struct sockaddr *)&name, len) &&
			       !listen(fd, SOMAXCONN),
		       fd);
}

int succession_accept(int listener)
{
	const int fd = listener < 0 ? -1 : accept4(listener, NULL, NULL, SOCK_CLOEXEC);

	return keep_if(fd >= 0 && has_own_user(fd), fd);
}

int succession_connect(const char *mountpoint, uint32_t minor)
{
	const struct timeval limit = {.tv_sec = SUCCESSION_S};
	struct sockaddr_un name;
	const socklen_t len = make_name(mountpoint, minor, &name);
	const int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);

	return keep_if(fd >= 0 && !setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit) &&
			       !connect(fd, (struct sockaddr *)&name, len) && has_own_user(fd),
		       fd);
}

bool succession_pass(int successor, const struct succession_fds *fds)
{
	const size_t len =
		fds->presence < 0 ? offsetof(struct succession_fds, presence) : sizeof *fds;
	_Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof *fds)] = {0};
	char byte = 0;
	struct msghdr m = {.msg_iov = &(struct iovec){&byte, 1},
			   .msg_iovlen = 1,
			   .msg_control = control,
			   .msg_controllen = CMSG_SPACE(len)};
	struct cmsghdr *c = CMSG_FIRSTHDR(&m);

	c->cmsg_level = SOL_SOCKET;
	c->cmsg_type = SCM_RIGHTS;
	c->cmsg_len = CMSG_LEN(len);
	memcpy(CMSG_DATA(c), fds, len);
	return sendmsg(successor, &m, MSG_NOSIGNAL) > 0 && read(successor, &byte, 1) > 0;
}

bool succession_receive(int predecessor, struct succession_fds *out)
{
	_Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof *out)];
	struct msghdr m = {.msg_iov = &(struct iovec){&(char){0}, 1},
			   .msg_iovlen = 1,
			   .msg_control = control,
			   .msg_controllen = CMSG_LEN(sizeof *out)};
	const struct cmsghdr *c =
		recvmsg(predecessor, &m, MSG_CMSG_CLOEXEC) > 0 ? CMSG_FIRSTHDR(&m) : NULL;

	if (!c || (m.msg_flags & MSG_CTRUNC) ||
	    c->cmsg_len < CMSG_LEN(offsetof(struct succession_fds, presence)))
		return false;
	out->presence = -1;
	memcpy(out, CMSG_DATA(c), c->cmsg_len - CMSG_LEN(0));
	return true;
}

void succession_confirm(int predecessor)
{
	(void)!send(predecessor, "", 1, MSG_NOSIGNAL);
}
