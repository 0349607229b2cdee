/* link: the thread that connects to one member after another, attaches, and receives. */
#include "consensus/client/client_int.h"

#include <stdio.h>
#include <stdlib.h>

#define PAUSE_MS 100u /* after all addresses have failed */
#define REFUSED_PAUSE_MS 2000u
#define ADDRESSES_MAX (CLIENT_SEEDS_MAX + MEMBERS_MAX)

/* As client_receive, for every kind of message. */
static bool handle(struct client *c, struct wire_message *m) EXCLUDES(c->mutex)
{
	if (m->kind != WIRE_RECALL)
		return client_receive(c, m);
	sublease_on_recall(c, m);
	free(m);
	return true;
}

/* --- attaching --- */

static struct wire_message *attach_request(struct client *c, uint32_t version) REQUIRES(c->mutex)
{
	struct wire_message *m =
		wire_message_new(WIRE_ATTACH, 36 + WIRE_POSITION_LEN + sizeof c->cfg.label);

	if (!m)
		return NULL;
	writer_le32(&m->body, version);
	writer_le64(&m->body, c->attachment.history);
	writer_le64(&m->body, c->base.session);
	writer_le64(&m->body, ++c->attachment.generation);
	writer_le64(&m->body, 0);
	attachment_remember(c, false);
	wire_position_encode(&m->body, &c->attachment.seen);
	writer_bytes(&m->body, c->cfg.label, strlen(c->cfg.label));
	return m;
}

static const char *refusal_text(enum vs_err status)
{
	switch (status) {
	case VS_ERR_NEWER_FORMAT:
		return "it speaks another version of the client protocol";
	case VS_ERR_CONFIG:
		return "it belongs to another cluster, or to a restored one: mount again to use "
		       "that";
	case VS_ERR_MLINK:
		return "too many mounts use this certificate: give this client its own";
	case VS_ERR_ACCES:
		return "the session belongs to a certificate with another name or volume";
	case VS_ERR_NXIO:
		return "the volume of this client's certificate was deleted, or is another "
		       "cluster's";
	case VS_ERR_NOTSUP:
		return "this name is confined or read-only, and this certificate is not; create it "
		       "with its --volume or --read-only, or first run veristore-admin revoke "
		       "client NAME";
	case VS_ERR_PERM:
		return "this client's certificate has expired by the clocks of the majority";
	case VS_ERR_NO_QUORUM:
		return UNFIT_TEXT;
	default:
		return vs_err_text(status);
	}
}

struct losses {
	bool session;   /* it had ended, and a new one has begun */
	uint32_t files; /* of a session that has returned: see absence_return */
};

/*
 * Take over the member's state: which proposals took effect, and what was lost.  Nothing that was
 * cached is known to be current, so report_attachment then has the file system compare what it
 * uses.
 */
static enum vs_err VS_MUST_USE resynchronize(struct client *c, const struct wire_message *reply,
					     struct losses *lost) REQUIRES(c->mutex)
{
	struct reader r = wire_reader(reply);
	const uint64_t history = reader_le64(&r);
	const uint64_t began = reader_le64(&r);
	uint64_t volume;

	lost->files = reader_le32(&r);
	volume = reader_le64(&r);
	if (c->stats.connections && volume != c->base.volume)
		return VS_ERR_ACCES;
	if (!c->stats.connections)
		c->base.volume = volume;
	for (struct token *t = c->token; t < c->token + WIRE_TOKENS; t++) {
		t->sequence = reader_le64(&r);
		t->index = reader_le64(&r);
	}
	if (!history || !began || began > c->attachment.generation ||
	    !client_take_status(c, &r, true))
		return VS_ERR_BAD_FRAME;
	if (!(c->status.flags & WIRE_HAS_LEVEL_5))
		return VS_ERR_NEWER_FORMAT;
	lost->session = c->attachment.began && c->attachment.began != began;
	c->attachment.history = history;
	c->attachment.began = began;
	attachment_remember(c, false);
	*c->refused = 0;
	c->stats.is_refused = false;
	key_cache_clear(c->cache);
	c->ids.count = 0;

	c->stats.connections++;
	c->base.sessions_lost += lost->session;
	c->stats.sessions_lost += lost->session || lost->files;
	attachment_move(c, ATTACHMENT_ATTACHED);
	return VS_OK;
}

static void report_attachment(struct client *c, const char *address, struct losses lost)
	EXCLUDES(c->mutex)
{
	char text[MEMBER_ADDR_MAX + 128];

	snprintf(text, sizeof text, "connected to the member at %s", address);
	client_tell(c, CLIENT_CONNECTED, text);
	if (lost.session)
		snprintf(text, sizeof text,
			 "the session had ended, with its locks and unsaved files; a new one has "
			 "begun");
	else
		snprintf(text, sizeof text,
			 "this client was away too long: others have taken or changed %u of its "
			 "locks and files, whose descriptors fail with EIO",
			 lost.files);
	if (lost.session || lost.files)
		client_tell(c, CLIENT_SESSION_LOST, text);
	mutex_lock(&c->callback_mutex);
	if (c->observe)
		c->observe(c->observe_arg, NULL);
	mutex_unlock(&c->callback_mutex);
}

/* The member may send heartbeats before its reply. */
static enum vs_err VS_MUST_USE request_attachment(struct client *c, struct wire *wire,
						  uint32_t version, struct wire_message **reply)
	EXCLUDES(c->mutex)
{
	enum vs_err err;

	mutex_lock(&c->mutex);
	client_send(c, attach_request(c, version));
	mutex_unlock(&c->mutex);
	while (!(err = wire_receive(wire, reply)) && (*reply)->kind != WIRE_REPLY)
		if (!handle(c, *reply))
			return VS_ERR_BAD_FRAME;
	return err;
}

static enum vs_err VS_MUST_USE attach(struct client *c, struct wire *wire, const char *address)
	EXCLUDES(c->mutex)
{
	struct wire_message *m;
	struct losses lost = {0};
	enum vs_err err = request_attachment(c, wire, WIRE_VERSION, &m);

	if (!err && m->status == VS_ERR_NEWER_FORMAT) {
		free(m);
		err = request_attachment(c, wire, WIRE_VERSION_OLDEST, &m);
	}
	if (err)
		return err;
	mutex_lock(&c->mutex);
	c->stats.foreign_replies = m->status == VS_ERR_CONFIG ? c->stats.foreign_replies + 1 : 0;
	/* Between two such replies, no member of its own cluster has answered. */
	c->base.is_stranded = c->stats.foreign_replies > 1 || m->status == VS_ERR_NXIO;
	if (c->attachment.state == ATTACHMENT_CLOSING)
		err = VS_ERR_END; /* this client has cut the connection meanwhile */
	else
		err = m->status ? m->status : resynchronize(c, m, &lost);
	if (err)
		client_disconnect(c, refusal_text(err));
	mutex_unlock(&c->mutex);
	free(m);
	if (!err)
		report_attachment(c, address, lost);
	return err;
}

/* --- one connection --- */

static void begin_connection(struct client *c, struct wire *wire, const char *address,
			     uint64_t dialed_ms) EXCLUDES(c->mutex)
{
	mutex_lock(&c->mutex);
	c->attachment.wire = wire;
	c->attachment.failure = VS_OK;
	attachment_move(c, ATTACHMENT_ATTACHING);
	monitor_begin(c, client_now_ms(c) - dialed_ms);
	snprintf(c->stats.address, sizeof c->stats.address, "%s", address);
	*c->stats.problem = 0;
	if (c->stop)
		client_disconnect(c, "the client is ending");
	mutex_unlock(&c->mutex);
}

static void end_connection(struct client *c, enum vs_err err, char why[CHANNEL_WHY_MAX])
	EXCLUDES(c->mutex)
{
	struct wire *wire;

	mutex_lock(&c->mutex);
	client_fail_receive(c, err);
	memcpy(why, c->stats.problem, CHANNEL_WHY_MAX);
	wire = c->attachment.wire;
	c->attachment.wire = NULL;
	for (struct token *t = c->token; t < c->token + WIRE_TOKENS; t++) {
		t->in_flight = false;
		cond_signal(&t->replied);
	}
	attachment_move(c, ATTACHMENT_DETACHED);
	while (c->attachment.senders)
		cond_wait(&c->changed, &c->mutex);
	mutex_unlock(&c->mutex);
	wire_free(wire);
	sublease_finish_recalls(c, false);
}

static bool expects_reply(const struct client *c) REQUIRES(c->mutex)
{
	for (const struct token *t = c->token; t < c->token + WIRE_TOKENS; t++)
		if (t->in_flight)
			return true;
	return false;
}

/* Leave an idle wire to the callers.  Returns with the turn, and with the error that one has met.
 */
static enum vs_err VS_MUST_USE await_input(struct client *c, struct wire *wire) EXCLUDES(c->mutex)
{
	enum vs_err err;

	mutex_lock(&c->mutex);
	if (!wire_has_input(wire) && !expects_reply(c)) {
		wire_end_turn(wire);
		mutex_unlock(&c->mutex);
		while (!wire_await_turn(wire, TIMEOUT_CALL_MS))
			;
		mutex_lock(&c->mutex);
	}
	err = c->attachment.failure;
	mutex_unlock(&c->mutex);
	return err;
}

/* VS_OK: the session was attached there, until the connection ended.  why says how it ended. */
static enum vs_err VS_MUST_USE use_member(struct client *c, const char *address,
					  char why[CHANNEL_WHY_MAX])
{
	const uint64_t dialed_ms = client_now_ms(c);
	char cause[CHANNEL_WHY_MAX] = "out of memory";
	struct channel *channel;
	struct wire_message *m;
	struct wire *wire;
	enum vs_err end, err = c->cfg.dialer.dial(c->cfg.dialer.arg, address, &channel, cause);

	if (!err)
		err = wire_new(channel, &c->queued_bytes, &wire);
	if (err) {
		snprintf(why, CHANNEL_WHY_MAX, "%.260s: %.376s", address, cause);
		return err;
	}
	begin_connection(c, wire, address, dialed_ms);
	end = err = attach(c, wire, address);
	while (!end && !(end = await_input(c, wire)) && !(end = client_read_message(c, wire, &m)))
		if (!handle(c, m))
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
	       err == VS_ERR_NEWER_FORMAT || err == VS_ERR_MLINK || err == VS_ERR_PERM ||
	       err == VS_ERR_NXIO;
}

/* The attempts since the session was last attached. */
struct search {
	uint32_t position;
	uint32_t failures, refusals; /* since the last pause */
	uint32_t silent;             /* the position of the member that was left for its silence, */
	uint64_t avoid_ms; /* which is not dialed until then: the others may be electing a leader */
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
	if (!err && c->monitor.was_silent && count >= 3) {
		s->silent = s->position;
		s->avoid_ms = client_now_ms(c) + TIMEOUT_ELECTION_MS;
	}
	if (s->told[s->position] != hash && !c->stop)
		client_tell(c, CLIENT_DISCONNECTED, why);
	s->told[s->position] = hash;
	/* The clients of a failed member spread over the others. */
	s->position += 1 + (!err && count > 1 ? (uint32_t)(c->base.session % (count - 1)) : 0);
	s->position += s->position % count == s->silent && client_now_ms(c) < s->avoid_ms;
	s->failures++;
	s->refusals += is_refusal(err);
	if (is_refusal(err))
		snprintf(c->refused, sizeof c->refused, "%s", why);
	if (s->failures < count)
		return;
	c->stats.is_refused = s->refusals > 0;
	if (!s->refusals)
		*c->refused = 0;
	if (s->refusals == s->failures && !c->stats.connections) {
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
	struct search search = {.position = c->cfg.memory ? c->cfg.memory->position : 0};

	mutex_lock(&c->mutex);
	while (!c->stop) {
		char address[MEMBER_ADDR_MAX], why[CHANNEL_WHY_MAX];
		const char *list[ADDRESSES_MAX];
		enum vs_err err;

		search.position %= list_addresses(c, list);
		if (c->cfg.memory)
			c->cfg.memory->position = search.position;
		snprintf(address, sizeof address, "%s", list[search.position]);
		mutex_unlock(&c->mutex);
		err = use_member(c, address, why);
		mutex_lock(&c->mutex);
		note_outcome(c, &search, err, why);
	}
	mutex_unlock(&c->mutex);
	return NULL;
}

enum vs_err link_start(struct client *c)
{
	if (pthread_create(&c->monitor_thread, NULL, monitor_main, c))
		return VS_ERR_NOMEM;
	c->thread_count++;
	if (pthread_create(&c->receiver_thread, NULL, receiver_main, c))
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
		pthread_join(c->monitor_thread, NULL);
	if (c->thread_count > 1)
		pthread_join(c->receiver_thread, NULL);
}
