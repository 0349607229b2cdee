/* client: life cycle, and the calls of replica.h that concern neither keys nor the lease. */
#include "consensus/client/client_int.h"

#include <stdio.h>
#include <stdlib.h>

#define OPEN_POLL_MS 20u
#define DETACH_MS 2000u
#define PLENTY_BYTES (256u << 20) /* with less, the figures of the last heartbeat are too old */

/* --- properties --- */

static bool has_leader(struct replica *r)
{
	struct client *c = client_of(r);
	bool has;

	mutex_lock(&c->mutex);
	has = client_is_attached(c) && c->status.flags & WIRE_KEEPS_UP;
	mutex_unlock(&c->mutex);
	return has;
}

static bool has_flag(struct client *c, uint8_t flag)
{
	bool has;

	mutex_lock(&c->mutex);
	has = c->status.flags & flag;
	mutex_unlock(&c->mutex);
	return has;
}

static uint64_t mono_ns(struct replica *r)
{
	const struct client *c = client_of(r);

	return c->cfg.env->ops->now_mono_ns(c->cfg.env);
}

static uint64_t read_number(struct client *c, const uint64_t *field)
{
	uint64_t number;

	mutex_lock(&c->mutex);
	number = *field;
	mutex_unlock(&c->mutex);
	return number;
}

static int64_t grace_ns(struct replica *r)
{
	return (int64_t)read_number(client_of(r), &client_of(r)->grace_ns);
}

static uint64_t last_index(struct replica *r)
{
	return read_number(client_of(r), &client_of(r)->last_index);
}

static uint32_t feature_level(struct replica *replica)
{
	struct client *c = client_of(replica);
	bool has_level_6;

	mutex_lock(&c->mutex);
	has_level_6 = c->status.flags & WIRE_HAS_LEVEL_6;
	mutex_unlock(&c->mutex);
	return has_level_6 ? 6 : 5;
}

static enum vs_err ids(struct replica *r, uint64_t volume, struct replica_ids *out)
{
	struct client *c = client_of(r);
	uint8_t value[8] = {0};
	struct key k;
	size_t len;
	enum vs_err err;

	mutex_lock(&c->mutex);
	out->unused_from = id_ranges_get(&c->ids, volume).next;
	out->unused_to = id_ranges_get(&c->ids, volume).end;
	mutex_unlock(&c->mutex);
	/* df opens the mount point, which must not wait for a member. */
	out->end = UINT64_MAX;
	if (!has_leader(r))
		return VS_OK;
	key_set(&k, bytes_text(KEY_NEXT_ID));
	err = keyspace_get(&r->keyspace, &k, value, sizeof value, &len);
	out->end = get_le64(value);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

static void sync_async(struct replica *r, struct sync_waiter *w)
{
	w->done(w, keyspace_sync(&r->keyspace, w->index));
}

static enum vs_err barrier(struct replica *r)
{
	return sublease_barrier(r, 0, NULL);
}

/* --- the file system's callbacks --- */

static void set_observer(struct replica *r, replica_observer_fn observe, void *arg)
{
	struct client *c = client_of(r);

	mutex_lock(&c->callback_mutex);
	c->observe = observe;
	c->observe_arg = arg;
	mutex_unlock(&c->callback_mutex);
}

static void set_answer(struct replica *r, replica_answer_fn answer, void *arg)
{
	struct client *c = client_of(r);

	mutex_lock(&c->callback_mutex);
	c->answer = answer;
	c->answer_arg = arg;
	mutex_unlock(&c->callback_mutex);
}

static void set_wait_policy(struct replica *r, bool (*keeps_waiting)(void *arg), void *arg)
{
	struct client *c = client_of(r);

	mutex_lock(&c->mutex);
	c->keeps_waiting = keeps_waiting;
	c->wait_arg = arg;
	mutex_unlock(&c->mutex);
}

/* The member decides how long a lease lasts. */
static void lease_attach(struct replica *r, uint32_t lease_ms, replica_recall_fn recall, void *arg)
{
	struct client *c = client_of(r);

	(void)lease_ms;
	mutex_lock(&c->callback_mutex);
	mutex_lock(&c->mutex);
	c->recall = recall;
	c->recall_arg = arg;
	mutex_unlock(&c->mutex);
	mutex_unlock(&c->callback_mutex);
}

static void lease_detach(struct replica *r)
{
	lease_attach(r, 0, NULL, NULL);
}

static enum vs_err ask(struct replica *r, uint64_t session, struct bytes callback,
		       uint32_t alive_ms, uint8_t *answer)
{
	uint8_t head[8];
	struct call call = {.kind = WIRE_ASK,
			    .part = {{head, sizeof head}, callback},
			    .once = true};
	bool answered;

	(void)alive_ms;
	put_le64(head, session);
	answered = !client_call(client_of(r), &call) && call.reply->body.len == 1;
	if (answered)
		*answer = *call.reply->body.p;
	free(call.reply);
	return answered ? VS_OK : VS_ERR_NOENT;
}

static enum vs_err each_mount(struct replica *replica, replica_mount_fn each, void *arg)
{
	struct call call = {.kind = WIRE_MOUNTS};
	enum vs_err err = client_call(client_of(replica), &call);
	struct reader r = err ? reader_of(NULL, 0) : wire_reader(call.reply);

	while (!err && r.off < r.len) {
		struct replica_mount m = {.session = reader_le64(&r)};
		const uint8_t *name;
		size_t len;

		m.volume = reader_le64(&r);
		m.is_absent = reader_u8(&r);
		len = reader_le16(&r);
		name = reader_take(&r, len);
		if (r.bad || len >= sizeof m.name) {
			err = client_reject_reply(client_of(replica));
		} else {
			memcpy(m.name, name, len);
			err = each(arg, &m);
		}
	}
	free(call.reply);
	return err;
}

/* --- space --- */

/* receive.c takes the figures from the reply. */
static enum vs_err measure_space(struct client *c, enum wire_space_action action)
{
	const uint8_t body = (uint8_t)action;
	struct call call = {.kind = WIRE_SPACE, .part = {{&body, 1}}, .once = true};
	enum vs_err err = client_call(c, &call);

	free(call.reply);
	return err;
}

/* Without a member, the last figures of the majority have to do: the next member is one of it. */
static struct wire_space known_space(struct client *c)
{
	struct wire_space space;
	bool is_plenty;

	mutex_lock(&c->mutex);
	is_plenty = c->status.space.sure_bytes > c->bytes_since_status + PLENTY_BYTES;
	mutex_unlock(&c->mutex);
	if (!is_plenty)
		(void)measure_space(c, WIRE_SPACE_MEASURE);
	mutex_lock(&c->mutex);
	space = c->status.space;
	if (!client_is_attached(c)) {
		space.avail_bytes = space.majority_avail_bytes;
		space.sure_bytes = space.majority_sure_bytes;
	}
	if (is_plenty && space.sure_bytes > c->bytes_since_status) {
		space.avail_bytes -= c->bytes_since_status;
		space.sure_bytes -= c->bytes_since_status;
	}
	mutex_unlock(&c->mutex);
	return space;
}

static enum vs_err space(struct replica *r, struct replica_space *out)
{
	const struct wire_space s = known_space(client_of(r));

	*out = (struct replica_space){s.total_bytes, s.avail_bytes, s.sure_bytes, 0};
	/* Its certificate may have been replaced: fail the write, not only the close. */
	return has_flag(client_of(r), WIRE_MAY_WRITE) ? VS_OK : VS_ERR_ROFS;
}

static bool has_tier(struct replica *r)
{
	struct client *c = client_of(r);
	bool has;

	mutex_lock(&c->mutex);
	has = c->status.flags & WIRE_HAS_TIER;
	mutex_unlock(&c->mutex);
	return has;
}

static enum vs_err majority_space(struct replica *r, struct replica_space *out)
{
	const struct wire_space s = known_space(client_of(r));

	*out = (struct replica_space){s.majority_total_bytes, s.majority_avail_bytes,
				      s.majority_sure_bytes, 0};
	return VS_OK;
}

static enum vs_err capacity(struct replica *r, uint64_t reserved_bytes,
			    struct replica_capacity *out)
{
	struct client *c = client_of(r);
	uint8_t body[8];
	struct call call = {.kind = WIRE_CAPACITY, .part = {{body, sizeof body}}, .once = true};

	put_le64(body, reserved_bytes);
	if (!client_call(c, &call) && call.reply->body.len == 32) {
		const uint8_t *p = call.reply->body.p;

		*out = (struct replica_capacity){get_le64(p), get_le64(p + 8), get_le64(p + 16),
						 get_le64(p + 24)};
	} else {
		struct wire_space s;

		/* Not known_space, whose figures only admit writes, and may be unlimited. */
		mutex_lock(&c->mutex);
		s = c->status.space;
		mutex_unlock(&c->mutex);
		s.avail_bytes -= reserved_bytes < s.avail_bytes ? reserved_bytes : s.avail_bytes;
		*out = (struct replica_capacity){s.total_bytes, s.avail_bytes, s.avail_bytes, 0};
	}
	free(call.reply);
	return VS_OK;
}

static bool frees_space(struct replica *r, uint64_t id)
{
	uint8_t body[8];
	struct call call = {.kind = WIRE_FREES_SPACE, .part = {{body, sizeof body}}, .once = true};
	bool frees;

	put_le64(body, id);
	frees = !client_call(client_of(r), &call) && call.reply->body.len == 1 &&
		call.reply->body.p[0];
	free(call.reply);
	return frees;
}

static bool wait_for_space(struct replica *r)
{
	return !measure_space(client_of(r), WIRE_SPACE_WAIT);
}

static enum vs_err VS_MUST_USE describe_batch(struct client *c, struct chunk_status *chunks,
					      uint32_t count)
{
	uint8_t body[WIRE_CHUNKS_MAX * 12];
	struct call call = {.kind = WIRE_CHUNKS, .part = {{body, (size_t)count * 12}}};
	enum vs_err err;

	for (size_t n = 0; n < count; n++) {
		put_le64(body + 12 * n, chunks[n].id.index);
		put_le32(body + 12 * n + 8, chunks[n].id.data_off);
	}
	err = client_call(c, &call);
	if (!err && call.reply->body.len != (size_t)count * WIRE_CHUNK_STATUS_LEN)
		err = client_reject_reply(c);
	for (size_t n = 0; !err && n < count; n++) {
		const uint8_t *p = call.reply->body.p + WIRE_CHUNK_STATUS_LEN * n;

		chunks[n] = (struct chunk_status){chunks[n].id, get_le32(p), get_le32(p + 4), p[8]};
	}
	free(call.reply);
	return err;
}

static enum vs_err describe_chunks(struct replica *r, struct chunk_status *chunks, uint32_t count)
{
	struct client *c = client_of(r);
	enum vs_err err = VS_OK;

	for (uint32_t n = 0; !err && n < count; n += WIRE_CHUNKS_MAX)
		err = describe_batch(c, chunks + n,
				     count - n < WIRE_CHUNKS_MAX ? count - n : WIRE_CHUNKS_MAX);
	return err;
}

static uint64_t returning_bytes(struct replica *r)
{
	struct client *c = client_of(r);
	struct call call = {.kind = WIRE_RETURNING, .once = true};
	uint64_t bytes = 0;

	if (!client_call(c, &call) && call.reply->body.len == 8)
		bytes = get_le64(call.reply->body.p);
	free(call.reply);
	return bytes;
}

/* No more can die than it has written, apart from holes; those are left to the members. */
static uint64_t dead_counter(struct replica *r)
{
	struct client *c = client_of(r);
	uint64_t bytes;

	mutex_lock(&c->mutex);
	bytes = c->stats.bytes_written;
	mutex_unlock(&c->mutex);
	return bytes;
}

static void kick(struct replica *r)
{
	(void)measure_space(client_of(r), WIRE_SPACE_COLLECT);
}

static const struct replica_ops ops = {
	.has_leader = has_leader,
	.mono_ns = mono_ns,
	.grace_ns = grace_ns,
	.ids = ids,
	.last_index = last_index,
	.sync_async = sync_async,
	.barrier = barrier,
	.snapshot_open = client_snapshot_open,
	.snapshot_close = client_snapshot_close,
	.has_tier = has_tier,
	.chunk_is_evicted = client_chunk_is_evicted,
	.feature_level = feature_level,
	.set_observer = set_observer,
	.set_wait_policy = set_wait_policy,
	.ask = ask,
	.each_mount = each_mount,
	.set_answer = set_answer,
	.lease_attach = lease_attach,
	.lease_detach = lease_detach,
	.lease_covers = sublease_covers,
	.lease_barrier = sublease_barrier,
	.space = space,
	.majority_space = majority_space,
	.capacity = capacity,
	.frees_space = frees_space,
	.wait_for_space = wait_for_space,
	.describe_chunks = describe_chunks,
	.returning_bytes = returning_bytes,
	.dead_counter = dead_counter,
	.kick = kick,
};

/* --- life cycle --- */

static void deallocate(struct client *c)
{
	link_stop(c);
	key_cache_free(c->cache);
	recent_data_free(&c->recent);
	cond_fini(&c->changed);
	cond_fini(&c->wake);
	for (uint32_t n = 0; n < WIRE_TOKENS; n++)
		cond_fini(&c->token[n].replied);
	mutex_fini(&c->mutex);
	mutex_fini(&c->ids_mutex);
	mutex_fini(&c->callback_mutex);
	free(c);
}

static struct client *allocate(const struct client_config *config)
{
	struct client *c = calloc(1, sizeof *c);

	if (!c)
		return NULL;
	c->cfg = *config;
	c->cfg.timeout_ms = config->timeout_ms ? config->timeout_ms : TIMEOUT_CALL_MS;
	c->cfg.cache_bytes = config->cache_bytes ? config->cache_bytes : CLIENT_CACHE_DEFAULT;
	c->base.ops = &ops;
	c->base.keyspace = (struct keyspace){&client_keyspace_ops, c};
	c->base.clustered = c->base.remote = true;
	c->base.read_only = c->wants_read_only = config->read_only;
	c->base.session = config->session;
	if (!config->session)
		config->env->ops->random(config->env, &c->base.session, sizeof c->base.session);
	c->base.session |= WIRE_SESSION_BIT;
	c->status.heartbeat_ms = TIMEOUT_HEARTBEAT_MS; /* until a member has said its own */
	attachment_recall(c);
	mutex_init(&c->callback_mutex);
	mutex_init(&c->ids_mutex);
	mutex_init(&c->mutex);
	cond_init(&c->wake);
	for (uint32_t n = 0; n < WIRE_TOKENS; n++)
		cond_init(&c->token[n].replied);
	cond_init(&c->changed);
	c->cache = key_cache_new(c->cfg.cache_bytes);
	return c;
}

static enum vs_err VS_MUST_USE await_session(struct client *c, char why[CHANNEL_WHY_MAX])
{
	const struct vs_cancel *cancel = c->cfg.cancel;
	enum vs_err err = VS_OK;
	uint64_t until_ms;

	mutex_lock(&c->mutex);
	until_ms = c->attachment.began ? UINT64_MAX : client_run_ms(c) + c->cfg.timeout_ms;
	while (!err && !c->stats.connections) {
		if (c->refusal)
			err = c->refusal;
		else if (cancel && cancel->wanted(cancel->arg))
			err = VS_ERR_INTR;
		else if (client_run_ms(c) >= until_ms)
			err = VS_ERR_TIMEOUT;
		else
			(void)cond_wait_ms(&c->changed, &c->mutex, OPEN_POLL_MS);
		if (*c->stats.problem)
			memcpy(why, *c->refused ? c->refused : c->stats.problem, CHANNEL_WHY_MAX);
	}
	if (err == VS_ERR_TIMEOUT && c->attachment.wire && !*why)
		snprintf(why, CHANNEL_WHY_MAX,
			 "%.63s: it gave no session in time; it may wait for a majority",
			 c->stats.address);
	c->base.chunk_bytes = c->status.chunk_bytes;
	mutex_unlock(&c->mutex);
	return err;
}

enum vs_err client_open(const struct client_config *config, struct client **out,
			char why[CHANNEL_WHY_MAX])
{
	struct client *c;
	enum vs_err err;

	vs_assert(config->seed_count && config->seed_count <= CLIENT_SEEDS_MAX);
	*why = 0;
	c = allocate(config);
	err = c && c->cache ? link_start(c) : VS_ERR_NOMEM;
	if (!err)
		err = await_session(c, why);
	if (!err) {
		*out = c;
		return VS_OK;
	}
	if (!*why || err == VS_ERR_INTR)
		snprintf(why, CHANNEL_WHY_MAX, "%s", vs_err_text(err));
	if (c)
		deallocate(c);
	return err;
}

uint32_t client_end_predecessors(struct client *c, bool (*is_dead)(void *arg, uint64_t session),
				 void *arg)
{
	struct call list = {.kind = WIRE_SAME_NAME};
	struct reader r = reader_of(NULL, 0);
	uint32_t ended = 0;

	if (!client_call(c, &list))
		r = wire_reader(list.reply);
	while (r.len - r.off >= 8) {
		const uint8_t *id = reader_take(&r, 8);
		struct call end = {.kind = WIRE_SUCCEED, .part = {{id, 8}}};

		ended += is_dead(arg, get_le64(id)) && !client_call(c, &end);
		free(end.reply);
	}
	free(list.reply);
	return ended;
}

void client_reconnect(struct client *c, const char *why)
{
	mutex_lock(&c->mutex);
	client_disconnect(c, why);
	mutex_unlock(&c->mutex);
}

void client_hurry(struct client *c, uint32_t limit_ms)
{
	mutex_lock(&c->mutex);
	c->hurry_timeout_ms = limit_ms;
	if (!c->hurry_ms)
		c->hurry_ms = client_run_ms(c);
	mutex_unlock(&c->mutex);
}

/* The member answers by closing the connection.  `stop` keeps the session from beginning again. */
void client_close(struct client *c)
{
	mutex_lock(&c->mutex);
	c->stop = true;
	if (client_is_attached(c)) {
		const uint64_t until_ms = client_now_ms(c) + DETACH_MS;

		client_send(c, wire_message_new(WIRE_DETACH, 0));
		while (c->attachment.wire && client_now_ms(c) < until_ms)
			(void)cond_wait_ms(&c->changed, &c->mutex, OPEN_POLL_MS);
	}
	mutex_unlock(&c->mutex);
	deallocate(c);
}

struct replica *client_replica(struct client *c)
{
	return &c->base;
}

void client_set_read_only(struct client *c, bool read_only)
{
	mutex_lock(&c->mutex);
	c->wants_read_only = read_only;
	c->base.read_only = read_only || !(c->status.flags & WIRE_MAY_WRITE);
	mutex_unlock(&c->mutex);
}

static int64_t clock_ahead_s(const struct client *c)
{
	struct env *env = c->cfg.env;
	const uint64_t offset = c->date_offset_ns;
	const uint64_t own = env->ops->now_real_ns(env) - env->ops->now_mono_ns(env);

	return offset ? (int64_t)(own - offset) / 1000000000 : 0;
}

void client_status(struct client *c, struct client_status *out)
{
	mutex_lock(&c->mutex);
	*out = c->stats;
	out->clock_ahead_s = client_is_attached(c) ? clock_ahead_s(c) : 0;
	out->session = c->base.session;
	out->cluster = c->status.cluster;
	out->connected = client_is_attached(c);
	if (*c->refused) /* it says more than that another member is down */
		memcpy(out->problem, c->refused, sizeof out->problem);
	out->has_majority = client_is_attached(c) && c->status.flags & WIRE_KEEPS_UP;
	out->may_write = c->status.flags & WIRE_MAY_WRITE;
	out->member = c->status.member;
	out->lease_ms = c->status.lease_ms;
	out->session_ms = c->status.session_ms;
	out->members = c->status.members;
	out->running = c->status.running;
	out->cache_bytes = key_cache_bytes(c->cache);
	out->cache_limit_bytes = c->cfg.cache_bytes;
	mutex_unlock(&c->mutex);
}
