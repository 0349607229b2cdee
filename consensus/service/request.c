/* request: dispatching a client's messages, and those that neither read nor change keys. */
#include "consensus/service/service_int.h"

#include "engine/object/object.h"
#include "engine/store/snapshot_catalog.h"
#include "engine/store/store_tier.h"

#include <stdlib.h>

#define MALFORMED "it sent a malformed request"

/* --- the state of this member --- */

/* A learner or a removed node never campaigns, so it keeps the id of a leader that is out of reach.
 */
static bool can_serve(struct service *s)
{
	bool is_member = false, hears_leader = false;
	struct node_status node;

	node_status(s->cfg.node, &node);
	for (const struct node_peer *p = node.peer; p < node.peer + node.count; p++) {
		is_member |= p->id == node.id;
		hears_leader |= p->id == node.leader && p->known;
	}
	return is_member && hears_leader && node_keeps_up(s->cfg.node) && !service_is_alone_full(s);
}

void status_measure(struct service *s, struct wire_status *out)
{
	struct node_status node;
	struct node_view view;

	node_status(s->cfg.node, &node);
	node_view(s->cfg.node, &view);
	*out = (struct wire_status){.member = s->cfg.id,
				    .heartbeat_ms = service_heartbeat_ms(s),
				    .session_ms = s->cfg.session_ms,
				    .lease_ms = lease_length_ms(s->cfg.lease),
				    .chunk_bytes = store_chunk_bytes(s->cfg.store),
				    .changes_max = keyspace_changes_max(s->keys) - 1, /* the slot */
				    .cluster = node.cluster,
				    .ids_floor = snapshot_ids_end(s->cfg.store),
				    .members = view.members};
	if (!s->cfg.space.measure(s->cfg.space.arg, &out->space) && can_serve(s))
		out->flags |= WIRE_KEEPS_UP;
	if (store_tier_attached(s->cfg.store))
		out->flags |= WIRE_HAS_TIER;
	if (s->cfg.knows_owners(s->cfg.arg))
		out->flags |= WIRE_KNOWS_OWNERS;
	if (node_is_impaired(s->cfg.node))
		out->flags |= WIRE_IMPAIRED;
	if (s->cfg.sessions_keep_up(s->cfg.arg))
		out->flags |= WIRE_SESSIONS_KEEP_UP;
}

void status_encode(const struct connection *c, struct wire_status status, struct writer *w)
{
	if (!c->session.peer.read_only)
		status.flags |= WIRE_MAY_WRITE;
	wire_status_encode(w, &status);
}

/* --- sessions --- */

/* *history: the one that the client has known, or 0.  VS_ERR_CONFIG: this is another one. */
static enum vs_err VS_MUST_USE check_history(struct service *s, uint64_t session, uint64_t *history)
{
	const uint64_t known = *history;
	enum vs_err err =
		session_history(s->keys, known ? 0 : (session ^ keyspace_now_ns(s->keys)) | 1,
				history);

	return err == VS_ERR_NOENT || (!err && known && known != *history) ? VS_ERR_CONFIG : err;
}

static enum vs_err VS_MUST_USE attach(struct connection *c, struct session *session, uint64_t era,
				      uint64_t history, struct wire_message *reply)
{
	const struct vs_cancel cancel = {connection_is_closed, c};
	struct session_slot slots[WIRE_TOKENS];
	struct service *s = c->service;
	struct wire_status status;
	enum vs_err err;

	mutex_lock(&s->mutex);
	c->session_id = session->id;
	c->generation = session->generation;
	mutex_unlock(&s->mutex);
	err = can_serve(s) ? s->cfg.admit(s->cfg.arg, session->id, &cancel) : VS_ERR_NO_QUORUM;
	if (!err)
		err = check_history(s, session->id, &history);
	if (!err)
		err = session_attach(s->keys, session, era, slots);
	if (err)
		return err;
	status_measure(s, &status);
	writer_le64(&reply->body, history);
	writer_le64(&reply->body, session->began);
	for (uint32_t i = 0; i < WIRE_TOKENS; i++) {
		writer_le64(&reply->body, slots[i].sequence);
		writer_le64(&reply->body, slots[i].index);
	}
	status_encode(c, status, &reply->body);
	return VS_OK;
}

/* The status names the other members. */
static void refer_to_others(struct connection *c)
{
	struct wire_message *m = wire_message_new(WIRE_STATUS, WIRE_STATUS_MAX);
	struct wire_status status;

	status_measure(c->service, &status);
	if (m)
		status_encode(c, status, &m->body);
	wire_queue(c->wire, m);
}

static void serve_attach(struct connection *c, const struct wire_message *request)
{
	struct service *s = c->service;
	struct reader r = wire_reader(request);
	const uint32_t version = reader_le32(&r);
	const uint64_t history = reader_le64(&r);
	struct session session = {.id = reader_le64(&r),
				  .member = s->cfg.id,
				  .peer = c->session.peer};
	struct wire_message *reply;
	struct bytes label;
	uint64_t era;

	session.generation = reader_le64(&r);
	era = reader_le64(&r);
	label = wire_rest(&r);
	if (version != WIRE_VERSION) {
		reply_status(c, request, VS_ERR_NEWER_FORMAT);
		return;
	}
	if (r.bad || c->session_id || !(session.id & WIRE_SESSION_BIT) ||
	    session.generation == UINT64_MAX || label.len >= sizeof session.label ||
	    memchr(label.p, 0, label.len)) {
		request_refuse(c, MALFORMED);
		return;
	}
	memcpy(session.label, label.p, label.len);
	reply = wire_message_new(WIRE_REPLY, 16 + 16 * WIRE_TOKENS + WIRE_STATUS_MAX);
	if (reply)
		reply->status = attach(c, &session, era, history, reply);
	if (reply && reply->status == VS_ERR_NO_QUORUM)
		refer_to_others(c);
	mutex_lock(&s->mutex);
	if (reply && !reply->status) {
		c->session = session;
		c->era = era;
		c->attached = true;
	}
	reply_queue(c, request->token, reply, false);
	mutex_unlock(&s->mutex);
	wire_flush(c->wire);
}

/* What it has just removed may be open elsewhere, so the leader releases that later (hold.h). */
static void serve_detach(struct connection *c)
{
	struct service *s = c->service;
	struct key prefix, k;

	mutex_lock(&s->mutex);
	c->lease_until_ms = 0;
	recall_forget(c);
	mutex_unlock(&s->mutex);
	key_u64(&prefix, KEY_UNLINKED, c->session.id);
	k = prefix;
	if (!session_end(s->keys, &c->session, SESSION_CLOSED) &&
	    object_first_key(s->keys, &prefix, &k) == VS_ERR_END)
		(void)!session_sweep(s->keys, c->session.id);
	connection_close(c);
}

/* --- small requests: they fill in the reply, and return its status --- */

static enum vs_err serve_announce(struct connection *c, struct reader *r)
{
	const uint64_t id = reader_le64(r);
	uint64_t epoch;

	return reader_done(r) ? lease_announce(c->service->cfg.lease, c->party, id, &epoch)
			      : VS_ERR_BAD_FRAME;
}

static enum vs_err serve_ids(struct connection *c, struct writer *w)
{
	struct service *s = c->service;
	uint64_t first;
	enum vs_err err =
		c->session.peer.read_only ? VS_ERR_ROFS : store_new_id_block(s->cfg.store, &first);

	if (err)
		return err;
	mutex_lock(&s->mutex);
	for (uint64_t id = first; id < first + STORE_ID_BLOCK; id++)
		if (!watch_add(c, id, WATCH_READ | WATCH_OBJECT | WATCH_NAMES))
			break;
	mutex_unlock(&s->mutex);
	writer_le64(w, first);
	writer_le32(w, STORE_ID_BLOCK);
	return VS_OK;
}

static enum vs_err serve_ask(struct connection *c, struct reader *r, struct writer *w)
{
	const uint64_t session = reader_le64(r);
	const struct bytes question = wire_rest(r);
	uint8_t answer;

	if (r->bad || question.len > WIRE_QUESTION_MAX)
		return VS_ERR_BAD_FRAME;
	if (!questions_ask(c->service->cfg.questions, c->service->cfg.node, session, question,
			   &answer))
		return VS_ERR_TIMEOUT;
	writer_u8(w, answer);
	return VS_OK;
}

static enum vs_err serve_space(struct service *s, struct reader *r, struct writer *w)
{
	const uint8_t action = reader_u8(r);
	struct wire_space space;
	enum vs_err err;

	if (!reader_done(r))
		return VS_ERR_BAD_FRAME;
	if (service_is_alone_full(s))
		return VS_ERR_NO_QUORUM;
	if (action == WIRE_SPACE_COLLECT)
		s->cfg.space.collect(s->cfg.space.arg);
	if (action == WIRE_SPACE_WAIT && !store_tier_wait(s->cfg.store))
		return VS_ERR_NOSPC;
	err = s->cfg.space.measure(s->cfg.space.arg, &space);
	if (!err)
		wire_space_encode(w, &space);
	return err;
}

static enum vs_err serve_capacity(struct service *s, struct reader *r, struct writer *w)
{
	const uint64_t reserved_bytes = reader_le64(r);
	struct wire_capacity capacity;
	enum vs_err err =
		reader_done(r) ? s->cfg.space.capacity(s->cfg.space.arg, reserved_bytes, &capacity)
			       : VS_ERR_BAD_FRAME;

	if (err)
		return err;
	writer_le64(w, capacity.total_bytes);
	writer_le64(w, capacity.avail_bytes);
	writer_le64(w, capacity.metadata_bytes);
	writer_le64(w, capacity.objects);
	return VS_OK;
}

static enum vs_err answer(struct connection *c, const struct wire_message *request,
			  struct writer *w)
{
	struct reader r = wire_reader(request);

	switch (request->kind) {
	case WIRE_ANNOUNCE:
		return serve_announce(c, &r);
	case WIRE_IDS:
		return serve_ids(c, w);
	case WIRE_ASK:
		return serve_ask(c, &r, w);
	case WIRE_SPACE:
		return serve_space(c->service, &r, w);
	case WIRE_CAPACITY:
		return serve_capacity(c->service, &r, w);
	default:
		return VS_ERR_BAD_FRAME;
	}
}

/* An idle client measures the space, which must not keep the member's lease in use. */
static void serve_small(struct connection *c, const struct wire_message *request)
{
	struct wire_message *reply = wire_message_new(WIRE_REPLY, WIRE_SPACE_LEN);

	if (reply && (reply->status = answer(c, request, &reply->body)) == VS_ERR_BAD_FRAME)
		request_refuse(c, MALFORMED);
	mutex_lock(&c->service->mutex);
	reply_queue(c, request->token, reply, request->kind == WIRE_ANNOUNCE);
	mutex_unlock(&c->service->mutex);
	wire_flush(c->wire);
}

void serve_request(struct connection *c, const struct wire_message *request)
{
	static void (*const serve[WIRE_REQUESTS_END])(struct connection *,
						      const struct wire_message *) = {
		[WIRE_ATTACH] = serve_attach,   [WIRE_FETCH] = serve_fetch,
		[WIRE_READ] = serve_read,       [WIRE_CHUNK] = serve_chunk,
		[WIRE_PROPOSE] = serve_propose, [WIRE_BARRIER] = serve_barrier,
		[WIRE_RENEW] = serve_renew,     [WIRE_RESERVE] = serve_reserve,
	};

	vs_assert(request->kind < WIRE_REQUESTS_END);
	if (request->kind == WIRE_DETACH)
		serve_detach(c);
	else if (serve[request->kind])
		serve[request->kind](c, request);
	else
		serve_small(c, request);
}

/* --- questions to the client, and its notices --- */

void service_ask(struct service *s, uint64_t session, uint32_t from, uint64_t token,
		 struct bytes question)
{
	struct connection *c;

	if (!s->count || question.len > WIRE_QUESTION_MAX)
		return;
	mutex_lock(&s->mutex);
	for (c = s->connections; c && (c->session_id != session || !c->attached || c->closed);)
		c = c->next;
	if (c) {
		struct wire_message *m = wire_message_new(WIRE_QUESTION, question.len);
		const uint32_t n = ++c->question_token % QUESTIONS_MAX;

		c->question[n].from = from;
		c->question[n].token = c->question_token;
		c->question[n].call = token;
		if (m) {
			m->token = c->question_token;
			writer_bytes(&m->body, question.p, question.len);
		}
		wire_queue(c->wire, m);
		wire_flush_soon(c->wire);
	}
	mutex_unlock(&s->mutex);
}

static void pass_answer_on(struct connection *c, const struct wire_message *m)
{
	const uint32_t n = m->token % QUESTIONS_MAX;
	struct service *s = c->service;
	uint32_t from;
	uint64_t call;

	mutex_lock(&s->mutex);
	from = c->question[n].token == m->token ? c->question[n].from : 0;
	call = c->question[n].call;
	mutex_unlock(&s->mutex);
	if (from)
		calls_reply(s->cfg.questions->calls, from, call, bytes_of(m->body.p, 1));
}

void serve_notice(struct connection *c, const struct wire_message *m)
{
	if (m->kind == WIRE_RECALLED) {
		mutex_lock(&c->service->mutex);
		recall_answered(c, m->token);
		mutex_unlock(&c->service->mutex);
	} else if (m->kind == WIRE_ANSWER && m->body.len == 1) {
		pass_answer_on(c, m);
	} else if (m->kind != WIRE_HEARTBEAT) {
		request_refuse(c, MALFORMED);
	}
}
