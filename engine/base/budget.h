/*
 * budget: a limit on the memory of requests.  Those that do not fit wait, in order of arrival.
 *
 * A request is admitted while less than the limit is in use, so any size gets its turn.
 *
 * Thread rule: thread-safe, except for init and fini.
 */
#ifndef VS_BASE_BUDGET_H
#define VS_BASE_BUDGET_H

#include "engine/base/callback.h"
#include "engine/base/thread.h"

struct budget {
	uint64_t limit_bytes;
	/* Memory that cannot wait, such as a queued reply, is added and subtracted directly. */
	_Atomic uint64_t used_bytes;
	struct mutex mutex;
	struct budget_waiter *first GUARDED_BY(mutex);
};

void budget_init(struct budget *b, uint64_t limit_bytes);
void budget_fini(struct budget *b);

/* Wait for bytes.  False: cancelled, and nothing was taken.  cancel is polled under the mutex. */
bool budget_take(struct budget *b, uint64_t bytes, const struct vs_cancel *cancel);
void budget_release(struct budget *b, uint64_t bytes);

#endif
