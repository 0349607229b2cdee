/* watch: which connection caches or may use which ids, and the changes that it has to hear of. */
#include "consensus/service/service_int.h"

#include "engine/object/object.h"

#include <stdlib.h>
#include <sys/stat.h>

#define CHANGE_SLOTS 16381u
#define WATCHES_MAX (1u << 21) /* of all connections together */
#define WATCHES_EACH_MAX (32u << 10)
#define WATCHES_EACH_MIN (3u << 10) /* a block of new ids fits */

struct watch_table {
	struct hash watches;
	uint64_t changes;               /* transactions so far */
	uint64_t changed[CHANGE_SLOTS]; /* by id: the last of them that changed such a key */
};

struct watch_table *watch_table_new(void)
{
	return calloc(1, sizeof(struct watch_table));
}

void watch_table_free(struct watch_table *t)
{
	if (t)
		hash_fini(&t->watches);
	free(t);
}

struct watch *watch_next(const struct service *s, const struct watch *after, uint64_t id)
{
	return after ? hash_find_next(&after->link) : hash_find(&s->table->watches, id / WATCH_IDS);
}

uint8_t *watch_find(const struct connection *c, uint64_t id)
{
	struct watch *w = NULL;

	while ((w = watch_next(c->service, w, id)))
		if (w->connection == c)
			return &w->flags[id % WATCH_IDS];
	return NULL;
}

static bool has_room(const struct connection *c)
{
	const struct service *s = c->service;

	return c->watch_count < WATCHES_EACH_MIN ||
	       (c->watch_count < WATCHES_EACH_MAX && s->table->watches.count < WATCHES_MAX);
}

bool watch_add(struct connection *c, uint64_t id, uint8_t flags)
{
	uint8_t *known = watch_find(c, id);
	struct watch *w;

	if (known) {
		*known |= flags;
		return true;
	}
	w = !c->closed && has_room(c) ? calloc(1, sizeof *w) : NULL;
	if (!w) {
		connection_close(c);
		return false;
	}
	*w = (struct watch){.next_of_connection = c->watches, .connection = c};
	w->flags[id % WATCH_IDS] = flags;
	hash_add(&c->service->table->watches, &w->link, id / WATCH_IDS);
	c->watches = w;
	c->watch_count++;
	return true;
}

void watch_forget(struct connection *c)
{
	for (struct watch *w; (w = c->watches); free(w)) {
		hash_remove(&c->service->table->watches, &w->link);
		c->watches = w->next_of_connection;
	}
	c->watch_count = 0;
}

uint64_t watch_mark(const struct service *s)
{
	return s->table->changes;
}

bool watch_changed_since(const struct service *s, uint64_t id, uint64_t mark)
{
	return s->table->changed[id % CHANGE_SLOTS] > mark;
}

/* --- reporting a transaction --- */

struct report {
	struct service *service;
	uint64_t origin; /* the session that proposed it; 0: no client did */
	struct connection *concerned;
};

static bool is_cached_change(const struct txn_item *it)
{
	return !txn_is_condition(it->kind) && wire_cached_prefix(it->key);
}

/* Whether its client may hear of the key.  If that is unknown, it has to begin anew. */
static bool may_hear(struct connection *c, struct bytes key)
{
	const enum vs_err err =
		connection_volume(c) ? volume_view_admit_key(&c->confinement.view, key) : VS_OK;

	if (err && err != VS_ERR_NOENT)
		connection_close(c);
	return !err;
}

/*
 * Include the connections that have a flag for the key's id.  With `once`, all but the origin lose
 * it.
 */
static void concern(struct report *r, struct bytes key, uint8_t flag, bool once)
{
	const uint64_t id = key_id(key);

	for (struct watch *w = NULL; (w = watch_next(r->service, w, id));) {
		struct connection *c = w->connection;

		if (!(w->flags[id % WATCH_IDS] & flag) || !may_hear(c, key))
			continue;
		if (once && c->session_id != r->origin)
			w->flags[id % WATCH_IDS] &= (uint8_t)~flag;
		if (!c->is_concerned) {
			c->is_concerned = true;
			c->next_concerned = r->concerned;
			r->concerned = c;
		}
	}
}

static void concern_object(struct report *r, uint64_t id, uint8_t flag, bool once)
{
	struct key k;

	key_u64(&k, KEY_OBJECT, id);
	concern(r, key_bytes(&k), flag, once);
}

/* What replica_set_observer promises. */
static void concern_observers(void *arg, const struct txn_effect *e)
{
	struct object_entry entry;

	if (e->kind == TXN_RECORD_WRITTEN)
		concern_object(arg, e->object, WATCH_RECORD, true);
	else if (e->kind == TXN_OBJECT_HELD)
		concern_object(arg, e->file, WATCH_SEEN, false);
	else if (e->kind == TXN_ACL_CHANGED)
		concern_object(arg, e->object, WATCH_SEEN, false);
	else if (e->kind == TXN_NAME_ADDED && !object_entry_decode(e->value, &entry) &&
		 S_ISDIR((uint32_t)entry.type << 12))
		concern_object(arg, entry.object, WATCH_SEEN, false);
}

/* Close the connections whose attachment or volume the transaction ends. */
static void follow_sessions(struct report *r, struct txn_reader items)
{
	struct txn_item it;

	while (!txn_reader_next(&items, &it)) {
		uint64_t generation = 0, id = session_of_record(&it, &generation);
		const bool may_end = id || (it.key.len && *(const uint8_t *)it.key.p == KEY_VOLUME);

		for (struct connection *c = may_end ? r->service->connections : NULL; c;
		     c = c->next)
			if (id ? c->session_id == id && c->generation < generation
			       : confine_is_ended_by(&c->confinement, &it))
				connection_close(c);
	}
}

static void send_change(struct connection *c, bool own, uint64_t index, const struct txn *changes)
{
	struct wire_message *m =
		changes->bad
			? NULL
			: wire_message_new(own ? WIRE_OWN_CHANGE : WIRE_CHANGE, 8 + changes->len);

	if (m) {
		writer_le64(&m->body, index);
		writer_bytes(&m->body, changes->buf, changes->len);
	}
	wire_queue(c->wire, m);
	/* Its own goes with the reply. */
	if (!own)
		wire_flush_soon(c->wire);
}

static void send_confined_change(struct connection *c, bool own, uint64_t index,
				 struct txn_reader items)
{
	struct txn_item it;
	struct txn changes;

	txn_init(&changes);
	while (!txn_reader_next(&items, &it))
		if (is_cached_change(&it) && may_hear(c, it.key))
			txn_append_item(&changes, &it);
	if (!c->closed)
		send_change(c, own, index, &changes);
	txn_fini(&changes);
}

void watch_report(struct service *s, uint64_t index, struct bytes meta)
{
	struct report r = {.service = s, .origin = session_of_txn(meta)};
	struct txn_reader all, items;
	struct txn_item it;
	struct txn changes;

	if (txn_reader_init(&all, meta))
		return;
	follow_sessions(&r, all);
	s->table->changes++;
	for (items = all; !txn_reader_next(&items, &it);) {
		if (!is_cached_change(&it))
			continue;
		s->table->changed[key_id(it.key) % CHANGE_SLOTS] = s->table->changes;
		concern(&r, it.key, WATCH_CACHED, true);
	}
	txn_decode_effects(meta, concern_observers, &r);
	txn_init(&changes);
	for (items = all; r.concerned && !txn_reader_next(&items, &it);)
		if (is_cached_change(&it))
			txn_append_item(&changes, &it);
	for (struct connection *c = r.concerned; c; c = c->next_concerned) {
		c->is_concerned = false;
		if (connection_volume(c))
			send_confined_change(c, c->session_id == r.origin, index, all);
		else if (!c->closed)
			send_change(c, c->session_id == r.origin, index, &changes);
	}
	txn_fini(&changes);
}

/* Only a client that is in use can be in the way.  It is to hear of the next record too. */
static void report_refusal(void *arg, const struct txn_effect *e)
{
	const struct report *r = arg;
	const uint64_t now = service_now_ms(r->service);

	for (struct watch *w = NULL;
	     e->kind == TXN_RECORD_WRITTEN && (w = watch_next(r->service, w, e->object));) {
		struct connection *c = w->connection;
		uint8_t *flags = &w->flags[e->object % WATCH_IDS];
		struct wire_message *m;

		if (!(*flags & WATCH_SEEN) || c->session_id == r->origin ||
		    now >= c->lease_until_ms || connection_admit_id(c, e->object))
			continue;
		*flags |= WATCH_RECORD;
		m = wire_message_new(WIRE_REFUSED, 8);
		if (m)
			writer_le64(&m->body, e->object);
		wire_queue(c->wire, m);
		wire_flush_soon(c->wire);
	}
}

void watch_report_refusal(struct service *s, struct bytes meta)
{
	txn_decode_effects(meta, report_refusal,
			   &(struct report){.service = s, .origin = session_of_txn(meta)});
}
