/*
 * connection: the threads that serve one client.
 *
 * The thread that receives a request serves it.  Before one that may wait for other nodes or
 * clients it ends its turn at the wire, so that answers to recalls always get through.  Another
 * thread awaits that turn, and wakes only if a message arrives meanwhile (C17).
 *
 * Stacks take memory too (P8).  Once the threads have used up their share, local reads queue behind
 * those of their connection that are being served.  Other requests may depend on each other.
 */
#include "consensus/service/service_int.h"

#include <stdlib.h>

#define LARGE_BYTES (64u << 10)
#define IDLE_THREAD_MS 10000u
#define OWN_THREADS 2u               /* of each connection: one reads, and one serves */
#define BUDGET_PER_THREAD (2u << 20) /* for the others */

static void *connection_main(void *arg);

void connection_join_ended(struct connection *c)
{
	for (struct connection_thread *t = c->thread; t <= c->thread + WIRE_TOKENS; t++) {
		if (t->has_ended) {
			pthread_join(t->id, NULL);
			*t = (struct connection_thread){0};
		}
	}
}

static bool add_thread(struct connection *c) REQUIRES(c->service->mutex)
{
	struct connection_thread *t = c->thread;

	connection_join_ended(c);
	while (t < c->thread + WIRE_TOKENS && t->connection)
		t++;
	if (t->connection)
		return false;
	t->connection = c;
	if (pthread_create(&t->id, NULL, connection_main, t)) {
		t->connection = NULL;
		return false;
	}
	c->running_count++;
	c->service->thread_count++;
	return true;
}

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

/* Serve what arrives until a request needs a thread of its own.  NULL: the connection is closed. */
static struct wire_message *read_requests(struct connection *c)
{
	struct wire_message *m;
	enum vs_err err = VS_OK;

	while (!c->closed && !(err = receive(c, &m))) {
		const bool is_request = m->kind < WIRE_REQUESTS_END;
		bool admitted = false;

		if (is_request) {
			mutex_lock(&c->service->mutex);
			admitted = admit(c, m);
			mutex_unlock(&c->service->mutex);
		}
		if (admitted && !is_short(m))
			return m;
		if (admitted)
			serve_request(c, m);
		else if (is_request)
			request_refuse(c, "it sent a request out of turn, or too many");
		else
			serve_notice(c, m);
		release(c, m);
	}
	if (err == VS_ERR_BAD_FRAME)
		request_refuse(c, "it sent a damaged or malformed message");
	connection_close(c);
	return NULL;
}

static bool must_queue_read(const struct connection *c) REQUIRES(c->service->mutex)
{
	const struct service *s = c->service;

	return c->reading_count && !c->idle_count &&
	       s->thread_count >=
		       (uint64_t)OWN_THREADS * s->count + s->budget.limit_bytes / BUDGET_PER_THREAD;
}

static void serve_queued_reads(struct connection *c) REQUIRES(c->service->mutex)
{
	while (c->reads_taken != c->reads_queued) {
		struct wire_message *m = c->queued_read[c->reads_taken++ % WIRE_TOKENS];

		mutex_unlock(&c->service->mutex);
		serve_request(c, m);
		release(c, m);
		mutex_lock(&c->service->mutex);
	}
}

/* False: this thread is not needed, because another one reads or awaits the turn. */
static bool await_turn(struct connection *c) REQUIRES(c->service->mutex)
{
	bool has_turn;

	do {
		c->idle_count++;
		mutex_unlock(&c->service->mutex);
		has_turn = wire_await_turn(c->wire, IDLE_THREAD_MS);
		mutex_lock(&c->service->mutex);
		c->idle_count--;
	} while (!has_turn && !c->is_read && !c->idle_count);
	vs_assert(!has_turn || !c->is_read); /* C17 */
	c->is_read |= has_turn;
	return has_turn;
}

/* The next request for this thread, which has the turn.  NULL: the connection has ended. */
static struct wire_message *take_request(struct connection *c, bool *is_local)
	REQUIRES(c->service->mutex)
{
	while (!c->has_ended) {
		struct wire_message *m;

		mutex_unlock(&c->service->mutex);
		m = read_requests(c);
		*is_local = m && is_local_read(c, m);
		if (!m)
			reservations_store(c);
		mutex_lock(&c->service->mutex);
		c->has_ended = !m;
		if (!*is_local || !must_queue_read(c))
			return m;
		c->queued_read[c->reads_queued++ % WIRE_TOKENS] = m;
	}
	return NULL;
}

static void *connection_main(void *arg) NO_TSA
{
	struct connection_thread *self = arg;
	struct connection *c = self->connection;
	struct service *s = c->service;

	mutex_lock(&s->mutex);
	while (!c->has_ended && await_turn(c)) {
		bool is_local = false;
		struct wire_message *m = take_request(c, &is_local);

		c->is_read = false;
		if (!m) {
			wire_end_turn(c->wire); /* it is cut, so the next thread wakes and ends */
			break;
		}
		c->reading_count += is_local;
		/* Without another thread, the first one to finish its request reads on. */
		if (!c->idle_count)
			(void)add_thread(c);
		mutex_unlock(&s->mutex);
		wire_end_turn(c->wire);
		serve_request(c, m);
		release(c, m);
		mutex_lock(&s->mutex);
		if (is_local)
			serve_queued_reads(c);
		c->reading_count -= is_local;
	}
	c->running_count--;
	s->thread_count--;
	self->has_ended = true;
	mutex_unlock(&s->mutex);
	return NULL;
}

void connection_start(struct service *s, struct wire *wire, const struct channel_peer *peer) NO_TSA
{
	struct connection *c = calloc(1, sizeof *c);

	if (!c) {
		wire_free(wire);
		return;
	}
	c->service = s;
	c->wire = wire;
	c->party = ++s->parties;
	c->session.peer = *peer;
	c->heard_ms = c->taken_ms = c->status_ms = service_run_ms(s);
	wire_end_turn(wire);
	c->next = s->connections;
	s->connections = c;
	s->count++;
	if (!add_thread(c))
		connection_close(c);
}

void connection_free(struct connection *c)
{
	connection_join_ended(c);
	wire_free(c->wire);
	free(c);
}
