#include "fs/fuse/async_call.h"

#include "engine/base/thread.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define START_POLL_MS 5u /* most calls end sooner, and a signal would cost each a wake-up */

/* Freed by its thread if the caller has left, else by the caller. */
struct async_call {
	bool (*run)(const void *arg);
	struct mutex mutex;
	struct cond done;
	enum async_call_result result;
	_Atomic bool has_begun;
	bool has_caller_left;
	max_align_t arg[];
};

static void async_call_free(struct async_call *e)
{
	cond_fini(&e->done);
	mutex_fini(&e->mutex);
	free(e);
}

static void *async_call_main(void *arg)
{
	struct async_call *e = arg;
	enum async_call_result result;
	bool frees;

	e->has_begun = true;
	result = e->run(e->arg) ? ASYNC_CALL_TRUE : ASYNC_CALL_FALSE;
	mutex_lock(&e->mutex);
	e->result = result;
	frees = e->has_caller_left;
	cond_signal(&e->done);
	mutex_unlock(&e->mutex);
	if (frees)
		async_call_free(e);
	return NULL;
}

enum async_call_result async_call_run(bool (*run)(const void *arg), const void *arg, size_t len,
				      uint32_t wait_ms, const struct vs_cancel *cancel)
{
	struct async_call *e = malloc(sizeof *e + len);
	enum async_call_result result;
	pthread_t thread;

	if (!e)
		return ASYNC_CALL_NOT_RUN;
	*e = (struct async_call){.run = run, .result = ASYNC_CALL_RUNNING};
	memcpy(e->arg, arg, len);
	mutex_init(&e->mutex);
	cond_init(&e->done);
	if (pthread_create(&thread, NULL, async_call_main, e)) {
		async_call_free(e);
		return ASYNC_CALL_NOT_RUN;
	}
	mutex_lock(&e->mutex);
	while (e->result == ASYNC_CALL_RUNNING) {
		if (wait_ms && !e->has_begun) {
			(void)cond_wait_ms(&e->done, &e->mutex, START_POLL_MS);
		} else if (!cond_wait_ms(&e->done, &e->mutex, wait_ms) &&
			   wait_ms != ASYNC_CALL_FOREVER) {
			if (!cancel || cancel->wanted(cancel->arg))
				break;
		}
	}
	result = e->result;
	e->has_caller_left = result == ASYNC_CALL_RUNNING;
	mutex_unlock(&e->mutex);
	if (result == ASYNC_CALL_RUNNING) {
		pthread_detach(thread);
	} else {
		pthread_join(thread, NULL);
		async_call_free(e);
	}
	return result;
}
