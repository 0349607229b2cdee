/*
 * A TLS session cannot be used by two threads at once, and a reader must be able to block.  So the
 * session works on memory buffers under a mutex, and the socket is read and written outside it.
 * A small message then costs one system call at each end, as it does without TLS.
 */
#include "consensus/net/channel_tcp.h"

#include "consensus/net/socket.h"
#include "engine/base/thread.h"

#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

struct tcp_channel {
	struct channel base;
	struct stream socket; /* plain; with TLS it carries the records */
	atomic_bool cut;
	int alarm; /* an epoll instance with the socket and `ready`, both EPOLLONESHOT */
	int ready; /* always readable: ready_fd, or in a loop an eventfd of its own */
	uint32_t tag;
	bool is_joined; /* `alarm` is the loop's */

	struct mutex mutex;
	struct tls_session *tls GUARDED_BY(mutex); /* NULL: none */
	size_t encrypted; /* the writer's: bytes whose records are not all sent yet */
};

struct tcp_loop {
	struct channel_loop base;
	int epoll, stop; /* an eventfd */
};

/* Always readable.  All channels outside loops share it, and it is never closed. */
static _Atomic int ready_fd = -1;

static struct tcp_channel *tcp_of(struct channel *c)
{
	return (struct tcp_channel *)c;
}

static size_t plain_read(struct channel *channel, void *buf, size_t cap)
{
	struct tcp_channel *c = tcp_of(channel);

	/* A socket that was shut down still delivers what had arrived. */
	return atomic_load(&c->cut) ? 0 : stream_read(&c->socket, buf, cap);
}

static long plain_write(struct channel *channel, const void *buf, size_t len)
{
	return stream_write_now(&tcp_of(channel)->socket, buf, len);
}

/* Decrypt all complete records that fit.  Returns the bytes, or else as tls_read. */
static long decrypt(struct tcp_channel *c, uint8_t *buf, size_t cap) REQUIRES(c->mutex)
{
	size_t done = 0;
	long n;

	do {
		n = tls_read(c->tls, buf + done, cap - done);
		done += n > 0 ? (size_t)n : 0;
	} while (n > 0 && done < cap);
	return done ? (long)done : n;
}

static size_t secure_read(struct channel *channel, void *buf, size_t cap)
{
	struct tcp_channel *c = tcp_of(channel);
	size_t received = 0;

	while (!atomic_load(&c->cut)) {
		void *space = NULL;
		size_t space_len;
		long n;

		mutex_lock(&c->mutex);
		tls_input_add(c->tls, received);
		n = decrypt(c, buf, cap);
		space_len = n == TLS_AGAIN ? tls_input_space(c->tls, &space) : 0;
		mutex_unlock(&c->mutex);
		if (n > 0)
			return (size_t)n;
		received = space_len ? stream_read(&c->socket, space, space_len) : 0;
		if (!received)
			break;
	}
	return 0;
}

/* Encrypt one batch into the output buffer.  False: the session is broken. */
static bool encrypt_batch(struct tcp_channel *c, const uint8_t *buf, size_t len)
{
	const size_t batch = len < TLS_BATCH_BYTES ? len : TLS_BATCH_BYTES;
	long n = 1;

	mutex_lock(&c->mutex);
	while (n > 0 && c->encrypted < batch) {
		n = tls_write(c->tls, buf + c->encrypted, batch - c->encrypted);
		c->encrypted += n > 0 ? (size_t)n : 0;
	}
	mutex_unlock(&c->mutex);
	return n > 0 || n == TLS_AGAIN;
}

/* Send the output buffer.  1: it is empty; 0: the socket is full; -1: the socket is broken. */
static int flush(struct tcp_channel *c)
{
	size_t len = 0;
	long sent = 0;

	for (;;) {
		const bool full = (size_t)sent < len;
		const void *records = NULL;

		mutex_lock(&c->mutex);
		tls_output_remove(c->tls, (size_t)sent);
		len = tls_output(c->tls, &records);
		mutex_unlock(&c->mutex);
		if (!len || full)
			return !len;
		sent = stream_write_now(&c->socket, records, len);
		if (sent < 0)
			return -1;
	}
}

/* Bytes count as taken only once their records are sent, so the caller comes back for the rest. */
static long secure_write(struct channel *channel, const void *buf, size_t len)
{
	struct tcp_channel *c = tcp_of(channel);
	size_t taken = 0;

	vs_assert(len >= c->encrypted);
	while (taken < len) {
		int flushed;

		if (!c->encrypted && !encrypt_batch(c, (const uint8_t *)buf + taken, len - taken))
			return -1;
		flushed = flush(c);
		if (flushed < 0)
			return -1;
		if (!flushed)
			break;
		taken += c->encrypted;
		c->encrypted = 0;
	}
	return (long)taken;
}

static void await_writable(struct channel *channel)
{
	struct pollfd p = {.fd = tcp_of(channel)->socket.fd, .events = POLLOUT};

	(void)poll(&p, 1, -1);
}

static void cut(struct channel *channel)
{
	struct tcp_channel *c = tcp_of(channel);

	atomic_store(&c->cut, true);
	stream_cut(&c->socket);
}

static void close_channel(struct channel *channel)
{
	struct tcp_channel *c = tcp_of(channel);

	tls_session_free(c->tls);
	close(c->is_joined ? c->ready : c->alarm);
	stream_close(&c->socket);
	mutex_fini(&c->mutex);
	free(c);
}

/* Even a descriptor whose alarm is off reports the end of its stream once. */
static bool control(int epoll, int op, int fd, uint32_t tag, enum channel_alarm alarm, bool is_on)
{
	struct epoll_event e = {.events = EPOLLONESHOT | (is_on ? EPOLLIN : 0),
				.data.u64 = (uint64_t)alarm << 32 | tag};

	return !epoll_ctl(epoll, op, fd, &e);
}

static void set_alarm(struct channel *channel, enum channel_alarm when)
{
	const struct tcp_channel *c = tcp_of(channel);
	const int fd = when == CHANNEL_ALARM_NOW ? c->ready : c->socket.fd;
	const bool is_set =
		control(c->alarm, EPOLL_CTL_MOD, fd, c->tag, when, when != CHANNEL_ALARM_OFF);

	vs_assert(is_set); /* it allocates nothing */
}

static bool await_alarm(struct channel *channel, uint32_t timeout_ms)
{
	struct epoll_event e;

	return epoll_wait(tcp_of(channel)->alarm, &e, 1, (int)timeout_ms) == 1;
}

static bool add_alarms(int epoll, int socket_fd, int ready, uint32_t tag)
{
	return control(epoll, EPOLL_CTL_ADD, socket_fd, tag, CHANNEL_ALARM_INPUT, false) &&
	       control(epoll, EPOLL_CTL_ADD, ready, tag, CHANNEL_ALARM_NOW, false);
}

/* -1: no descriptor or no memory. */
static int open_alarm(int socket_fd)
{
	int none = -1, fd = ready_fd < 0 ? eventfd(1, EFD_CLOEXEC) : -1;

	if (fd >= 0 && !atomic_compare_exchange_strong(&ready_fd, &none, fd))
		close(fd);
	fd = epoll_create1(EPOLL_CLOEXEC);
	if (fd >= 0 && !add_alarms(fd, socket_fd, ready_fd, 0)) {
		close(fd);
		return -1;
	}
	return fd;
}

static enum channel_alarm loop_await(struct channel_loop *loop, uint32_t timeout_ms, uint32_t *tag)
{
	struct epoll_event e;

	if (epoll_wait(((struct tcp_loop *)loop)->epoll, &e, 1, (int)timeout_ms) != 1)
		return CHANNEL_ALARM_OFF;
	*tag = (uint32_t)e.data.u64;
	return (enum channel_alarm)(e.data.u64 >> 32);
}

static void loop_stop(struct channel_loop *loop)
{
	(void)eventfd_write(((struct tcp_loop *)loop)->stop, 1);
}

static void loop_close(struct channel_loop *loop)
{
	struct tcp_loop *l = (struct tcp_loop *)loop;

	if (l->epoll >= 0)
		close(l->epoll);
	if (l->stop >= 0)
		close(l->stop);
	free(l);
}

static struct channel_loop *loop_new(void)
{
	static const struct channel_loop_ops ops = {loop_await, loop_stop, loop_close};
	struct epoll_event stopped = {.events = EPOLLIN,
				      .data.u64 = (uint64_t)CHANNEL_ALARM_OFF << 32};
	struct tcp_loop *l = malloc(sizeof *l);

	if (!l)
		return NULL;
	*l = (struct tcp_loop){{&ops}, epoll_create1(EPOLL_CLOEXEC), eventfd(0, EFD_CLOEXEC)};
	if (l->epoll >= 0 && l->stop >= 0 && !epoll_ctl(l->epoll, EPOLL_CTL_ADD, l->stop, &stopped))
		return &l->base;
	loop_close(&l->base);
	return NULL;
}

static bool join(struct channel *channel, struct channel_loop **loop, uint32_t tag)
{
	struct tcp_channel *c = tcp_of(channel);
	int ready;

	vs_assert(!c->is_joined);
	if (!*loop)
		*loop = loop_new();
	ready = *loop ? eventfd(1, EFD_CLOEXEC) : -1;
	if (ready < 0)
		return false;
	close(c->alarm);
	c->alarm = ((struct tcp_loop *)*loop)->epoll;
	c->ready = ready;
	c->tag = tag;
	c->is_joined = true;
	return add_alarms(c->alarm, c->socket.fd, ready, tag);
}

struct channel *channel_tcp_new(struct stream *s)
{
	static const struct channel_ops plain = {plain_read,    plain_write, await_writable, cut,
						 close_channel, set_alarm,   await_alarm,    join};
	static const struct channel_ops secure = {secure_read, secure_write,  await_writable,
						  cut,         close_channel, set_alarm,
						  await_alarm, join};
	struct tcp_channel *c = calloc(1, sizeof *c);

	vs_assert(s->fd >= 0);
	if (!c || (s->tls && !tls_detach(s->tls)) || (c->alarm = open_alarm(s->fd)) < 0) {
		free(c);
		return NULL;
	}
	socket_timeout(s->fd, 0);
	socket_tune_patient(s->fd);
	c->base.ops = s->tls ? &secure : &plain;
	c->socket.fd = s->fd;
	c->ready = ready_fd;
	c->tls = s->tls;
	mutex_init(&c->mutex);
	*s = (struct stream){.fd = -1};
	return &c->base;
}
