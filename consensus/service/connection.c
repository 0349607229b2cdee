/*
 * connection: serving one client's messages, in the threads of the pool (wire_pool.h).
 *
 * The thread that receives a request serves it.  Before one that may wait for other nodes or
 * clients it ends its turn at the wire, so that answers to recalls always get through (C17).
 *
 * Reads depend on no other request, so they can queue behind those that are being served.  They do
 * when they would take the last threads, and local ones also when the threads have used up their
 * share of memory (P8).
 */
#include "consensus/service/service_int.h"
#include "engine/base/shared.h"

#include <stdlib.h>

#define LARGE_BYTES (64u << 10)
#define SPARE_THREADS 4u             /* that reads leave to other messages */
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
	else if ((*out)->data_len)
		(void)shared_publish(*out, sizeof **out + WIRE_HEADER_LEN + len);
	return err;
}

static void release(struct connection *c, struct wire_message *m)
{
	budget_release(&c->service->budget, m->body.len);
	shared_free(m);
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
	if (c->service->is_resting)
		cond_signal(&c->service->wake);
	c->service->is_resting = false;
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
	if (admitted && !(is_short(m) && service_has_position(c->service)))
		return m;
	if (admitted)
		serve_request(c, m);
	else
		request_refuse(c, "it sent a request out of turn, or too many");
	release(c, m);
	return NULL;
}

/* NULL: it is no read. */
static struct read_queue *queue_of(struct connection *c, const struct wire_message *m)
{
	if (m->kind != WIRE_READ)
		return NULL;
	return is_local_read(c, m) ? &c->service->local_reads : &c->service->tier_reads;
}

static bool must_queue(struct service *s, const struct read_queue *q) REQUIRES(s->mutex)
{
	const uint64_t share =
		(uint64_t)OWN_THREADS * s->count + s->budget.limit_bytes / BUDGET_PER_THREAD;

	return q->serving_count &&
	       ((q == &s->local_reads && wire_pool_busy_count(s->pool) >= share) ||
		!wire_pool_keep_idle(s->pool, SPARE_THREADS));
}

/* True: a thread that is serving the queue will take it.  Otherwise the caller is one now. */
static bool queue_read(struct connection *c, struct read_queue *q, struct wire_message *m)
{
	struct queued_read *read = NULL;

	mutex_lock(&c->service->mutex);
	if (must_queue(c->service, q) && (read = malloc(sizeof *read))) {
		*read = (struct queued_read){NULL, c, m};
		*(q->first ? &q->last->next : &q->first) = read;
		q->last = read;
		c->queued_count++;
	} else {
		q->serving_count++;
	}
	mutex_unlock(&c->service->mutex);
	return read;
}

static void serve_queue(struct service *s, struct read_queue *q)
{
	mutex_lock(&s->mutex);
	for (struct queued_read *read; (read = q->first); free(read)) {
		q->first = read->next;
		mutex_unlock(&s->mutex);
		serve_request(read->connection, read->message);
		release(read->connection, read->message);
		mutex_lock(&s->mutex);
		vs_assert(read->connection->queued_count);
		read->connection->queued_count--;
	}
	vs_assert(q->serving_count);
	q->serving_count--;
	mutex_unlock(&s->mutex);
}

void connection_serve(void *connection)
{
	struct connection *c = connection;
	struct wire_message *m = NULL;
	struct read_queue *q = NULL;

	c->is_read = true;
	for (bool has_input = true; has_input && !m && !c->closed;) {
		m = read_message(c);
		q = m ? queue_of(c, m) : NULL;
		if (q && queue_read(c, q, m))
			m = NULL;
		has_input = wire_has_input(c->wire);
	}
	if (!m && c->closed) {
		c->has_ended = true;
		return;
	}
	c->is_read = false;
	wire_end_turn(c->wire);
	if (!m)
		return;
	serve_request(c, m);
	release(c, m);
	if (q)
		serve_queue(c->service, q);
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
	vs_assert(c->closed && !c->queued_count && !c->watches && !c->recalls); /* C20 */
	wire_free(c->wire);
	free(c);
}
