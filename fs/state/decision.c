#include "fs/state/decision.h"

#include "engine/base/assert.h"

struct ledger_entry *decision_find(uint64_t request)
{
	struct ledger_entry *e = ledger_next_of(NULL, LEDGER_DECISION);

	while (e && e->request != request)
		e = ledger_next_of(e, LEDGER_DECISION);
	return e;
}

struct ledger_entry *decision_begin(uint64_t request, bool is_repeated)
{
	struct ledger_entry *e = is_repeated ? decision_find(request) : NULL;

	if (!e)
		e = ledger_add(&(struct ledger_entry){.kind = LEDGER_DECISION, .request = request});
	vs_assert(!e || e->decision.outcome.state == OUTCOME_NO_EFFECT ||
		  decision_is_applied(e)); /* V20 */
	return e;
}

bool decision_is_applied(const struct ledger_entry *e)
{
	return e && e->decision.outcome.state == OUTCOME_APPLIED;
}

bool decision_finish(struct ledger_entry *e)
{
	const bool is_first = !e || !e->decision.is_finished;

	if (e)
		e->decision.is_finished = true;
	return is_first;
}
