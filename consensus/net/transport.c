#include "consensus/net/transport_int.h"

#include "engine/base/assert.h"
#include "engine/base/checksum.h"
#include "engine/store/superblock.h"

#include "engine/base/lack.h"
#include "engine/base/signal_mask.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

#define QUEUE_BYTES (64u << 20)

_Static_assert(SOCKET_HOST_MAX >= FRAME_ADDR_MAX, "the host of any address fits");

void transport_wake(int eventfd)
{
	eventfd_t one = 1;

	/* fails only when the counter is full, and then there is a wake-up waiting */
	(void)!write(eventfd, &one, sizeof one);
}

bool transport_thread(pthread_t *thread, void *(*entry)(void *), void *arg)
{
	const sigset_t old = signal_mask_block();
	const bool ok = !pthread_create(thread, NULL, entry, arg);

	pthread_sigmask(SIG_SETMASK, &old, NULL);
	if (!ok)
		lack_doubt_threads();
	return ok;
}

/* Remember text; false when it was known. */
static bool is_news(struct notices *said, const char *text)
{
	for (uint32_t i = 0; i < said->count && i < NOTICES_KEPT; i++)
		if (!strcmp(said->text[i], text))
			return false;
	snprintf(said->text[said->count++ % NOTICES_KEPT], NOTICE_MAX, "%s", text);
	return true;
}

void transport_log(struct transport *t, struct peer *p, const char *who, const char *what)
{
	char text[NOTICE_MAX];
	bool news;

	mutex_lock(&t->mutex);
	if (!p)
		snprintf(text, sizeof text, "%s: %s", who, what);
	else if (p->id)
		snprintf(text, sizeof text, "node %u (%s): %s", p->id, p->addr, what);
	else
		snprintf(text, sizeof text, "%s: %s", p->addr, what);
	news = is_news(p ? &p->said : &t->said, text);
	mutex_unlock(&t->mutex);
	if (news)
		t->config.notice(t->config.arg, text);
}

void transport_log_contact(struct transport *t, struct peer *p, bool up)
{
	mutex_lock(&t->mutex);
	p->said.count = 0;
	mutex_unlock(&t->mutex);
	transport_log(t, p, NULL, up ? "connected" : "connection lost");
}

/* --- introductions --- */

struct frame_hello transport_hello(struct transport *t, uint32_t to, enum frame_class traffic_class)
{
	struct frame_hello h = {.cluster = atomic_load(&t->cluster),
				.from = t->config.id,
				.to = to,
				.origin = t->config.origin,
				.store_id = t->config.store_id,
				.format = SUPERBLOCK_FORMAT,
				.segment_bytes = t->config.segment_bytes,
				.feature_level = t->config.feature_level,
				.is_standby = t->config.is_standby,
				.takes_position = true,
				.traffic_class = traffic_class};

	memcpy(h.incarnations, t->config.incarnations, sizeof h.incarnations);
	memcpy(h.addr, t->config.listen, sizeof h.addr);
	return h;
}

struct frame_position transport_position(const struct transport *t)
{
	return t->config.position ? t->config.position(t->config.arg) : (struct frame_position){0};
}

bool transport_excludes(const struct transport *t, const struct frame_hello *h)
{
	return t->config.excludes && t->config.excludes(t->config.arg, h->position);
}

enum vs_err transport_read_hello(struct stream *s, uint8_t buf[FRAME_HELLO_MAX],
				 struct frame_hello *out)
{
	enum frame_type type;
	uint32_t rest;
	enum vs_err err;

	err = frame_peek(buf, &type, &rest);
	if (err || type != FRAME_HELLO)
		return VS_ERR_BAD_FRAME;
	vs_assert(FRAME_HEADER_LEN + rest <= FRAME_HELLO_MAX);
	if (!stream_read_all(s, buf + FRAME_HEADER_LEN, rest))
		return VS_ERR_IO_READ;
	return frame_hello_decode(bytes_of(buf, FRAME_HEADER_LEN + rest), out);
}

bool transport_is_revoked(const struct transport *t, const struct tls_session *tls)
{
	struct tls_identity remote;

	if (!tls || !t->config.revoked)
		return false;
	tls_peer(tls, &remote);
	return t->config.revoked(t->config.arg, remote.fingerprint);
}

enum frame_verdict transport_identify(struct transport *t, const struct frame_hello *h,
				      struct tls_session *tls, uint32_t expected, const char *host)
{
	uint64_t cluster = atomic_load(&t->cluster);

	/* The members of the replaced cluster are revoked too, but would then go on. */
	if (h->cluster && h->cluster == t->config.fenced_cluster)
		return FRAME_FENCED;
	if (transport_is_revoked(t, tls))
		return FRAME_REVOKED;
	if (cluster && h->cluster && h->cluster != cluster &&
	    (h->cluster ^ h->origin) != (cluster ^ t->config.origin)) {
		return h->cluster == t->config.listed_cluster ? FRAME_MUST_JOIN
							      : FRAME_OTHER_CLUSTER;
	}
	if (h->from == t->config.id || (h->to && h->to != t->config.id) ||
	    (expected && h->from != expected))
		return FRAME_OTHER_NODE;
	if (h->format != SUPERBLOCK_FORMAT)
		return FRAME_OTHER_VERSION;
	return tls && !tls_names(tls, h->from, host) ? FRAME_BAD_NAME : FRAME_WELCOME;
}

enum frame_verdict transport_judge(struct transport *t, const struct frame_hello *h,
				   struct tls_session *tls, uint32_t expected, const char *host)
{
	const enum frame_verdict v = transport_identify(t, h, tls, expected, host);

	return v ? v : t->config.admit(t->config.arg, h);
}

/* --- life --- */

static bool addr_ok(const char *addr)
{
	char host[SOCKET_HOST_MAX];
	uint16_t port;

	return strnlen(addr, FRAME_ADDR_MAX) < FRAME_ADDR_MAX && !socket_split(addr, host, &port);
}

static enum vs_err open_tls(struct transport *t)
{
	const struct transport_config *c = &t->config;
	char why[TLS_WHY_MAX];
	enum vs_err err;

	if (!c->tls_cert && !c->tls_key && !c->tls_ca)
		return VS_OK;
	if (!c->tls_cert || !c->tls_key || !c->tls_ca) {
		c->notice(c->arg, "TLS needs a certificate, its key and a CA certificate");
		return VS_ERR_CONFIG;
	}
	/* OpenSSL writes with write(2): a peer that hangs up must not end the program. */
	signal(SIGPIPE, SIG_IGN);
	err = tls_new(c->tls_cert, c->tls_key, c->tls_ca, &t->tls, why);
	if (!err)
		tls_set_revocations(t->tls, c->revoked, c->arg);
	if (err && err != VS_ERR_NOMEM) {
		c->notice(c->arg, why);
		err = VS_ERR_CONFIG;
	}
	return err;
}

static enum vs_err open_listener(struct transport *t)
{
	const struct transport_config *c = &t->config;
	char host[SOCKET_HOST_MAX], text[NOTICE_MAX];
	const char *why = "expected HOST:PORT";
	uint16_t port;
	enum vs_err err = VS_ERR_CONFIG;

	if (addr_ok(c->listen) && !socket_split(c->listen, host, &port)) {
		err = socket_listen(host, port, t->tls || c->insecure, &t->listener, &t->port);
		if (!err)
			return VS_OK;
		why = err == VS_ERR_CONFIG ? SOCKET_NEEDS_TLS : socket_error(err);
	}
	snprintf(text, sizeof text, "cannot listen on %.64s: %s", c->listen, why);
	c->notice(c->arg, text);
	return err == VS_ERR_NOENT ? VS_ERR_CONFIG : err;
}

enum vs_err transport_new(const struct transport_config *config, struct transport **out)
{
	struct transport *t = calloc(1, sizeof *t);
	enum vs_err err;

	vs_assert(config->id && config->message && config->request && config->admit &&
		  config->notice);
	if (!t)
		return VS_ERR_NOMEM;
	t->config = *config;
	if (!t->config.tls_warning)
		t->config.tls_warning = config->notice;
	if (!t->config.queue_bytes)
		t->config.queue_bytes = QUEUE_BYTES;
	atomic_init(&t->cluster, config->cluster);
	mutex_init(&t->mutex);
	cond_init(&t->stopped);
	cond_init(&t->spare_wake);
	mutex_init(&t->changing);
	t->listener = -1;
	t->wake = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	err = t->wake < 0 ? VS_ERR_NOMEM : open_tls(t);
	if (!err)
		err = open_listener(t);
	if (err) {
		transport_free(t);
		return err;
	}
	/* Files are only for transport_new, and the caller's. */
	t->config.tls_cert = t->config.tls_key = t->config.tls_ca = NULL;
	*out = t;
	return VS_OK;
}

enum vs_err transport_start(struct transport *t)
{
	vs_assert(!t->started);
	t->reloads = t->tls && transport_thread(&t->reload, reload_main, t);
	t->has_spare = transport_thread(&t->spare, spare_main, t);
	if ((t->tls && !t->reloads) || !t->has_spare ||
	    !transport_thread(&t->accept, accept_main, t))
		return VS_ERR_NOMEM;
	mutex_lock(&t->mutex);
	t->started = true;
	for (uint32_t i = 0; i < t->peer_count; i++)
		for (uint32_t k = 0; k < FRAME_CLASSES; k++)
			transport_wake(t->peers[i].lines[k].wake);
	mutex_unlock(&t->mutex);
	return VS_OK;
}

void transport_free(struct transport *t)
{
	for (uint32_t i = 0; i < t->peer_count; i++)
		for (uint32_t k = 0; k < FRAME_CLASSES; k++)
			line_stop(&t->peers[i].lines[k]);
	mutex_lock(&t->mutex);
	atomic_store(&t->stop, true);
	cond_signal(&t->stopped);
	cond_signal(&t->spare_wake);
	mutex_unlock(&t->mutex);
	if (t->started) {
		transport_wake(t->wake);
		pthread_join(t->accept, NULL);
	}
	if (t->has_spare)
		pthread_join(t->spare, NULL);
	/* A caller that waits in the queue would not turn to another member. */
	if (t->listener >= 0)
		close(t->listener);
	if (t->reloads)
		pthread_join(t->reload, NULL);
	for (uint32_t i = 0; i < t->peer_count; i++)
		for (uint32_t k = 0; k < FRAME_CLASSES; k++)
			line_join(&t->peers[i].lines[k]);
	for (uint32_t i = 0; i < t->peer_count; i++)
		for (uint32_t k = 0; k < FRAME_CLASSES; k++)
			line_fini(&t->peers[i].lines[k]);
	if (t->wake >= 0)
		close(t->wake);
	tls_free(t->tls);
	cond_fini(&t->stopped);
	cond_fini(&t->spare_wake);
	mutex_fini(&t->mutex);
	mutex_fini(&t->changing);
	free(t);
}

uint16_t transport_port(const struct transport *t)
{
	return t->port;
}

void transport_tls_status(struct transport *t, struct tls_status *out)
{
	tls_status(t ? t->tls : NULL, out);
}

bool transport_trusts(struct transport *t, struct bytes pem)
{
	return t->tls && tls_trusts(t->tls, pem.p, (uint32_t)pem.len);
}

bool transport_is_named(struct transport *t)
{
	char host[SOCKET_HOST_MAX], why[TLS_WHY_MAX], text[NOTICE_MAX];
	uint16_t port;

	if (!t->tls || socket_split(t->config.listen, host, &port) ||
	    tls_names_self(t->tls, t->config.id, host, why))
		return true;
	snprintf(text, sizeof text, "cannot use tls-cert: %s; install this node's own", why);
	t->config.notice(t->config.arg, text);
	return false;
}

bool transport_tls_failure(struct transport *t, uint32_t peer, char why[TLS_WHY_MAX])
{
	why[0] = 0;
	mutex_lock(&t->mutex);
	for (uint32_t i = 0; i < t->peer_count; i++)
		if (t->peers[i].used && t->peers[i].id == peer)
			memcpy(why, t->peers[i].tls_failure, TLS_WHY_MAX);
	mutex_unlock(&t->mutex);
	return why[0];
}

void transport_set_cluster(struct transport *t, uint64_t cluster)
{
	atomic_store(&t->cluster, cluster);
}

/* --- peers --- */

/* The slot of id, or with `make` a free one; NULL: none. */
static struct peer *peer_find(struct transport *t, uint32_t id, bool make) REQUIRES(t->mutex)
{
	struct peer *free_slot = NULL;

	for (uint32_t i = 0; i < t->peer_count; i++) {
		struct peer *p = &t->peers[i];

		if (p->used && p->id == id)
			return p;
		if (!p->used)
			free_slot = p;
	}
	return make ? free_slot : NULL;
}

/* One more slot with its threads, which sleep until it is used. */
static enum vs_err peer_more(struct transport *t) REQUIRES(t->changing)
{
	struct peer *p = &t->peers[t->peer_count];

	if (t->peer_count == PEERS_MAX)
		return VS_ERR_RANGE;
	for (uint32_t i = 0; i < FRAME_CLASSES; i++) {
		if (line_init(&p->lines[i], t, p, i))
			continue;
		while (i--) {
			line_stop(&p->lines[i]);
			line_join(&p->lines[i]);
			line_fini(&p->lines[i]);
		}
		return VS_ERR_NOMEM;
	}
	mutex_lock(&t->mutex);
	t->peer_count++;
	mutex_unlock(&t->mutex);
	return VS_OK;
}

/* Give id this address, or none; the slot when that is news. */
static struct peer *peer_set(struct transport *t, uint32_t id, const char *addr)
{
	struct peer *p;

	mutex_lock(&t->mutex);
	p = peer_find(t, id, addr != NULL);
	if (p && addr && p->used && !strcmp(p->addr, addr))
		p = NULL;
	if (p) {
		p->used = addr != NULL;
		p->id = id;
		p->generation++;
		p->tls_failure[0] = 0;
		p->has_other_history = p->has_taken_over = false;
		p->said.count = 0;
		snprintf(p->addr, sizeof p->addr, "%s", addr ? addr : "");
	}
	mutex_unlock(&t->mutex);
	return p;
}

/* Whether peer_set has a slot for id. */
static bool peer_fits(struct transport *t, uint32_t id)
{
	bool fits;

	mutex_lock(&t->mutex);
	fits = peer_find(t, id, true) != NULL;
	mutex_unlock(&t->mutex);
	return fits;
}

bool transport_has_other_history(struct transport *t, uint32_t peer)
{
	const struct peer *p;
	bool has;

	mutex_lock(&t->mutex);
	p = peer_find(t, peer, false);
	has = p && p->has_other_history;
	mutex_unlock(&t->mutex);
	return has;
}

bool transport_has_taken_over(struct transport *t, uint32_t peer)
{
	const struct peer *p;
	bool has;

	mutex_lock(&t->mutex);
	p = peer_find(t, peer, false);
	has = p && p->has_taken_over;
	mutex_unlock(&t->mutex);
	return has;
}

enum vs_err transport_peer(struct transport *t, uint32_t id, const char *addr)
{
	struct peer *p = NULL;
	enum vs_err err = VS_OK;

	vs_assert(id != t->config.id);
	if (addr && !addr_ok(addr))
		return VS_ERR_CONFIG;
	mutex_lock(&t->changing);
	if (addr && !peer_fits(t, id))
		err = peer_more(t);
	if (!err)
		p = peer_set(t, id, addr);
	mutex_unlock(&t->changing);
	for (uint32_t i = 0; p && i < FRAME_CLASSES; i++)
		line_cut(&p->lines[i]);
	if (!addr)
		guests_cut(t, id);
	return err;
}

void transport_cut_key(struct transport *t, const uint8_t fingerprint[TLS_FINGERPRINT_LEN])
{
	uint32_t count;

	mutex_lock(&t->mutex);
	count = t->peer_count;
	mutex_unlock(&t->mutex);
	for (uint32_t i = 0; i < count; i++)
		for (uint32_t k = 0; k < FRAME_CLASSES; k++)
			line_cut_key(&t->peers[i].lines[k], fingerprint);
	guests_cut_key(t, fingerprint);
}

/* --- sending --- */

static bool send_to(struct transport *t, uint32_t id, enum frame_class traffic_class,
		    const struct iovec *frame, int n)
{
	struct peer *p;

	mutex_lock(&t->mutex);
	p = peer_find(t, id, false);
	mutex_unlock(&t->mutex);
	return p && line_send(&p->lines[traffic_class], id, frame, n);
}

/* Head and body as one list; false when there are too many parts. */
static bool join(struct iovec out[SEND_PARTS], const void *head, size_t head_len,
		 const struct iovec *body, int n)
{
	if (n >= SEND_PARTS)
		return false;
	out[0] = (struct iovec){(void *)(uintptr_t)head, head_len};
	if (n)
		memcpy(out + 1, body, (size_t)n * sizeof *body);
	return true;
}

bool transport_send(struct transport *t, const struct raft_msg *m, const struct iovec *payload,
		    int n)
{
	/* Appends stay in order, or the follower sees gaps; votes do not wait behind them. */
	bool bulk = m->type == MESSAGE_APPEND || m->type == MESSAGE_SNAPSHOT;
	uint8_t head[MESSAGE_LEN_MAX];
	struct iovec frame[SEND_PARTS];
	size_t len = 0;

	for (int i = 0; i < n; i++)
		len += payload[i].iov_len;
	vs_assert(len == m->data_len && m->to);
	if (!join(frame, head, message_encode(m, head, sizeof head), payload, n))
		return false;
	return send_to(t, m->to, bulk ? FRAME_BULK : FRAME_CONTROL, frame, n + 1);
}

bool transport_send_request(struct transport *t, uint32_t to, uint16_t kind, uint64_t token,
			    const struct iovec *body, int n)
{
	struct frame_request q = {.kind = kind, .token = token, .from = t->config.id, .to = to};
	uint8_t head[FRAME_HEADER_LEN];
	struct iovec frame[SEND_PARTS];
	size_t len = 0;

	q.body_crc = checksum_crc32c(NULL, 0);
	for (int i = 0; i < n; i++) {
		q.body_crc = checksum_crc32c_more(q.body_crc, body[i].iov_base, body[i].iov_len);
		len += body[i].iov_len;
	}
	if (len > FRAME_REQUEST_MAX || !join(frame, head, sizeof head, body, n))
		return false;
	q.body_len = (uint32_t)len;
	frame_request_encode(&q, head);
	return send_to(t, to, len > TRANSPORT_SMALL ? FRAME_BULK : FRAME_CONTROL, frame, n + 1);
}
