#include "engine/object/object_lock.h"

#include "engine/base/assert.h"

#include <stdlib.h>

enum {
	VERSION_KEY_LEN = 9,
	LOCK_KEY_LEN = 34,
	LOCK_VALUE_LEN = 13,
	/* Locks that one transaction of a sweep removes; it fits the smallest cache. */
	SWEEP_MAX = OBJECT_RECLAIM_MAX + 1,
	/* What an unlock can still add: a cut, the mark and the version. */
	FINAL_CHANGES = 5,
};
#define EXPIRY_BIT (UINT64_C(1) << 63)
#define LOSS_MARK EXPIRY_BIT

/* All locks of an object, as of one moment or not: the version tells. */
struct locks {
	struct object_lock *v;
	uint32_t count, cap;
	uint8_t version[8];
	bool any; /* there is a version */
	enum vs_err err;
};

enum lock_flag { FLAG_WRITE = 1, FLAG_STALE = 2, FLAG_MAY_MARK = 4 };
enum lock_class { CLASS_FCNTL, CLASS_FLOCK, CLASS_USAGE };

static enum lock_class class_of(const struct object_lock *l)
{
	if (l->usage)
		return CLASS_USAGE;
	return l->flock ? CLASS_FLOCK : CLASS_FCNTL;
}

static void lock_key(struct key *k, uint64_t object, const struct object_lock *l)
{
	key_u64(k, KEY_LOCK, object);
	k->b[9] = (uint8_t)class_of(l);
	put_be64(k->b + 10, l->session);
	put_be64(k->b + 18, l->owner);
	put_be64(k->b + 26, l->start);
	k->len = LOCK_KEY_LEN;
}

static void lock_put(struct txn *t, uint64_t object, const struct object_lock *l)
{
	uint8_t v[LOCK_VALUE_LEN];
	struct key k;

	lock_key(&k, object, l);
	put_le64(v, l->end);
	put_le32(v + 8, l->pid);
	v[12] = (l->write ? FLAG_WRITE : 0) | (l->is_stale ? FLAG_STALE : 0) |
		(l->may_mark && object_lock_is_mapping(l) ? FLAG_MAY_MARK : 0);
	txn_put(t, &k, bytes_of(v, sizeof v));
}

static void lock_del(struct txn *t, uint64_t object, const struct object_lock *l)
{
	struct key k;

	lock_key(&k, object, l);
	txn_del(t, &k);
}

static bool take(void *arg, struct bytes key, struct bytes value)
{
	struct locks *all = arg;
	const uint8_t *k = key.p, *v = value.p;

	if (key.len == VERSION_KEY_LEN && value.len == sizeof all->version) {
		memcpy(all->version, v, sizeof all->version);
		all->any = true;
		return true;
	}
	if (key.len != LOCK_KEY_LEN || value.len != LOCK_VALUE_LEN) {
		all->err = VS_ERR_CORRUPT_VALUE;
		return false;
	}
	if (all->count == all->cap) {
		uint32_t cap = all->cap ? all->cap * 2 : 16;
		struct object_lock *more = realloc(all->v, cap * sizeof *more);

		if (!more) {
			all->err = VS_ERR_NOMEM;
			return false;
		}
		all->v = more;
		all->cap = cap;
	}
	all->v[all->count++] = (struct object_lock){.flock = k[9] == CLASS_FLOCK,
						    .usage = k[9] == CLASS_USAGE,
						    .session = get_be64(k + 10),
						    .owner = get_be64(k + 18),
						    .start = get_be64(k + 26),
						    .end = get_le64(v),
						    .pid = get_le32(v + 8),
						    .write = v[12] & FLAG_WRITE,
						    .is_stale = v[12] & FLAG_STALE,
						    .may_mark = v[12] & FLAG_MAY_MARK};
	return true;
}

/* all->v is the caller's, also after an error. */
static enum vs_err VS_MUST_USE load(struct keyspace *ks, uint64_t object, struct locks *all)
{
	struct key prefix;
	enum vs_err err;

	key_u64(&prefix, KEY_LOCK, object);
	err = keyspace_scan(ks, &prefix, &prefix, take, all);
	return err ? err : all->err;
}

static bool is_owner(const struct object_lock *a, const struct object_lock *b)
{
	return a->session == b->session && a->owner == b->owner && class_of(a) == class_of(b);
}

static bool has_stale(const struct locks *all)
{
	for (uint32_t i = 0; i < all->count; i++)
		if (all->v[i].is_stale)
			return true;
	return false;
}

/* The session that maps the object, or 0. */
static uint64_t mapper_of(const struct locks *all)
{
	for (uint32_t i = 0; i < all->count; i++)
		if (object_lock_is_mapping(&all->v[i]))
			return all->v[i].session;
	return 0;
}

/* Whether a mapping ends with that session, and the cluster knows how to mark its loss. */
static bool loses_mapping(const struct locks *all, uint64_t session)
{
	for (uint32_t i = 0; i < all->count; i++)
		if (all->v[i].may_mark && all->v[i].session == session)
			return true;
	return false;
}

static bool may_map(const struct locks *all, uint64_t session)
{
	const uint64_t mapper = mapper_of(all);

	return !has_stale(all) && (!mapper || mapper == session);
}

/*
 * The lock that excludes want, or NULL.  A session with an fcntl write lock maps first: it
 * would otherwise wait for a mapping whose owner waits for that lock.  For the same reason, one
 * with a read lock does not wait for ever.
 */
static const struct object_lock *rival(const struct locks *all, const struct object_lock *want)
{
	const struct object_lock *writer = NULL;
	bool passes = false;

	for (uint32_t i = 0; i < all->count; i++) {
		const struct object_lock *l = &all->v[i];

		if (class_of(l) == class_of(want) && !is_owner(l, want) &&
		    (l->write || want->write) && l->start <= want->end && want->start <= l->end)
			return l;
		if (object_lock_is_mapping(l) && l->session != want->session &&
		    class_of(want) == CLASS_FCNTL)
			return l;
		if (class_of(l) != CLASS_FCNTL)
			continue;
		writer = l->write ? l : writer;
		passes |= l->session == want->session && (l->write || want->is_overdue);
	}
	return object_lock_is_mapping(want) && !passes ? writer : NULL;
}

enum vs_err object_lock_test(struct keyspace *ks, uint64_t object, const struct object_lock *want,
			     struct object_lock *there)
{
	const struct object_lock *l;
	struct locks all = {0};
	enum vs_err err = load(ks, object, &all);

	l = err ? NULL : rival(&all, want);
	if (l) {
		*there = *l;
		there->write |= class_of(l) == CLASS_FCNTL && !may_map(&all, want->session);
		err = VS_ERR_BUSY;
	}
	free(all.v);
	return err;
}

enum vs_err object_lock_find(struct keyspace *ks, uint64_t object,
			     bool (*is)(void *arg, const struct object_lock *l), void *arg,
			     struct object_lock *out)
{
	struct locks all = {0};
	uint32_t i = 0;
	enum vs_err err = load(ks, object, &all);

	while (i < all.count && !is(arg, &all.v[i]))
		i++;
	if (!err && i == all.count)
		err = VS_ERR_NOENT;
	if (!err)
		*out = all.v[i];
	free(all.v);
	return err;
}

enum vs_err object_txn_if_usage_unchanged(struct keyspace *ks, struct txn *t, uint64_t object)
{
	struct locks all = {0};
	enum vs_err err = load(ks, object, &all);
	struct key k;

	key_u64(&k, KEY_LOCK, object);
	/* Uses sort last.  Without one, the traffic of other locks need not fail the condition. */
	if (all.count && all.v[all.count - 1].usage) {
		txn_if_value(t, &k, bytes_of(all.version, sizeof all.version));
	} else {
		k.b[k.len++] = CLASS_USAGE;
		txn_if_empty(t, &k);
	}
	free(all.v);
	return err;
}

/* *index = the value of k, or 0 if it is absent.  Unless t is NULL, require that it stays so. */
static enum vs_err VS_MUST_USE read_index(struct keyspace *ks, struct txn *t, const struct key *k,
					  uint64_t *index)
{
	uint8_t v[8] = {0};
	size_t len;
	enum vs_err err = keyspace_get(ks, k, v, sizeof v, &len);

	*index = get_le64(v);
	if (t && err)
		txn_if_absent(t, k);
	else if (t)
		txn_if_value(t, k, bytes_of(v, sizeof v));
	return err == VS_ERR_NOENT ? VS_OK : err;
}

enum vs_err object_lock_epoch(struct keyspace *ks, struct txn *t, uint64_t session, uint64_t *epoch)
{
	struct key k;

	key_u64_u64(&k, KEY_LOCK_HOLDER, session, 0);
	return read_index(ks, t, &k, epoch);
}

enum vs_err object_txn_keep_lock_epoch(struct keyspace *ks, struct txn *t, uint64_t session,
				       uint64_t *epoch)
{
	static const uint8_t self[8];
	struct key k;
	enum vs_err err = object_lock_epoch(ks, t, session, epoch);

	key_u64_u64(&k, KEY_LOCK_HOLDER, session, 0);
	if (!*epoch)
		txn_put_self(t, &k, bytes_of(self, sizeof self), 0);
	return err;
}

/* The transaction is about the locks as they were read. */
static void change(struct txn *t, uint64_t object, const struct locks *all)
{
	static const uint8_t self[8];
	struct key k;

	key_u64(&k, KEY_LOCK, object);
	if (all->any)
		txn_if_value(t, &k, bytes_of(all->version, sizeof all->version));
	else
		txn_if_absent(t, &k);
	txn_put_self(t, &k, bytes_of(self, sizeof self), 0);
}

/* Say that the session has locks on the object, or has none any more. */
static void mark(struct txn *t, uint64_t object, uint64_t session, bool before, bool after)
{
	struct key k;

	key_u64_u64(&k, KEY_LOCK_HOLDER, session, object);
	if (after && !before)
		txn_put(t, &k, bytes_of(NULL, 0));
	else if (before && !after)
		txn_del(t, &k);
}

/* Nobody locks the object any more: nothing is left of it.  ABA is harmless: no locks are no locks.
 */
static void forget(struct txn *t, uint64_t object)
{
	struct key k;

	key_u64(&k, KEY_LOCK, object);
	txn_del(t, &k);
}

/* Instead of that.  The deletion of the object removes the mark, so a deleted one gets none. */
static void mark_loss(struct keyspace *ks, struct txn *t, uint64_t object)
{
	uint8_t v[8];
	struct key k;

	key_u64(&k, KEY_OBJECT, object);
	if (keyspace_get(ks, &k, v, sizeof v, &(size_t){0}) == VS_ERR_NOENT) {
		forget(t, object);
		return;
	}
	key_u64(&k, KEY_LOCK, object);
	put_le64(v, LOSS_MARK);
	txn_put(t, &k, bytes_of(v, sizeof v));
}

/* Make some of the fcntl locks stale.  False: all are. */
static bool outdate_locks(struct txn *t, uint64_t object, const struct locks *all)
{
	uint32_t changed = 0;

	for (uint32_t i = 0; i < all->count && changed < SWEEP_MAX; i++) {
		struct object_lock l = all->v[i];

		if (class_of(&l) != CLASS_FCNTL || l.is_stale)
			continue;
		l.is_stale = true;
		lock_put(t, object, &l);
		changed++;
	}
	return changed;
}

static enum vs_err VS_MUST_USE admit(const struct locks *all, const struct object_lock *want)
{
	/* No wait would help, because the program that maps has such a lock itself. */
	if (object_lock_is_mapping(want) && has_stale(all))
		return VS_ERR_STALE;
	if (rival(all, want))
		return VS_ERR_BUSY;
	if (class_of(want) == CLASS_FCNTL &&
	    (has_stale(all) || (want->joins && get_le64(all->version) == LOSS_MARK)))
		return VS_ERR_STALE;
	return VS_OK;
}

/*
 * Cut [want->start, want->end] out of l, which its owner has; what it has beside
 * stays.  Returns how many locks are left of it.
 */
static uint32_t cut(struct txn *t, uint64_t object, const struct object_lock *l,
		    const struct object_lock *want)
{
	struct object_lock part = *l;
	uint32_t left = 0;

	lock_del(t, object, l);
	if (l->start < want->start) {
		part.end = want->start - 1;
		lock_put(t, object, &part);
		left++;
	}
	if (l->end > want->end) {
		part.start = want->end + 1;
		part.end = l->end;
		lock_put(t, object, &part);
		left++;
	}
	return left;
}

/* Neighbours of the same kind become one lock with want: else an owner's locks would only grow. */
static void merge(const struct locks *all, struct object_lock *want)
{
	for (bool again = true; again;) {
		again = false;
		for (uint32_t i = 0; i < all->count; i++) {
			const struct object_lock *l = &all->v[i];

			if (!is_owner(l, want) || l->write != want->write ||
			    (l->end < want->start && l->end + 1 != want->start) ||
			    (l->start > want->end && want->end + 1 != l->start))
				continue;
			if (l->start < want->start) {
				want->start = l->start;
				again = true;
			}
			if (l->end > want->end) {
				want->end = l->end;
				again = true;
			}
		}
	}
}

static enum vs_err VS_MUST_USE lock_build(struct keyspace *ks, struct txn *t, uint64_t object,
					  const struct locks *all, const struct object_lock *ask,
					  bool unlock, bool *is_partial)
{
	const enum vs_err refusal = unlock ? VS_OK : admit(all, ask);
	const bool loses_stores = unlock && ask->lacks_stores && mapper_of(all) == ask->session;
	const uint32_t changes_max = keyspace_changes_max(ks);
	struct object_lock want = *ask;
	uint32_t mine = 0, others = 0, left = 0;
	bool touched = false;

	if (refusal)
		return refusal;
	if (!unlock)
		merge(all, &want);
	change(t, object, all);
	*is_partial = loses_stores && outdate_locks(t, object, all);
	if (*is_partial)
		return VS_OK;
	for (uint32_t i = 0; i < all->count; i++) {
		const struct object_lock *l = &all->v[i];

		others += l->session != want.session;
		mine += l->session == want.session;
		if (!is_owner(l, &want) || l->end < want.start || l->start > want.end) {
			left += l->session == want.session;
			continue;
		}
		if (unlock && touched && t->changes + FINAL_CHANGES > changes_max) {
			*is_partial = true;
			left++;
			continue;
		}
		touched = true;
		left += cut(t, object, l, &want);
	}
	if (unlock && !touched) {
		txn_reset(t); /* it had none there */
		return VS_OK;
	}
	if (!unlock) {
		if (left >= mine && left + others >= OBJECT_LOCKS_MAX)
			return VS_ERR_RANGE;
		lock_put(t, object, &want);
		left++;
	}
	mark(t, object, want.session, mine != 0, left != 0);
	if (left || others)
		return VS_OK;
	if (want.may_mark && (loses_stores || has_stale(all)))
		mark_loss(ks, t, object);
	else
		forget(t, object);
	return VS_OK;
}

enum vs_err object_txn_lock(struct keyspace *ks, struct txn *t, uint64_t object,
			    const struct object_lock *want, bool unlock, bool *is_partial)
{
	struct locks all = {0};
	enum vs_err err;

	vs_assert(want->start <= want->end && !t->items);
	vs_assert(!want->lacks_stores || (unlock && want->may_mark));
	*is_partial = false;
	err = load(ks, object, &all);
	if (!err)
		err = lock_build(ks, t, object, &all, want, unlock, is_partial);
	free(all.v);
	return err;
}

void object_txn_share(struct txn *t, uint64_t object, uint64_t session, bool holds)
{
	const struct object_lock l = {.session = session};

	(holds ? lock_put : lock_del)(t, object, &l);
	if (!holds)
		forget(t, object);
	mark(t, object, session, !holds, holds);
}

static void unlock_session(struct keyspace *ks, struct txn *t, uint64_t object,
			   const struct locks *all, uint64_t session, bool expired)
{
	uint32_t mine = 0, left;
	uint8_t expiry[8];
	struct key k;

	change(t, object, all);
	/* First, while the mapping still keeps new locks out. */
	if (loses_mapping(all, session) && outdate_locks(t, object, all))
		return;
	for (uint32_t i = 0; i < all->count; i++) {
		mine += all->v[i].session == session;
		expired &= all->v[i].session != session || !(all->v[i].usage || all->v[i].is_stale);
	}
	/* Only full steps remain, so the last of several leaves no expiry mark. */
	left = mine ? (mine - 1) / SWEEP_MAX * SWEEP_MAX : 0;
	for (uint32_t i = 0, seen = 0; i < all->count; i++)
		if (all->v[i].session == session && ++seen > left)
			lock_del(t, object, &all->v[i]);
	mark(t, object, session, true, left);
	key_u64(&k, KEY_LOCK, object);
	put_le64(expiry, session | EXPIRY_BIT);
	if (expired && mine && mine <= OBJECT_RECLAIM_MAX)
		txn_put(t, &k, bytes_of(expiry, sizeof expiry));
	else if (mine == all->count && !left && (loses_mapping(all, session) || has_stale(all)))
		mark_loss(ks, t, object);
	else if (mine == all->count && !left)
		forget(t, object);
}

enum vs_err object_txn_unlock_session(struct keyspace *ks, struct txn *t, uint64_t object,
				      uint64_t session, bool expired)
{
	struct locks all = {0};
	enum vs_err err = load(ks, object, &all);

	if (!err)
		unlock_session(ks, t, object, &all, session, expired);
	free(all.v);
	return err;
}

enum vs_err object_txn_reclaim_locks(struct keyspace *ks, struct txn *t, uint64_t object,
				     const struct object_lock *v, uint32_t count)
{
	struct locks all = {0};
	const enum vs_err err = load(ks, object, &all);

	vs_assert(count && count <= OBJECT_RECLAIM_MAX);
	change(t, object, &all);
	free(all.v);
	if (err || get_le64(all.version) != (v->session | EXPIRY_BIT))
		return err ? err : VS_ERR_LOST;
	for (uint32_t i = 0; i < count; i++)
		lock_put(t, object, &v[i]);
	mark(t, object, v->session, false, true);
	return VS_OK;
}

bool object_is_expiry_mark(struct bytes key, struct bytes value)
{
	return key.len == VERSION_KEY_LEN && *(const uint8_t *)key.p == KEY_LOCK &&
	       value.len == 8 && (get_le64(value.p) & EXPIRY_BIT);
}

bool object_is_loss_mark(struct bytes key, struct bytes value)
{
	return object_is_expiry_mark(key, value) && get_le64(value.p) == LOSS_MARK;
}

bool object_is_stale_lock(struct bytes key, struct bytes value)
{
	const uint8_t *k = key.p, *v = value.p;

	return key.len == LOCK_KEY_LEN && k[0] == KEY_LOCK && k[9] == CLASS_FCNTL &&
	       value.len == LOCK_VALUE_LEN && (v[12] & FLAG_STALE);
}

enum vs_err object_txn_drop_expiry_mark(struct keyspace *ks, struct txn *t, uint64_t object)
{
	struct locks all = {0};
	const enum vs_err err = load(ks, object, &all);

	if (!err && all.any && !all.count) {
		change(t, object, &all);
		forget(t, object);
	}
	free(all.v);
	return err;
}
