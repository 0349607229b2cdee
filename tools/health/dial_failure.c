#include "tools/health/dial_failure.h"

#include "engine/base/thread.h"

#define LASTING_COUNT 4u /* at RESTART_STEP_MS apart */

static struct mutex mutex = {PTHREAD_MUTEX_INITIALIZER}; /* guards every dial_failure */

bool dial_failure_note(struct dial_failure *f, const struct dial_outcome *outcome)
{
	bool begins;

	mutex_lock(&mutex);
	if (!outcome->err || outcome->member != f->last.member)
		f->count = 0;
	f->count += outcome->err != VS_OK;
	f->last = *outcome;
	begins = f->count == LASTING_COUNT;
	mutex_unlock(&mutex);
	return begins;
}

struct dial_outcome dial_failure_get(const struct dial_failure *f)
{
	struct dial_outcome outcome = {.err = VS_OK};

	mutex_lock(&mutex);
	if (f->count >= LASTING_COUNT)
		outcome = f->last;
	mutex_unlock(&mutex);
	return outcome;
}
