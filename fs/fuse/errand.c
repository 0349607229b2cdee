#include "fs/fuse/errand.h"

#include "engine/base/thread.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define START_POLL_MS 5u /* most calls end sooner, and a signal would cost each a wake-up */
#define BLOCKED_MS 1000u /* after that, a thread whose state is unknown counts as blocked */

/* Freed by its thread if the caller has left, else by the caller. */
struct errand {
	bool (*run)(const void *arg);
	struct mutex mutex;
	struct cond done;
	enum errand_result result;
	_Atomic bool has_begun;
	bool has_caller_left;
	bool must_block; /* before the caller leaves */
	char thread[32]; /* with must_block: its directory in /proc, or empty */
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
	enum errand_result result;
	bool frees;

	if (e->must_block)
		(void)!readlink("/proc/thread-self", e->thread, sizeof e->thread - 1);
	e->has_begun = true;
	result = e->run(e->arg) ? ERRAND_TRUE : ERRAND_FALSE;
	mutex_lock(&e->mutex);
	e->result = result;
	frees = e->has_caller_left;
	cond_signal(&e->done);
	mutex_unlock(&e->mutex);
	if (frees)
		errand_free(e);
	return NULL;
}

/* The kernel waits for a page in state D.  A thread that runs, or could, is on its way. */
static bool is_blocked(const struct errand *e, uint64_t waited_ms)
{
	char path[64], line[128];
	const char *name_end = NULL;
	FILE *f;

	snprintf(path, sizeof path, "/proc/%s/stat", e->thread);
	f = *e->thread ? fopen(path, "re") : NULL;
	if (f) {
		name_end = fgets(line, sizeof line, f) ? strrchr(line, ')') : NULL;
		fclose(f);
	}
	return name_end ? !strchr("RS", name_end[2]) : waited_ms >= BLOCKED_MS;
}

static enum errand_result start_and_wait(bool (*run)(const void *arg), const void *arg, size_t len,
					 uint32_t wait_ms, const struct vs_cancel *cancel,
					 bool must_block)
{
	struct errand *e = malloc(sizeof *e + len);
	uint64_t waited_ms = 0;
	enum errand_result result;
	pthread_t thread;

	if (!e)
		return ERRAND_NOT_RUN;
	*e = (struct errand){.run = run, .result = ERRAND_RUNNING, .must_block = must_block};
	memcpy(e->arg, arg, len);
	mutex_init(&e->mutex);
	cond_init(&e->done);
	if (pthread_create(&thread, NULL, errand_main, e)) {
		errand_free(e);
		return ERRAND_NOT_RUN;
	}
	mutex_lock(&e->mutex);
	while (e->result == ERRAND_RUNNING) {
		if (wait_ms && !e->has_begun) {
			(void)cond_wait_ms(&e->done, &e->mutex, START_POLL_MS);
		} else if (!cond_wait_ms(&e->done, &e->mutex, wait_ms) &&
			   wait_ms != ERRAND_FOREVER) {
			waited_ms += wait_ms;
			if ((!cancel || cancel->wanted(cancel->arg)) &&
			    (!must_block || is_blocked(e, waited_ms)))
				break;
		}
	}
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

enum errand_result errand_run(bool (*run)(const void *arg), const void *arg, size_t len,
			      uint32_t wait_ms)
{
	return start_and_wait(run, arg, len, wait_ms, NULL, false);
}

enum errand_result errand_run_until(bool (*run)(const void *arg), const void *arg, size_t len,
				    uint32_t wait_ms, const struct vs_cancel *cancel)
{
	return start_and_wait(run, arg, len, wait_ms, cancel, false);
}

enum errand_result errand_run_until_blocked(bool (*run)(const void *arg), const void *arg,
					    size_t len, uint32_t wait_ms,
					    const struct vs_cancel *cancel)
{
	vs_assert(wait_ms);
	return start_and_wait(run, arg, len, wait_ms, cancel, true);
}
