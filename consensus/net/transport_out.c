#include "consensus/net/transport_int.h"

#include "engine/base/assert.h"
#include "engine/base/shared.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#define CONNECT_MS 2000u
#define PAUSE_MIN_MS 20u
#define PAUSE_MAX_MS 1000u
#define FLUSH_BYTES (1u << 20) /* at once, so that senders do not wait long for the mutex */

/* --- the queue --- */

static void queue_clear(struct line *l) REQUIRES(l->mutex)
{
	while (l->first) {
		struct waiting *w = l->first;

		l->first = w->next;
		kept_free(w->frame);
		free(w);
	}
	l->last = NULL;
	l->queued = 0;
}

/* Keep a frame, of which the first `done` bytes are sent. */
static bool queue_add(struct line *l, const struct iovec *frame, int n, size_t done)
	REQUIRES(l->mutex)
{
	struct kept *kept = kept_new(frame, n);
	struct waiting *w = kept ? malloc(sizeof *w) : NULL;

	if (!w) {
		kept_free(kept);
		return false;
	}
	*w = (struct waiting){.frame = kept, .off = done};
	if (l->last)
		l->last->next = w;
	else
		l->first = w;
	l->last = w;
	l->queued += w->frame->len - done;
	return true;
}

/* Give the kernel what it takes.  False: the connection is broken. */
static bool queue_flush(struct line *l) REQUIRES(l->mutex)
{
	size_t left = FLUSH_BYTES;

	while (l->first && left) {
		struct waiting *w = l->first;
		const struct iovec rest = kept_at(w->frame, w->off);
		long n = stream_write_now(&l->stream, rest.iov_base, rest.iov_len);

		if (n <= 0)
			return n == 0;
		w->off += (size_t)n;
		l->queued -= (size_t)n;
		left -= (size_t)n < left ? (size_t)n : left;
		if (w->off < w->frame->len)
			continue;
		l->first = w->next;
		if (!l->first)
			l->last = NULL;
		kept_free(w->frame);
		free(w);
	}
	return true;
}

bool line_send(struct line *l, uint32_t id, const struct iovec *frame, int n)
{
	size_t len = 0, done = 0;
	bool ok = false, wake = false;

	for (int i = 0; i < n; i++)
		len += frame[i].iov_len;
	mutex_lock(&l->mutex);
	/* A frame larger than the whole queue goes when nothing else waits. */
	if (!l->up || l->id != id || (l->queued && l->queued + len > l->t->config.queue_bytes))
		goto out;
	if (!l->queued && !l->stream.tls) {
		long sent = stream_writev_now(&l->stream, frame, n);

		if (sent < 0) {
			stream_cut(&l->stream);
			goto out;
		}
		done = (size_t)sent;
	}
	if (done < len && !queue_add(l, frame, n, done)) {
		if (done) { /* a frame without its end: nothing can follow it */
			stream_cut(&l->stream);
			l->up = false;
		}
		goto out;
	}
	ok = true;
	/* Small frames are worth encrypting here: no thread has to wake up. */
	if (l->stream.tls && l->queued == len && len <= TRANSPORT_SMALL && !queue_flush(l))
		stream_cut(&l->stream);
	wake = l->queued != 0;
out:
	mutex_unlock(&l->mutex);
	if (wake)
		transport_wake(l->wake);
	return ok;
}

/* --- dialling --- */

/* Whom to reach now; false: nobody. */
static bool target_now(struct line *l, struct target *to)
{
	struct transport *t = l->t;
	struct peer *p = l->peer;
	bool ok;

	mutex_lock(&t->mutex);
	ok = t->started && p->used;
	to->id = p->id;
	to->generation = p->generation;
	memcpy(to->addr, p->addr, sizeof to->addr);
	mutex_unlock(&t->mutex);
	return ok;
}

/*
 * Let line_cut see the socket, so that it can end what blocks on it.  False when
 * the target changed before: line_cut came too early then.
 */
static bool publish(struct line *l, const struct target *to, int fd)
{
	struct target now;

	mutex_lock(&l->mutex);
	l->stream.fd = fd;
	l->generation = to->generation;
	mutex_unlock(&l->mutex);
	return !atomic_load(&l->stop) && target_now(l, &now) && now.generation == to->generation;
}

static void hang_up(struct line *l, struct stream *s)
{
	mutex_lock(&l->mutex);
	l->up = false;
	queue_clear(l);
	l->stream = (struct stream){.fd = -1};
	l->remote = (struct tls_identity){0};
	mutex_unlock(&l->mutex);
	stream_close(s);
}

/* A connected socket in *s, or why not. */
static const char *reach(struct line *l, const struct target *to, const struct addrinfo *list,
			 struct stream *s)
{
	const struct transport *t = l->t;
	const char *why = "no address";

	for (const struct addrinfo *ai = list; ai; ai = ai->ai_next) {
		if (!t->tls && !t->config.insecure && !socket_is_loopback(ai->ai_addr))
			return SOCKET_NEEDS_TLS;
		s->fd = socket(ai->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
		if (s->fd < 0)
			return socket_error(VS_ERR_IO_OPEN);
		socket_timeout(s->fd, CONNECT_MS);
		socket_tune(s->fd);
		errno = 0;
		if (publish(l, to, s->fd) && !connect(s->fd, ai->ai_addr, ai->ai_addrlen) &&
		    !socket_met_itself(s->fd))
			return NULL;
		why = !errno || errno == ECONNREFUSED ? "connection refused"
						      : socket_error(VS_ERR_IO_OPEN);
		hang_up(l, s);
	}
	return why;
}

/* Let line_cut_key see the peer's key.  False: it is revoked already. */
static bool check_key(struct line *l, const struct tls_session *tls)
{
	mutex_lock(&l->mutex);
	tls_peer(tls, &l->remote);
	mutex_unlock(&l->mutex);
	return !transport_is_revoked(l->t, tls);
}

/* Introduce both sides.  NULL, or why not; *in_tls: TLS or a certificate is the cause. */
static const char *greet(struct line *l, const struct target *to, const char *host,
			 struct stream *s, char text[TLS_WHY_MAX], bool *in_tls)
{
	struct frame_hello h =
		transport_hello(l->t, l->is_probe ? l->t->config.id : to->id, l->traffic_class);
	uint8_t buf[FRAME_HELLO_MAX];
	const bool sends_position = l->takes_position;
	enum frame_verdict v;
	enum vs_err err;

	if (sends_position)
		h.position = transport_position(l->t);
	socket_timeout(s->fd, INTRODUCTION_MS);
	err = l->t->tls ? tls_handshake(l->t->tls, s->fd, false, &s->tls, text) : VS_OK;
	*in_tls = err == VS_ERR_ACCES || err == VS_ERR_IO_READ;
	if (err)
		return text;
	/* Before its answer is read: a revoked node must not be able to stop this one. */
	*in_tls = s->tls && !check_key(l, s->tls);
	if (*in_tls)
		return frame_verdict_text(FRAME_REVOKED);
	err = VS_ERR_IO_READ;
	if (stream_write_all(s, buf, frame_hello_encode(&h, buf)) &&
	    stream_read_all(s, buf, FRAME_HEADER_LEN))
		err = transport_read_hello(s, buf, &h);
	l->takes_position = !err && h.takes_position;
	*in_tls = err == VS_ERR_IO_READ && s->tls && tls_rejected(s->tls, text);
	if (*in_tls)
		return text;
	if (err == VS_ERR_NEWER_FORMAT)
		return frame_verdict_text(FRAME_OTHER_VERSION);
	if (err)
		return err == VS_ERR_IO_READ ? "hung up, or does not answer (its log may say why)"
					     : "something else than a node listens there";
	if (l->is_probe) {
		v = transport_identify(l->t, &h, s->tls, to->id, host);
		if (!v && guests_have_same_name(l->t, &h))
			v = FRAME_OTHER_NODE;
		return v ? frame_verdict_text(v) : NULL;
	}
	/* Before the verdict, which could have this node catch up from that history. */
	if (h.verdict == FRAME_OTHER_HISTORY || transport_excludes(l->t, &h))
		return frame_verdict_text(FRAME_OTHER_HISTORY);
	if (h.verdict == FRAME_ROLLED_BACK && l->takes_position && !sends_position)
		return "remembers a later start of this node; comparing histories";
	if (h.verdict) {
		/* A refusal can stop this node, so it must come from the node that was dialed. */
		if (l->t->config.refused && (!to->id || h.from == to->id) &&
		    (!s->tls || tls_names(s->tls, h.from, host)))
			l->t->config.refused(l->t->config.arg, &h);
		snprintf(text, TLS_WHY_MAX, "it refuses: this node %s",
			 frame_verdict_text(h.verdict));
		*in_tls = h.verdict == FRAME_BAD_NAME || h.verdict == FRAME_REVOKED;
		return text;
	}
	h.dialed = to->id != 0;
	v = transport_judge(l->t, &h, s->tls, to->id, host);
	*in_tls = v == FRAME_BAD_NAME || v == FRAME_REVOKED;
	return v ? frame_verdict_text(v) : NULL;
}

/* Keep what health needs to know about an attempt to dial. */
static void note_outcome(struct line *l, uint32_t id, const char *why, bool in_tls)
{
	const bool has_other_history = why && !strcmp(why, frame_verdict_text(FRAME_OTHER_HISTORY));

	mutex_lock(&l->t->mutex);
	snprintf(l->peer->tls_failure, sizeof l->peer->tls_failure, "%s", why && in_tls ? why : "");
	l->peer->has_other_history = has_other_history;
	l->peer->has_taken_over = why && strstr(why, frame_verdict_text(FRAME_FENCED));
	mutex_unlock(&l->t->mutex);
	/* The peer then dials again with its position, and so learns it too. */
	if (has_other_history && id)
		guests_cut(l->t, id);
}

/* Connect *s and greet the peer.  The result is that of greet; the caller hangs up. */
static const char *call(struct line *l, const struct target *to, struct stream *s,
			char text[TLS_WHY_MAX], bool *in_tls)
{
	char host[SOCKET_HOST_MAX];
	struct addrinfo *list;
	const char *why;
	uint16_t port;

	*s = (struct stream){.fd = -1};
	if (socket_split(to->addr, host, &port) || socket_resolve(host, port, &list))
		return socket_error(VS_ERR_NOENT);
	why = reach(l, to, list, s);
	freeaddrinfo(list);
	return why ? why : greet(l, to, host, s, text, in_tls);
}

bool transport_probe(struct transport *t, uint32_t id, char why[TLS_WHY_MAX])
{
	struct line l = {.t = t, .is_probe = true, .stream = {.fd = -1}};
	char text[TLS_WHY_MAX] = "refused";
	const char *cause;
	struct target to;
	struct stream s;
	bool in_tls;

	mutex_lock(&t->mutex);
	for (uint32_t i = 0; i < t->peer_count; i++)
		if (t->peers[i].used && t->peers[i].id == id)
			l.peer = &t->peers[i];
	mutex_unlock(&t->mutex);
	if (!l.peer || !target_now(&l, &to))
		return true;
	mutex_init(&l.mutex);
	cause = call(&l, &to, &s, text, &in_tls);
	if (cause)
		snprintf(why, TLS_WHY_MAX, "%s", cause);
	hang_up(&l, &s);
	mutex_fini(&l.mutex);
	return !cause;
}

/* True: the line is up, and *s its stream. */
static bool dial(struct line *l, const struct target *to, struct stream *s)
{
	char text[TLS_WHY_MAX] = "refused";
	bool in_tls = false;
	const char *why = call(l, to, s, text, &in_tls);

	if (l->traffic_class == FRAME_CONTROL)
		note_outcome(l, to->id, why, in_tls);
	if (!why) {
		stream_sender(s);
		mutex_lock(&l->mutex);
		l->stream = *s;
		l->id = to->id;
		l->up = true;
		mutex_unlock(&l->mutex);
		return true;
	}
	if (s->fd >= 0)
		hang_up(l, s);
	if (l->traffic_class == FRAME_CONTROL && !atomic_load(&l->stop))
		transport_log(l->t, l->peer, NULL, why);
	return false;
}

/* --- the thread --- */

static bool line_up(struct line *l, uint32_t id)
{
	bool up;

	mutex_lock(&l->mutex);
	up = l->up && l->id == id;
	mutex_unlock(&l->mutex);
	return up;
}

/*
 * Tell when the peer can be reached or no longer.  The control line's thread
 * speaks for both lines, so that the news keep their order.
 */
static void report(struct line *l, uint32_t id, bool *told)
{
	const struct transport_config *c = &l->t->config;
	bool up;

	if (l->traffic_class != FRAME_CONTROL) {
		transport_wake(l->peer->lines[FRAME_CONTROL].wake);
		return;
	}
	up = line_up(l, id) && line_up(&l->peer->lines[FRAME_BULK], id);
	if (up == *told)
		return;
	*told = up;
	if (!atomic_load(&l->stop))
		transport_log_contact(l->t, l->peer, up);
	if (id && c->contact)
		c->contact(c->arg, id, up);
}

/* Sleep until woken, or ms (-1: no limit); with fd >= 0 until that is ready for events, too. */
static short rest(struct line *l, int fd, short events, int ms)
{
	struct pollfd p[2] = {{.fd = l->wake, .events = POLLIN}, {.fd = fd, .events = events}};
	eventfd_t n;

	if (poll(p, 2, ms) <= 0)
		return 0;
	if (p[0].revents)
		(void)!read(l->wake, &n, sizeof n);
	return p[1].revents;
}

/* Send what waits until the connection ends. */
static void serve(struct line *l, uint32_t id, int fd, bool *told)
{
	bool ok = true;

	while (ok && !atomic_load(&l->stop)) {
		short events = POLLIN;

		mutex_lock(&l->mutex);
		ok = l->up && queue_flush(l);
		if (l->first)
			events |= POLLOUT;
		mutex_unlock(&l->mutex);
		if (l->traffic_class == FRAME_CONTROL)
			report(l, id, told);
		if (!ok || !(rest(l, fd, events, -1) & ~POLLOUT))
			continue;
		mutex_lock(&l->mutex);
		ok = stream_silent(&l->stream);
		mutex_unlock(&l->mutex);
	}
}

static void *line_main(void *arg)
{
	struct line *l = arg;
	struct stream s;
	struct target to;
	uint32_t pause = 0;
	bool told = false;

	while (!atomic_load(&l->stop)) {
		if (!target_now(l, &to)) {
			rest(l, -1, 0, -1);
			pause = 0;
			continue;
		}
		if (dial(l, &to, &s)) {
			report(l, to.id, &told);
			serve(l, to.id, s.fd, &told);
			hang_up(l, &s);
			report(l, to.id, &told);
			pause = 0;
		}
		pause = pause ? pause * 2 : PAUSE_MIN_MS;
		if (pause > PAUSE_MAX_MS)
			pause = PAUSE_MAX_MS;
		if (!atomic_load(&l->stop))
			rest(l, -1, 0, (int)pause);
	}
	return NULL;
}

/* --- life --- */

bool line_init(struct line *l, struct transport *t, struct peer *p, enum frame_class traffic_class)
{
	*l = (struct line){.t = t, .peer = p, .traffic_class = traffic_class, .stream = {.fd = -1}};
	l->wake = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	if (l->wake < 0)
		return false;
	mutex_init(&l->mutex);
	if (transport_thread(&l->thread, line_main, l))
		return true;
	mutex_fini(&l->mutex);
	close(l->wake);
	return false;
}

void line_cut(struct line *l)
{
	struct target now;

	(void)target_now(l, &now);
	mutex_lock(&l->mutex);
	/* The thread may have dialled the new target already. */
	if (l->generation != now.generation || atomic_load(&l->stop))
		stream_cut(&l->stream);
	mutex_unlock(&l->mutex);
	transport_wake(l->wake);
}

void line_cut_key(struct line *l, const uint8_t *fingerprint)
{
	mutex_lock(&l->mutex);
	if (!fingerprint || !memcmp(l->remote.fingerprint, fingerprint, TLS_FINGERPRINT_LEN))
		stream_cut(&l->stream);
	mutex_unlock(&l->mutex);
}

void line_stop(struct line *l)
{
	atomic_store(&l->stop, true);
	line_cut(l);
}

void line_join(struct line *l)
{
	pthread_join(l->thread, NULL);
}

void line_fini(struct line *l)
{
	vs_assert(l->stream.fd < 0 && !l->first);
	mutex_fini(&l->mutex);
	close(l->wake);
}
