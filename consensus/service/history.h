/*
 * history: whether this cluster's log contains an entry that a mount or a peer has seen.
 *
 * Data directories that are put back from copies repeat terms, indexes and object ids.  But they
 * begin with an election, so the term of the copy ends earlier than it did before, and later terms
 * are other ones.  From its first mount on, a cluster therefore keeps a record of each term:
 *
 *   'S' "client-term/" ~term64   u64 random nonce, u64 its last index or UINT64_MAX
 *
 * On a single node, a supervised mount keeps one record instead, which any other opener ends:
 *
 *   'S' "client-run"             u8 version (1), then the same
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

/* What a mount may have shown, in memory that outlives its worker.  All zeros at first. */
struct history_mark {
	_Atomic bool is_kept; /* false from a change of worker or store until it is verified */
	_Atomic uint64_t index;
	_Atomic uint64_t run;  /* the nonce of a single node */
	_Atomic uint32_t copy; /* the process may die while it writes the other */
	struct wire_position seen[2];
};

/* The entry survives the end of this process.  m may be NULL in both. */
void history_note_index(struct history_mark *m, uint64_t index);
/* Calls must not overlap. */
void history_note_position(struct history_mark *m, struct wire_position seen);

/*
 * Record the term of the last applied entry, if that is still to do, and return the latest record.
 * VS_ERR_NOENT: there is none, and `begin` is false.  Also the errors of a proposal.
 */
enum vs_err VS_MUST_USE history_extend(struct store *store, struct env *env, bool begin,
				       struct history_term *out);
/* Call after a barrier.  VS_ERR_CONFIG: the entry is of another history. */
enum vs_err VS_MUST_USE history_verify(struct store *store, const struct wire_position *seen);
/* The last applied entry, or until its term has a record, index 0 of the latest that has; or none.
 */
struct wire_position history_position(struct store *store);
/* history_verify without a barrier.  False also if this store is too far behind to tell. */
bool history_excludes(struct store *store, const struct wire_position *seen);
/* history_verify for a member or a single node.  Afterwards the mark is kept. */
enum vs_err VS_MUST_USE history_verify_mark(struct store *store, struct history_mark *m);
/* A single node begins to write: for the mount that keeps m, or for another if m is NULL. */
enum vs_err VS_MUST_USE history_begin_run(struct store *store, struct history_mark *m);

#endif
