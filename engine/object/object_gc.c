/*
 * Garbage: contents that lost their object, xattrs of objects that are gone,
 * and what sessions left behind.
 */
#include "engine/object/object.h"
#include "engine/object/object_delegation.h"
#include "engine/object/object_owner.h"
#include "engine/object/object_recover.h"

#include "engine/base/assert.h"
#include "engine/object/object_date.h"
#include "engine/object/object_session.h"
#include "engine/store/snapshot_catalog.h"

#include <sys/stat.h>

#define STEP_EXTENTS 512u /* removed per transaction */
#define STEP_LESS 8u      /* divides that, on a full disk */

static bool take_key(void *arg, struct bytes key, struct bytes value)
{
	struct key *k = arg;

	(void)value;
	memcpy(k->b, key.p, key.len);
	k->len = (uint16_t)key.len;
	return false;
}

enum vs_err object_first_key(struct keyspace *ks, const struct key *prefix, struct key *k)
{
	struct key from = *k;
	enum vs_err err;

	k->len = 0;
	err = keyspace_scan(ks, prefix, &from, take_key, k);
	return err || k->len ? err : VS_ERR_END;
}

struct drop {
	struct txn *t;
	uint32_t count, max;
	enum vs_err err;
};

static bool drop_extent(void *arg, struct bytes key, struct bytes value)
{
	struct drop *d = arg;
	struct object_extent e;
	struct key k;

	d->err = object_extent_decode(key, value, &e);
	if (d->err)
		return false;
	memcpy(k.b, key.p, key.len);
	k.len = (uint16_t)key.len;
	/* two collectors that saw the same extents must not both drop their references */
	if (!d->count)
		txn_if_present(d->t, &k);
	txn_del(d->t, &k);
	key_chunk(&k, e.index, e.data_off);
	txn_ref(d->t, &k, -1);
	return ++d->count < d->max && !d->t->bad;
}

struct unkept {
	struct keyspace *ks;
	struct key *found;
};

static enum vs_err take_unkept(void *arg, struct bytes key, struct bytes value)
{
	const struct unkept *u = arg;
	struct snapshot_record head;
	const enum vs_err err = snapshot_head_of_owner(u->ks, key_id(key), &head);

	(void)value;
	if (err || key_id(key) < head.ids_end)
		return err;
	key_set(u->found, key);
	return VS_ERR_END;
}

/*
 * What no snapshot has goes first.  The rest frees no data and needs pages for its versions, so a
 * full disk refuses it (P7).  Passing over what volumes' snapshots have is slow, and waits for
 * that.
 */
static enum vs_err next_garbage(struct keyspace *ks, bool is_full, struct key *queued)
{
	struct snapshot_record head;
	struct key prefix, first;
	enum vs_err err = snapshot_head_get(ks, 0, &head);

	if (err && err != VS_ERR_CORRUPT_VALUE)
		return err;
	key_kind(&prefix, KEY_GARBAGE);
	key_u64(&first, KEY_GARBAGE, head.ids_end);
	if (is_full) {
		queued->len = 0;
		err = keyspace_walk(ks, &prefix, &first, take_unkept, &(struct unkept){ks, queued});
		if (err || queued->len)
			return err;
	} else if (head.id) {
		*queued = first;
		err = object_first_key(ks, &prefix, queued);
		if (err != VS_ERR_END)
			return err;
	}
	*queued = prefix;
	return object_first_key(ks, &prefix, queued);
}

static enum vs_err gc_step(struct keyspace *ks, uint32_t max, bool is_full, bool *more,
			   uint64_t *contents)
{
	struct drop d = {.max = max};
	struct txn_result res;
	struct key queued, extents;
	struct txn t;
	enum vs_err err;

	*more = false;
	err = next_garbage(ks, is_full, &queued);
	if (err)
		return err == VS_ERR_END ? VS_OK : err;
	vs_assert(queued.len == 9);
	txn_init(&t);
	t.use_reserve = true;
	d.t = &t;
	/* another collector may be at it: only while it is still queued */
	txn_if_present(&t, &queued);
	key_u64(&extents, KEY_EXTENT, get_be64(queued.b + 1));
	err = keyspace_scan(ks, &extents, &extents, drop_extent, &d);
	if (!err)
		err = d.err;
	if (!err && d.count < d.max) {
		/* the id is that of a content, or of an object that had many xattrs */
		uint32_t xattrs;

		err = object_txn_drop_xattrs(ks, &t, get_be64(queued.b + 1), d.max - d.count,
					     &xattrs);
		d.count += xattrs;
	}
	if (!err && d.count < d.max)
		txn_del(&t, &queued);
	if (!err)
		err = keyspace_propose(ks, &t, &res);
	if (!err && d.count < d.max)
		++*contents;
	txn_fini(&t);
	*more = err == VS_OK || err == VS_ERR_COND;
	return err == VS_ERR_COND ? VS_OK : err;
}

enum vs_err object_gc_step(struct keyspace *ks, bool *more, uint64_t *contents)
{
	uint32_t most = (keyspace_changes_max(ks) - 2) / 2;
	uint32_t max = most < STEP_EXTENTS ? most : STEP_EXTENTS;
	enum vs_err err = VS_OK;

	/* A tree that cannot grow (F84), or a small segment, may have room for fewer changes. */
	do {
		err = gc_step(ks, max, err == VS_ERR_NOSPC, more, contents);
		max /= STEP_LESS;
	} while ((err == VS_ERR_NOSPC || err == VS_ERR_TOOBIG) && max);
	return err;
}

/* --- sessions --- */

/* Take back a pending object: entry, record, content; as if it had never been. */
enum vs_err object_txn_drop_pending(struct keyspace *ks, struct txn *t, const struct key *k,
				    bool keep_content)
{
	uint8_t v[16 + KEY_NAME_MAX];
	size_t len = 0;
	uint64_t id = get_be64(k->b + 9);
	struct object_entry e;
	struct object_raw raw;
	struct object o;
	struct bytes name;
	enum vs_err err;

	txn_if_present(t, k);
	txn_del(t, k);
	err = keyspace_get(ks, k, v, sizeof v, &len);
	if (!err)
		err = object_get(ks, id, &raw, &o);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	if (keep_content)
		o.content = 0;
	err = object_txn_delete(ks, t, id, &raw, &o);
	if (err || len < 17 || len > sizeof v)
		return err;
	name = bytes_of(v + 16, len - 16);
	err = object_lookup(ks, get_le64(v), name, &e);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	if (e.object == id)
		object_txn_unlink(t, get_le64(v), name, &e, 0);
	return VS_OK;
}

enum vs_err object_txn_let_go(struct keyspace *ks, struct txn *t, uint64_t id,
			      const struct object_raw *raw, struct object *o)
{
	if (o->parent <= 1)
		return object_txn_delete(ks, t, id, raw, o);
	o->parent--;
	object_count_change(o, raw);
	object_txn_put(t, id, o, raw);
	return VS_OK;
}

static enum vs_err sweep_unlinked(struct keyspace *ks, struct txn *t, const struct key *k)
{
	uint64_t id = get_be64(k->b + 9);
	struct object_raw raw;
	struct object o;
	enum vs_err err;

	txn_if_present(t, k);
	txn_del(t, k);
	err = object_get(ks, id, &raw, &o);
	if (err || o.nlink)
		return err == VS_ERR_NOENT ? VS_OK : err;
	return object_txn_let_go(ks, t, id, &raw, &o);
}

/* By the queue: a transaction that adds extents to it may still be on its way. */
static void sweep_content(struct txn *t, const struct key *k)
{
	struct key queued;

	txn_if_present(t, k);
	txn_del(t, k);
	key_u64(&queued, KEY_GARBAGE, get_be64(k->b + 9));
	txn_put(t, &queued, bytes_of(NULL, 0));
}

enum vs_err object_txn_sweep(struct keyspace *ks, struct txn *t, const struct key *k)
{
	uint64_t session = get_be64(k->b + 1), id = get_be64(k->b + 9);

	vs_assert(k->len == 17);
	t->use_reserve = true;
	switch (k->b[0]) {
	case KEY_PENDING:
		return object_txn_drop_pending(ks, t, k, false);
	case KEY_UNLINKED:
		return sweep_unlinked(ks, t, k);
	case KEY_LOCK_HOLDER:
		if (!(id & OBJECT_OWNER_BIT))
			return object_txn_unlock_session(ks, t, id, session);
		/* Owner records change without a version, so none may be left behind. */
		object_txn_owner(t, id & ~OBJECT_OWNER_BIT, session, false);
		return VS_OK;
	case KEY_RECOVERED:
		return object_txn_recover(ks, t, session, id, true);
	default:
		sweep_content(t, k);
		return VS_OK;
	}
}

enum vs_err object_find_abandoned(struct keyspace *ks, const struct key *k)
{
	struct object_raw raw;
	struct object o;
	const enum vs_err err = k->b[0] == KEY_PENDING
					? object_get(ks, get_be64(k->b + 9), &raw, &o)
					: VS_ERR_NOENT;

	if (!err && !(o.flags & OBJECT_EXCLUSIVE))
		return VS_ERR_NOENT;
	return err || object_is_abandoned(&o) ? err : VS_ERR_NOENT;
}

/* Whether k is the 'P' key of a file that an eviction has abandoned for good. */
static bool stays_abandoned(struct keyspace *ks, const struct key *k)
{
	struct object_raw raw;
	struct object o;

	return k->b[0] == KEY_PENDING && !object_get(ks, get_be64(k->b + 9), &raw, &o) &&
	       object_is_abandoned(&o) && !(o.flags & OBJECT_SUSPENDED);
}

void object_abandon(struct object *o)
{
	vs_assert(o->session);
	o->flags &= ~(OBJECT_SUSPENDED | OBJECT_HAD_OWNER);
	o->flags |= OBJECT_ABANDONED | (o->saver ? OBJECT_HAD_OWNER : 0);
	o->saver = 0;
}

/* object_txn_sweep, except for what stays after such an ending. */
static enum vs_err txn_end(struct keyspace *ks, struct txn *t, const struct key *k,
			   enum session_ending how)
{
	const uint64_t session = get_be64(k->b + 1), id = get_be64(k->b + 9);
	const bool may_stay = k->b[0] == KEY_PENDING && how != SESSION_CLOSED;
	struct object_raw raw;
	struct object o;
	const enum vs_err err = may_stay ? object_get(ks, id, &raw, &o) : VS_ERR_NOENT;

	if (err)
		return err == VS_ERR_NOENT ? object_txn_sweep(ks, t, k) : err;
	if (o.session != session || !(o.flags & OBJECT_EXCLUSIVE))
		return object_txn_sweep(ks, t, k);
	object_abandon(&o);
	o.change++;
	object_txn_put(t, id, &o, &raw);
	return VS_OK;
}

/* With `discard`, k is a 'V' key whose version is not to be kept. */
static enum vs_err sweep_once(struct keyspace *ks, const struct key *k, const struct key *guard,
			      enum session_ending how, bool discard)
{
	struct txn_result res = {.failed_item = UINT32_MAX};
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	t.use_reserve = true;
	if (guard)
		txn_if_present(&t, guard);
	err = discard ? object_txn_recover(ks, &t, get_be64(k->b + 1), get_be64(k->b + 9), false)
		      : txn_end(ks, &t, k, how);
	if (!err)
		err = keyspace_propose(ks, &t, &res);
	txn_fini(&t);
	if (err == VS_ERR_COND)
		return guard && !res.failed_item ? VS_ERR_STALE : VS_OK;
	return err;
}

static enum vs_err end_key(struct keyspace *ks, const struct key *k, const struct key *guard,
			   enum session_ending how)
{
	enum vs_err err = sweep_once(ks, k, guard, how, false);

	/* A node has to start on a full disk (P7). */
	return vs_err_class(err) == VS_CLASS_SPACE && k->b[0] == KEY_RECOVERED
		       ? sweep_once(ks, k, guard, how, true)
		       : err;
}

enum vs_err object_sweep_key(struct keyspace *ks, const struct key *k, const struct key *guard)
{
	return end_key(ks, k, guard, SESSION_CLOSED);
}

enum vs_err object_sweep_unlinked(struct keyspace *ks, uint64_t session, const uint64_t *ids,
				  uint32_t count, const struct key *guard)
{
	struct txn_result res;
	enum vs_err err = VS_OK;
	struct key k;
	struct txn t;

	txn_init(&t);
	if (guard)
		txn_if_present(&t, guard);
	for (uint32_t n = 0; n < count && !err; n++) {
		struct object_raw raw;
		struct object o;

		key_u64_u64(&k, KEY_UNLINKED, session, ids[n]);
		/* A transaction can change the sum of all reservations only once. */
		if (!object_get(ks, ids[n], &raw, &o) && (o.flags & OBJECT_RESERVED))
			err = VS_ERR_TOOBIG;
		else
			err = object_txn_sweep(ks, &t, &k);
	}
	if (!err && count)
		err = keyspace_propose(ks, &t, &res);
	txn_fini(&t);
	if (err != VS_ERR_COND && err != VS_ERR_TOOBIG && err != VS_ERR_NOSPC)
		return err;
	err = VS_OK;
	for (uint32_t n = 0; n < count && !err; n++) {
		key_u64_u64(&k, KEY_UNLINKED, session, ids[n]);
		err = object_sweep_key(ks, &k, guard);
	}
	return err;
}

/* The 'U' keys of one session, from `first` on. */
static enum vs_err sweep_batch(struct keyspace *ks, const struct key *first,
			       const struct key *guard)
{
	uint64_t ids[OBJECT_SWEEP_BATCH], session = get_be64(first->b + 1);
	struct key prefix, k = *first;
	uint32_t count = 0;

	key_u64(&prefix, KEY_UNLINKED, session);
	do {
		ids[count++] = get_be64(k.b + 9);
		key_advance(&k);
	} while (count < OBJECT_SWEEP_BATCH && !object_first_key(ks, &prefix, &k));
	return object_sweep_unlinked(ks, session, ids, count, guard);
}

static enum vs_err drop_key(struct keyspace *ks, const struct key *k)
{
	struct txn_result res;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	t.use_reserve = true;
	txn_del(&t, k);
	err = keyspace_propose(ks, &t, &res);
	txn_fini(&t);
	return err;
}

/*
 * A confined client can leave a key whose sweep always fails, or keep putting one.  That must not
 * keep a member from its other duties.  Locks would outlive the key that leads to them.
 */
static enum vs_err give_up_in_volume(struct keyspace *ks, const struct key *k, uint32_t *repeats)
{
	uint64_t volume;
	enum vs_err err = volume_of(ks, get_be64(k->b + 9) & ~OBJECT_OWNER_BIT, &volume);

	*repeats = 0;
	if (!err && volume && k->b[0] != KEY_LOCK_HOLDER)
		err = drop_key(ks, k);
	return err || !volume ? err : VS_ERR_BUSY;
}

/*
 * Everything under prefix but what is of session keep.  alone: nobody else changes files.  A key
 * that stays then refers to something that damage has taken, and is dropped; fsck repairs the rest.
 */
static enum vs_err sweep_kind(struct keyspace *ks, const struct key *prefix, uint64_t keep,
			      const struct key *guard, bool alone, enum session_ending how)
{
	enum { REPEATS_MAX = 1000 }; /* more than the locks of one file take */
	struct key k = *prefix, last = *prefix;
	enum vs_err err = VS_OK;
	uint32_t repeats = 0;

	while (!err && !(err = object_first_key(ks, prefix, &k))) {
		repeats = bytes_cmp(key_bytes(&k), key_bytes(&last)) ? 0 : repeats + 1;
		last = k;
		if ((keep && get_be64(k.b + 1) == keep) ||
		    (how != SESSION_CLOSED && stays_abandoned(ks, &k)))
			key_advance(&k);
		else if (alone && repeats > REPEATS_MAX)
			err = drop_key(ks, &k);
		else if (repeats > REPEATS_MAX)
			err = give_up_in_volume(ks, &k, &repeats);
		else if (k.b[0] == KEY_UNLINKED)
			err = sweep_batch(ks, &k, guard);
		else
			err = end_key(ks, &k, guard, how);
	}
	return err == VS_ERR_END ? VS_OK : err;
}

enum vs_err object_sweep_sessions(struct keyspace *ks, uint64_t keep)
{
	enum vs_err err = VS_OK;
	struct key prefix;

	for (const char *kind = OBJECT_SESSION_KINDS; *kind && !err; kind++) {
		key_kind(&prefix, (enum key_kind)kind[0]);
		err = sweep_kind(ks, &prefix, keep, NULL, true, SESSION_CLOSED);
	}
	return err;
}

enum vs_err object_sweep_session(struct keyspace *ks, uint64_t session, const struct key *guard)
{
	return object_end_session(ks, session, guard, SESSION_CLOSED);
}

enum vs_err object_end_session(struct keyspace *ks, uint64_t session, const struct key *guard,
			       enum session_ending how)
{
	struct txn conditions;
	struct key prefix;
	enum vs_err err;

	txn_init(&conditions);
	if (guard)
		txn_if_present(&conditions, guard);
	err = delegation_drop_all(ks, session, true, &conditions);
	txn_fini(&conditions);
	/* Until its pending files are gone, another session can give it an owner record. */
	for (const char *kind = OBJECT_SESSION_KINDS "M"; *kind && !err; kind++) {
		key_u64(&prefix, (enum key_kind)kind[0], session);
		err = sweep_kind(ks, &prefix, 0, guard, false, how);
	}
	return err;
}
