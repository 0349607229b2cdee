/* service: life cycle, and the thread that sends heartbeats and removes closed connections. */
#include "consensus/service/service_int.h"

#include <stdlib.h>

#define IDLE_MS 60000u
#define REST_MS (TIMEOUT_HEARTBEAT_MS / 4) /* between ticks while no client waits */
#define IDLE_WATCHES_MAX 8192u             /* an idle client that has more begins anew */
#define CLOSED_MAX 1024u                   /* connections that wait for the end of their lease */

_Static_assert(2 * REST_MS < TIMEOUT_SILENCE_MS, "a request that is still arriving gets a pulse");

enum vs_err service_new(const struct service_config *config, struct service **out)
{
	struct service *s = calloc(1, sizeof *s);

	if (!s)
		return VS_ERR_NOMEM;
	s->cfg = *config;
	s->keys = store_keyspace(config->store);
	budget_init(&s->budget, config->buffer_bytes ? config->buffer_bytes : SERVICE_BUFFER_BYTES);
	mutex_init(&s->mutex);
	cond_init(&s->wake);
	*out = s;
	return VS_OK;
}

/* --- the thread --- */

static void send_status(struct connection *c, const struct wire_status *status, uint64_t now)
{
	struct wire_message *m = wire_message_new(WIRE_STATUS, WIRE_STATUS_MAX);

	if (m) {
		status_encode(c, *status, &m->body);
		m->token = status->running;
	}
	c->status_ms = now;
	c->status_flags = status->flags;
	wire_queue(c->wire, m);
	wire_flush_soon(c->wire);
}

/* The client may wait for a request that is being served, is arriving, or has no buffer yet. */
static void send_pulse(struct connection *c)
{
	c->slow_tokens = c->tick_tokens;
	c->tick_tokens = c->tokens;
	if (c->attached &&
	    (c->tokens || c->progress != wire_progress(c->wire) || c->is_held_back)) {
		pulse_queue(c);
		wire_flush_soon(c->wire);
		c->service->is_resting = false;
	}
}

static void tend(struct connection *c, const struct wire_status *status, uint64_t run_ms,
		 uint64_t now)
{
	const uint64_t limit_ms = (uint64_t)TIMEOUT_CLOSE_HEARTBEATS * status->heartbeat_ms;

	send_pulse(c);
	if (c->progress != wire_progress(c->wire) || c->is_held_back) {
		c->progress = wire_progress(c->wire);
		c->heard_ms = run_ms;
	}
	if (c->sent != wire_sent(c->wire) || !wire_is_waiting(c->wire)) {
		c->sent = wire_sent(c->wire);
		c->taken_ms = run_ms;
	}
	/* A member that is cut off would not learn that the client's key is revoked. */
	if (!c->attached || status->flags & WIRE_KEEPS_UP)
		c->fit_ms = run_ms;
	if (run_ms > c->fit_ms + limit_ms || run_ms > c->heard_ms + limit_ms ||
	    run_ms > c->taken_ms + limit_ms ||
	    (c->watch_count > IDLE_WATCHES_MAX && c->lease_until_ms &&
	     now > c->lease_until_ms + IDLE_MS))
		connection_close(c);
	else if (run_ms >= c->status_ms + status->heartbeat_ms || c->status_flags != status->flags)
		send_status(c, status, run_ms);
}

/* No thread is left to read or write for it, which must not cost a client its connection. */
static void stand_in(struct connection *c, uint64_t run_ms)
{
	wire_flush(c->wire);
	if (!c->is_read)
		c->heard_ms = run_ms;
}

/* Take a connection out that nothing needs any more.  NULL: there is none. */
static struct connection *take_finished(struct service *s, uint64_t now) REQUIRES(s->mutex)
{
	for (struct connection **at = &s->connections, *c; (c = *at); at = &c->next) {
		if (c->has_ended && !c->queued_count && (now >= c->lease_until_ms || s->stop) &&
		    wire_pool_remove(s->pool, c->wire)) {
			*at = c->next;
			watch_forget(c);
			recall_forget(c);
			s->count--;
			return c;
		}
	}
	return NULL;
}

static void tick(struct service *s) REQUIRES(s->mutex)
{
	struct wire_status status;
	struct connection *c;
	uint64_t run_ms, now;
	bool has_silent = false, is_starved;

	mutex_unlock(&s->mutex);
	status_measure(s, &status);
	mutex_lock(&s->mutex);
	run_ms = service_run_ms(s);
	now = service_now_ms(s);
	is_starved = s->connections && !wire_pool_keep_idle(s->pool, 1);
	s->is_resting = !is_starved && status.heartbeat_ms == TIMEOUT_HEARTBEAT_MS;
	for (c = s->connections; c; c = c->next) {
		s->is_resting &= c->attached && !c->closed;
		if (!c->closed)
			tend(c, &status, run_ms, now);
		if (is_starved)
			stand_in(c, run_ms);
		has_silent |= c->attached && !c->closed &&
			      run_ms > c->heard_ms + 2 * (uint64_t)status.heartbeat_ms;
	}
	s->has_silent = has_silent;
	while ((c = take_finished(s, now))) {
		mutex_unlock(&s->mutex);
		connection_free(c);
		mutex_lock(&s->mutex);
	}
}

static void *service_main(void *arg)
{
	struct service *s = arg;

	mutex_lock(&s->mutex);
	while (!s->stop || s->connections) {
		const uint32_t wait_ms = s->is_resting ? REST_MS : SERVICE_TICK_MS;

		if (s->connections)
			(void)cond_wait_ms(&s->wake, &s->mutex, s->stop ? 1 : wait_ms);
		else
			cond_wait(&s->wake, &s->mutex);
		tick(s);
	}
	mutex_unlock(&s->mutex);
	return NULL;
}

/* --- connections --- */

static uint32_t count_open(const struct service *s)
{
	uint32_t count = 0;

	for (const struct connection *c = s->connections; c; c = c->next)
		count += !c->closed;
	return count;
}

/* A member without clients needs neither the table nor threads. */
static bool can_accept(struct service *s) REQUIRES(s->mutex)
{
	if (s->stop || s->count >= SERVICE_CLIENTS_MAX + CLOSED_MAX ||
	    count_open(s) >= SERVICE_CLIENTS_MAX)
		return false;
	if (!s->table)
		s->table = watch_table_new();
	if (!s->pool)
		s->pool = wire_pool_new(SERVICE_CLIENTS_MAX + CLOSED_MAX, connection_serve);
	if (s->table && s->pool && !s->running)
		s->running = !pthread_create(&s->thread, NULL, service_main, s);
	return s->running;
}

void service_accept(struct service *s, struct channel *channel, const struct channel_peer *peer)
{
	mutex_lock(&s->mutex);
	if (can_accept(s)) {
		if (!s->connections)
			cond_signal(&s->wake);
		connection_start(s, channel, peer);
	} else {
		channel->ops->close(channel);
	}
	mutex_unlock(&s->mutex);
}

void service_disconnect(struct service *s, bool (*match)(void *arg, const struct channel_peer *p),
			void *arg)
{
	mutex_lock(&s->mutex);
	for (struct connection *c = s->connections; c; c = c->next)
		if (match(arg, &c->session.peer))
			connection_close(c);
	mutex_unlock(&s->mutex);
}

void service_applied(struct service *s, uint64_t term, uint64_t index, struct bytes meta)
{
	kv_guard_applied(&s->kv_guard, index, meta);
	if (!s->count && !s->cfg.mark)
		return;
	mutex_lock(&s->mutex);
	s->applied_term = term;
	s->applied_index = index;
	service_note_mark(s);
	if (s->count)
		watch_report(s, index, meta);
	mutex_unlock(&s->mutex);
}

void service_refused(struct service *s, struct bytes meta)
{
	if (!s->count)
		return;
	mutex_lock(&s->mutex);
	watch_report_refusal(s, meta);
	mutex_unlock(&s->mutex);
}

void service_stats(struct service *s, struct service_stats *out)
{
	mutex_lock(&s->mutex);
	*out = s->stats;
	out->buffer_bytes = s->budget.used_bytes;
	for (const struct connection *c = s->connections; c; c = c->next) {
		out->connected += c->attached && !c->closed;
		if (c->attached && !c->closed &&
		    (!out->expires_at || c->session.peer.expires_at < out->expires_at))
			out->expires_at = c->session.peer.expires_at;
		out->watch_bytes += c->watch_count * sizeof(struct watch);
	}
	mutex_unlock(&s->mutex);
}

/* Any client can ask to attach any session, but only the name that has it will succeed. */
static bool belongs_to(const struct connection *c, const struct session *session)
{
	return c->session_id == session->id && !strcmp(c->session.peer.name, session->peer.name);
}

bool service_is_connected(struct service *s, const struct session *session, uint64_t *silent_ms)
{
	const struct connection *c;

	mutex_lock(&s->mutex);
	for (c = s->connections; c && (c->closed || !belongs_to(c, session));)
		c = c->next;
	if (c)
		*silent_ms = service_run_ms(s) - c->heard_ms;
	mutex_unlock(&s->mutex);
	return c;
}

bool service_was_issued_by(struct service *s, const struct session *session, int64_t time_s)
{
	bool was = false;

	mutex_lock(&s->mutex);
	for (const struct connection *c = s->connections; c && !was; c = c->next)
		was = !c->closed && belongs_to(c, session) && c->session.peer.issued_by <= time_s;
	mutex_unlock(&s->mutex);
	return was;
}

void service_stop(struct service *s)
{
	if (!s)
		return;
	mutex_lock(&s->mutex);
	s->stop = true;
	for (struct connection *c = s->connections; c; c = c->next)
		connection_close(c);
	cond_signal(&s->wake);
	mutex_unlock(&s->mutex);
	if (s->running)
		pthread_join(s->thread, NULL);
	s->running = false;
	wire_pool_free(s->pool);
	s->pool = NULL;
}

void service_free(struct service *s)
{
	if (!s)
		return;
	vs_assert(!s->running && !s->connections);
	cond_fini(&s->wake);
	mutex_fini(&s->mutex);
	budget_fini(&s->budget);
	watch_table_free(s->table);
	free(s->absences);
	free(s);
}
