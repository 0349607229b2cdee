/* propose: a client's transactions, and its reservations of creates (witness.h). */
#include "consensus/node/node_free_space.h"
#include "consensus/service/permit.h"
#include "consensus/service/service_int.h"
#include "engine/store/chunk_record.h"

#include <stdlib.h>

#define RESERVATION_LEN_MAX 2048u

/* --- transactions --- */

bool service_is_alone_full(struct service *s)
{
	struct store_space space;
	struct node_view view;
	uint64_t needed;

	if (store_space(s->cfg.store, &space))
		return false;
	/* The others leave such a disk out, so a client gains by moving before it is quite full. */
	needed = node_disk_has_shrunk(s->cfg.node) ? node_low_bytes(space.segment_bytes)
						   : NODE_CHUNK_COST;
	/* A mount checks the first figure, and the admission of a proposal the second. */
	if (space.avail_bytes >= NODE_CHUNK_COST && space.sure_bytes >= needed)
		return false;
	node_view(s->cfg.node, &view);
	return membership_voters(&view.members) > 2 &&
	       node_majority_space(s->cfg.node) >= needed + 3 * NODE_CHUNK_COST;
}

/* Whether the transaction is certain not to have happened, and not for a fault of this member. */
static bool is_refusal(struct service *s, enum vs_err err)
{
	if (err == VS_ERR_NOSPC && service_is_alone_full(s))
		return false;
	return err == VS_ERR_COND || err == VS_ERR_NOMEM || vs_err_class(err) == VS_CLASS_SPACE ||
	       (vs_err_class(err) == VS_CLASS_USER && err != VS_ERR_STALE);
}

static void reply_outcome(struct connection *c, const struct wire_message *request, enum vs_err err,
			  const struct txn_result *result)
{
	struct wire_message *m = wire_message_new(WIRE_REPLY, 12);

	if (m) {
		m->status = err;
		writer_le64(&m->body, result->index);
		writer_le32(&m->body, result->failed_item);
	}
	reply_send(c, request, m);
}

void serve_propose(struct connection *c, const struct wire_message *request)
{
	const struct bytes data = wire_data(request);
	const size_t table_len = 4 * (size_t)checksum_blocks(data.len);
	struct reader r = wire_reader(request);
	const uint64_t sequence = reader_le64(&r);
	const uint8_t use_reserve = reader_u8(&r);
	struct bytes meta = wire_rest(&r);
	struct txn_result result = {.failed_item = UINT32_MAX};
	uint32_t attachment_item;
	struct txn t;
	enum vs_err err;

	if (r.bad || meta.len < table_len ||
	    !chunk_matches(data.p, (uint32_t)data.len,
			   (const uint8_t *)meta.p + meta.len - table_len)) {
		request_refuse(c, "its data does not match its checksums");
		return;
	}
	meta.len -= table_len;
	txn_init(&t);
	err = connection_volume(c) ? confine_check_txn(&c->confinement, meta) : VS_OK;
	if (!err)
		err = permit_txn(c->service->keys, &c->session, meta, data.len, &t);
	attachment_item = t.items;
	session_txn_proposal(&t, &c->session, request->token, sequence);
	t.data = data;
	t.table = (const uint8_t *)meta.p + meta.len;
	t.party = c->party;
	t.use_reserve = use_reserve != 0;
	t.moves_data = use_reserve == WIRE_MOVES_DATA;
	if (connection_volume(c))
		confine_finish_txn(&c->confinement, &t);
	if (!err)
		err = keyspace_propose(c->service->keys, &t, &result);
	if (err == VS_ERR_ACCES)
		request_deny(c, request);
	else if (err && (!is_refusal(c->service, err) ||
			 (err == VS_ERR_COND && result.failed_item == attachment_item)))
		connection_close(c); /* the next attachment settles the outcome */
	else
		reply_outcome(c, request, err, &result);
	txn_fini(&t);
}

/* --- reservations --- */

static void unlist(struct service *s, struct reservation *r) REQUIRES(s->mutex)
{
	struct reservation **at = &s->reservations;

	while (*at != r)
		at = &(*at)->next;
	*at = r->next;
	free(r);
}

/* The first of the object, or with 0 of the connection, that nobody is storing. */
static struct reservation *find(const struct service *s, const struct connection *c,
				uint64_t object)
{
	struct reservation *r = s->reservations;

	while (r && (r->is_storing || (object ? r->object != object : r->connection != c)))
		r = r->next;
	return r;
}

static void on_effect(void *arg, const struct txn_effect *e) NO_TSA
{
	struct reservation *r =
		e->kind == TXN_RECORD_WRITTEN && e->object ? find(arg, NULL, e->object) : NULL;

	if (r)
		unlist(arg, r);
}

void reservations_applied(struct service *s, struct bytes meta)
{
	if (s->reservations)
		txn_decode_effects(meta, on_effect, s);
}

bool service_has_reservations(struct service *s)
{
	bool any;

	mutex_lock(&s->mutex);
	any = s->reservations;
	mutex_unlock(&s->mutex);
	return any;
}

/* False: all are taken. */
static bool find_free_slot(const struct service *s, uint32_t *slot)
{
	bool used[RESERVATION_SLOTS] = {0};

	for (const struct reservation *r = s->reservations; r; r = r->next) {
		vs_assert(r->slot < RESERVATION_SLOTS && !used[r->slot]);
		used[r->slot] = true;
	}
	for (*slot = 0; *slot < RESERVATION_SLOTS; ++*slot)
		if (!used[*slot])
			return true;
	return false;
}

/*
 * List r if the client has had the directory to itself all along, and the object has not been
 * created since `mark`.  It takes the place of an earlier one.  Returns its lease, or 0.
 */
static uint64_t list(struct service *s, struct reservation *r, uint64_t lease, uint64_t mark)
	REQUIRES(s->mutex)
{
	struct connection *c = r->connection;
	const struct lease_cover cover = lease_covers(s->cfg.lease, c->party, r->dir);
	const uint8_t *flags = watch_find(c, r->dir);
	struct reservation *earlier = find(s, c, r->object);

	if (c->closed || !flags || !(*flags & WATCH_OBJECT) || !cover.object ||
	    cover.joined != lease || watch_changed_since(s, r->object, mark) ||
	    (earlier ? earlier->connection != c : !find_free_slot(s, &r->slot)))
		return 0;
	if (earlier) {
		r->slot = earlier->slot;
		unlist(s, earlier);
	}
	r->next = s->reservations;
	s->reservations = r;
	return lease;
}

static enum vs_err VS_MUST_USE reserve(struct connection *c, uint64_t lease, uint64_t dir,
				       uint64_t object, const struct txn *t)
{
	struct service *s = c->service;
	struct reservation *r = malloc(sizeof *r + t->len);
	struct key_pair pair;
	struct key k;
	uint32_t slot;
	uint64_t mark;
	bool is_new, replaces;

	if (!r)
		return VS_ERR_NOMEM;
	*r = (struct reservation){
		.connection = c, .dir = dir, .object = object, .lease = lease, .len = t->len};
	memcpy(r->meta, t->buf, t->len);
	mutex_lock(&s->mutex);
	mark = watch_mark(s);
	mutex_unlock(&s->mutex);
	/* The client's own proposal of the create may have overtaken this request. */
	key_u64(&k, KEY_OBJECT, object);
	is_new = keyspace_find(s->keys, &k, &pair) == VS_ERR_NOENT;
	mutex_lock(&s->mutex);
	replaces = find(s, c, object);
	lease = is_new ? list(s, r, lease, mark) : 0;
	slot = r->slot;
	mutex_unlock(&s->mutex);
	if (!lease) {
		free(r);
		return VS_ERR_BUSY;
	}
	if (witness_reserve(s->cfg.witness, c->party, lease, WITNESS_OWN_SLOTS + slot, object, t))
		return VS_OK;
	mutex_lock(&s->mutex);
	r = replaces ? NULL : find(s, c, object); /* the create itself was acknowledged */
	if (r)
		unlist(s, r);
	mutex_unlock(&s->mutex);
	return VS_ERR_BUSY;
}

void serve_reserve(struct connection *c, const struct wire_message *request)
{
	struct reader r = wire_reader(request);
	const uint64_t dir = reader_le64(&r);
	const uint64_t object = reader_le64(&r);
	const struct bytes meta = wire_rest(&r);
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	if (r.bad || !object || request->data_len)
		err = VS_ERR_ACCES;
	else if (c->session.peer.read_only || connection_volume(c) ||
		 meta.len > RESERVATION_LEN_MAX)
		err = VS_ERR_BUSY;
	else
		err = permit_txn(c->service->keys, &c->session, meta, 0, &t);
	session_txn_if_era(&t, c->session.id, c->era);
	if (!err)
		err = t.bad ? t.bad : reserve(c, request->lease, dir, object, &t);
	txn_fini(&t);
	if (err == VS_ERR_ACCES)
		request_deny(c, request);
	else
		reply_status(c, request, err);
}

/*
 * Only while its lease lasts.  A revocation stores it too, and the file may then be removed before
 * this member has seen either.
 */
static void store(struct connection *c, const struct reservation *r)
{
	const struct service_config *cfg = &c->service->cfg;
	struct txn_result result = {0};
	struct roster roster;
	struct txn t;
	enum vs_err err = roster_load(cfg->store, &roster);
	const struct roster_holder *h = err ? NULL : roster_find(&roster, cfg->id);

	if (!err && (!h || h->revoked || h->joined != r->lease))
		return;
	txn_init(&t);
	if (!err)
		roster_txn_require(&t, &roster);
	txn_append_encoded(&t, bytes_of(r->meta, r->len));
	t.party = c->party;
	t.use_reserve = true;
	if (!err)
		err = keyspace_propose(c->service->keys, &t, &result);
	txn_fini(&t);
	/* The witnesses still have it, and the end of the lease stores it.  Item 0 is the roster.
	 */
	if (err && (err != VS_ERR_COND || result.failed_item == 0))
		lease_abandon(cfg->lease);
}

void reservations_store(struct connection *c)
{
	struct service *s = c->service;
	struct reservation *r;

	vs_assert(c->closed);
	mutex_lock(&s->mutex);
	while ((r = find(s, c, 0))) {
		r->is_storing = true;
		mutex_unlock(&s->mutex);
		store(c, r);
		mutex_lock(&s->mutex);
		unlist(s, r);
	}
	mutex_unlock(&s->mutex);
}
