/* attach: the requests that attach a session to this member, and those that end one. */
#include "consensus/service/service_int.h"

#include "consensus/service/key_holder.h"
#include "engine/object/object.h"
#include "engine/volume/volume_heir.h"

#include <stdio.h>
#include <unistd.h>

#define SAME_NAME_MAX 64u

/* What a client knows.  Before its first attachment, that is only its version of the protocol. */
struct knowledge {
	uint32_t version;
	uint64_t history;
	struct wire_position seen;
};

static enum vs_err VS_MUST_USE extend_history(struct service *s)
{
	const bool begin = s->count || s->cfg.mark;
	struct history_term latest;
	enum vs_err err = history_extend(s->cfg.store, s->cfg.env, begin, &latest);

	mutex_lock(&s->mutex);
	if (!err && latest.term > s->history.term)
		s->history = latest;
	service_note_mark(s);
	mutex_unlock(&s->mutex);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

/* The end of a term has to be recorded while the log still shows it, also without clients. */
void service_extend_history(struct service *s)
{
	(void)!extend_history(s);
}

bool service_has_position(struct service *s)
{
	bool has;

	mutex_lock(&s->mutex);
	has = s->history.term >= s->applied_term;
	mutex_unlock(&s->mutex);
	return has;
}

/* Fills in k->history if that is 0.  VS_ERR_CONFIG: the client has known another history. */
static enum vs_err VS_MUST_USE check_history(struct service *s, uint64_t session,
					     struct knowledge *k)
{
	const uint64_t known = k->history;
	enum vs_err err =
		session_history(s->keys, known ? 0 : (session ^ keyspace_now_ns(s->keys)) | 1,
				&k->history);

	if (err == VS_ERR_NOENT || (!err && known && known != k->history))
		return VS_ERR_CONFIG;
	if (!err)
		err = extend_history(s);
	return err ? err : history_verify(s->cfg.store, &k->seen);
}

/* VS_ERR_NXIO: the certificate names a volume that does not exist. */
static enum vs_err VS_MUST_USE confine(struct connection *c, struct session *session)
{
	struct service *s = c->service;
	enum vs_err err = node_barrier(s->cfg.node);

	if (!err)
		err = volume_heir_follow(s->keys, &session->peer.volume);
	/* Before the record is read, so that a deletion either shows or closes the connection. */
	mutex_lock(&s->mutex);
	(void)volume_view_init(&c->confinement.view, s->keys, s->keys,
			       volume_tag_id(session->peer.volume), session->id);
	mutex_unlock(&s->mutex);
	if (!err)
		err = confine_check_volume(s->keys, session->peer.volume);
	return err == VS_ERR_NOENT ? VS_ERR_NXIO : err;
}

static enum vs_err VS_MUST_USE keep_rights(struct service *s, const struct channel_peer *peer)
{
	char key[TLS_FINGERPRINT_TEXT_MAX], text[CHANNEL_TEXT_MAX + sizeof key + 128];
	uint8_t narrower[TLS_FINGERPRINT_LEN];
	const enum vs_err err = key_holder_keep_rights(s->keys, peer, narrower);

	if (err != VS_ERR_NOTSUP)
		return err;
	snprintf(text, sizeof text,
		 "client %s is refused: its certificate allows more than that of its key %s, which "
		 "is not revoked",
		 peer->name, tls_fingerprint_text(narrower, key));
	s->cfg.news(s->cfg.arg, text);
	return err;
}

static enum vs_err VS_MUST_USE attach(struct connection *c, struct session *session,
				      struct knowledge known, struct wire_message *reply)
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
	err = service_can_serve(s) ? s->cfg.admit(s->cfg.arg, session->id, &cancel)
				   : VS_ERR_NO_QUORUM;
	/* The handshake has used this member's clock. */
	if (!err && session->peer.expires_at &&
	    session->peer.expires_at < (int64_t)(keyspace_agreed_ns(s->keys) / 1000000000))
		err = VS_ERR_PERM;
	if (!err)
		err = check_history(s, session->id, &known);
	if (!err && session->peer.volume)
		err = volume_tag_id(session->peer.volume) ? confine(c, session) : VS_ERR_NXIO;
	if (!err)
		err = keep_rights(s, &session->peer);
	if (!err)
		err = key_holder_note_use(s->keys,
					  (struct key_holder){.client = session->peer.name},
					  session->peer.certificate, session->peer.issued_by);
	if (!err)
		err = session_attach(s->keys, session, known.version, slots);
	if (err)
		return err;
	status_measure(s, &status);
	writer_le64(&reply->body, known.history);
	writer_le64(&reply->body, session->began);
	writer_le32(&reply->body, session->losses);
	writer_le64(&reply->body, connection_volume(c));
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

void serve_attach(struct connection *c, const struct wire_message *request)
{
	struct service *s = c->service;
	struct reader r = wire_reader(request);
	const uint32_t version = reader_le32(&r);
	struct knowledge known = {.version = version, .history = reader_le64(&r)};
	struct session session = {.id = reader_le64(&r),
				  .member = s->cfg.id,
				  .peer = c->session.peer};
	struct wire_message *reply;
	struct bytes label;

	session.generation = reader_le64(&r);
	(void)reader_le64(&r);
	known.seen = wire_position_decode(&r);
	label = wire_rest(&r);
	if (version < WIRE_VERSION_OLDEST || version > WIRE_VERSION) {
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
	reply = wire_message_new(WIRE_REPLY, 28 + 16 * WIRE_TOKENS + WIRE_STATUS_MAX);
	if (reply)
		reply->status = attach(c, &session, known, reply);
	if (reply && reply->status == VS_ERR_NO_QUORUM)
		refer_to_others(c);
	mutex_lock(&s->mutex);
	if (reply && !reply->status) {
		c->session = session;
		c->attached = true;
	}
	reply_queue(c, request->token, reply, false);
	mutex_unlock(&s->mutex);
	wire_flush(c->wire);
}

/* The mount is gone, and will not attach again. */
static enum vs_err VS_MUST_USE end_for_good(struct service *s, const struct session *session)
{
	enum vs_err err = session_end(s->keys, session, SESSION_CLOSED);

	if (!err)
		err = session_hand_over(s->keys, session->id);
	return err ? err : session_sweep(s->keys, session->id);
}

/* What it has just removed may be open elsewhere, so the leader releases that later (hold.h). */
void serve_detach(struct connection *c, const struct wire_message *request)
{
	struct service *s = c->service;
	struct key prefix, k;

	(void)request;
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

/* --- the successor of a client that has crashed --- */

static bool has_same_name(const struct session *a, const struct session *b)
{
	return a->id != b->id && a->peer.read_only == b->peer.read_only &&
	       a->peer.volume == b->peer.volume && !strcmp(a->peer.name, b->peer.name) &&
	       !strcmp(a->peer.address, b->peer.address) && !strcmp(a->label, b->label);
}

struct same_name {
	const struct session *of;
	struct writer *ids;
};

static enum vs_err add_same_name(void *arg, const struct session *s)
{
	const struct same_name *n = arg;

	if (has_same_name(s, n->of) && n->ids->len < n->ids->cap)
		writer_le64(n->ids, s->id);
	return VS_OK;
}

void serve_same_name(struct connection *c, const struct wire_message *request)
{
	struct wire_message *m = wire_message_new(WIRE_REPLY, SAME_NAME_MAX * sizeof(uint64_t));

	if (m)
		m->status = session_each(c->service->keys, add_same_name,
					 &(struct same_name){&c->session, &m->body});
	if (m && !m->status)
		m->status = session_each_former(c->service->keys, add_same_name,
						&(struct same_name){&c->session, &m->body});
	mutex_lock(&c->service->mutex);
	reply_queue(c, request->token, m, false);
	mutex_unlock(&c->service->mutex);
	wire_flush(c->wire);
}

/* A clone behind the same address translation looks like the same machine, but it answers. */
static bool answers(struct service *s, uint64_t session)
{
	const uint64_t until_ms = service_now_ms(s) + service_heartbeat_ms(s);
	uint8_t answer;

	while (callbacks_send(s->cfg.callbacks, s->cfg.node, session, bytes_text(""), 0, &answer)) {
		if (service_now_ms(s) >= until_ms)
			return false;
		usleep(SERVICE_TICK_MS * 1000);
	}
	return true;
}

static enum vs_err VS_MUST_USE end_former(struct service *s, uint64_t session)
{
	const enum vs_err err = session_end_former(s->keys, session, SESSION_CLOSED);

	return err ? err : session_sweep(s->keys, session);
}

/* The end is conditional on the record, so a client that attaches meanwhile keeps its session. */
void serve_succeed(struct connection *c, const struct wire_message *request)
{
	struct service *s = c->service;
	struct reader r = wire_reader(request);
	const uint64_t id = reader_le64(&r);
	struct session old;
	enum vs_err err = session_get(s->keys, id, &old);
	const bool is_former = err == VS_ERR_NOENT;

	if (is_former)
		err = session_get_former(s->keys, id, &old);
	if (!reader_done(&r))
		request_refuse(c, MALFORMED);
	else if (err)
		reply_status(c, request, err);
	else if (!has_same_name(&old, &c->session))
		request_deny(c, request);
	else if (is_former)
		reply_status(c, request, end_former(s, id));
	else
		reply_status(c, request, answers(s, id) ? VS_ERR_BUSY : end_for_good(s, &old));
}
