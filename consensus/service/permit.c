#include "consensus/service/permit.h"

#include "engine/object/object.h"
#include "engine/object/object_date.h"
#include "engine/object/object_lock.h"
#include "engine/object/object_owner.h"
#include "engine/object/object_session.h"

#define ID_KEY_LEN 9u
#define PAIR_KEY_LEN 17u
#define LOCK_KEY_LEN 34u
#define LOCK_CLASSES 3u
#define LOCK_SESSION_OFF 10u
#define LOCK_VALUE_LEN 13u

static uint8_t kind_of(const struct txn_item *it)
{
	return it->key.len ? *(const uint8_t *)it->key.p : 0;
}

static bool is_put(const struct txn_item *it)
{
	return it->kind == TXN_PUT || it->kind == TXN_PUT_SELF;
}

static bool is_name(struct bytes name)
{
	return name.len && name.len <= KEY_NAME_MAX && !memchr(name.p, 0, name.len);
}

static bool is_entry_name(struct bytes name)
{
	return is_name(name) && !memchr(name.p, '/', name.len);
}

static bool permits_record(const struct txn_item *it)
{
	struct object o;

	if (it->key.len != ID_KEY_LEN)
		return false;
	if (it->kind == TXN_PUT)
		return !object_decode(it->value, &o) && o.tail.len <= OBJECT_TARGET_MAX;
	if (it->kind == TXN_DEL)
		return key_id(it->key) != OBJECT_ROOT;
	return it->kind != TXN_PUT_SELF && it->off >= OBJECT_OFF_FLAGS &&
	       it->off + 8u <= OBJECT_FIXED;
}

static bool is_own_lock(struct bytes key, uint64_t session)
{
	const uint8_t *k = key.p;

	return key.len == LOCK_KEY_LEN && k[ID_KEY_LEN] < LOCK_CLASSES &&
	       get_be64(k + LOCK_SESSION_OFF) == session;
}

/*
 * Whoever ends the pending state of another session's file makes that session its owner, and a
 * truncation removes a silent owner.
 */
static bool changes_owner(const struct txn_item *it, size_t key_len, size_t object_off)
{
	return (it->kind == TXN_PUT || it->kind == TXN_DEL) && it->key.len == key_len &&
	       (get_be64((const uint8_t *)it->key.p + object_off) & OBJECT_OWNER_BIT);
}

static bool outdates_lock(const struct txn_item *it)
{
	return it->kind == TXN_PUT && object_is_stale_lock(it->key, it->value);
}

static bool takes_lock(const struct txn_item *it)
{
	return it->kind == TXN_PUT && object_is_taken_lock(it->key, it->value);
}

/*
 * Only a lock that exists may become stale, or the end of its session would not find it.  Only a
 * dormant one may be taken.
 */
static bool invents_lock(struct keyspace *ks, const struct txn_item *it)
{
	uint8_t stored[LOCK_VALUE_LEN];
	struct key k = {.len = LOCK_KEY_LEN};

	if (!outdates_lock(it) && !takes_lock(it))
		return false;
	memcpy(k.b, it->key.p, LOCK_KEY_LEN);
	return keyspace_get(ks, &k, stored, sizeof stored, &(size_t){0}) != VS_OK ||
	       object_is_dormant_lock(it->key, bytes_of(stored, sizeof stored)) != takes_lock(it);
}

static bool permits_lock(const struct txn_item *it, uint64_t session)
{
	if (outdates_lock(it) || takes_lock(it) ||
	    (it->kind == TXN_PUT && object_is_loss_mark(it->key, it->value)))
		return true;
	if (it->key.len == ID_KEY_LEN)
		return it->kind == TXN_DEL || (it->kind == TXN_PUT_SELF && it->value.len == 8);
	return (is_own_lock(it->key, session) || changes_owner(it, LOCK_KEY_LEN, 1)) &&
	       (it->kind == TXN_DEL || (it->kind == TXN_PUT && it->value.len == LOCK_VALUE_LEN));
}

/* Committing or removing another session's pending file ends that one's key for it. */
static bool permits_session_key(const struct txn_item *it, uint64_t session)
{
	return it->key.len == PAIR_KEY_LEN &&
	       (key_id(it->key) == session || (kind_of(it) == KEY_PENDING && it->kind == TXN_DEL) ||
		(kind_of(it) == KEY_LOCK_HOLDER && changes_owner(it, PAIR_KEY_LEN, ID_KEY_LEN)));
}

/* A delegation, or the number of a batch. */
static bool permits_delegation(const struct txn_item *it, uint64_t session)
{
	if (it->key.len == ID_KEY_LEN)
		return key_id(it->key) == session && it->kind == TXN_PUT && it->value.len == 8;
	return it->key.len == PAIR_KEY_LEN && key_id(it->key) > OBJECT_HIDDEN_ROOT &&
	       get_be64((const uint8_t *)it->key.p + ID_KEY_LEN) == session &&
	       (it->kind == TXN_DEL || (it->kind == TXN_PUT && !it->value.len));
}

static bool permits_system_key(const struct txn_item *it)
{
	if (key_is_split_blocks(it->key))
		return it->kind == TXN_PUT && !it->value.len;
	return wire_cached_prefix(it->key) && bytes_cmp(it->key, bytes_text(KEY_NEXT_ID)) != 0 &&
	       (is_put(it) ? it->value.len == 8 : it->kind == TXN_ADD);
}

static bool permits_change(const struct txn_item *it, uint64_t session)
{
	const bool removes = it->kind == TXN_DEL;
	struct object_extent extent;
	struct object_entry entry;
	struct bytes name;

	switch (kind_of(it)) {
	case KEY_OBJECT:
		return permits_record(it);
	case KEY_ENTRY:
		return is_entry_name(key_name(it->key)) &&
		       (removes ||
			(it->kind == TXN_PUT && !object_entry_decode(it->value, &entry)));
	case KEY_DIRENT:
		return it->key.len == PAIR_KEY_LEN &&
		       (removes || (it->kind == TXN_PUT &&
				    !object_dirent_decode(it->key, it->value, &entry, &name) &&
				    is_entry_name(name)));
	case KEY_EXTENT:
		return it->key.len == PAIR_KEY_LEN &&
		       (removes ||
			(is_put(it) && !object_extent_decode(it->key, it->value, &extent)));
	case KEY_XATTR:
		return is_name(key_name(it->key)) && (removes || (is_put(it) && it->value.len));
	case KEY_RESERVE:
	case KEY_GARBAGE:
		return it->key.len == ID_KEY_LEN && (removes || it->kind == TXN_PUT);
	case KEY_CHUNK:
		return it->kind == TXN_REF;
	case KEY_LOCK:
		return permits_lock(it, session);
	case KEY_PENDING:
	case KEY_PENDING_CONTENT:
	case KEY_UNLINKED:
	case KEY_LOCK_HOLDER:
	case KEY_RECOVERED:
		return permits_session_key(it, session);
	case KEY_LEASE:
		return permits_delegation(it, session);
	case KEY_SYSTEM:
		return permits_system_key(it);
	default:
		return false;
	}
}

/* Chunks follow each other, and each has its own checksums.  *end: of the one before. */
static bool permits_chunk(const struct txn_item *it, size_t data_len, size_t *end)
{
	const size_t start = *end;

	*end = (size_t)it->data_off + it->len;
	return it->data_off >= start && it->len <= WIRE_CHUNK_MAX && *end <= data_len &&
	       (*end == data_len || it->len % CHECKSUM_BLOCK == 0);
}

/* A condition would reveal something about any key, so it is bound like a read. */
static bool permits_item(const struct txn_item *it, uint64_t session, size_t data_len,
			 size_t *data_end)
{
	if (it->kind == TXN_CHUNK)
		return permits_chunk(it, data_len, data_end);
	if (txn_is_condition(it->kind))
		return wire_cached_prefix(it->key) || kind_of(it) == KEY_GARBAGE ||
		       kind_of(it) == KEY_CHUNK;
	return permits_change(it, session);
}

/* --- read-only clients --- */

static enum vs_err VS_MUST_USE txn_hold(struct keyspace *ks, const struct key *k,
					struct bytes value, struct txn *t)
{
	const uint64_t id = get_be64(k->b + ID_KEY_LEN);
	struct object_raw raw;
	struct object o;
	enum vs_err err = object_get(ks, id, &raw, &o);

	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_COND : err;
	if (o.nlink || value.len != KEY_HOLD_LEN)
		return VS_ERR_ROFS;
	o.parent = o.parent > 1 ? o.parent + 1 : 2; /* see object_txn_let_go */
	object_count_change(&o, &raw);
	object_txn_put(t, id, &o, &raw);
	txn_if_absent(t, k);
	txn_put(t, k, value);
	return VS_OK;
}

static enum vs_err VS_MUST_USE txn_change_hold(struct keyspace *ks, const struct txn_item *it,
					       struct txn *t)
{
	struct key k;

	key_set(&k, it->key);
	return it->kind == TXN_DEL ? object_txn_sweep(ks, t, &k) : txn_hold(ks, &k, it->value, t);
}

/* The locks of one object (object_lock.h), and what a transaction leaves of them. */
struct lock_change {
	struct bytes meta;
	uint64_t session, object;
	uint32_t count; /* those that exist, and those that it puts */
	bool had_own, has_own, has_other;
	uint8_t version[8];
	bool had_version;
};

/* The kind of the last item that changes the key; 0: none does. */
static uint8_t last_change(struct bytes meta, struct bytes key)
{
	struct txn_reader r;
	struct txn_item it;
	uint8_t kind = 0;
	enum vs_err err = txn_reader_init(&r, meta);

	while (!err && !(err = txn_reader_next(&r, &it)))
		if (!txn_is_condition(it.kind) && !bytes_cmp(it.key, key))
			kind = it.kind;
	return kind;
}

static bool note_lock(void *arg, struct bytes key, struct bytes value)
{
	struct lock_change *c = arg;

	if (key.len == ID_KEY_LEN && value.len == sizeof c->version) {
		memcpy(c->version, value.p, sizeof c->version);
		c->had_version = true;
		return true;
	}
	c->count++;
	if (is_own_lock(key, c->session)) {
		c->had_own = true;
		c->has_own = c->has_own || last_change(c->meta, key) != TXN_DEL;
	} else {
		c->has_other = true;
	}
	return true;
}

/*
 * The end of a session finds its locks by their mark, and other sessions rely on the version to
 * see a change.  VS_ERR_COND: those two would be wrong, which a client that is behind cannot know.
 */
static enum vs_err VS_MUST_USE txn_check_locks(struct keyspace *ks, struct lock_change *c,
					       struct txn *t)
{
	const bool puts = c->count;
	struct key version, mark;
	uint8_t mark_change;
	enum vs_err err;

	c->has_own = puts;
	key_u64(&version, KEY_LOCK, c->object);
	key_u64_u64(&mark, KEY_LOCK_HOLDER, c->session, c->object);
	err = keyspace_scan(ks, &version, &version, note_lock, c);
	if (err)
		return err;
	/* An unlock that splits a range may exceed the usual limit. */
	if (puts && c->count > 2 * OBJECT_LOCKS_MAX)
		return VS_ERR_RANGE;
	mark_change = last_change(c->meta, key_bytes(&mark));
	if (c->has_own != (mark_change ? mark_change != TXN_DEL : c->had_own) ||
	    last_change(c->meta, key_bytes(&version)) !=
		    (c->has_own || c->has_other ? TXN_PUT_SELF : TXN_DEL))
		return VS_ERR_COND;
	if (c->had_version)
		txn_if_value(t, &version, bytes_of(c->version, sizeof c->version));
	else
		txn_if_absent(t, &version);
	return VS_OK;
}

static enum vs_err VS_MUST_USE permit_read_only(struct keyspace *ks, uint64_t session,
						struct bytes meta, struct txn *t)
{
	struct lock_change locks = {.meta = meta, .session = session};
	struct txn_item it, hold = {0};
	struct txn_reader r;
	bool writes = false;
	enum vs_err err = txn_reader_init(&r, meta);

	while (!err && !(err = txn_reader_next(&r, &it))) {
		if (txn_is_condition(it.kind))
			continue;
		if (kind_of(&it) == KEY_LOCK || kind_of(&it) == KEY_LOCK_HOLDER) {
			const uint64_t object =
				kind_of(&it) == KEY_LOCK
					? key_id(it.key)
					: get_be64((const uint8_t *)it.key.p + ID_KEY_LEN);

			if (!object && kind_of(&it) == KEY_LOCK_HOLDER)
				continue; /* its own lock epoch */
			if ((object & OBJECT_OWNER_BIT) ||
			    (outdates_lock(&it) && !is_own_lock(it.key, session)))
				return VS_ERR_ROFS;
			if (!object || (locks.object && locks.object != object))
				return VS_ERR_ACCES;
			locks.object = object;
			locks.count += it.key.len == LOCK_KEY_LEN && it.kind == TXN_PUT &&
				       !takes_lock(&it);
		} else if (kind_of(&it) == KEY_UNLINKED) {
			if (hold.kind)
				return VS_ERR_TOOBIG;
			hold = it;
		} else {
			writes = true;
		}
	}
	if (hold.kind)
		return txn_change_hold(ks, &hold, t);
	if (writes)
		return VS_ERR_ROFS;
	txn_append_encoded(t, meta);
	err = locks.object ? txn_check_locks(ks, &locks, t) : VS_OK;
	return err ? err : t->bad;
}

enum vs_err permit_txn(struct keyspace *ks, const struct session *s, struct bytes meta,
		       size_t data_len, struct txn *t)
{
	struct txn_reader r;
	struct txn_item it;
	size_t data_end = 0;
	bool is_behind = false;
	enum vs_err err = txn_reader_init(&r, meta);

	while (!err && !(err = txn_reader_next(&r, &it))) {
		if (!permits_item(&it, s->id, data_len, &data_end))
			return VS_ERR_ACCES;
		is_behind = is_behind || (!is_own_lock(it.key, s->id) && invents_lock(ks, &it));
	}
	if (err != VS_ERR_END)
		return VS_ERR_ACCES;
	if (is_behind)
		return VS_ERR_COND;
	if (s->peer.read_only)
		return data_len ? VS_ERR_ROFS : permit_read_only(ks, s->id, meta, t);
	txn_append_encoded(t, meta);
	return t->bad;
}
