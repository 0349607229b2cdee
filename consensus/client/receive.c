/* receive: what the member sends.  It is handled in order, which keeps the cache right (C17). */
#include "consensus/client/client_int.h"

#include <stdlib.h>

bool client_take_status(struct client *c, struct reader *r, bool attached)
{
	struct wire_status status;

	if (!wire_status_decode(r, &status))
		return false;
	/*
	 * A member that is still joining may know neither of these.  One that cannot give this
	 * client its first session tells it whom else to ask.
	 */
	if (!status.members.count ||
	    (!attached && (c->attachment.began || status.flags & WIRE_KEEPS_UP)))
		status.members = c->status.members;
	if (!attached)
		status.cluster = c->status.cluster;
	c->status = status;
	attachment_remember(c, true);
	c->base.read_only = c->wants_read_only || !(status.flags & WIRE_MAY_WRITE);
	c->bytes_since_status = 0;
	return true;
}

void client_take_grant(struct client *c, uint64_t lease, uint64_t id, uint8_t cover)
{
	struct object_grant *g = key_cache_grant(c->cache, id, true);

	if (!g)
		return;
	if (g->lease != lease)
		*g = (struct object_grant){.lease = lease};
	g->cover |= cover;
}

/* --- replies --- */

/* The lease in a reply to a request that was sent at sent_ms. */
static void take_lease(struct client *c, const struct wire_message *reply, uint64_t sent_ms)
	REQUIRES(c->mutex)
{
	if (!reply->lease || !client_is_attached(c))
		return;
	if (reply->lease != c->lease.id || sent_ms + reply->lease_left_ms > c->lease.valid_ms)
		c->lease.valid_ms = sent_ms + reply->lease_left_ms;
	c->lease.id = reply->lease;
}

static bool take_ranges(struct client *c, struct reader *r) REQUIRES(c->mutex)
{
	while (r->off < r->len) {
		struct wire_range range;

		if (!wire_range_decode(r, &range))
			return false;
		if (range.flags & WIRE_RANGE_CACHEABLE)
			key_cache_add_range(c->cache, range);
	}
	return true;
}

static bool take_contents(struct client *c, enum wire_kind request, const struct wire_message *m)
	REQUIRES(c->mutex)
{
	struct reader r = wire_reader(m);

	if (request == WIRE_FETCH || request == WIRE_BARRIER)
		return take_ranges(c, &r);
	if (request == WIRE_IDS) {
		struct id_range block = {.next = reader_le64(&r)};

		block.end = block.next + reader_le32(&r);
		block.volume = reader_done(&r) ? 0 : reader_le64(&r);
		id_ranges_set(&c->ids, block);
	} else if (request == WIRE_SPACE) {
		c->status.space = wire_space_decode(&r);
		c->bytes_since_status = 0;
	}
	return !r.bad;
}

static bool on_reply(struct client *c, struct wire_message *m)
{
	struct token *t = &c->token[m->token % WIRE_TOKENS];
	bool is_valid;

	mutex_lock(&c->mutex);
	is_valid = m->token < WIRE_TOKENS && t->in_flight &&
		   (m->status || take_contents(c, t->kind, m));
	if (is_valid) {
		t->in_flight = false;
		take_lease(c, m, t->sent_ms);
	}
	if (is_valid && t->call) {
		vs_assert(!t->call->reply);
		t->call->reply = m;
		m = NULL;
	} else {
		cond_broadcast(&c->changed);
	}
	mutex_unlock(&c->mutex);
	cond_signal(&t->replied);
	free(m);
	return is_valid;
}

/* --- the rest --- */

static bool on_change(struct client *c, const struct wire_message *m)
{
	struct reader r = wire_reader(m);
	const uint64_t index = reader_le64(&r);
	const struct bytes changes = wire_rest(&r);

	if (r.bad)
		return false;
	mutex_lock(&c->mutex);
	if (m->kind == WIRE_OWN_CHANGE)
		key_cache_apply(c->cache, index, changes);
	else
		key_cache_invalidate(c->cache, changes);
	c->last_index = index;
	mutex_unlock(&c->mutex);
	if (m->kind == WIRE_OWN_CHANGE)
		return true;
	mutex_lock(&c->callback_mutex);
	if (c->observe)
		txn_decode_effects(changes, c->observe, c->observe_arg);
	mutex_unlock(&c->callback_mutex);
	return true;
}

static void on_refusal(struct client *c, const struct wire_message *m)
{
	struct reader r = wire_reader(m);
	const struct txn_effect e = {.kind = TXN_NEEDS_RECORD,
				     .refused = true,
				     .object = reader_le64(&r)};

	mutex_lock(&c->callback_mutex);
	if (c->observe)
		c->observe(c->observe_arg, &e);
	mutex_unlock(&c->callback_mutex);
}

static void on_grant(struct client *c, const struct wire_message *m)
{
	struct reader r = wire_reader(m);

	mutex_lock(&c->mutex);
	while (r.len - r.off > 8) {
		const uint64_t id = reader_le64(&r);

		client_take_grant(c, m->lease, id, reader_u8(&r));
	}
	mutex_unlock(&c->mutex);
}

static void on_callback(struct client *c, const struct wire_message *callback)
{
	struct wire_message *m;

	mutex_lock(&c->callback_mutex);
	m = c->answer ? wire_message_new(WIRE_ANSWER, 1) : NULL;
	if (m) {
		m->token = callback->token;
		writer_u8(&m->body,
			  c->answer(c->answer_arg, bytes_of(callback->body.p, callback->body.len)));
	}
	mutex_unlock(&c->callback_mutex);
	if (!m)
		return;
	mutex_lock(&c->mutex);
	client_send(c, m);
	mutex_unlock(&c->mutex);
}

static bool on_status(struct client *c, const struct wire_message *m)
{
	struct reader r = wire_reader(m);
	bool is_valid;

	mutex_lock(&c->mutex);
	is_valid = client_take_status(c, &r, client_is_attached(c));
	c->status.running = client_is_attached(c) ? m->token : 0;
	mutex_unlock(&c->mutex);
	return is_valid;
}

/* One pulse that was held up must not set the dates back. */
static void note_date(struct client *c, uint64_t date_ns)
{
	const uint64_t offset = date_ns - c->cfg.env->ops->now_mono_ns(c->cfg.env);
	const bool may_be_late = c->pulse_offset_ns - offset < EXPIRY_SKEW_S * UINT64_C(1000000000);

	c->date_offset_ns = may_be_late ? c->pulse_offset_ns : offset;
	c->pulse_offset_ns = offset;
}

static bool on_pulse(struct client *c, const struct wire_message *m)
{
	struct reader r = wire_reader(m);
	const struct wire_position position = wire_position_decode(&r);
	const uint32_t slow = reader_le32(&r);
	const uint64_t date_ns = reader_le64(&r);

	if (r.bad)
		return false;
	note_date(c, date_ns);
	mutex_lock(&c->mutex);
	if (position.index > c->attachment.seen.index) {
		c->attachment.seen = position;
		attachment_remember(c, false);
	}
	if (position.index > c->last_index)
		c->last_index = position.index;
	for (uint32_t n = 0; n < WIRE_TOKENS; n++)
		c->token[n].is_slow = slow >> n & 1;
	if (slow)
		cond_broadcast(&c->changed);
	mutex_unlock(&c->mutex);
	return true;
}

bool client_receive(struct client *c, struct wire_message *m)
{
	bool is_valid = true;

	switch (m->kind) {
	case WIRE_REPLY:
		return on_reply(c, m);
	case WIRE_STATUS:
		is_valid = on_status(c, m);
		break;
	case WIRE_OWN_CHANGE:
	case WIRE_CHANGE:
		is_valid = on_change(c, m);
		break;
	case WIRE_PULSE:
		is_valid = on_pulse(c, m);
		break;
	case WIRE_GRANT:
		on_grant(c, m);
		break;
	case WIRE_CALLBACK:
		on_callback(c, m);
		break;
	case WIRE_REFUSED:
		on_refusal(c, m);
		break;
	default:
		is_valid = false;
	}
	free(m);
	return is_valid;
}

/* --- reading --- */

static uint64_t now_us(struct client *c)
{
	return replica_mono_ns(&c->base) / 1000;
}

/* Where the file data of the peeked message belongs, or NULL.  Its caller waits for this turn. */
static void *place_of_data(struct client *c, const struct wire *wire) EXCLUDES(c->mutex)
{
	const struct token *t = &c->token[wire_peeked_token(wire) % WIRE_TOKENS];
	void *place = NULL;

	mutex_lock(&c->mutex);
	if (wire_peeked_kind(wire) == WIRE_REPLY && t->in_flight && t->call &&
	    t->call->place.cap == wire_peeked_data_len(wire))
		place = t->call->place.p;
	vs_assert(!place || !t->call->cancel);
	mutex_unlock(&c->mutex);
	return place;
}

/* The time from a header to the end of its body includes neither a round trip nor a disk. */
enum vs_err client_read_message(struct client *c, struct wire *wire, struct wire_message **out)
{
	size_t len;
	uint64_t began_us;
	void *place;
	enum vs_err err = wire_peek(wire, &len);

	if (err || len < READ_PIECE_MIN)
		return err ? err : wire_receive(wire, out);
	place = place_of_data(c, wire);
	began_us = now_us(c);
	err = place ? wire_receive_apart(wire, place, out) : wire_receive(wire, out);
	mutex_lock(&c->mutex);
	c->monitor.link_bytes = c->monitor.link_bytes * 3 / 4 + len;
	c->monitor.link_us = c->monitor.link_us * 3 / 4 + (now_us(c) - began_us);
	mutex_unlock(&c->mutex);
	return err;
}

/* The other kinds call the file system, whose locks a caller may hold. */
static bool suits_caller(uint8_t kind)
{
	return kind == WIRE_REPLY || kind == WIRE_OWN_CHANGE || kind == WIRE_PULSE ||
	       kind == WIRE_GRANT || kind == WIRE_STATUS;
}

void client_receive_reply(struct client *c, const struct token *t)
{
	struct wire *wire = c->attachment.wire;
	enum vs_err err = VS_OK;
	bool suits = true;

	vs_assert(!c->attachment.failure);
	while (t->in_flight && suits && !err) {
		struct wire_message *m = NULL;
		size_t len;

		mutex_unlock(&c->mutex);
		err = wire_peek(wire, &len);
		suits = !err && suits_caller(wire_peeked_kind(wire));
		if (suits)
			err = client_read_message(c, wire, &m);
		if (suits && !err && !client_receive(c, m))
			err = VS_ERR_BAD_FRAME;
		mutex_lock(&c->mutex);
	}
	vs_assert(c->attachment.wire == wire); /* a connection ends only with the turn (C17) */
	if (err)
		client_fail_receive(c, err);
	wire_end_turn(wire);
}

void client_fail_receive(struct client *c, enum vs_err err)
{
	c->attachment.failure = err;
	client_disconnect(c, err == VS_ERR_END ? "it closed the connection" : vs_err_text(err));
}
