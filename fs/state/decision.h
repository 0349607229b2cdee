/*
 * decision: lets the next worker of a supervised client finish a request that a crash interrupts.
 *
 * Such a request has at most one transaction that must not be repeated, the *decisive* one.  Its
 * outcome is in the ledger until the reply.  If it has had no effect, the next worker serves the
 * request anew.  If it was applied, the worker leaves it out, and answers from the stored state.
 * If that is unknown, as after the end of the session, the request fails (V20).
 *
 * Thread rule: the functions concern the request of the calling thread.  Between requests, and on
 * other mounts, they do nothing.
 */
#ifndef VS_FS_DECISION_H
#define VS_FS_DECISION_H

#include "fs/state/ledger.h"

/* The LEDGER_DECISION of that request, or NULL.  Searches the whole ledger. */
struct ledger_entry *decision_find(uint64_t request);
/* Before the request is served.  False: the ledger is full, so it must not be repeated. */
bool decision_begin(uint64_t request, bool is_repeated);
/* After its reply. */
void decision_end(void);

/* t is the decisive transaction, until a call with NULL. */
void decision_watch(const struct txn *t);
/* It makes object id.  open_flags: those of the handle that it gets, or 0. */
void decision_note_object(uint64_t id, uint32_t open_flags);
/* Whether a commit of the file's draft is decisive from now on. */
void decision_await_commit(bool awaits);
bool decision_awaits_commit(void);

/* The request's entry if its decisive transaction was applied; else NULL. */
struct ledger_entry *decision_applied(void);
/* True only once for a request, whichever worker asks. */
bool decision_finish(void);

#endif
