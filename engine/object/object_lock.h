/*
 * object_lock: locks on files (flock, fcntl) as part of the replicated state,
 * for groups of several nodes.
 *
 * A lock belongs to an owner (a number the kernel gives) of a session and
 * covers a range of bytes; those of flock cover everything and do not meet those
 * of fcntl.  An owner's ranges are apart; taking a range replaces what the owner
 * had there, as POSIX says.
 *
 *   'L' object64                                      {u64 index of the last change}
 *   'L' object64 class8 session64 owner64 start64     {u64 end, u32 pid, u8 flags}
 *   'M' session64 object64                            the session has locks there
 *   'M' session64 0                                   {u64 its lock epoch}
 *
 * The class is 0 for fcntl, 1 for flock, and 2 for a use of the file by a whole session.
 * The flags are 1 for a write lock, 2 for a stale one, 4 for a mapping with may_mark, 8 for a
 * dormant lock, and 16 for one that was taken.
 *
 * Each change is conditional on the first key, so evaluating without a lock is
 * safe: VS_ERR_COND means evaluate again.  When a session ends its locks go
 * (object_sweep_session).  Its *lock epoch* goes before them, and the next lock begins a new one.
 *
 * The locks of an absent session (object_absence.h) are *dormant*: they exclude nobody, and only
 * the functions for that session see them.  Whoever is granted a lock that one of them would
 * exclude first marks that one as *taken*.  The session then loses all its locks on the object.
 *
 * A mapping can end without its stores, as with its session.  SQLite and LMDB rebuild such shared
 * memory only if they meet no lock on it.  So the fcntl locks that remain become *stale*, and no
 * mapping or fcntl lock begins until all have gone (V34).  The last lock to go leaves a *loss
 * mark*, 2^63 in place of the index, for those that have met a lock and still wait.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_OBJECT_LOCK_H
#define VS_ENGINE_OBJECT_LOCK_H

#include "engine/store/keyspace.h"

#define OBJECT_LOCKS_MAX 4096u /* on one object */

enum object_use {
	USE_NONE,
	USE_MAP,     /* also excludes the fcntl locks of other sessions */
	USE_MAY_MAP, /* only in stores of release 0.2.0; it keeps the next number in place */
	USE_EXECUTE,
};

struct object_lock {
	bool flock;
	bool is_use;       /* the owner is an enum object_use */
	bool write;        /* excludes everybody else; otherwise only writers */
	bool is_overdue;   /* of a wanted mapping: writers may be waiting for its session's locks */
	bool is_stale;     /* of a stored fcntl lock */
	bool is_dormant;   /* of a stored lock */
	bool is_taken;     /* of a dormant lock */
	bool lacks_stores; /* of the unlock of a mapping */
	bool may_mark;     /* the feature level allows stale locks and loss marks */
	bool joins;        /* of a wanted read lock: its owner has just been refused a write lock */
	uint64_t session, owner;
	uint64_t start, end; /* end: the last byte */
	uint32_t pid;        /* for whoever asks who holds it */
};

static inline bool object_lock_is_mapping(const struct object_lock *l)
{
	return l->is_use && l->owner == USE_MAP;
}

/* Whether l is another owner's lock of the same class, and excludes want. */
bool object_lock_overlaps(const struct object_lock *l, const struct object_lock *want);
/*
 * VS_ERR_BUSY: another owner has *there, which excludes want.  A read lock tells SQLite that it may
 * share the holder's mapping, so it is reported as a write lock if want's session cannot map.
 */
enum vs_err VS_MUST_USE object_lock_test(struct keyspace *ks, uint64_t object,
					 const struct object_lock *want, struct object_lock *there);

/* The first lock on object that `is` says yes to.  VS_ERR_NOENT: there is none. */
enum vs_err VS_MUST_USE object_lock_find(struct keyspace *ks, uint64_t object,
					 bool (*is)(void *arg, const struct object_lock *l),
					 void *arg, struct object_lock *out);

/*
 * Add to t what gives want to its owner, or with `unlock` takes the range from
 * it; nothing is added when that changes nothing.  VS_ERR_BUSY,
 * VS_ERR_NOMEM, VS_ERR_RANGE (too many locks), VS_ERR_STALE (V34).
 * *is_partial: the change needs another transaction after this one.
 */
enum vs_err VS_MUST_USE object_txn_lock(struct keyspace *ks, struct txn *t, uint64_t object,
					const struct object_lock *want, bool unlock,
					bool *is_partial);

/* Add the put or the removal of a lock, without a condition, where all locks are shared ones. */
void object_txn_share(struct txn *t, uint64_t object, const struct object_lock *l, bool holds);

/* *epoch = the session's lock epoch, or 0.  Unless t is NULL, add the condition that it stays. */
enum vs_err VS_MUST_USE object_lock_epoch(struct keyspace *ks, struct txn *t, uint64_t session,
					  uint64_t *epoch);
/* The same condition, for a t that takes a lock.  With *epoch 0, its index begins an epoch. */
enum vs_err VS_MUST_USE object_txn_keep_lock_epoch(struct keyspace *ks, struct txn *t,
						   uint64_t session, uint64_t *epoch);

/* Add a condition that fails if a use of the object begins from now on. */
enum vs_err VS_MUST_USE object_txn_if_uses_unchanged(struct keyspace *ks, struct txn *t,
						     uint64_t object);

/* These three change a bounded number of the session's locks on the object at a time. */
/* Add their removal.  The 'M' key goes with the last. */
enum vs_err VS_MUST_USE object_txn_unlock_session(struct keyspace *ks, struct txn *t,
						  uint64_t object, uint64_t session);
/* Add what makes them dormant. */
enum vs_err VS_MUST_USE object_txn_suspend_locks(struct keyspace *ks, struct txn *t,
						 uint64_t object, uint64_t session,
						 bool *is_complete);
/* Add their return.  VS_ERR_LOST, and nothing is added: one was taken. */
enum vs_err VS_MUST_USE object_txn_wake_locks(struct keyspace *ks, struct txn *t, uint64_t object,
					      uint64_t session, bool *is_complete);

/* What a session has on an object, dormant or not. */
struct object_holding {
	bool locks; /* flock or fcntl */
	bool uses;  /* any enum object_use */
	bool maps;
	uint32_t pid; /* of one of them */
};
enum vs_err VS_MUST_USE object_lock_holding(struct keyspace *ks, uint64_t object, uint64_t session,
					    struct object_holding *out);

/* What kind of pair this is. */
bool object_is_loss_mark(struct bytes key, struct bytes value);
bool object_is_stale_lock(struct bytes key, struct bytes value);
bool object_is_dormant_lock(struct bytes key, struct bytes value);
bool object_is_taken_lock(struct bytes key, struct bytes value);
/* t deletes the object: add the removal of a loss mark that is all it has. */
enum vs_err VS_MUST_USE object_txn_drop_loss_mark(struct keyspace *ks, struct txn *t,
						  uint64_t object);

#endif
