#include "engine/object/object_delegation.h"

#include "engine/object/object_owner.h"

#define ID_KEY_LEN 9u
#define RECENT_IDS 8u /* the items of one object are mostly neighbours */

uint64_t delegation_subject(struct bytes key)
{
	switch (key.len >= ID_KEY_LEN ? *(const uint8_t *)key.p : 0) {
	case KEY_OBJECT:
	case KEY_ENTRY:
	case KEY_DIRENT:
	case KEY_XATTR:
	case KEY_RESERVE:
		return key_id(key);
	case KEY_LOCK:
		return key_id(key) & ~OBJECT_OWNER_BIT;
	case KEY_LEASE:
		return key.len == DELEGATION_KEY_LEN ? key_id(key) : 0;
	default:
		return 0;
	}
}

static uint64_t holder_of(struct bytes key)
{
	return key.len == DELEGATION_KEY_LEN ? get_be64((const uint8_t *)key.p + ID_KEY_LEN) : 0;
}

static bool take_holder(void *holder, struct bytes key, struct bytes value)
{
	(void)value;
	*(uint64_t *)holder = holder_of(key);
	return false;
}

enum vs_err delegation_find(struct keyspace *ks, uint64_t id, uint64_t *holder)
{
	struct key prefix;

	*holder = 0;
	key_u64(&prefix, KEY_LEASE, id);
	return keyspace_scan(ks, &prefix, &prefix, take_holder, holder);
}

void delegation_txn_set(struct txn *t, uint64_t id, uint64_t session, bool holds)
{
	struct key k;

	key_u64_u64(&k, KEY_LEASE, id, session);
	if (holds)
		txn_put(t, &k, bytes_of(NULL, 0));
	else
		txn_del(t, &k);
}

struct holder_search {
	uint64_t first, found;
};

static bool note_holder(void *arg, struct bytes key, struct bytes value)
{
	struct holder_search *s = arg;
	const uint64_t session = holder_of(key);

	(void)value;
	if (session && session >= s->first && (!s->found || session < s->found))
		s->found = session;
	return s->found != s->first;
}

enum vs_err delegation_next_holder(struct keyspace *ks, uint64_t first,
				   struct delegation_holder *out)
{
	struct holder_search s = {.first = first ? first : 1};
	uint8_t number[8] = {0};
	struct key k;
	enum vs_err err;

	key_kind(&k, KEY_LEASE);
	err = keyspace_scan(ks, &k, &k, note_holder, &s);
	key_u64(&k, KEY_LEASE, s.found);
	if (!err && s.found)
		err = keyspace_get(ks, &k, number, sizeof number, &(size_t){0});
	*out = (struct delegation_holder){s.found, get_le64(number)};
	return err == VS_ERR_NOENT ? VS_OK : err;
}

/* --- other sessions' transactions --- */

static enum vs_err VS_MUST_USE require_one(struct keyspace *ks, struct txn *out, uint64_t proposer,
					   struct delegation_conflict *c)
{
	struct key k;
	const enum vs_err err = delegation_find(ks, c->id, &c->holder);

	if (err || (c->holder && c->holder != proposer))
		return err ? err : VS_ERR_DELEGATED;
	if (c->holder) {
		key_u64_u64(&k, KEY_LEASE, c->id, c->holder);
		txn_if_present(out, &k);
	} else {
		key_u64(&k, KEY_LEASE, c->id);
		txn_if_empty(out, &k);
	}
	return VS_OK;
}

enum vs_err delegation_txn_require(struct keyspace *ks, struct txn *out, const struct txn *t,
				   struct delegation_conflict *conflict)
{
	uint64_t recent[RECENT_IDS] = {0};
	struct txn_reader r;
	struct txn_item it;
	enum vs_err err = txn_reader_init(&r, bytes_of(t->buf, t->len));

	while (!err && !(err = txn_reader_next(&r, &it))) {
		const uint64_t id = delegation_subject(it.key);

		/* The end of a delegation waits for nobody. */
		if (!id || recent[id % RECENT_IDS] == id ||
		    (it.kind == TXN_DEL && *(const uint8_t *)it.key.p == KEY_LEASE))
			continue;
		conflict->id = recent[id % RECENT_IDS] = id;
		err = require_one(ks, out, t->holder, conflict);
	}
	return err == VS_ERR_END ? VS_OK : err;
}

/* --- the end of a session's delegations --- */

struct dropping {
	struct txn txn;
	uint64_t session;
	uint32_t changes_max;
	bool ends;
};

static bool add_removal(void *arg, struct bytes key, struct bytes value)
{
	struct dropping *d = arg;

	(void)value;
	if (holder_of(key) == d->session ||
	    (d->ends && key.len == ID_KEY_LEN && key_id(key) == d->session))
		txn_append_item(&d->txn, &(struct txn_item){.kind = TXN_DEL, .key = key});
	return d->txn.changes < d->changes_max;
}

enum vs_err delegation_drop_all(struct keyspace *ks, uint64_t session, bool ends,
				const struct txn *guard)
{
	struct dropping d = {.session = session,
			     .changes_max = keyspace_changes_max(ks) / 2,
			     .ends = ends};
	enum vs_err err = VS_OK;
	struct key prefix;

	key_kind(&prefix, KEY_LEASE);
	for (bool has_more = session; has_more && !err; txn_fini(&d.txn)) {
		txn_init(&d.txn);
		d.txn.use_reserve = true;
		if (guard)
			txn_append(&d.txn, guard, NULL);
		err = keyspace_scan(ks, &prefix, &prefix, add_removal, &d);
		has_more = d.txn.changes == d.changes_max;
		if (!err && !txn_is_empty(&d.txn))
			err = keyspace_propose(ks, &d.txn, &(struct txn_result){0});
	}
	return err == VS_ERR_COND ? VS_ERR_STALE : err;
}
