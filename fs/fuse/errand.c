#include "fs/fuse/errand.h"

#include "engine/base/thread.h"

#include <stdlib.h>
#include <string.h>

/* Freed by its thread if the caller has left, else by the caller. */
struct errand {
	bool (*run)(const void *arg);
	struct mutex mutex;
	struct cond done;
	enum errand_result result;
	bool has_caller_left;
	max_align_t arg[];
};

static void errand_free(struct errand *e)
{
	cond_fini(&e->done);
	mutex_fini(&e->mutex);
	free(e);
}

static void *errand_main(void *arg)
{
	struct errand *e = arg;
	const enum errand_result result = e->run(e->arg) ? ERRAND_TRUE : ERRAND_FALSE;
	bool frees;

	mutex_lock(&e->mutex);
	e->result = result;
	frees = e->has_caller_left;
	cond_signal(&e->done);
	mutex_unlock(&e->mutex);
	if (frees)
		errand_free(e);
	return NULL;
}

enum errand_result errand_run(bool (*run)(const void *arg), const void *arg, size_t len,
			      uint32_t wait_ms)
{
	return errand_run_until(run, arg, len, wait_ms, NULL);
}

enum errand_result errand_run_until(bool (*run)(const void *arg), const void *arg, size_t len,
				    uint32_t wait_ms, const struct vs_cancel *cancel)
{
	struct errand *e = malloc(sizeof *e + len);
	enum errand_result result;
	pthread_t thread;

	if (!e)
		return ERRAND_NOT_RUN;
	*e = (struct errand){.run = run, .result = ERRAND_RUNNING};
	memcpy(e->arg, arg, len);
	mutex_init(&e->mutex);
	cond_init(&e->done);
	if (pthread_create(&thread, NULL, errand_main, e)) {
		errand_free(e);
		return ERRAND_NOT_RUN;
	}
	mutex_lock(&e->mutex);
	while (e->result == ERRAND_RUNNING &&
	       (cond_wait_ms(&e->done, &e->mutex, wait_ms) || wait_ms == ERRAND_FOREVER ||
		(cancel && !cancel->wanted(cancel->arg))))
		;
	result = e->result;
	e->has_caller_left = result == ERRAND_RUNNING;
	mutex_unlock(&e->mutex);
	if (result == ERRAND_RUNNING) {
		pthread_detach(thread);
	} else {
		pthread_join(thread, NULL);
		errand_free(e);
	}
	return result;
}
