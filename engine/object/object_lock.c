#include "engine/object/object_lock.h"

#include "engine/base/array.h"
#include "engine/base/assert.h"

#include <stdlib.h>

enum {
	VERSION_KEY_LEN = 9,
	LOCK_KEY_LEN = 34,
	LOCK_VALUE_LEN = 13,
	/* Locks that one transaction of a sweep removes; it fits the smallest cache. */
	SWEEP_MAX = 16,
	/* What an unlock can still add: a cut, the mark and the version. */
	FINAL_CHANGES = 5,
};
#define LOSS_MARK (UINT64_C(1) << 63)

struct lock_list {
	struct object_lock *v;
	uint32_t count, cap;
};

/* All locks of an object, as of one moment or not: the version tells. */
struct locks {
	struct lock_list held;
	struct lock_list dormant; /* including those that were taken */
	uint8_t version[8];
	bool any; /* there is a version */
	enum vs_err err;
};

enum lock_flag {
	FLAG_WRITE = 1,
	FLAG_STALE = 2,
	FLAG_MAY_MARK = 4,
	FLAG_DORMANT = 8,
	FLAG_TAKEN = 16,
};
enum lock_class { CLASS_FCNTL, CLASS_FLOCK, CLASS_USE };

static enum lock_class class_of(const struct object_lock *l)
{
	if (l->is_use)
		return CLASS_USE;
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
		(l->may_mark && object_lock_is_mapping(l) ? FLAG_MAY_MARK : 0) |
		(l->is_dormant ? FLAG_DORMANT : 0) | (l->is_taken ? FLAG_TAKEN : 0);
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
	struct lock_list *list;

	if (key.len == VERSION_KEY_LEN && value.len == sizeof all->version) {
		memcpy(all->version, v, sizeof all->version);
		all->any = true;
		return true;
	}
	if (key.len != LOCK_KEY_LEN || value.len != LOCK_VALUE_LEN) {
		all->err = VS_ERR_CORRUPT_VALUE;
		return false;
	}
	list = v[12] & FLAG_DORMANT ? &all->dormant : &all->held;
	if (!array_reserve(list->v, list->cap, list->count + 1)) {
		all->err = VS_ERR_NOMEM;
		return false;
	}
	list->v[list->count++] = (struct object_lock){.flock = k[9] == CLASS_FLOCK,
						      .is_use = k[9] == CLASS_USE,
						      .session = get_be64(k + 10),
						      .owner = get_be64(k + 18),
						      .start = get_be64(k + 26),
						      .end = get_le64(v),
						      .pid = get_le32(v + 8),
						      .write = v[12] & FLAG_WRITE,
						      .is_stale = v[12] & FLAG_STALE,
						      .may_mark = v[12] & FLAG_MAY_MARK,
						      .is_dormant = v[12] & FLAG_DORMANT,
						      .is_taken = v[12] & FLAG_TAKEN};
	return true;
}

static void locks_free(struct locks *all)
{
	free(all->held.v);
	free(all->dormant.v);
}

/* Call locks_free after an error, too. */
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

bool object_lock_overlaps(const struct object_lock *l, const struct object_lock *want)
{
	return class_of(l) == class_of(want) && !is_owner(l, want) && (l->write || want->write) &&
	       l->start <= want->end && want->start <= l->end;
}

static uint32_t count_of(const struct lock_list *list, uint64_t session)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < list->count; i++)
		count += list->v[i].session == session;
	return count;
}

/* Uses sort last. */
static bool has_use(const struct lock_list *list)
{
	return list->count && list->v[list->count - 1].is_use;
}

static bool has_taken(const struct locks *all, uint64_t session)
{
	for (uint32_t i = 0; i < all->dormant.count; i++)
		if (all->dormant.v[i].session == session && all->dormant.v[i].is_taken)
			return true;
	return false;
}

static bool has_stale(const struct locks *all)
{
	for (uint32_t i = 0; i < all->held.count; i++)
		if (all->held.v[i].is_stale)
			return true;
	return false;
}

/* The session that maps the object, or 0. */
static uint64_t mapper_of(const struct locks *all)
{
	for (uint32_t i = 0; i < all->held.count; i++)
		if (object_lock_is_mapping(&all->held.v[i]))
			return all->held.v[i].session;
	return 0;
}

/* Whether a mapping ends with that session, and the cluster knows how to mark its loss. */
static bool loses_mapping(const struct locks *all, uint64_t session)
{
	for (uint32_t i = 0; i < all->held.count; i++)
		if (all->held.v[i].may_mark && all->held.v[i].session == session)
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
 * with a read lock does not wait for ever.  One without a lock does not wait, because it gives way.
 */
static const struct object_lock *rival(const struct locks *all, const struct object_lock *want)
{
	const struct object_lock *writer = NULL;
	bool has_lock = false, passes = false;

	for (uint32_t i = 0; i < all->held.count; i++) {
		const struct object_lock *l = &all->held.v[i];

		if (object_lock_overlaps(l, want))
			return l;
		if (object_lock_is_mapping(l) && l->session != want->session &&
		    class_of(want) == CLASS_FCNTL)
			return l;
		if (class_of(l) != CLASS_FCNTL)
			continue;
		writer = l->write ? l : writer;
		has_lock |= l->session == want->session;
		passes |= l->session == want->session && (l->write || want->is_overdue);
	}
	return object_lock_is_mapping(want) && has_lock && !passes ? writer : NULL;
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
	locks_free(&all);
	return err;
}

enum vs_err object_lock_find(struct keyspace *ks, uint64_t object,
			     bool (*is)(void *arg, const struct object_lock *l), void *arg,
			     struct object_lock *out)
{
	struct locks all = {0};
	uint32_t i = 0;
	enum vs_err err = load(ks, object, &all);

	while (i < all.held.count && !is(arg, &all.held.v[i]))
		i++;
	if (!err && i == all.held.count)
		err = VS_ERR_NOENT;
	if (!err)
		*out = all.held.v[i];
	locks_free(&all);
	return err;
}

enum vs_err object_txn_if_uses_unchanged(struct keyspace *ks, struct txn *t, uint64_t object)
{
	struct locks all = {0};
	enum vs_err err = load(ks, object, &all);
	struct key k;

	key_u64(&k, KEY_LOCK, object);
	/* Without a use, the traffic of other locks need not fail the condition. */
	if (has_use(&all.held) || has_use(&all.dormant)) {
		txn_if_value(t, &k, bytes_of(all.version, sizeof all.version));
	} else {
		k.b[k.len++] = CLASS_USE;
		txn_if_empty(t, &k);
	}
	locks_free(&all);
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

	for (uint32_t i = 0; i < all->held.count && changed < SWEEP_MAX; i++) {
		struct object_lock l = all->held.v[i];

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

/* Whether dormant lock l would keep want from being granted, if it were held. */
static bool would_exclude(const struct object_lock *l, const struct object_lock *want)
{
	return object_lock_overlaps(l, want) ||
	       (object_lock_is_mapping(l) && class_of(want) == CLASS_FCNTL);
}

/* Mark some of the dormant locks in want's way, one for each session.  False: none is left. */
static bool take_dormant(struct txn *t, uint64_t object, struct locks *all,
			 const struct object_lock *want)
{
	uint32_t changed = 0;

	for (uint32_t i = 0; i < all->dormant.count && changed < SWEEP_MAX; i++) {
		struct object_lock *l = &all->dormant.v[i];

		if (!would_exclude(l, want) || has_taken(all, l->session))
			continue;
		l->is_taken = true;
		lock_put(t, object, l);
		changed++;
	}
	return changed;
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
		for (uint32_t i = 0; i < all->held.count; i++) {
			const struct object_lock *l = &all->held.v[i];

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
					  struct locks *all, const struct object_lock *ask,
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
	*is_partial = unlock ? loses_stores && outdate_locks(t, object, all)
			     : take_dormant(t, object, all, ask);
	if (*is_partial)
		return VS_OK;
	for (uint32_t i = 0; i < all->held.count; i++) {
		const struct object_lock *l = &all->held.v[i];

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
	else if (!all->dormant.count)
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
	locks_free(&all);
	return err;
}

void object_txn_share(struct txn *t, uint64_t object, const struct object_lock *l, bool holds)
{
	(holds ? lock_put : lock_del)(t, object, l);
	if (!holds)
		forget(t, object);
	mark(t, object, l->session, !holds, holds);
}

/* --- the end and the absence of a session --- */

/* Add the removal of up to *budget locks of the session, and count them off. */
static void delete_some(struct txn *t, uint64_t object, const struct lock_list *list,
			uint64_t session, uint32_t *budget)
{
	for (uint32_t i = 0; i < list->count && *budget; i++) {
		if (list->v[i].session == session) {
			lock_del(t, object, &list->v[i]);
			--*budget;
		}
	}
}

static void unlock_session(struct keyspace *ks, struct txn *t, uint64_t object,
			   const struct locks *all, uint64_t session)
{
	const uint32_t held = count_of(&all->held, session);
	const uint32_t dormant = count_of(&all->dormant, session);
	uint32_t budget = SWEEP_MAX;

	change(t, object, all);
	/* First, while the mapping still keeps new locks out. */
	if (loses_mapping(all, session) && outdate_locks(t, object, all))
		return;
	delete_some(t, object, &all->dormant, session, &budget);
	delete_some(t, object, &all->held, session, &budget);
	mark(t, object, session, true, held + dormant > SWEEP_MAX);
	if (held < all->held.count)
		return;
	if (loses_mapping(all, session) || has_stale(all) || get_le64(all->version) == LOSS_MARK)
		mark_loss(ks, t, object);
	else if (held + dormant <= SWEEP_MAX && dormant == all->dormant.count)
		forget(t, object);
}

enum vs_err object_txn_unlock_session(struct keyspace *ks, struct txn *t, uint64_t object,
				      uint64_t session)
{
	struct locks all = {0};
	enum vs_err err = load(ks, object, &all);

	if (!err)
		unlock_session(ks, t, object, &all, session);
	locks_free(&all);
	return err;
}

/* Put some locks of the session with that state.  True: none of the list is left. */
static bool set_dormant(struct txn *t, uint64_t object, const struct lock_list *list,
			uint64_t session, bool is_dormant)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < list->count; i++) {
		struct object_lock l = list->v[i];

		if (l.session != session || ++count > SWEEP_MAX)
			continue;
		l.is_dormant = is_dormant;
		l.is_taken = l.is_stale;
		lock_put(t, object, &l);
	}
	return count <= SWEEP_MAX;
}

static bool others_hold_ranges(const struct locks *all, uint64_t session)
{
	for (uint32_t i = 0; i < all->held.count; i++)
		if (class_of(&all->held.v[i]) == CLASS_FCNTL && all->held.v[i].session != session)
			return true;
	return false;
}

static bool suspend(struct keyspace *ks, struct txn *t, uint64_t object, const struct locks *all,
		    uint64_t session)
{
	const bool maps = loses_mapping(all, session);

	change(t, object, all);
	/* Other holders go on without the mapping's stores, so it cannot return (V34). */
	if (maps && others_hold_ranges(all, session) && outdate_locks(t, object, all))
		return false;
	if (!set_dormant(t, object, &all->held, session, true))
		return false;
	if (count_of(&all->held, session) == all->held.count && (maps || has_stale(all)))
		mark_loss(ks, t, object);
	return true;
}

enum vs_err object_txn_suspend_locks(struct keyspace *ks, struct txn *t, uint64_t object,
				     uint64_t session, bool *is_complete)
{
	struct locks all = {0};
	const enum vs_err err = load(ks, object, &all);

	*is_complete = !err && suspend(ks, t, object, &all, session);
	locks_free(&all);
	return err;
}

static void describe(const struct lock_list *list, uint64_t session, struct object_holding *out)
{
	for (uint32_t i = 0; i < list->count; i++) {
		if (list->v[i].session != session)
			continue;
		out->locks |= !list->v[i].is_use;
		out->pid = list->v[i].pid;
		out->uses |= list->v[i].is_use;
		out->maps |= object_lock_is_mapping(&list->v[i]);
	}
}

enum vs_err object_lock_holding(struct keyspace *ks, uint64_t object, uint64_t session,
				struct object_holding *out)
{
	struct locks all = {0};
	const enum vs_err err = load(ks, object, &all);

	*out = (struct object_holding){0};
	describe(&all.held, session, out);
	describe(&all.dormant, session, out);
	locks_free(&all);
	return err;
}

enum vs_err object_txn_wake_locks(struct keyspace *ks, struct txn *t, uint64_t object,
				  uint64_t session, bool *is_complete)
{
	struct locks all = {0};
	enum vs_err err = load(ks, object, &all);

	if (!err && has_taken(&all, session))
		err = VS_ERR_LOST;
	if (!err) {
		change(t, object, &all);
		*is_complete = set_dormant(t, object, &all.dormant, session, false);
	}
	locks_free(&all);
	return err;
}

/* --- single pairs --- */

bool object_is_loss_mark(struct bytes key, struct bytes value)
{
	return key.len == VERSION_KEY_LEN && *(const uint8_t *)key.p == KEY_LOCK &&
	       value.len == 8 && get_le64(value.p) == LOSS_MARK;
}

static bool has_flags(struct bytes key, struct bytes value, uint8_t flags)
{
	return key.len == LOCK_KEY_LEN && *(const uint8_t *)key.p == KEY_LOCK &&
	       value.len == LOCK_VALUE_LEN && (((const uint8_t *)value.p)[12] & flags) == flags;
}

bool object_is_dormant_lock(struct bytes key, struct bytes value)
{
	return has_flags(key, value, FLAG_DORMANT);
}

bool object_is_taken_lock(struct bytes key, struct bytes value)
{
	return has_flags(key, value, FLAG_DORMANT | FLAG_TAKEN);
}

bool object_is_stale_lock(struct bytes key, struct bytes value)
{
	return has_flags(key, value, FLAG_STALE) && ((const uint8_t *)key.p)[9] == CLASS_FCNTL;
}

enum vs_err object_txn_drop_loss_mark(struct keyspace *ks, struct txn *t, uint64_t object)
{
	struct locks all = {0};
	const enum vs_err err = load(ks, object, &all);

	if (!err && all.any && !all.held.count && !all.dormant.count) {
		change(t, object, &all);
		forget(t, object);
	}
	locks_free(&all);
	return err;
}
