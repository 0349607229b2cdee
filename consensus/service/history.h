/*
 * history: whether this cluster's log contains an entry that a client has seen.
 *
 * Data directories that are put back from copies repeat terms, indexes and object ids.  But they
 * begin with an election, so the term of the copy ends earlier than it did before, and later terms
 * are other ones.  From its first client on, a cluster therefore keeps a record of each term:
 *
 *   'S' "client-term/" ~term64   u64 random nonce, u64 its last index or UINT64_MAX
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_CONSENSUS_HISTORY_H
#define VS_CONSENSUS_HISTORY_H

#include "consensus/wire/protocol.h"
#include "engine/base/env.h"
#include "engine/store/store.h"

struct history_term {
	uint64_t term, nonce, last_index;
};

/*
 * Record the term of the last applied entry, if that is still to do, and return the latest record.
 * VS_ERR_NOENT: there is none, and `begin` is false.  Also the errors of a proposal.
 */
enum vs_err VS_MUST_USE history_extend(struct store *store, struct env *env, bool begin,
				       struct history_term *out);
/* Call after a barrier and history_extend.  VS_ERR_CONFIG: the entry is of another history. */
enum vs_err VS_MUST_USE history_verify(struct store *store, const struct wire_position *seen);

#endif
