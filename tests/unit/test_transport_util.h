/*
 * test_transport_util: one end of a transport that counts and remembers what
 * happens to it, and waiting for that.
 */
#ifndef VS_TESTS_UNIT_TEST_TRANSPORT_UTIL_H
#define VS_TESTS_UNIT_TEST_TRANSPORT_UTIL_H

#include "consensus/net/transport.h"
#include "engine/base/thread.h"

#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include <cmocka.h>

#define WAIT_MS 60000u /* for what takes milliseconds on an idle machine */

struct end {
	struct transport *t;
	char addr[FRAME_ADDR_MAX];
	struct mutex mutex;
	struct cond cond;
	bool blocked; /* callbacks wait */
	uint64_t messages, requests, last_token, bytes;
	uint64_t disorder;    /* requests whose token was not the one before + 1 */
	bool more, last_more; /* transport_more said so, ever and in the last callback */
	uint32_t from;
	struct raft_msg msg;
	struct raft_entry entries[4];
	uint8_t data[64]; /* beginning of the last payload or body */
	void *kept;
	struct bytes kept_bytes;
	bool keep;
	bool up[8];
	enum frame_verdict verdict;               /* what admit says */
	enum frame_verdict refusal;               /* the last one received */
	enum frame_client_verdict client_verdict; /* what admit_client says */
	uint8_t revoked[TLS_FINGERPRINT_LEN];
	uint32_t clients;
	struct channel *channel; /* of the last client; the one before is closed */
	struct channel_peer client;
	char notices[4096];
};

static inline void end_remember(struct end *e, struct bytes b) REQUIRES(e->mutex)
{
	cond_broadcast(&e->cond);
	while (e->blocked)
		cond_wait(&e->cond, &e->mutex);
	e->last_more = transport_more();
	e->more |= e->last_more;
	e->bytes += b.len;
	memcpy(e->data, b.p, b.len < sizeof e->data ? b.len : sizeof e->data);
	if (e->keep) {
		free(e->kept);
		e->kept = malloc(b.len + 1);
		vs_assert(e->kept);
		e->kept_bytes = bytes_of(memcpy(e->kept, b.p, b.len), b.len);
	}
	cond_broadcast(&e->cond);
}

static inline void end_message(void *arg, const struct raft_msg *m, struct bytes payload)
{
	struct end *e = arg;

	mutex_lock(&e->mutex);
	e->messages++;
	e->from = m->from;
	e->msg = *m;
	for (uint32_t i = 0; i < m->count && i < 4; i++)
		e->entries[i] = m->entries[i];
	/* where an entry lies is told by its distance from the payload's beginning */
	for (uint32_t i = 0; i < m->count && i < 4; i++)
		e->entries[i].data =
			(const void *)((const uint8_t *)m->entries[i].data - (uintptr_t)payload.p);
	end_remember(e, payload);
	mutex_unlock(&e->mutex);
}

static inline void end_request(void *arg, uint32_t from, uint16_t kind, uint64_t token,
			       struct bytes body)
{
	struct end *e = arg;

	(void)kind;
	mutex_lock(&e->mutex);
	e->requests++;
	e->from = from;
	e->disorder += token != e->last_token + 1;
	e->last_token = token;
	end_remember(e, body);
	mutex_unlock(&e->mutex);
}

static inline enum frame_verdict end_admit(void *arg, const struct frame_hello *h)
{
	struct end *e = arg;
	enum frame_verdict v;

	(void)h;
	mutex_lock(&e->mutex);
	v = e->verdict;
	mutex_unlock(&e->mutex);
	return v;
}

static inline bool end_revoked(void *arg, const uint8_t fingerprint[TLS_FINGERPRINT_LEN])
{
	struct end *e = arg;
	bool revoked;

	mutex_lock(&e->mutex);
	revoked = !memcmp(e->revoked, fingerprint, sizeof e->revoked);
	mutex_unlock(&e->mutex);
	return revoked;
}

static inline enum frame_client_verdict end_admit_client(void *arg, const struct channel_peer *peer)
{
	struct end *e = arg;
	enum frame_client_verdict v;

	(void)peer;
	mutex_lock(&e->mutex);
	v = e->client_verdict;
	mutex_unlock(&e->mutex);
	return v;
}

static inline void end_client(void *arg, struct channel *channel, const struct channel_peer *peer)
{
	struct end *e = arg;

	mutex_lock(&e->mutex);
	if (e->channel)
		e->channel->ops->close(e->channel);
	e->channel = channel;
	e->client = *peer;
	e->clients++;
	cond_broadcast(&e->cond);
	mutex_unlock(&e->mutex);
}

static inline void end_contact(void *arg, uint32_t peer, bool up)
{
	struct end *e = arg;

	mutex_lock(&e->mutex);
	assert_int_not_equal(e->up[peer], up); /* only changes are told */
	e->up[peer] = up;
	cond_broadcast(&e->cond);
	mutex_unlock(&e->mutex);
}

static inline void end_notice(void *arg, const char *text)
{
	struct end *e = arg;
	size_t len;

	mutex_lock(&e->mutex);
	len = strlen(e->notices);
	snprintf(e->notices + len, sizeof e->notices - len, "%s\n", text);
	cond_broadcast(&e->cond);
	mutex_unlock(&e->mutex);
}

static inline struct transport_config end_config(struct end *e, uint32_t id)
{
	return (struct transport_config){.id = id,
					 .cluster = 99,
					 .store_id = 1000 + id,
					 .listen = "127.0.0.1:0",
					 .message = end_message,
					 .request = end_request,
					 .admit = end_admit,
					 .revoked = end_revoked,
					 .admit_client = end_admit_client,
					 .client = end_client,
					 .contact = end_contact,
					 .notice = end_notice,
					 .arg = e};
}

static inline void end_init(struct end *e)
{
	memset(e, 0, sizeof *e);
	mutex_init(&e->mutex);
	cond_init(&e->cond);
}

static inline void end_open(struct end *e, const struct transport_config *c)
{
	assert_int_equal(transport_new(c, &e->t), VS_OK);
	assert_int_equal(transport_start(e->t), VS_OK);
	snprintf(e->addr, sizeof e->addr, "127.0.0.1:%u", transport_port(e->t));
}

static inline void end_close(struct end *e)
{
	if (e->t)
		transport_free(e->t);
	if (e->channel)
		e->channel->ops->close(e->channel);
	free(e->kept);
	mutex_fini(&e->mutex);
	cond_fini(&e->cond);
}

/* Wait until condition (which may read *e) holds. */
#define END_WAIT(e, condition)                                                               \
	do {                                                                                 \
		bool holds_, in_time_ = true;                                                \
		mutex_lock(&(e)->mutex);                                                     \
		while (!(holds_ = (condition)) && in_time_)                                  \
			in_time_ = cond_wait_ms(&(e)->cond, &(e)->mutex, WAIT_MS);           \
		mutex_unlock(&(e)->mutex);                                                   \
		if (!holds_)                                                                 \
			fail_msg("not in time: %s; notices:\n%s", #condition, (e)->notices); \
	} while (0)

/* Change something that callbacks read. */
#define END_SET(e, assignment)              \
	do {                                \
		mutex_lock(&(e)->mutex);    \
		assignment;                 \
		cond_broadcast(&(e)->cond); \
		mutex_unlock(&(e)->mutex);  \
	} while (0)

static inline void end_said(struct end *e, const char *text)
{
	END_WAIT(e, strstr(e->notices, text));
}

/* A loopback port that the test holds, so that connections to it are refused. */
static inline int hold_port(char addr[FRAME_ADDR_MAX])
{
	struct sockaddr_in sa = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	socklen_t len = sizeof sa;
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	assert_int_equal(bind(fd, (struct sockaddr *)&sa, len), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&sa, &len), 0);
	snprintf(addr, FRAME_ADDR_MAX, "127.0.0.1:%u", ntohs(sa.sin_port));
	return fd;
}

/* Both know and reach each other. */
static inline void ends_join(struct end *a, uint32_t a_id, struct end *b, uint32_t b_id)
{
	assert_int_equal(transport_peer(a->t, b_id, b->addr), VS_OK);
	assert_int_equal(transport_peer(b->t, a_id, a->addr), VS_OK);
	END_WAIT(a, a->up[b_id]);
	END_WAIT(b, b->up[a_id]);
}

#endif
