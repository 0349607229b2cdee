#include "engine/base/worker.h"

void worker_init(struct worker *w)
{
	*w = (struct worker){0};
	mutex_init(&w->mutex);
	cond_init(&w->changed);
}

void worker_fini(struct worker *w)
{
	vs_assert(!w->step);
	cond_fini(&w->changed);
	mutex_fini(&w->mutex);
}

static void *worker_main(void *arg)
{
	struct worker *w = arg;
	bool timed_out = false;

	while (!w->stopping) {
		uint32_t ms = w->step(w->arg, timed_out);

		timed_out = false;
		mutex_lock(&w->mutex);
		if (!w->woken && ms == WORKER_IDLE)
			cond_wait(&w->changed, &w->mutex);
		else if (!w->woken)
			timed_out = !cond_wait_ms(&w->changed, &w->mutex, ms);
		w->woken = false;
		mutex_unlock(&w->mutex);
	}
	return NULL;
}

enum vs_err worker_start(struct worker *w, worker_fn step, void *arg)
{
	vs_assert(!w->step);
	w->step = step;
	w->arg = arg;
	if (pthread_create(&w->thread, NULL, worker_main, w))
		w->step = NULL;
	return w->step ? VS_OK : VS_ERR_NOMEM;
}

bool worker_stop(struct worker *w)
{
	if (!w->step)
		return false;
	w->stopping = true;
	worker_wake(w);
	vs_assert(!pthread_join(w->thread, NULL));
	w->stopping = false;
	w->step = NULL;
	return true;
}

void worker_wake(struct worker *w)
{
	mutex_lock(&w->mutex);
	w->woken = true;
	cond_signal(&w->changed);
	mutex_unlock(&w->mutex);
}
