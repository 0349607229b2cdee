/*
 * object_delegation: the keys that give an object to one session, its *holder*.  Feature level 5.
 *
 *   'Q' object64 session64  empty: the holder may have changes of the object that are not stored
 *   'Q' session64           u64: the number of that session's last stored batch (fs/record/queue.h)
 *
 * A delegation covers the object's record, entries, extended attributes, locks and extents.  While
 * it exists, no other session's transaction names the object, and no other mount reads it.  They
 * *recall* it: the holder stores what it has, and removes the key.  A silent holder loses its
 * delegations when it becomes absent (object_absence.h).
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_OBJECT_DELEGATION_H
#define VS_ENGINE_OBJECT_DELEGATION_H

#include "engine/store/keyspace.h"

#define DELEGATION_KEY_LEN 17u
/* A recall is the callback {u8 DELEGATION_CALLBACK, u64 object, u64 0} to the holder. */
#define DELEGATION_CALLBACK 31u
#define DELEGATION_CALLBACK_LEN 17u

/* The object whose delegation covers the key, or is the key; 0: none.  An extent has none. */
uint64_t delegation_subject(struct bytes key);

/* *holder is 0 if the object is not delegated. */
enum vs_err VS_MUST_USE delegation_find(struct keyspace *ks, uint64_t id, uint64_t *holder);
/* Add the put or the removal of a delegation. */
void delegation_txn_set(struct txn *t, uint64_t id, uint64_t session, bool holds);

struct delegation_holder {
	uint64_t session; /* 0: there is none */
	uint64_t batch;   /* the number of its last stored batch, or 0 */
};

/* The lowest session from `first` on that has a delegation.  It reads all delegations. */
enum vs_err VS_MUST_USE delegation_next_holder(struct keyspace *ks, uint64_t first,
					       struct delegation_holder *out);

struct delegation_conflict {
	uint64_t id, holder;
};

/*
 * Add to `out` the conditions that each object which t names is delegated to nobody, or still to
 * t->holder.  VS_ERR_DELEGATED: another session has one, and *conflict is set.
 */
enum vs_err VS_MUST_USE delegation_txn_require(struct keyspace *ks, struct txn *out,
					       const struct txn *t,
					       struct delegation_conflict *conflict);

/*
 * Remove the delegations of a session, and with `ends` also the number of its last batch.  Each
 * step has the conditions of guard, which may be NULL.  VS_ERR_STALE: they have failed.
 */
enum vs_err VS_MUST_USE delegation_drop_all(struct keyspace *ks, uint64_t session, bool ends,
					    const struct txn *guard);

#endif
