#include "consensus/net/socket.h"

#include "engine/base/assert.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#define BACKLOG 4096 /* all clients of a failed member arrive at once */
#define DEAD_MS 5000 /* sent bytes that nobody acknowledged for so long: the peer is gone */

enum vs_err socket_split(const char *addr, char host[SOCKET_HOST_MAX], uint16_t *port)
{
	const char *colon = strrchr(addr, ':'), *from = addr, *to = colon;
	unsigned long n;
	char *end;

	if (!colon || colon[1] < '0' || colon[1] > '9')
		return VS_ERR_CONFIG;
	if (*addr == '[') {
		from++;
		to--;
		if (to < from || *to != ']')
			return VS_ERR_CONFIG;
	}
	n = strtoul(colon + 1, &end, 10);
	if (*end || n > UINT16_MAX || (size_t)(to - from) >= SOCKET_HOST_MAX ||
	    (*addr != '[' && memchr(from, ':', (size_t)(to - from))))
		return VS_ERR_CONFIG;
	memcpy(host, from, (size_t)(to - from));
	host[to - from] = 0;
	*port = (uint16_t)n;
	return VS_OK;
}

enum vs_err socket_resolve(const char *host, uint16_t port, struct addrinfo **out)
{
	struct addrinfo hint = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
	char service[8];
	int rc;

	hint.ai_flags = AI_NUMERICSERV | (*host ? 0 : AI_PASSIVE);
	snprintf(service, sizeof service, "%u", port);
	rc = getaddrinfo(*host ? host : NULL, service, &hint, out);
	if (rc && rc != EAI_SYSTEM)
		errno = rc == EAI_AGAIN ? EAGAIN : rc == EAI_MEMORY ? ENOMEM : ENOENT;
	return rc ? VS_ERR_NOENT : VS_OK;
}

const char *socket_error(enum vs_err err)
{
	if (err == VS_ERR_NOENT && errno == ENOENT)
		return "unknown host";
	if (err == VS_ERR_NOENT && errno == EAGAIN)
		return "unknown host (temporary failure in name resolution)";
	switch (errno) {
	case EADDRINUSE:
		return "the port is already in use";
	case EADDRNOTAVAIL:
		return "the address is not available on this machine";
	case EINPROGRESS: /* a blocking connect reached its timeout */
		return "connection timed out";
	default:
		return strerror(errno);
	}
}

/* An IPv4 address in its mapped form, as a dual-stack listener reports it. */
static struct in6_addr as_ipv6(const struct sockaddr *sa)
{
	struct sockaddr_in6 v6 = {0};
	struct sockaddr_in v4;

	if (sa->sa_family == AF_INET6) {
		memcpy(&v6, sa, sizeof v6);
	} else if (sa->sa_family == AF_INET) {
		memcpy(&v4, sa, sizeof v4);
		memset(&v6.sin6_addr.s6_addr[10], 0xff, 2);
		memcpy(&v6.sin6_addr.s6_addr[12], &v4.sin_addr, sizeof v4.sin_addr);
	}
	return v6.sin6_addr;
}

static bool is_loopback(const struct in6_addr *a)
{
	return IN6_IS_ADDR_LOOPBACK(a) || (IN6_IS_ADDR_V4MAPPED(a) && a->s6_addr[12] == 127);
}

bool socket_is_loopback(const struct sockaddr *sa)
{
	const struct in6_addr a = as_ipv6(sa);

	return is_loopback(&a);
}

static bool peer_address(int fd, struct in6_addr *out)
{
	struct sockaddr_storage sa = {0};
	socklen_t len = sizeof sa;

	if (getpeername(fd, (struct sockaddr *)&sa, &len))
		return false;
	*out = as_ipv6((const struct sockaddr *)&sa);
	return true;
}

bool socket_peer(int fd, char text[INET6_ADDRSTRLEN])
{
	struct in6_addr a;

	snprintf(text, INET6_ADDRSTRLEN, "?");
	if (!peer_address(fd, &a))
		return false;
	if (IN6_IS_ADDR_V4MAPPED(&a))
		inet_ntop(AF_INET, &a.s6_addr[12], text, INET6_ADDRSTRLEN);
	else
		inet_ntop(AF_INET6, &a, text, INET6_ADDRSTRLEN);
	return is_loopback(&a);
}

bool socket_is_exact(const char *host)
{
	struct addrinfo hint = {.ai_flags = AI_NUMERICHOST}, *ai;

	if (!strcmp(host, "localhost"))
		return true;
	if (getaddrinfo(host, NULL, &hint, &ai))
		return false;
	freeaddrinfo(ai);
	return true;
}

static uint16_t port_of(int fd)
{
	struct sockaddr_storage sa = {.ss_family = AF_UNSPEC};
	struct sockaddr_in v4;
	struct sockaddr_in6 v6;
	socklen_t len = sizeof sa;

	if (getsockname(fd, (struct sockaddr *)&sa, &len))
		return 0;
	memcpy(&v4, &sa, sizeof v4);
	memcpy(&v6, &sa, sizeof v6);
	return ntohs(sa.ss_family == AF_INET ? v4.sin_port : v6.sin6_port);
}

/* The listening socket, or -1 with errno set. */
static int listen_at(const struct addrinfo *ai)
{
	int fd = socket(ai->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1, off = 0, error;

	if (fd < 0)
		return -1;
	/* A restarted node takes its port back at once. */
	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
	/* Let "::" accept IPv4 too, whatever net.ipv6.bindv6only says. */
	if (ai->ai_family == AF_INET6)
		setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
	if (!bind(fd, ai->ai_addr, ai->ai_addrlen) && !listen(fd, BACKLOG))
		return fd;
	error = errno;
	close(fd);
	errno = error;
	return -1;
}

/* Listen on the first address of host that this machine has. */
static enum vs_err listen_on_host(const char *host, uint16_t port, bool wide, int *fd)
{
	struct addrinfo *list;
	enum vs_err err = socket_resolve(host, port, &list);
	int error = 0;

	if (err)
		return err;
	err = VS_ERR_IO_OPEN;
	/* Do not step around a port in use: peers would reach the program that holds it. */
	for (struct addrinfo *ai = list; ai && err && error != EADDRINUSE; ai = ai->ai_next) {
		if (!wide && !socket_is_loopback(ai->ai_addr)) {
			err = VS_ERR_CONFIG;
			break;
		}
		*fd = listen_at(ai);
		error = errno;
		if (*fd >= 0)
			err = VS_OK;
	}
	freeaddrinfo(list);
	errno = error;
	return err;
}

enum vs_err socket_listen(const char *host, uint16_t port, bool wide, int *fd, uint16_t *bound)
{
	const bool everywhere = wide && (!*host || !socket_is_exact(host));
	enum vs_err err = listen_on_host(everywhere ? "::" : host, port, wide, fd);

	if (err && everywhere && errno != EADDRINUSE) /* a kernel without IPv6 */
		err = listen_on_host("0.0.0.0", port, wide, fd);
	if (!err)
		*bound = port_of(*fd);
	return err;
}

enum vs_err socket_connect(const struct addrinfo *ai, uint32_t ms, int *fd, const char **why)
{
	int made = socket(ai->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (made >= 0) {
		socket_timeout(made, ms);
		socket_tune_patient(made);
		errno = ECONNREFUSED; /* if it meets itself, nobody listens */
		if (!connect(made, ai->ai_addr, ai->ai_addrlen) && !socket_met_itself(made)) {
			*fd = made;
			return VS_OK;
		}
	}
	*why = errno == ECONNREFUSED ? "connection refused" : socket_error(VS_ERR_IO_OPEN);
	if (made >= 0)
		close(made);
	return VS_ERR_IO_OPEN;
}

void socket_timeout(int fd, uint32_t ms)
{
	struct timeval tv = {.tv_sec = ms / 1000, .tv_usec = (suseconds_t)(ms % 1000) * 1000};

	setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof tv);
	setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &tv, sizeof tv);
}

static void tune(int fd, int idle, int interval, unsigned dead)
{
	int on = 1, count = 3;

	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
	setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle, sizeof idle);
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval, sizeof interval);
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof count);
	setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &dead, sizeof dead);
}

void socket_tune(int fd)
{
	tune(fd, 5, 2, DEAD_MS);
}

void socket_tune_patient(int fd)
{
	const int unsent_bytes = 256 << 10; /* what is in flight does not count */

	tune(fd, 600, 60, 0);
	/* A small message can overtake large ones only before the kernel has taken them. */
	setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent_bytes, sizeof unsent_bytes);
}

bool socket_met_itself(int fd)
{
	struct sockaddr_storage near = {0}, far = {0};
	socklen_t near_len = sizeof near, far_len = sizeof far;

	return !getsockname(fd, (struct sockaddr *)&near, &near_len) &&
	       !getpeername(fd, (struct sockaddr *)&far, &far_len) && near_len == far_len &&
	       !memcmp(&near, &far, near_len);
}

bool stream_proves_host(const struct stream *s, const char *host)
{
	struct addrinfo *list;
	struct in6_addr peer;
	bool found = false;

	/* The certificate comes first, so that only names signed by the CA are looked up. */
	if (!s->tls || !tls_names_host(s->tls, host) || !peer_address(s->fd, &peer) ||
	    socket_resolve(host, 0, &list))
		return false;
	for (const struct addrinfo *ai = list; ai && !found; ai = ai->ai_next) {
		const struct in6_addr a = as_ipv6(ai->ai_addr);

		found = IN6_ARE_ADDR_EQUAL(&a, &peer) || (is_loopback(&a) && is_loopback(&peer));
	}
	freeaddrinfo(list);
	return found;
}

void stream_cut(const struct stream *s)
{
	if (s->fd >= 0)
		shutdown(s->fd, SHUT_RDWR);
}

void stream_close(struct stream *s)
{
	if (s->tls)
		tls_session_free(s->tls);
	if (s->fd >= 0)
		close(s->fd);
	*s = (struct stream){.fd = -1};
}

size_t stream_read(struct stream *s, void *buf, size_t cap)
{
	ssize_t n;

	if (s->tls) {
		long got = tls_read(s->tls, buf, cap);

		return got > 0 ? (size_t)got : 0;
	}
	do
		n = recv(s->fd, buf, cap, 0);
	while (n < 0 && errno == EINTR);
	return n > 0 ? (size_t)n : 0;
}

bool stream_read_all(struct stream *s, void *buf, size_t len)
{
	for (size_t off = 0, n; off < len; off += n) {
		n = stream_read(s, (uint8_t *)buf + off, len - off);
		if (!n)
			return false;
	}
	return true;
}

int stream_peek(const struct stream *s)
{
	uint8_t byte;

	return recv(s->fd, &byte, 1, MSG_PEEK) == 1 ? byte : -1;
}

bool stream_waiting(const struct stream *s)
{
	int n = 0;

	return !ioctl(s->fd, FIONREAD, &n) && n > 0;
}

bool stream_write_all(struct stream *s, const void *buf, size_t len)
{
	const uint8_t *p = buf;

	while (len) {
		long n = s->tls ? tls_write(s->tls, p, len) : send(s->fd, p, len, MSG_NOSIGNAL);

		if (n < 0 && !s->tls && errno == EINTR)
			continue;
		if (n <= 0)
			return false;
		p += n;
		len -= (size_t)n;
	}
	return true;
}

bool stream_write_padded(struct stream *s, const void *buf, size_t len)
{
	int segment = 0;
	socklen_t size = sizeof segment;
	bool written;

	if (!s->tls || getsockopt(s->fd, IPPROTO_TCP, TCP_MAXSEG, &segment, &size))
		return stream_write_all(s, buf, len);
	tls_pad(s->tls, (size_t)(segment < SOCKET_PACKET_BYTES ? segment : SOCKET_PACKET_BYTES));
	written = stream_write_all(s, buf, len);
	tls_pad(s->tls, 0);
	return written;
}

void stream_sender(struct stream *s)
{
	fcntl(s->fd, F_SETFL, fcntl(s->fd, F_GETFL) | O_NONBLOCK);
}

bool stream_silent(struct stream *s)
{
	uint8_t b;

	if (s->tls)
		return tls_read(s->tls, &b, 1) == TLS_AGAIN;
	return recv(s->fd, &b, 1, MSG_DONTWAIT) < 0 && (errno == EAGAIN || errno == EINTR);
}

long stream_writev_now(struct stream *s, const struct iovec *iov, int n)
{
	struct msghdr m = {.msg_iovlen = (size_t)n};
	ssize_t sent;

	vs_assert(!s->tls);
	m.msg_iov = (struct iovec *)(uintptr_t)iov;
	do
		sent = sendmsg(s->fd, &m, MSG_NOSIGNAL | MSG_DONTWAIT);
	while (sent < 0 && errno == EINTR);
	if (sent < 0)
		return errno == EAGAIN || errno == EWOULDBLOCK ? 0 : -1;
	return sent;
}

long stream_write_now(struct stream *s, const void *buf, size_t len)
{
	struct iovec iov = {(void *)(uintptr_t)buf, len};
	long n;

	if (!s->tls)
		return stream_writev_now(s, &iov, 1);
	n = tls_write(s->tls, buf, len);
	return n == TLS_AGAIN ? 0 : n > 0 ? n : -1;
}
