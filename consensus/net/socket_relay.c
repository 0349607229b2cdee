#include "consensus/net/socket_relay.h"

#include "engine/base/assert.h"
#include "engine/base/clock.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>
#include <time.h>

/* Closing a TCP socket with unread input resets it, which can destroy what was sent last. */
#define LINGER_MS 5000u
#define RECORD_BYTES 16384u /* the most that one TLS record holds */

struct flow {
	uint8_t buf[RECORD_BYTES];
	size_t off, len; /* what is still to be written */
	bool has_ended;
};

bool socket_pair(int fds[2])
{
	return !socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, fds);
}

static void consume(struct flow *f, size_t len)
{
	vs_assert(len <= f->len);
	f->len -= len;
	f->off = f->len ? f->off + len : 0;
}

/* False: it would have blocked.  What fd does not take any more is dropped. */
static bool step_inward(struct stream *s, int fd, struct flow *f)
{
	long n;

	if (!f->len) {
		n = tls_read(s->tls, f->buf, sizeof f->buf);
		f->len = n > 0 ? (size_t)n : 0;
		f->has_ended = n <= 0 && n != TLS_AGAIN;
		return n != TLS_AGAIN;
	}
	n = send(fd, f->buf + f->off, f->len, MSG_DONTWAIT | MSG_NOSIGNAL);
	if (n < 0 && errno == EAGAIN)
		return false;
	consume(f, n < 0 ? f->len : (size_t)n);
	return true;
}

/* False: it would have blocked, or has ended before. */
static bool step_outward(struct stream *s, int fd, struct flow *f)
{
	long n;

	if (f->has_ended)
		return false;
	if (f->len) {
		n = stream_write_now(s, f->buf + f->off, f->len);
		consume(f, n < 0 ? f->len : (size_t)n);
		f->has_ended = n < 0;
	} else {
		n = recv(fd, f->buf, sizeof f->buf, MSG_DONTWAIT);
		if (n < 0 && errno == EAGAIN)
			return false;
		f->len = n > 0 ? (size_t)n : 0;
		f->has_ended = n <= 0;
	}
	if (f->has_ended) {
		(void)shutdown(fd, SHUT_RD);
		(void)shutdown(s->fd, SHUT_WR);
	}
	return n || f->has_ended;
}

/* A socket that has hung up would end every poll, so one without events is left out. */
static struct pollfd interest(int fd, bool reads, bool writes)
{
	return (struct pollfd){.fd = reads || writes ? fd : -1,
			       .events = (short)((reads ? POLLIN : 0) | (writes ? POLLOUT : 0))};
}

void socket_relay(struct stream *s, int fd)
{
	struct flow in = {.len = 0}, out = {.len = 0};
	uint64_t end_ms = 0;

	vs_assert(s->tls && fd >= 0);
	socket_tune_patient(s->fd);
	stream_sender(s);
	while (!in.has_ended && (!end_ms || clock_mono_ms() < end_ms)) {
		const bool moved_in = step_inward(s, fd, &in),
			   moved_out = step_outward(s, fd, &out);
		struct pollfd p[2] = {interest(s->fd, !in.len, out.len),
				      interest(fd, !out.len && !out.has_ended, in.len)};

		if (out.has_ended && !end_ms)
			end_ms = clock_mono_ms() + LINGER_MS;
		if (!moved_in && !moved_out)
			(void)poll(p, 2, end_ms ? 1000 : -1);
	}
}
