/*
 * connection: serving one client's messages, in the threads of the pool (wire_pool.h).
 *
 * The thread that receives a request serves it.  Before one that may wait for other nodes or
 * clients it ends its turn at the wire, so that answers to recalls always get through (C17).
 *
 * Stacks take memory too (P8).  Once the threads have used up their share, local reads queue behind
 * those of their connection that are being served.  Other requests may depend on each other.
 */
#include "consensus/service/service_int.h"

#include <stdlib.h>

#define LARGE_BYTES (64u << 10)
#define OWN_THREADS 2u               /* a busy connection: one reads, and one serves */
#define BUDGET_PER_THREAD (2u << 20) /* for the others */

/* Small messages never wait, because requests in flight may depend on them.  False: c is closed. */
static bool take_buffer(struct connection *c, size_t len)
{
	bool taken;

	if (len <= LARGE_BYTES) {
		c->service->budget.used_bytes += len;
		return true;
	}
	c->is_held_back = true;
	taken = budget_take(&c->service->budget, len, &(struct vs_cancel){connection_is_closed, c});
	c->is_held_back = false;
	return taken;
}

static enum vs_err VS_MUST_USE receive(struct connection *c, struct wire_message **out)
{
	size_t len;
	enum vs_err err = wire_peek(c->wire, &len);

	if (err)
		return err;
	if (!take_buffer(c, len))
		return VS_ERR_END;
	err = wire_receive(c->wire, out);
	if (err)
		budget_release(&c->service->budget, len);
	return err;
}

static void release(struct connection *c, struct wire_message *m)
{
	budget_release(&c->service->budget, m->body.len);
	free(m);
}

/* Count the request as in flight.  False: it breaks the rules of the protocol. */
static bool admit(struct connection *c, const struct wire_message *m) REQUIRES(c->service->mutex)
{
	uint64_t bytes = m->body.len;

	if (m->kind == WIRE_DETACH)
		return c->attached;

	for (uint32_t token = 0; token < WIRE_TOKENS; token++)
		bytes += c->tokens >> token & 1 ? c->request_bytes[token] : 0;
	if (m->token >= WIRE_TOKENS || c->tokens >> m->token & 1 || bytes > WIRE_INFLIGHT_BYTES ||
	    (m->kind == WIRE_ATTACH) == c->attached || (!c->attached && c->tokens))
		return false;
	c->request_bytes[m->token] = (uint32_t)m->body.len;
	c->service->stats.requests++;
	c->tokens |= 1u << m->token;
	return true;
}

static bool is_short(const struct wire_message *m)
{
	return m->kind == WIRE_FETCH || m->kind == WIRE_CHUNK || m->kind == WIRE_CAPACITY;
}

/* Serve one message, unless it is a request that may wait, which is returned. */
static struct wire_message *read_message(struct connection *c)
{
	struct wire_message *m;
	const enum vs_err err = receive(c, &m);
	bool admitted;

	if (err) {
		if (err == VS_ERR_BAD_FRAME)
			request_refuse(c, "it sent a damaged or malformed message");
		connection_close(c);
		return NULL;
	}
	if (m->kind >= WIRE_REQUESTS_END) {
		serve_notice(c, m);
		release(c, m);
		return NULL;
	}
	mutex_lock(&c->service->mutex);
	admitted = admit(c, m);
	mutex_unlock(&c->service->mutex);
	if (admitted && !is_short(m))
		return m;
	if (admitted)
		serve_request(c, m);
	else
		request_refuse(c, "it sent a request out of turn, or too many");
	release(c, m);
	return NULL;
}

/* True: a thread that is serving another read will take it.  Otherwise the caller is one now. */
static bool queue_read(struct connection *c, struct wire_message *m)
{
	struct service *s = c->service;
	bool is_queued;

	mutex_lock(&s->mutex);
	is_queued = c->reading_count && wire_pool_busy_count(s->pool) >=
						(uint64_t)OWN_THREADS * s->count +
							s->budget.limit_bytes / BUDGET_PER_THREAD;
	if (is_queued)
		c->queued_read[c->reads_queued++ % WIRE_TOKENS] = m;
	else
		c->reading_count++;
	mutex_unlock(&s->mutex);
	return is_queued;
}

static struct wire_message *next_queued_read(struct connection *c)
{
	struct wire_message *m = NULL;

	mutex_lock(&c->service->mutex);
	if (c->reads_taken != c->reads_queued)
		m = c->queued_read[c->reads_taken++ % WIRE_TOKENS];
	else
		c->reading_count--;
	mutex_unlock(&c->service->mutex);
	return m;
}

void connection_serve(void *connection)
{
	struct connection *c = connection;
	struct wire_message *m = NULL;
	bool is_local = false;

	for (bool has_input = true; has_input && !m && !c->closed;) {
		m = read_message(c);
		is_local = m && is_local_read(c, m);
		if (is_local && queue_read(c, m))
			m = NULL;
		has_input = wire_has_input(c->wire);
	}
	if (!m && c->closed) {
		reservations_store(c);
		c->has_ended = true;
		return;
	}
	wire_end_turn(c->wire);
	for (; m; m = is_local ? next_queued_read(c) : NULL) {
		serve_request(c, m);
		release(c, m);
	}
}

void connection_start(struct service *s, struct channel *channel,
		      const struct channel_peer *peer) NO_TSA
{
	struct connection *c = calloc(1, sizeof *c);

	if (!c) {
		channel->ops->close(channel);
		return;
	}
	if (wire_pool_add(s->pool, channel, &s->budget.used_bytes, c, &c->wire)) {
		free(c);
		return;
	}
	c->service = s;
	c->party = ++s->parties;
	c->session.peer = *peer;
	c->heard_ms = c->taken_ms = c->status_ms = service_run_ms(s);
	c->next = s->connections;
	s->connections = c;
	s->count++;
	wire_end_turn(c->wire);
}

void connection_free(struct connection *c)
{
	wire_free(c->wire);
	free(c);
}
