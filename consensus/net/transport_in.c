#include "consensus/net/transport_int.h"

#include "consensus/net/channel_tcp.h"
#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/base/descriptors.h"
#include "engine/base/shared.h"

#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define INBOX_BYTES (64u << 10) /* frames up to this size are read many at a time */
#define STRANGER_MS 15000u      /* longest that an introduction may take in all */
#define CROWDED_MS 1000u        /* longest wait for the first byte while all slots are taken */
#define RECEIVING_MS 500u       /* at least, between two calls of `receiving` */
#define SWEEP_MS 1000
#define SAID_NOTHING "said nothing, or half of it"

/* --- frames --- */

/* Bytes that arrived and were not delivered: buf[off..len). */
struct inbox {
	uint8_t *buf;
	size_t off, len;
	struct stream *stream;
};

/* What this thread delivers from. */
static _Thread_local const struct inbox *delivering;

bool transport_more(void)
{
	const struct inbox *in = delivering;

	return in && (in->off < in->len || stream_waiting(in->stream));
}

/* The entries' bytes follow each other in the payload, which has nothing else. */
static bool place_entries(struct message_store *store, const struct raft_msg *m,
			  const uint8_t *data)
{
	size_t at = 0;

	if (m->type != MESSAGE_APPEND)
		return true;
	for (uint32_t i = 0; i < m->count; i++) {
		if (store->entries[i].len > m->data_len - at)
			return false;
		store->entries[i].data = data + at;
		at += store->entries[i].len;
	}
	return at == m->data_len;
}

/* False: the peer broke the rules. */
static bool deliver_message(struct transport *t, uint32_t from, const uint8_t *p, size_t len)
{
	uint64_t cluster = atomic_load(&t->cluster);
	struct message_store store;
	struct raft_msg m;
	uint32_t body, data;

	if (message_peek(p, &body, &data))
		return false;
	vs_assert(len == (size_t)FRAME_HEADER_LEN + body + data);
	if (message_decode(bytes_of(p, len - data), &store, &m) || m.from != from ||
	    m.to != t->config.id || (cluster && m.cluster != cluster) ||
	    !place_entries(&store, &m, p + len - data))
		return false;
	t->config.message(t->config.arg, &m, bytes_of(p + len - data, data));
	return true;
}

static bool deliver(struct transport *t, uint32_t from, enum frame_type type, const uint8_t *p,
		    size_t len)
{
	struct frame_request q;
	struct bytes body;

	if (type == FRAME_MESSAGE)
		return deliver_message(t, from, p, len);
	if (type != FRAME_REQUEST || frame_request_decode(bytes_of(p, len), &q, &body) ||
	    q.from != from || (q.to && q.to != t->config.id))
		return false;
	t->config.request(t->config.arg, from, q.kind, q.token, body);
	return true;
}

/* Have at least need bytes (at most INBOX_BYTES) in a row.  False: the stream ended. */
static bool fill(struct inbox *in, size_t need)
{
	vs_assert(need <= INBOX_BYTES);
	if (in->off + need > INBOX_BYTES || in->off == in->len) {
		memmove(in->buf, in->buf + in->off, in->len - in->off);
		in->len -= in->off;
		in->off = 0;
	}
	while (in->len - in->off < need) {
		size_t n = stream_read(in->stream, in->buf + in->len, INBOX_BYTES - in->len);

		if (!n)
			return false;
		in->len += n;
	}
	return true;
}

/* As stream_read_all.  A link that loses large packets makes no such progress. */
static bool read_slowly(struct transport *t, uint32_t from, struct stream *s, uint8_t *p,
			size_t len)
{
	uint64_t told_ms = clock_mono_ms();

	for (size_t at = 0, told_at = 0, n; at < len; at += n) {
		if (t->config.receiving && at - told_at > TRANSPORT_SMALL &&
		    clock_mono_ms() - told_ms >= RECEIVING_MS) {
			t->config.receiving(t->config.arg, from);
			told_ms = clock_mono_ms();
			told_at = at;
		}
		n = stream_read(s, p + at, len - at);
		if (!n)
			return false;
	}
	return true;
}

/* A frame too large for the inbox, in memory of its own. */
static const char *receive_large(struct transport *t, uint32_t from, struct inbox *in,
				 enum frame_type type, size_t len)
{
	uint8_t *p = malloc(len);
	size_t have = in->len - in->off;
	bool ok;

	if (!p)
		return "no memory for what it sends";
	memcpy(p, in->buf + in->off, have);
	in->off = in->len = 0;
	if (!read_slowly(t, from, in->stream, p + have, len - have)) {
		free(p);
		return "";
	}
	(void)shared_publish(p, len);
	ok = deliver(t, from, type, p, len);
	shared_free(p);
	return ok ? NULL : "broke the protocol";
}

/* One frame.  NULL, or why it was the last; "": the stream ended. */
static const char *receive(struct transport *t, uint32_t from, struct inbox *in)
{
	enum frame_type type;
	uint32_t rest;
	size_t len;

	if (!fill(in, FRAME_HEADER_LEN))
		return "";
	if (frame_peek(in->buf + in->off, &type, &rest))
		return "broke the protocol";
	len = (size_t)FRAME_HEADER_LEN + rest;
	if (len > INBOX_BYTES)
		return receive_large(t, from, in, type, len);
	if (!fill(in, len))
		return "";
	in->off += len;
	return deliver(t, from, type, in->buf + in->off - len, len) ? NULL : "broke the protocol";
}

/* --- introduction --- */

/* The host by which the caller's certificate may name it; "" if only node-ID will do. */
static void host_of(struct transport *t, const struct stream *s, const struct frame_hello *h,
		    char host[SOCKET_HOST_MAX])
{
	char addr[FRAME_ADDR_MAX];
	bool known = false;
	uint16_t port;

	mutex_lock(&t->mutex);
	for (uint32_t i = 0; i < t->peer_count && !known; i++) {
		known = t->peers[i].used && t->peers[i].id == h->from;
		if (known)
			memcpy(addr, t->peers[i].addr, sizeof addr);
	}
	mutex_unlock(&t->mutex);
	if (socket_split(known ? addr : h->addr, host, &port) ||
	    (!known && !stream_proves_host(s, host)))
		host[0] = 0;
}

/*
 * Enter g as the connection of its peer and traffic class.  An older one is dead, only nobody
 * noticed yet; one from another data directory or address is another node with the same id, and
 * came first.
 */
static enum frame_verdict enter(struct guest *g, const struct frame_hello *h)
{
	struct transport *t = g->t;
	enum frame_verdict v = FRAME_WELCOME;

	mutex_lock(&t->mutex);
	for (uint32_t i = 0; i < GUESTS_MAX; i++) {
		struct guest *o = &t->guests[i];

		if (!o->used || o->done || !o->introduced || o->hello.from != h->from)
			continue;
		if (o->hello.store_id != h->store_id || strcmp(o->hello.addr, h->addr) != 0)
			v = FRAME_OTHER_NODE;
		else if (o->hello.traffic_class == h->traffic_class)
			stream_cut(&o->stream);
	}
	if (!v) {
		g->introduced = true;
		g->hello = *h;
	}
	mutex_unlock(&t->mutex);
	return v;
}

bool guests_have_same_name(struct transport *t, const struct frame_hello *h)
{
	bool found = false;

	mutex_lock(&t->mutex);
	for (const struct guest *g = t->guests; g < t->guests + GUESTS_MAX; g++)
		found |= g->used && !g->done && g->introduced && g->hello.from == h->from &&
			 (g->hello.store_id != h->store_id ||
			  g->hello.incarnations[0] != h->incarnations[0]);
	mutex_unlock(&t->mutex);
	return found;
}

/* It is there again: no need to wait before the next dial. */
static void call_back(struct transport *t, uint32_t id)
{
	mutex_lock(&t->mutex);
	for (uint32_t i = 0; i < t->peer_count; i++)
		for (uint32_t k = 0; t->peers[i].id == id && k < FRAME_CLASSES; k++)
			transport_wake(t->peers[i].lines[k].wake);
	mutex_unlock(&t->mutex);
}

static bool shake_hands(struct transport *t, struct stream *s, char why[TLS_WHY_MAX])
{
	const enum vs_err err = tls_handshake(t->tls, s->fd, true, &s->tls, why);

	if (!err)
		t->has_admitted = true;
	else if (err == VS_ERR_ACCES)
		t->refused_ms = clock_mono_ms();
	return !err;
}

bool transport_refuses_all(struct transport *t)
{
	enum { RECENT_MS = 15000 }; /* a mounted client dials more often */
	const uint64_t refused_ms = t->refused_ms;

	return !t->has_admitted && refused_ms && clock_mono_ms() - refused_ms < RECENT_MS;
}

void transport_digest_to_key(struct transport *t, uint8_t hash[TLS_FINGERPRINT_LEN])
{
	mutex_lock(&t->mutex);
	for (const struct guest *g = t->guests; g < t->guests + GUESTS_MAX; g++)
		if (g->used && !memcmp(g->remote.digest, hash, TLS_FINGERPRINT_LEN))
			memcpy(hash, g->remote.fingerprint, TLS_FINGERPRINT_LEN);
	mutex_unlock(&t->mutex);
}

static bool has_closed(const struct stream *s)
{
	return poll(&(struct pollfd){s->fd, POLLRDHUP, 0}, 1, 0) > 0;
}

/*
 * Set up TLS, and read the first header into buf.  NULL, or why the connection ends.  A caller that
 * disagrees about TLS gets an answer in plaintext, from which it can tell the cause.
 */
static const char *open_stream(struct guest *g, bool loopback, struct stream *s, uint8_t *buf,
			       char text[TLS_WHY_MAX])
{
	struct transport *t = g->t;
	int first;

	if (!t->tls && !t->config.insecure && !loopback)
		return "came without TLS from another machine";
	socket_timeout(s->fd, INTRODUCTION_MS);
	socket_tune(s->fd);
	first = stream_peek(s);
	mutex_lock(&t->mutex);
	g->spoke = true;
	mutex_unlock(&t->mutex);
	/* Handshakes with callers that gave up in the listen queue would make the next ones late.
	 */
	if (first == TLS_FIRST_BYTE && has_closed(s))
		return SAID_NOTHING;
	if (first == TLS_FIRST_BYTE && t->tls && !shake_hands(t, s, text))
		return text;
	if (first < 0 || !stream_read_all(s, buf, FRAME_HEADER_LEN))
		return SAID_NOTHING;
	if (first == TLS_FIRST_BYTE && !t->tls) {
		(void)client_answer(t, s, FRAME_CLIENT_OTHER_VERSION);
		return "uses TLS, but this node has no certificate";
	}
	if (first != TLS_FIRST_BYTE && t->tls) {
		if (frame_is_preface(buf))
			(void)client_answer(t, s, FRAME_CLIENT_NEEDS_TLS);
		return "no TLS connection: the peer does not use TLS";
	}
	return NULL;
}

/* buf has the first header.  NULL when welcome, else why not; *h is filled as far as known. */
static const char *introduce(struct guest *g, struct stream *s, uint8_t buf[FRAME_HELLO_MAX],
			     struct frame_hello *h)
{
	struct transport *t = g->t;
	char host[SOCKET_HOST_MAX];
	struct frame_hello answer;
	enum vs_err err = transport_read_hello(s, buf, h);

	if (err == VS_ERR_IO_READ)
		return SAID_NOTHING;
	if (err == VS_ERR_BAD_FRAME)
		return "is no node: it speaks another protocol";
	if (s->tls) {
		mutex_lock(&t->mutex);
		tls_peer(s->tls, &g->remote);
		mutex_unlock(&t->mutex);
	}
	answer = transport_hello(t, h->from, h->traffic_class);
	if (err) {
		answer.verdict = FRAME_OTHER_VERSION;
	} else {
		host_of(t, s, h, host);
		answer.verdict = transport_judge(t, h, s->tls, 0, host);
	}
	if ((!answer.verdict || answer.verdict == FRAME_ROLLED_BACK) && h->takes_position) {
		answer.position = transport_position(t);
		if (transport_excludes(t, h))
			answer.verdict = FRAME_OTHER_HISTORY;
	}
	if (!answer.verdict)
		answer.verdict = enter(g, h);
	if (!stream_write_all(s, buf, frame_hello_encode(&answer, buf)))
		return "hung up";
	if (h->from && h->to == h->from)
		return ""; /* a probe, whose sender reports the outcome */
	return answer.verdict ? frame_verdict_text(answer.verdict) : NULL;
}

/* Introduce a node and deliver its frames.  Returns why that ended; "": the stream did. */
static const char *serve_node(struct guest *g, struct stream *s, uint8_t buf[FRAME_HELLO_MAX],
			      struct frame_hello *h)
{
	struct inbox in = {.buf = malloc(INBOX_BYTES), .stream = s};
	const char *why = in.buf ? introduce(g, s, buf, h) : "no memory";

	if (!why) {
		call_back(g->t, h->from);
		socket_timeout(s->fd, 0);
		delivering = &in;
		while (!why)
			why = receive(g->t, h->from, &in);
	}
	delivering = NULL;
	free(in.buf);
	return why;
}

/* From now on others do not cut the guest's socket, so it can be closed or handed over. */
static void withdraw(struct guest *g)
{
	mutex_lock(&g->t->mutex);
	g->stream.fd = -1;
	mutex_unlock(&g->t->mutex);
}

/* Introduce a client and hand it over.  Returns why that failed, or "". */
static const char *serve_client(struct guest *g, struct stream *s, const uint8_t *preface,
				struct channel_peer *peer)
{
	struct transport *t = g->t;
	const char *why = client_introduce(t, s, preface, peer);
	struct channel *channel;

	if (why)
		return why;
	withdraw(g);
	channel = channel_tcp_new(s);
	if (!channel)
		return "no memory";
	t->config.client(t->config.arg, channel, peer);
	return "";
}

static void *guest_main(void *arg)
{
	struct guest *g = arg;
	struct transport *t = g->t;
	struct stream s = {.fd = g->stream.fd};
	struct frame_hello h = {0};
	struct channel_peer client;
	uint8_t buf[FRAME_HELLO_MAX];
	char text[TLS_WHY_MAX], from[INET6_ADDRSTRLEN], who[INET6_ADDRSTRLEN + 16 + TLS_NAME_MAX];
	const char *why = open_stream(g, socket_peer(s.fd, from), &s, buf, text);

	if (!why && frame_is_preface(buf) && frame_preface_is_admin(buf)) {
		struct tls_identity admin;

		why = guest_administer(g, &s, &admin);
		snprintf(who, sizeof who, *admin.name ? "%s, certificate %s" : "%s", from,
			 admin.name);
	} else if (!why && frame_is_preface(buf)) {
		why = serve_client(g, &s, buf, &client);
		snprintf(who, sizeof who, *client.name ? "%s, client %s" : "%s, a client", from,
			 client.name);
	} else {
		why = why ? why : serve_node(g, &s, buf, &h);
		snprintf(who, sizeof who, h.from ? "%s, node %u" : "%s", from, h.from);
	}
	if (*why && !atomic_load(&t->stop))
		transport_log(t, NULL, who, why);
	withdraw(g);
	stream_close(&s);
	mutex_lock(&t->mutex);
	g->done = true;
	mutex_unlock(&t->mutex);
	transport_wake(t->wake);
	return NULL;
}

/* --- the door --- */

void guests_cut(struct transport *t, uint32_t id)
{
	mutex_lock(&t->mutex);
	for (uint32_t i = 0; i < GUESTS_MAX; i++) {
		struct guest *g = &t->guests[i];

		if (g->used && !g->done && (!id || (g->introduced && g->hello.from == id)))
			stream_cut(&g->stream);
	}
	mutex_unlock(&t->mutex);
}

void guests_cut_key(struct transport *t, const uint8_t *fingerprint)
{
	mutex_lock(&t->mutex);
	for (const struct guest *g = t->guests; g < t->guests + GUESTS_MAX; g++)
		if (g->used && !memcmp(g->remote.fingerprint, fingerprint, TLS_FINGERPRINT_LEN))
			stream_cut(&g->stream);
	mutex_unlock(&t->mutex);
}

/* Join the threads that ended, or all of them with `wait`. */
static void sweep(struct transport *t, bool wait)
{
	for (uint32_t i = 0; i < GUESTS_MAX; i++) {
		struct guest *g = &t->guests[i];
		bool ended;

		mutex_lock(&t->mutex);
		ended = g->used && (g->done || (wait && g->has_thread));
		mutex_unlock(&t->mutex);
		if (!ended)
			continue;
		if (g->has_thread)
			pthread_join(g->thread, NULL);
		mutex_lock(&t->mutex);
		g->used = false;
		mutex_unlock(&t->mutex);
	}
}

/*
 * Cut callers whose introduction takes too long, and return a free slot or NULL.  While there is
 * none, callers wait their turn in the listen queue: a crowd of clients delays a peer, but does
 * not displace it.
 */
static struct guest *free_slot(struct transport *t)
{
	const uint64_t now = clock_mono_ms();
	struct guest *slot = NULL;

	mutex_lock(&t->mutex);
	for (uint32_t i = 0; i < GUESTS_MAX && !slot; i++)
		if (!t->guests[i].used)
			slot = &t->guests[i];
	for (uint32_t i = 0; i < GUESTS_MAX; i++) {
		const struct guest *g = &t->guests[i];
		const uint32_t limit_ms = slot || g->spoke ? STRANGER_MS : CROWDED_MS;

		if (g->used && !g->introduced && !g->administers && now - g->since_ms > limit_ms)
			stream_cut(&g->stream);
	}
	mutex_unlock(&t->mutex);
	return slot;
}

void *spare_main(void *arg)
{
	struct transport *t = arg;

	mutex_lock(&t->mutex);
	while (t->spare_guest || !atomic_load(&t->stop)) {
		struct guest *g = t->spare_guest;

		if (!g) {
			cond_wait(&t->spare_wake, &t->mutex);
			continue;
		}
		mutex_unlock(&t->mutex);
		guest_main(g);
		mutex_lock(&t->mutex);
		t->spare_guest = NULL;
	}
	mutex_unlock(&t->mutex);
	return NULL;
}

static void welcome(struct transport *t, struct guest *g, int fd)
{
	bool is_served;

	mutex_lock(&t->mutex);
	*g = (struct guest){.t = t,
			    .used = true,
			    .since_ms = clock_mono_ms(),
			    .stream = {.fd = fd}};
	mutex_unlock(&t->mutex);
	g->has_thread = transport_thread(&g->thread, guest_main, g);
	if (g->has_thread)
		return;
	mutex_lock(&t->mutex);
	g->used = is_served = !t->spare_guest && !atomic_load(&t->stop);
	if (is_served)
		t->spare_guest = g;
	cond_signal(&t->spare_wake);
	mutex_unlock(&t->mutex);
	if (!is_served)
		close(fd);
}

/* Peers know a connection by the key that made it, so revoking the new one would not cut these. */
static void reconnect_peers(struct transport *t)
{
	uint32_t count;

	mutex_lock(&t->mutex);
	count = t->peer_count;
	mutex_unlock(&t->mutex);
	for (uint32_t i = 0; i < count; i++)
		for (uint32_t k = 0; k < FRAME_CLASSES; k++)
			line_cut_key(&t->peers[i].lines[k], NULL);
	guests_cut(t, 0);
}

static void poll_certificates(struct transport *t, struct tls_status *loaded)
{
	char host[SOCKET_HOST_MAX], message[TLS_WHY_MAX];
	const struct tls_status before = *loaded;
	enum tls_event event;
	uint16_t port;

	if (socket_split(t->config.listen, host, &port))
		return;
	event = tls_poll(t->tls, time(NULL), t->config.id, host, message);
	if (event == TLS_RELOADED)
		tls_status(t->tls, loaded);
	/* A connection that outlived its CA would hide that the next one fails. */
	if (before.authorities != loaded->authorities ||
	    memcmp(before.fingerprint, loaded->fingerprint, sizeof before.fingerprint) != 0)
		reconnect_peers(t);
	if (before.authorities != loaded->authorities && t->config.authorities_changed)
		t->config.authorities_changed(t->config.arg);
	if (event == TLS_WARNING)
		t->config.tls_warning(t->config.arg, message);
	else if (event == TLS_RELOADED && t->config.tls_reloaded)
		t->config.tls_reloaded(t->config.arg, message);
}

/* The files may be on a mount that hangs, or that waits for this node to accept a connection. */
void *reload_main(void *arg)
{
	struct transport *t = arg;
	struct tls_status loaded;

	tls_status(t->tls, &loaded);
	while (!atomic_load(&t->stop)) {
		poll_certificates(t, &loaded);
		mutex_lock(&t->mutex);
		if (!atomic_load(&t->stop))
			(void)cond_wait_ms(&t->stopped, &t->mutex, SWEEP_MS);
		mutex_unlock(&t->mutex);
	}
	return NULL;
}

void *accept_main(void *arg)
{
	struct transport *t = arg;

	while (!atomic_load(&t->stop)) {
		struct guest *slot = free_slot(t);
		struct pollfd p[2] = {{.fd = slot ? t->listener : -1, .events = POLLIN},
				      {.fd = t->wake, .events = POLLIN}};
		eventfd_t count;

		if (poll(p, 2, slot ? SWEEP_MS : SWEEP_MS / 10) > 0 && slot && p[0].revents) {
			int fd = accept4(t->listener, NULL, NULL, SOCK_CLOEXEC);

			if (fd >= 0 && descriptors_admit(DESCRIPTOR_FOR_PEER, fd))
				welcome(t, slot, fd);
			else if (fd >= 0)
				close(fd);
			else
				poll(&p[1], 1, 10); /* out of files: do not spin */
		}
		if (p[1].revents)
			(void)eventfd_read(t->wake, &count);
		sweep(t, false);
	}
	guests_cut(t, 0);
	sweep(t, true);
	return NULL;
}
