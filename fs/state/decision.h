/*
 * decision: lets the next worker of a supervised client finish a request that a crash interrupts.
 *
 * Such a request has at most one transaction that must not be repeated, the *decisive* one.  Its
 * outcome is in the ledger until the reply.  If it has had no effect, the next worker serves the
 * request anew.  If it was applied, the worker leaves it out, and answers from the stored state.
 * If that is unknown, as after the end of the session, the request fails (V20).
 *
 * Thread rule: one owner for each entry.  A request without one passes NULL.
 */
#ifndef VS_FS_DECISION_H
#define VS_FS_DECISION_H

#include "fs/state/ledger.h"

/* The LEDGER_DECISION of that request, or NULL.  Searches the whole ledger. */
struct ledger_entry *decision_find(uint64_t request);
/*
 * The entry for a request that is about to be served; ledger_remove it after the reply.  NULL: the
 * ledger is full, so the request must not be repeated.
 */
struct ledger_entry *decision_begin(uint64_t request, bool is_repeated);
/* Whether its decisive transaction was applied. */
bool decision_is_applied(const struct ledger_entry *e);
/* True only once for a request, whichever worker asks. */
bool decision_finish(struct ledger_entry *e);

#endif
