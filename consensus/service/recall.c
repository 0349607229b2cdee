/* recall: the read lease of each connection: replies that carry it, grants, and their recall. */
#include "consensus/service/service_int.h"

#include <stdio.h>
#include <stdlib.h>

#define ANSWER_MS 400u  /* a client that had a lease gets at least so long to answer */
#define RECALL_MS 1000u /* its lease is not extended while a recall is older */
#define RECALLS_MAX 4096u
#define GRANT_LEN 9u

/* --- unanswered recalls --- */

static void drop(struct connection *c, struct recall **at)
{
	struct recall *r = *at;

	*at = r->next;
	c->recall_count--;
	vs_assert(!c->recalls == !c->recall_count);
	free(r);
}

/* Give up the recalls whose time is over.  True: one of the object is left. */
static bool awaits_answer(struct connection *c, uint64_t id, uint64_t now)
{
	bool waits = false;

	for (struct recall **at = &c->recalls; *at;) {
		if (now >= c->lease_until_ms && (c->closed || now >= (*at)->sent_ms + ANSWER_MS)) {
			c->service->stats.unanswered_recalls++;
			drop(c, at);
		} else {
			waits |= (*at)->id == id;
			at = &(*at)->next;
		}
	}
	return waits;
}

static bool is_slow_to_recall(struct connection *c, uint64_t now)
{
	(void)awaits_answer(c, 0, now);
	for (const struct recall *r = c->recalls; r; r = r->next)
		if (now > r->sent_ms + RECALL_MS)
			return true;
	return false;
}

/* --- replies --- */

/* The member's own lease lasts at most 2/3 of lease_ms more; the rest allows for clocks. */
static void add_lease(struct connection *c, struct wire_message *m)
{
	const struct lease_cover cover = lease_covers(c->service->cfg.lease, c->party, 0);
	const uint64_t now = service_now_ms(c->service);

	if (cover.until_ms <= now || c->closed || is_slow_to_recall(c, now))
		return;
	m->lease = cover.joined;
	m->lease_left_ms = (uint32_t)(cover.until_ms - now);
	c->lease_until_ms = now + cover.lease_ms;
}

/* None for a moment after an election, until the term has its record. */
static struct wire_position position_of(const struct service *s)
{
	if (s->history.term != s->applied_term)
		return (struct wire_position){0};
	return (struct wire_position){s->history.term, s->history.nonce, s->applied_index};
}

static struct wire_position position_for(const struct connection *c)
{
	return c->attached ? position_of(c->service) : (struct wire_position){0};
}

void service_note_mark(const struct service *s)
{
	history_note_index(s->cfg.mark, s->applied_index);
	history_note_position(s->cfg.mark, position_of(s));
}

void pulse_queue(struct connection *c)
{
	const struct wire_position position = position_for(c);
	struct wire_message *m = wire_message_new(WIRE_PULSE, WIRE_POSITION_LEN + 4 + 8);

	if (m) {
		wire_position_encode(&m->body, &position);
		writer_le32(&m->body, c->slow_tokens);
		writer_le64(&m->body, keyspace_date_ns(c->service->keys));
	}
	c->told_index = position.index;
	wire_queue(c->wire, m);
}

void reply_queue(struct connection *c, uint32_t token, struct wire_message *m, bool with_lease)
{
	vs_assert(token < WIRE_TOKENS && c->tokens >> token & 1); /* C19 */
	if (m)
		m->token = token;
	if (m && with_lease && c->attached)
		add_lease(c, m);
	c->tokens &= ~(1u << token);
	c->tick_tokens &= c->tokens;
	c->slow_tokens &= c->tokens;
	if (c->attached && position_for(c).index > c->told_index)
		pulse_queue(c);
	wire_queue(c->wire, m);
}

void reply_send(struct connection *c, const struct wire_message *request, struct wire_message *m)
{
	mutex_lock(&c->service->mutex);
	reply_queue(c, request->token, m, true);
	mutex_unlock(&c->service->mutex);
	wire_flush(c->wire);
}

void reply_status(struct connection *c, const struct wire_message *request, enum vs_err status)
{
	struct wire_message *m = wire_message_new(WIRE_REPLY, 0);

	if (m)
		m->status = status;
	reply_send(c, request, m);
}

void request_refuse(struct connection *c, const char *why)
{
	struct service *s = c->service;
	char text[CHANNEL_TEXT_MAX + 128];

	mutex_lock(&s->mutex);
	s->stats.refused_requests++;
	snprintf(text, sizeof text, "the client at %s was disconnected: %s",
		 c->session.peer.address, why);
	mutex_unlock(&s->mutex);
	s->cfg.news(s->cfg.arg, text);
	connection_close(c);
}

void request_deny(struct connection *c, const struct wire_message *request)
{
	mutex_lock(&c->service->mutex);
	c->service->stats.refused_requests++;
	mutex_unlock(&c->service->mutex);
	reply_status(c, request, VS_ERR_ACCES);
}

/* --- grants --- */

/* The lease is checked under the mutex, so a recall either finds a grant or prevents it. */
void grant_objects(struct connection *c, const uint64_t *ids, size_t count)
{
	struct wire_message *m = NULL;

	for (size_t i = 0; i < count; i++) {
		const struct lease_cover cover =
			lease_covers(c->service->cfg.lease, c->party, ids[i]);
		const uint8_t flags = (uint8_t)((cover.object ? WATCH_OBJECT : 0) |
						(cover.names ? WATCH_NAMES : 0));

		if (!flags)
			continue;
		if (!m && (m = wire_message_new(WIRE_GRANT, count * GRANT_LEN)))
			m->lease = cover.joined;
		if (!m || m->lease != cover.joined || !watch_add(c, ids[i], flags))
			break;
		writer_le64(&m->body, ids[i]);
		writer_u8(&m->body, flags);
	}
	if (m)
		wire_queue(c->wire, m);
}

/* --- recalls --- */

void recall_answered(struct connection *c, uint32_t token)
{
	for (struct recall **at = &c->recalls; *at; at = &(*at)->next) {
		if ((*at)->token == token) {
			drop(c, at);
			lease_recalled(c->service->cfg.lease);
			return;
		}
	}
}

void recall_forget(struct connection *c)
{
	while (c->recalls)
		drop(c, &c->recalls);
}

/* A client without a lease must still forget the grant, but nobody waits for that.  False: later.
 */
static bool send_recall(struct connection *c, const struct lease_change *change, uint8_t *flags,
			uint64_t now)
{
	struct wire_message *m;

	if (now < c->lease_until_ms) {
		struct recall *r = c->recall_count < RECALLS_MAX ? malloc(sizeof *r) : NULL;

		if (!r)
			return false;
		*r = (struct recall){c->recalls, change->id, now, c->recall_token + 1};
		c->recalls = r;
		c->recall_count++;
		*flags |= WATCH_RECALLING;
	}
	m = wire_message_new(WIRE_RECALL, 16);
	if (m) {
		m->token = c->recall_token + 1;
		writer_le64(&m->body, change->id);
		writer_le64(&m->body, change->dir);
	}
	c->recall_token++;
	c->service->stats.recalls++;
	wire_queue(c->wire, m);
	wire_flush_soon(c->wire);
	return true;
}

static bool recall_from(struct connection *c, const struct lease_change *change, uint8_t *flags,
			uint64_t now)
{
	const uint8_t withdrawn = change->dir ? WATCH_OBJECT | WATCH_NAMES : WATCH_OBJECT;

	if (*flags & withdrawn) {
		if (!send_recall(c, change, flags, now)) {
			(void)awaits_answer(c, change->id, now);
			return false;
		}
		*flags &= (uint8_t)~withdrawn;
	}
	if (*flags & WATCH_RECALLING && awaits_answer(c, change->id, now))
		return false;
	*flags &= (uint8_t)~WATCH_RECALLING;
	return true;
}

bool service_recall(struct service *s, uint64_t party, const struct lease_change *change)
{
	bool done = true;
	uint64_t now;

	if (!s->count)
		return true;
	mutex_lock(&s->mutex);
	now = service_now_ms(s);
	for (struct watch *w = NULL; (w = watch_next(s, w, change->id));)
		if (w->connection->party != party)
			done &= recall_from(w->connection, change,
					    &w->flags[change->id % WATCH_IDS], now);
	mutex_unlock(&s->mutex);
	return done;
}
