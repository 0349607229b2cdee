/*
 * link: the two threads of a client.
 *
 *   receiver  connects to one member after another, attaches the session, and receives
 *   judge     sends heartbeats and renewals, and leaves a member that is silent or unfit
 */
#include "consensus/client/client_int.h"

#include <stdio.h>
#include <stdlib.h>

#define PATIENCE_HEARTBEATS 3u  /* an election takes less */
#define IMPAIRED_HEARTBEATS 30u /* at least, between two moves because of a slow member */
#define PAUSE_MS 100u           /* after all addresses have failed */
#define REFUSED_PAUSE_MS 2000u
#define GRACE_SLOWDOWN 5u       /* see replica_grace_ns */
#define FIRST_BYTES_PER_MS 500u /* a link counts as slow until it has been measured */
#define ADDRESSES_MAX (CLIENT_SEEDS_MAX + MEMBERS_MAX)

/* --- attaching --- */

static struct wire_message *attach_request(struct client *c) REQUIRES(c->mutex)
{
	struct wire_message *m = wire_message_new(WIRE_ATTACH, 36 + sizeof c->cfg.label);

	if (!m)
		return NULL;
	writer_le32(&m->body, WIRE_VERSION);
	writer_le64(&m->body, c->history);
	writer_le64(&m->body, c->base.session);
	writer_le64(&m->body, ++c->generation);
	writer_le64(&m->body, c->era);
	writer_bytes(&m->body, c->cfg.label, strlen(c->cfg.label));
	return m;
}

static const char *refusal_text(enum vs_err status)
{
	switch (status) {
	case VS_ERR_NOTSUP:
		return "clients need feature level 3: upgrade every member, and start those that "
		       "are down";
	case VS_ERR_NEWER_FORMAT:
		return "it speaks another version of the client protocol";
	case VS_ERR_CONFIG:
		return "it belongs to another cluster, or to a restored one: mount again to use "
		       "that";
	case VS_ERR_ACCES:
		return "the session belongs to a certificate with another name";
	case VS_ERR_NO_QUORUM:
		return "it has no contact with a majority of the members, or its disk cannot keep "
		       "up";
	default:
		return vs_err_text(status);
	}
}

/* Nothing that was cached is known to be current any more.  *lost: the session is a new one. */
static enum vs_err VS_MUST_USE take_attachment(struct client *c, const struct wire_message *reply,
					       bool *lost) REQUIRES(c->mutex)
{
	struct reader r = wire_reader(reply);
	const uint64_t history = reader_le64(&r);
	const uint64_t began = reader_le64(&r);

	for (struct token *t = c->token; t < c->token + WIRE_TOKENS; t++) {
		t->sequence = reader_le64(&r);
		t->index = reader_le64(&r);
	}
	c->attached = true;
	if (!began || !client_take_status(c, &r))
		return VS_ERR_BAD_FRAME;
	*lost = c->began && c->began != began;
	c->history = history;
	c->began = began;
	*c->refused = 0;
	key_cache_clear(c->cache);
	c->next_id = c->ids_end = 0;

	c->stats.connections++;
	c->base.sessions_lost += *lost;
	cond_broadcast(&c->changed);
	return VS_OK;
}

static void report_attachment(struct client *c, const char *address, bool lost) EXCLUDES(c->mutex)
{
	char text[MEMBER_ADDR_MAX + 64];

	snprintf(text, sizeof text, "connected to the member at %s", address);
	client_tell(c, CLIENT_CONNECTED, text);
	if (lost)
		client_tell(
			c, CLIENT_SESSION_LOST,
			"the session had ended, with its locks and unsaved files; a new one has "
			"begun");
	mutex_lock(&c->callback_mutex);
	if (c->observe)
		c->observe(c->observe_arg, NULL);
	mutex_unlock(&c->callback_mutex);
}

/* The member may send heartbeats before its reply. */
static enum vs_err VS_MUST_USE await_attachment(struct client *c, struct wire *wire,
						const char *address) EXCLUDES(c->mutex)
{
	struct wire_message *m;
	bool lost = false;
	enum vs_err err;

	while (!(err = wire_receive(wire, &m)) && m->kind != WIRE_REPLY)
		if (!client_receive(c, m))
			return VS_ERR_BAD_FRAME;
	if (err)
		return err;
	mutex_lock(&c->mutex);
	if (*c->stats.problem)
		err = VS_ERR_END; /* this client has cut the connection meanwhile */
	else
		err = m->status ? m->status : take_attachment(c, m, &lost);
	if (err)
		client_disconnect(c, refusal_text(err));
	mutex_unlock(&c->mutex);
	free(m);
	if (!err)
		report_attachment(c, address, lost);
	return err;
}

/* --- one connection --- */

static void begin_connection(struct client *c, struct wire *wire, const char *address)
	EXCLUDES(c->mutex)
{
	mutex_lock(&c->mutex);
	c->wire = wire;
	c->progress = 0;
	c->link_bytes = FIRST_BYTES_PER_MS;
	c->link_us = 1000;
	c->heard_ms = c->healthy_ms = c->unimpaired_ms = client_run_ms(c);
	snprintf(c->stats.address, sizeof c->stats.address, "%s", address);
	*c->stats.problem = 0;
	if (c->stop)
		client_disconnect(c, "the client is ending");
	client_send(c, attach_request(c));
	mutex_unlock(&c->mutex);
}

static void end_connection(struct client *c, enum vs_err err, char why[CHANNEL_WHY_MAX])
	EXCLUDES(c->mutex)
{
	struct wire *wire;

	mutex_lock(&c->mutex);
	client_disconnect(c, err == VS_ERR_END ? "it closed the connection" : vs_err_text(err));
	memcpy(why, c->stats.problem, CHANNEL_WHY_MAX);
	wire = c->wire;
	c->wire = NULL;
	for (struct token *t = c->token; t < c->token + WIRE_TOKENS; t++) {
		t->in_flight = false;
		if (t->call)
			cond_signal(&t->call->replied);
	}
	cond_broadcast(&c->changed);
	while (c->senders)
		cond_wait(&c->changed, &c->mutex);
	mutex_unlock(&c->mutex);
	wire_free(wire);
	sublease_finish_recalls(c, false);
}

static uint64_t now_us(struct client *c)
{
	return replica_mono_ns(&c->base) / 1000;
}

/* The time from a header to the end of its body includes neither a round trip nor a disk. */
static enum vs_err VS_MUST_USE receive_and_measure(struct client *c, struct wire *wire,
						   struct wire_message **out) EXCLUDES(c->mutex)
{
	size_t len;
	uint64_t began_us;
	enum vs_err err = wire_peek(wire, &len);

	if (err || len < READ_PIECE_MIN)
		return err ? err : wire_receive(wire, out);
	began_us = now_us(c);
	err = wire_receive(wire, out);
	mutex_lock(&c->mutex);
	c->link_bytes = c->link_bytes * 3 / 4 + len;
	c->link_us = c->link_us * 3 / 4 + (now_us(c) - began_us);
	mutex_unlock(&c->mutex);
	return err;
}

/* VS_OK: the session was attached there, until the connection ended.  why says how it ended. */
static enum vs_err VS_MUST_USE use_member(struct client *c, const char *address,
					  char why[CHANNEL_WHY_MAX])
{
	char cause[CHANNEL_WHY_MAX] = "out of memory";
	struct channel *channel;
	struct wire_message *m;
	struct wire *wire;
	enum vs_err end, err = c->cfg.dialer.dial(c->cfg.dialer.arg, address, &channel, cause);

	if (!err)
		err = wire_new(channel, &c->queued_bytes, &wire);
	if (err) {
		snprintf(why, CHANNEL_WHY_MAX, "%.63s: %.190s", address, cause);
		return err;
	}
	begin_connection(c, wire, address);
	end = err = await_attachment(c, wire, address);
	while (!end && !(end = receive_and_measure(c, wire, &m)))
		if (!client_receive(c, m))
			end = VS_ERR_BAD_FRAME;
	end_connection(c, end, why);
	return err;
}

/* --- the receiver --- */

/* The seeds, then the members that are not among them.  Returns their number. */
static uint32_t list_addresses(const struct client *c, const char *list[ADDRESSES_MAX])
{
	const struct membership *members = &c->status.members;
	uint32_t count = 0;

	vs_assert(c->cfg.seed_count);
	for (; count < c->cfg.seed_count; count++)
		list[count] = c->cfg.seed[count];
	for (const struct member *m = members->m; m < members->m + members->count; m++) {
		bool is_new = *m->addr;

		for (uint32_t i = 0; i < count; i++)
			is_new &= strcmp(list[i], m->addr) != 0;
		if (is_new)
			list[count++] = m->addr;
	}
	return count;
}

static bool is_refusal(enum vs_err err)
{
	return err == VS_ERR_ACCES || err == VS_ERR_CONFIG || err == VS_ERR_NOTSUP ||
	       err == VS_ERR_NEWER_FORMAT;
}

/* The attempts since the session was last attached. */
struct search {
	uint32_t position;
	uint32_t failures, refusals;  /* since the last pause */
	uint64_t told[ADDRESSES_MAX]; /* by position: a hash of the cause that was logged last */
};

static void note_outcome(struct client *c, struct search *s, enum vs_err err, const char *why)
	REQUIRES(c->mutex)
{
	const uint64_t hash = checksum_xxh3(why, strlen(why));
	const char *list[ADDRESSES_MAX];
	const uint32_t count = list_addresses(c, list);

	snprintf(c->stats.problem, sizeof c->stats.problem, "%s", why);
	if (!err)
		*s = (struct search){.position = s->position};
	if (s->told[s->position] != hash && !c->stop)
		client_tell(c, CLIENT_DISCONNECTED, why);
	s->told[s->position] = hash;
	/* The clients of a failed member spread over the others. */
	s->position += 1 + (!err && count > 1 ? (uint32_t)(c->base.session % (count - 1)) : 0);
	s->failures++;
	s->refusals += is_refusal(err);
	if (is_refusal(err))
		snprintf(c->refused, sizeof c->refused, "%s", why);
	if (s->failures < count)
		return;
	if (!s->refusals)
		*c->refused = 0;
	if (s->refusals == s->failures && !c->began) {
		c->refusal = err;
		cond_broadcast(&c->changed);
	}
	for (uint64_t until_ms =
		     client_now_ms(c) + (s->refusals == s->failures ? REFUSED_PAUSE_MS : PAUSE_MS);
	     !c->stop && client_now_ms(c) < until_ms;)
		(void)cond_wait_ms(&c->changed, &c->mutex, PAUSE_MS);
	s->failures = s->refusals = 0;
}

static void *receiver_main(void *arg)
{
	struct client *c = arg;
	struct search search = {0};

	mutex_lock(&c->mutex);
	while (!c->stop) {
		char address[MEMBER_ADDR_MAX], why[CHANNEL_WHY_MAX];
		const char *list[ADDRESSES_MAX];
		enum vs_err err;

		search.position %= list_addresses(c, list);
		snprintf(address, sizeof address, "%s", list[search.position]);
		mutex_unlock(&c->mutex);
		err = use_member(c, address, why);
		mutex_lock(&c->mutex);
		note_outcome(c, &search, err, why);
	}
	mutex_unlock(&c->mutex);
	return NULL;
}

/* --- the judge --- */

/* NULL: the member is to be kept. */
static const char *find_fault(struct client *c, uint64_t now) REQUIRES(c->mutex)
{
	const struct wire_status *st = &c->status;
	const uint64_t patience_ms = (uint64_t)PATIENCE_HEARTBEATS * st->heartbeat_ms;

	if (c->progress != wire_progress(c->wire)) {
		c->progress = wire_progress(c->wire);
		c->heard_ms = now;
	}
	if (st->flags & WIRE_KEEPS_UP)
		c->healthy_ms = now;
	if (!(st->flags & WIRE_IMPAIRED) || !c->attached || st->members.count < 3)
		c->unimpaired_ms = now;
	if (now > c->heard_ms + patience_ms)
		return "it does not answer";
	if (now > c->healthy_ms + patience_ms)
		return refusal_text(VS_ERR_NO_QUORUM);
	if (now > c->unimpaired_ms + st->heartbeat_ms && now >= c->next_move_ms) {
		c->next_move_ms = now + (uint64_t)IMPAIRED_HEARTBEATS * st->heartbeat_ms;
		return "its disk or its network is slow";
	}
	return NULL;
}

static void judge_member(struct client *c, uint64_t now) REQUIRES(c->mutex)
{
	const char *fault = find_fault(c, now);

	if (fault) {
		client_disconnect(c, fault);
	} else if (now >= c->heartbeat_ms + c->status.heartbeat_ms * 9 / 10) {
		c->heartbeat_ms = now;
		client_send(c, wire_message_new(WIRE_HEARTBEAT, 0));
	}
}

static void *judge_main(void *arg)
{
	struct client *c = arg;
	uint64_t before_ms;

	mutex_lock(&c->mutex);
	before_ms = client_run_ms(c);
	while (!c->stop) {
		const uint64_t now = client_run_ms(c), step_ns = (now - before_ms) * 1000000;
		uint32_t wait_ms;

		before_ms = now;
		c->grace_ns += c->attached && c->status.flags & WIRE_SESSIONS_KEEP_UP
				       ? step_ns
				       : step_ns / GRACE_SLOWDOWN;
		if (c->wire)
			judge_member(c, now);
		if (c->has_recalls) {
			mutex_unlock(&c->mutex);
			sublease_finish_recalls(c, true);
			mutex_lock(&c->mutex);
		}
		wait_ms = sublease_tend(c);
		if (wait_ms > c->status.heartbeat_ms / 2)
			wait_ms = c->status.heartbeat_ms / 2 + 1;
		if (!c->stop)
			(void)cond_wait_ms(&c->wake, &c->mutex, wait_ms);
	}
	mutex_unlock(&c->mutex);
	return NULL;
}

enum vs_err link_start(struct client *c)
{
	if (pthread_create(&c->judge, NULL, judge_main, c))
		return VS_ERR_NOMEM;
	c->thread_count++;
	if (pthread_create(&c->receiver, NULL, receiver_main, c))
		return VS_ERR_NOMEM;
	c->thread_count++;
	return VS_OK;
}

void link_stop(struct client *c)
{
	mutex_lock(&c->mutex);
	c->stop = true;
	client_disconnect(c, "the client is ending");
	cond_broadcast(&c->changed);
	cond_signal(&c->wake);
	mutex_unlock(&c->mutex);
	if (c->thread_count > 0)
		pthread_join(c->judge, NULL);
	if (c->thread_count > 1)
		pthread_join(c->receiver, NULL);
}
