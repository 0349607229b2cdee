/*
 * worker: a thread that repeats one step, after a delay or when it is woken.
 *
 * Thread rule: worker_wake and worker_is_stopping from any thread; the rest from the owner.
 */
#ifndef VS_ENGINE_WORKER_H
#define VS_ENGINE_WORKER_H

#include "engine/base/err.h"
#include "engine/base/thread.h"

#define WORKER_IDLE UINT32_MAX

/* Returns the milliseconds until the next step, or WORKER_IDLE.  timed_out: they have passed. */
typedef uint32_t (*worker_fn)(void *arg, bool timed_out);

struct worker {
	struct mutex mutex;
	struct cond changed;
	pthread_t thread;
	worker_fn step; /* NULL: there is no thread */
	void *arg;
	bool woken;
	_Atomic bool stopping;
};

void worker_init(struct worker *w);
void worker_fini(struct worker *w);
/* VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE worker_start(struct worker *w, worker_fn step, void *arg);
/* Wait for the end of the present step.  False: it was not running. */
bool worker_stop(struct worker *w);
void worker_wake(struct worker *w);

static inline bool worker_is_stopping(const struct worker *w)
{
	return w->stopping;
}

#endif
