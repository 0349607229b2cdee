/*
 * object_absence: what becomes of a session whose mount has fallen silent, and may return.
 *
 * Absence alone destroys nothing.  When the session is *suspended*, other mounts see its files as
 * after a crash, and may take what it held.  When it *returns*, it gets back whatever nobody has
 * taken or changed.  Linux's NFS server calls this courtesy.
 *
 *   What it has        Suspended                          Lost at the return if
 *   locks, mappings    dormant (object_lock.h)            one was taken; the file lost its last
 *                                                         name; a mapped file was written
 *   owner records      dormant                            the file was written, or has another
 *                                                         owner, unless both only append
 *   pending files      abandoned, and without O_EXCL      the name was taken, or its directory
 *                      nameless (object_session.h)        has gone
 *   saved versions     lent to /.recovered                that entry was changed or removed
 *   'N' and 'U' holds  unchanged                          never
 *   delegations        removed (object_delegation.h)      always; its queue has conditions instead
 *
 * What is lost is removed as at the end of a session, so its mount finds the key missing.  A lost
 * flock or fcntl lock also ends the lock epoch.  The mount must neither read nor propose between
 * the suspension and the end of the return.
 *
 * The caller chooses a key for the session's *mark*, on which each step depends.  So any node can
 * repeat an interrupted suspension or return, and can begin one while the other is under way.
 *
 *   mark                     {u8 enum absence_state, u64 since_ns} | empty: ABSENCE_RELEASED
 *   'M' session64 object64   {u8 flags, u64 hash of the file's version} while it is suspended
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_OBJECT_ABSENCE_H
#define VS_ENGINE_OBJECT_ABSENCE_H

#include "engine/object/object.h"

#define ABSENCE_MAX_S 86400u

/* With less than this available, space is short: what was only kept for a while is given up. */
static inline uint64_t absence_space_margin(uint64_t total_bytes)
{
	const uint64_t most_bytes = 256u << 20;

	return total_bytes / 6 < most_bytes ? total_bytes / 6 : most_bytes;
}

/* These numbers are stored. */
enum absence_state {
	ABSENCE_RELEASED, /* for good: object_end_session removes what it held */
	ABSENCE_SUSPENDED,
	ABSENCE_RETURNING,
};

struct absence {
	struct key mark;
	uint64_t session;
	enum absence_state state;
	uint64_t since_ns; /* keyspace_agreed_ns of the suspension */
	bool is_own;       /* the mount of this node returns: it has cached nothing (txn.visible) */
};

/* Read a->mark into the state and the time.  VS_ERR_NOENT: the session is not absent. */
enum vs_err VS_MUST_USE absence_load(struct keyspace *ks, struct absence *a);
/* Add the condition that the mark is as in a, or the put of it. */
void absence_txn_require(struct txn *t, const struct absence *a);
void absence_txn_put(struct txn *t, const struct absence *a);

/*
 * These two return the errors of a proposal, and VS_ERR_STALE if the mark has changed.  If the disk
 * is too full for their work, they release the session instead.  The caller ends a released one.
 */
/*
 * For the leader, regularly: suspend all that a session in ABSENCE_SUSPENDED has.  Release it after
 * ABSENCE_MAX_S, or if space is short and it holds some.
 */
enum vs_err VS_MUST_USE absence_tend(struct keyspace *ks, struct absence *a, bool is_space_short);
/* Give the session back what can be, and count what it loses.  The caller removes the mark. */
enum vs_err VS_MUST_USE absence_return(struct keyspace *ks, struct absence *a, uint32_t *losses);

/* What the log shows of a session's uncommitted bytes, whether it is absent or not. */
enum session_writes {
	SESSION_WRITES_NOTHING,
	SESSION_WRITES_FILES,    /* it has pending files, owner records or delegations */
	SESSION_WRITES_MAPPINGS, /* it has the lock for a mapping, and perhaps those too */
};
/* Only in `volume`, unless that is 0. */
enum vs_err VS_MUST_USE absence_find_writes(struct keyspace *ks, uint64_t session, uint64_t volume,
					    enum session_writes *out);

#endif
