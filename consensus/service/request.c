/* request: dispatching a client's messages, and those that neither read nor change keys. */
#include "consensus/service/activity.h"
#include "consensus/service/service_int.h"
#include "engine/object/object_delegation.h"
#include "engine/object/object_sharing.h"
#include "engine/store/store_volume.h"

#include "consensus/node/node_free_space.h"

#include <stdlib.h>
#include <unistd.h>

#define IDS_PACE_MS 20u /* between the blocks that one member gives a volume's confined clients */
#define CALLBACK_ID_OFF 1u

/* --- small requests: they fill in the reply, and return its status --- */

/* Ids cost no quota, and all volumes take them from one counter. */
static void await_turn_for_ids(struct connection *c)
{
	struct service *s = c->service;
	uint64_t due_ms = service_now_ms(s);

	mutex_lock(&s->mutex);
	for (const struct connection *other = s->connections; other; other = other->next)
		if (connection_volume(other) == connection_volume(c) && other->ids_due_ms > due_ms)
			due_ms = other->ids_due_ms;
	c->ids_due_ms = due_ms + IDS_PACE_MS;
	mutex_unlock(&s->mutex);
	while (!c->closed && service_now_ms(s) < due_ms)
		usleep(IDS_PACE_MS * 1000 / 4);
}

static enum vs_err serve_ids(struct connection *c, struct reader *r, struct writer *w)
{
	const uint64_t volume = reader_done(r) ? 0 : reader_le64(r);
	struct service *s = c->service;
	struct id_range block;
	enum vs_err err;

	if (!reader_done(r))
		return VS_ERR_BAD_FRAME;
	if (c->session.peer.read_only)
		return VS_ERR_ROFS;
	if (connection_volume(c) && volume != connection_volume(c))
		return VS_ERR_ACCES;
	if (connection_volume(c))
		await_turn_for_ids(c);
	err = c->closed ? VS_ERR_INTR : store_new_volume_block(s->cfg.store, volume, &block);
	if (err)
		return err;
	mutex_lock(&s->mutex);
	for (uint64_t id = block.next; id < block.end; id++)
		if (!watch_add(c, id, WATCH_READ | WATCH_OBJECT | WATCH_NAMES))
			break;
	mutex_unlock(&s->mutex);
	writer_le64(w, block.next);
	writer_le32(w, (uint32_t)(block.end - block.next));
	if (volume)
		writer_le64(w, volume);
	return VS_OK;
}

/*
 * A confined client may ask any mount about one of its files, and recall its root.  Other
 * callbacks, whose id is 0 or that of a volume, make a mount work on all its files, and go only to
 * fellows.
 */
static bool may_ask(struct connection *c, uint64_t session, struct bytes callback)
{
	const uint64_t id = callback.len >= CALLBACK_ID_OFF + 8
				    ? get_le64((const uint8_t *)callback.p + CALLBACK_ID_OFF)
				    : 0;
	const bool is_about_one =
		id && (id % VOLUME_ID_BLOCK || *(const uint8_t *)callback.p == DELEGATION_CALLBACK);
	struct session asked;

	return !connection_volume(c) || (is_about_one && !connection_admit_id(c, id)) ||
	       (!session_get(c->service->keys, session, &asked) &&
		asked.peer.volume == c->session.peer.volume);
}

static enum vs_err serve_ask(struct connection *c, struct reader *r, struct writer *w)
{
	const uint64_t session = reader_le64(r);
	const struct bytes callback = wire_rest(r);
	uint8_t answer;

	if (r->bad || callback.len > REPLICA_CALLBACK_MAX)
		return VS_ERR_BAD_FRAME;
	if (!may_ask(c, session, callback))
		return VS_ERR_ACCES;
	if (callbacks_send(c->service->cfg.callbacks, c->service->cfg.node, session, callback, 0,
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
	if (action == WIRE_SPACE_WAIT && !node_wait_for_space(s->cfg.node))
		return VS_ERR_NOSPC;
	err = s->cfg.space.measure(s->cfg.space.arg, &space);
	if (!err)
		wire_space_encode(w, &space);
	return err;
}

static enum vs_err serve_capacity(struct connection *c, struct reader *r, struct writer *w)
{
	const struct service *s = c->service;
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
	writer_le64(w, connection_volume(c) ? 0 : capacity.objects);
	return VS_OK;
}

static enum vs_err serve_frees_space(struct connection *c, struct reader *r, struct writer *w)
{
	const struct service *s = c->service;
	const uint64_t id = reader_le64(r);

	if (!reader_done(r))
		return VS_ERR_BAD_FRAME;
	writer_u8(w, !connection_admit_id(c, id) && !node_others_share_data(s->cfg.node) &&
			     object_frees_space(s->cfg.store, id));
	return VS_OK;
}

static enum vs_err serve_chunks(struct connection *c, struct reader *r, struct writer *w)
{
	const struct service *s = c->service;
	struct chunk_status chunks[WIRE_CHUNKS_MAX];
	uint32_t count = 0;
	enum vs_err err;

	for (; count < WIRE_CHUNKS_MAX && !r->bad && r->off < r->len; count++) {
		chunks[count].id.index = reader_le64(r);
		chunks[count].id.data_off = reader_le32(r);
		if (connection_admit_chunk(c, chunks[count].id))
			chunks[count].id = (struct chunk_id){0, 0}; /* which does not exist */
	}
	err = reader_done(r) ? s->cfg.space.describe(s->cfg.space.arg, chunks, count)
			     : VS_ERR_BAD_FRAME;
	for (uint32_t n = 0; !err && n < count; n++) {
		writer_le32(w, chunks[n].len);
		writer_le32(w, chunks[n].refs);
		writer_u8(w, chunks[n].flags);
	}
	return err;
}

static enum vs_err serve_returning(struct connection *c, struct reader *r, struct writer *w)
{
	const struct service_space *space = &c->service->cfg.space;

	if (!reader_done(r))
		return VS_ERR_BAD_FRAME;
	writer_le64(w, space->returning(space->arg, c->session.id));
	return VS_OK;
}

static enum vs_err answer(struct connection *c, const struct wire_message *request,
			  struct writer *w)
{
	struct reader r = wire_reader(request);

	switch (request->kind) {
	case WIRE_IDS:
		return serve_ids(c, &r, w);
	case WIRE_ASK:
		return serve_ask(c, &r, w);
	case WIRE_SPACE:
		return serve_space(c->service, &r, w);
	case WIRE_CAPACITY:
		return serve_capacity(c, &r, w);
	case WIRE_FREES_SPACE:
		return serve_frees_space(c, &r, w);
	case WIRE_CHUNKS:
		return serve_chunks(c, &r, w);
	case WIRE_RETURNING:
		return serve_returning(c, &r, w);
	default:
		return VS_ERR_BAD_FRAME;
	}
}

/* An idle client measures the space, which must not keep the member's lease in use. */
static void serve_small(struct connection *c, const struct wire_message *request)
{
	struct wire_message *reply =
		wire_message_new(WIRE_REPLY, request->kind == WIRE_CHUNKS
						     ? WIRE_CHUNKS_MAX * WIRE_CHUNK_STATUS_LEN
						     : WIRE_SPACE_LEN);

	if (reply && (reply->status = answer(c, request, &reply->body)) == VS_ERR_BAD_FRAME)
		request_refuse(c, MALFORMED);
	mutex_lock(&c->service->mutex);
	reply_queue(c, request->token, reply, false);
	mutex_unlock(&c->service->mutex);
	wire_flush(c->wire);
}

static enum vs_err count_mount(void *count, const struct replica_mount *m)
{
	(void)m;
	++*(size_t *)count;
	return VS_OK;
}

struct mount_list {
	struct writer *w;
	uint64_t volume; /* unless 0, only the clients that are confined to it */
};

static enum vs_err put_mount(void *arg, const struct replica_mount *m)
{
	const struct mount_list *list = arg;
	struct writer *w = list->w;

	if (list->volume && m->volume != list->volume)
		return VS_OK;
	writer_le64(w, m->session);
	writer_le64(w, m->volume);
	writer_u8(w, m->is_absent);
	writer_le16(w, (uint16_t)strlen(m->name));
	writer_bytes(w, m->name, strlen(m->name));
	return w->bad ? VS_ERR_TOOBIG : VS_OK;
}

static void serve_mounts(struct connection *c, const struct wire_message *request)
{
	enum { NEWCOMERS = 64, MOUNT_LEN_MAX = 19 + REPLICA_MOUNT_NAME_MAX };
	const struct service_config *cfg = &c->service->cfg;
	size_t count = NEWCOMERS;
	enum vs_err err = cfg->each_mount(cfg->arg, c->session.id, count_mount, &count);
	struct wire_message *reply =
		wire_message_new(WIRE_REPLY, count < WIRE_BODY_MAX / MOUNT_LEN_MAX
						     ? count * MOUNT_LEN_MAX
						     : WIRE_BODY_MAX);

	if (reply && !err)
		err = cfg->each_mount(cfg->arg, c->session.id, put_mount,
				      &(struct mount_list){&reply->body, connection_volume(c)});
	if (reply && !err) {
		reply_send(c, request, reply);
	} else {
		reply_status(c, request, reply ? err : VS_ERR_NOMEM);
		free(reply);
	}
}

void serve_request(struct connection *c, const struct wire_message *request)
{
	static void (*const serve[WIRE_REQUESTS_END])(struct connection *,
						      const struct wire_message *) = {
		[WIRE_ATTACH] = serve_attach,       [WIRE_FETCH] = serve_fetch,
		[WIRE_READ] = serve_read,           [WIRE_CHUNK] = serve_chunk,
		[WIRE_PROPOSE] = serve_propose,     [WIRE_BARRIER] = serve_barrier,
		[WIRE_RENEW] = serve_renew,         [WIRE_DETACH] = serve_detach,
		[WIRE_SAME_NAME] = serve_same_name, [WIRE_SUCCEED] = serve_succeed,
		[WIRE_MOUNTS] = serve_mounts,
	};

	vs_assert(request->kind < WIRE_REQUESTS_END);
	vs_assert((request->kind == WIRE_ATTACH) != c->attached); /* C19 */
	/* A client must learn the position of what it is shown.  But a failure must not stop reads.
	 */
	if ((request->kind == WIRE_FETCH || request->kind == WIRE_PROPOSE) &&
	    !service_has_position(c->service))
		service_extend_history(c->service);
	if (serve[request->kind])
		serve[request->kind](c, request);
	else
		serve_small(c, request);
}

/* --- callbacks to the client, and its notices --- */

/* It holds the asker and the low bits of its call, so any number of callbacks can be under way. */
static uint32_t callback_token(struct connection *c, uint32_t from, uint64_t call)
{
	uint32_t n = 0;

	while (n < ASKERS && c->asker[n].id != from)
		n++;
	if (n == ASKERS)
		n = c->asker_count++ % ASKERS;
	c->asker[n].id = from;
	c->asker[n].call = call;
	return c->callback_tokens[c->callback_count++ % CALLBACKS_KEPT] =
		       (uint32_t)call * ASKERS + n;
}

/* With another token, a confined client could answer any call of that member. */
static bool may_answer(const struct connection *c, uint32_t token)
{
	for (uint32_t n = 0; n < CALLBACKS_KEPT && n < c->callback_count; n++)
		if (c->callback_tokens[n] == token)
			return true;
	return !connection_volume(c);
}

/* The call with those bits that is nearest to the asker's latest. */
static uint64_t call_of(uint32_t token, uint64_t latest)
{
	const int32_t ahead = (int32_t)(token - token % ASKERS - (uint32_t)latest * ASKERS);

	return latest + (uint64_t)(ahead / (int64_t)ASKERS);
}

void service_ask(struct service *s, uint64_t session, uint32_t from, uint64_t token,
		 struct bytes callback)
{
	bool is_attached = false;
	struct connection *c;

	if (!s->count || callback.len > REPLICA_CALLBACK_MAX)
		return;
	mutex_lock(&s->mutex);
	for (c = s->connections; c && (c->session_id != session || !c->attached || c->closed);)
		c = c->next;
	if (c) {
		struct wire_message *m = wire_message_new(WIRE_CALLBACK, callback.len);

		if (m) {
			m->token = callback_token(c, from, token);
			writer_bytes(&m->body, callback.p, callback.len);
		}
		wire_queue(c->wire, m);
		wire_flush_soon(c->wire);
		is_attached = true;
	}
	mutex_unlock(&s->mutex);
	if (is_attached)
		calls_reply(s->cfg.callbacks->calls, from, token, bytes_of(NULL, 0));
}

static void pass_answer_on(struct connection *c, const struct wire_message *m)
{
	const uint32_t n = m->token % ASKERS;
	struct service *s = c->service;
	uint32_t from;
	uint64_t call;

	mutex_lock(&s->mutex);
	from = may_answer(c, m->token) ? c->asker[n].id : 0;
	call = call_of(m->token, c->asker[n].call);
	mutex_unlock(&s->mutex);
	if (from)
		calls_reply(s->cfg.callbacks->calls, from, call, bytes_of(m->body.p, 1));
}

/* The client says only how much it has done.  Its connection says for whom that counts. */
static void take_activity(struct connection *c, const struct wire_message *m)
{
	const struct channel_peer *peer = &c->session.peer;
	struct service *s = c->service;
	bool is_valid;

	mutex_lock(&s->mutex);
	is_valid = c->attached;
	mutex_unlock(&s->mutex);
	if (is_valid && s->cfg.activity) {
		const struct activity_sender sender = {.client = *peer->name ? peer->name
									     : peer->address,
						       .volume = connection_volume(c)};

		is_valid = activity_add_report(s->cfg.activity, s->keys, &sender,
					       bytes_of(m->body.p, m->body.len));
	}
	if (!is_valid)
		request_refuse(c, MALFORMED);
}

void serve_notice(struct connection *c, const struct wire_message *m)
{
	if (m->kind == WIRE_RECALLED) {
		mutex_lock(&c->service->mutex);
		recall_answered(c, m->token);
		mutex_unlock(&c->service->mutex);
	} else if (m->kind == WIRE_ANSWER && m->body.len == 1) {
		pass_answer_on(c, m);
	} else if (m->kind == WIRE_ACTIVITY) {
		take_activity(c, m);
	} else if (m->kind != WIRE_HEARTBEAT) {
		request_refuse(c, MALFORMED);
	}
}
