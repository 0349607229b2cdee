/*
 * outcome: whether a client's proposal has taken effect, in memory that outlives its process.
 *
 * The client notes the slot and the sequence number before it sends the proposal, and the result
 * before it uses that slot again.  If the process dies in between, the next attachment ends the
 * proposal, and the slot shows the result (consensus/service/session.h, client_settle).
 *
 * Thread rule: each thread watches its own proposals.
 */
#ifndef VS_CONSENSUS_OUTCOME_H
#define VS_CONSENSUS_OUTCOME_H

#include <stdint.h>

struct txn;

enum outcome_state { OUTCOME_NO_EFFECT, OUTCOME_SENT, OUTCOME_APPLIED, OUTCOME_UNKNOWN };

/* All zeros at first. */
struct outcome {
	uint64_t began; /* of the session; a later one has other slots */
	uint64_t sequence;
	uint32_t slot;
	_Atomic uint8_t state; /* enum outcome_state; written last */
};

/* Keep *o up to date whenever this thread proposes t, until the next call.  Both may be NULL. */
void outcome_watch(const struct txn *t, struct outcome *o);
/* NULL: t is not watched. */
struct outcome *outcome_of(const struct txn *t);

#endif
