/*
 * permit: which transactions a client may propose.
 *
 * A writing client may change any file, but only with well-formed keys and values of the file
 * system.  It may add nothing in the name of another session, but may make its locks stale
 * (object_lock.h).  A read-only client may only change its locks, which the member checks against
 * those that exist, and hold or let go of an object without a name, which the member builds itself.
 *
 * Thread rule: no shared state.
 */
#ifndef VS_CONSENSUS_SERVICE_PERMIT_H
#define VS_CONSENSUS_SERVICE_PERMIT_H

#include "consensus/service/session.h"

/*
 * Add to the empty t what is to be proposed for the encoded transaction, whose data has data_len
 * bytes.  VS_ERR_ACCES: no client of ours sends it.  VS_ERR_ROFS, _COND, _RANGE, _TOOBIG, _NOMEM.
 */
enum vs_err VS_MUST_USE permit_txn(struct keyspace *ks, const struct session *s, struct bytes meta,
				   size_t data_len, struct txn *t);

#endif
