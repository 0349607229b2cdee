#include "consensus/replica/outcome.h"

#include <stddef.h>

static _Thread_local const struct txn *watched;
static _Thread_local struct outcome *outcome;

void outcome_watch(const struct txn *t, struct outcome *o)
{
	watched = t;
	outcome = o;
}

struct outcome *outcome_of(const struct txn *t)
{
	return t == watched ? outcome : NULL;
}
