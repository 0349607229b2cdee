#include "fs/state/decision.h"

#include "engine/base/assert.h"

static _Thread_local struct ledger_entry *current;
static _Thread_local bool awaits_commit;

struct ledger_entry *decision_find(uint64_t request)
{
	struct ledger_entry *e = ledger_next(NULL);

	while (e && (e->kind != LEDGER_DECISION || e->request != request))
		e = ledger_next(e);
	return e;
}

bool decision_begin(uint64_t request, bool is_repeated)
{
	vs_assert(!current);
	current = is_repeated ? decision_find(request) : NULL;
	if (!current)
		current = ledger_add(
			&(struct ledger_entry){.kind = LEDGER_DECISION, .request = request});
	vs_assert(!current || current->decision.outcome.state == OUTCOME_NO_EFFECT ||
		  decision_applied()); /* V20 */
	return current;
}

void decision_end(void)
{
	vs_assert(!awaits_commit);
	ledger_remove(current);
	current = NULL;
}

void decision_watch(const struct txn *t)
{
	outcome_watch(t, t && current ? &current->decision.outcome : NULL);
}

void decision_note_object(uint64_t id, uint32_t open_flags)
{
	if (!current)
		return;
	current->decision.id = id;
	current->decision.open_flags = open_flags;
}

void decision_await_commit(bool awaits)
{
	awaits_commit = awaits && current;
}

bool decision_awaits_commit(void)
{
	return awaits_commit;
}

struct ledger_entry *decision_applied(void)
{
	return current && current->decision.outcome.state == OUTCOME_APPLIED ? current : NULL;
}

bool decision_finish(void)
{
	const bool is_first = !current || !current->decision.is_finished;

	if (current)
		current->decision.is_finished = true;
	return is_first;
}
