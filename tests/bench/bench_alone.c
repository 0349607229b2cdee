#include "tests/bench/bench_alone.h"
#include "engine/base/hist.h"
#include "tests/bench/bench_proc.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define SLOTS 8u /* places in the file, in turns */

struct echo {
	int fd;
	uint32_t bytes;
	uint8_t *buf;
};

/* Answer every message with one byte until the other side closes. */
static void *echo(void *arg)
{
	struct echo *e = arg;

	while (recv(e->fd, e->buf, e->bytes, MSG_WAITALL) == (ssize_t)e->bytes &&
	       send(e->fd, e->buf, 1, MSG_NOSIGNAL) == 1)
		;
	return NULL;
}

/* Both ends of a TCP connection over loopback. */
static bool connect_pair(int *one, int *other)
{
	struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
	int listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1;
	socklen_t len = sizeof at;
	bool ok;

	*one = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	*other = -1;
	ok = listener >= 0 && *one >= 0 && !bind(listener, (struct sockaddr *)&at, len) &&
	     !listen(listener, 1) && !getsockname(listener, (struct sockaddr *)&at, &len) &&
	     !connect(*one, (struct sockaddr *)&at, len);
	if (ok)
		*other = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
	if (listener >= 0)
		close(listener);
	return ok && *other >= 0 && !setsockopt(*one, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) &&
	       !setsockopt(*other, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

static bool round_trips(uint8_t *data, uint32_t bytes, unsigned times, struct hist *h)
{
	struct echo e = {.bytes = bytes, .buf = malloc(bytes)};
	pthread_t thread;
	bool ok = false;
	int fd;

	if (connect_pair(&fd, &e.fd) && e.buf && !pthread_create(&thread, NULL, echo, &e)) {
		ok = true;
		for (unsigned i = 0; ok && i < times; i++) {
			uint64_t began = proc_now_ns();
			char byte;

			ok = send(fd, data, bytes, MSG_NOSIGNAL) == (ssize_t)bytes &&
			     recv(fd, &byte, 1, 0) == 1;
			hist_add(h, proc_now_ns() - began);
		}
		shutdown(fd, SHUT_RDWR);
		pthread_join(thread, NULL);
	}
	if (fd >= 0)
		close(fd);
	if (e.fd >= 0)
		close(e.fd);
	free(e.buf);
	return ok;
}

static bool syncs(const char *dir, const uint8_t *data, uint32_t bytes, unsigned times,
		  struct hist *h)
{
	char name[PROC_PATH_MAX];
	bool ok;
	int fd;

	if (!proc_format(name, sizeof name, "%s/alone", dir))
		return false;
	fd = open(name, O_CREAT | O_WRONLY | O_TRUNC | O_CLOEXEC, 0600);
	ok = fd >= 0;
	for (unsigned i = 0; ok && i < SLOTS + times; i++) {
		uint64_t began = proc_now_ns();

		ok = pwrite(fd, data, bytes, (off_t)(i % SLOTS) * bytes) == (ssize_t)bytes &&
		     !fdatasync(fd);
		if (i >= SLOTS)
			hist_add(h, proc_now_ns() - began);
	}
	if (fd >= 0)
		close(fd);
	unlink(name);
	return ok;
}

bool alone_put_ms(const char *dir, uint32_t bytes, unsigned times, double *ms)
{
	struct hist *h = calloc(2, sizeof *h);
	uint8_t *data = calloc(1, bytes);
	bool ok = h && data && syncs(dir, data, bytes, times, &h[0]) &&
		  round_trips(data, bytes, times, &h[1]);

	if (ok)
		*ms = (double)(hist_quantile(&h[0], 500) + hist_quantile(&h[1], 500)) / 1e6;
	free(data);
	free(h);
	return ok;
}
