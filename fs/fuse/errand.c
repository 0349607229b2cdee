#include "fs/fuse/errand.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define NS_PER_S 1000000000

struct errand {
	bool (*run)(const void *arg);
	max_align_t arg[];
};

/* Returns NULL for false. */
static void *errand_main(void *arg)
{
	static char yes;
	struct errand *e = arg;
	const bool result = e->run(e->arg);

	free(e);
	return result ? &yes : NULL;
}

enum errand_result errand_run(bool (*run)(const void *arg), const void *arg, size_t len,
			      uint32_t wait_ms)
{
	struct errand *e = malloc(sizeof *e + len);
	struct timespec until;
	pthread_t thread;
	void *result;
	int64_t ns;

	if (!e)
		return ERRAND_NOT_RUN;
	e->run = run;
	memcpy(e->arg, arg, len);
	if (pthread_create(&thread, NULL, errand_main, e)) {
		free(e);
		return ERRAND_NOT_RUN;
	}
	clock_gettime(CLOCK_REALTIME, &until);
	ns = until.tv_nsec + (int64_t)wait_ms * 1000000;
	until.tv_sec += ns / NS_PER_S;
	until.tv_nsec = ns % NS_PER_S;
	if (!(wait_ms == ERRAND_FOREVER ? pthread_join(thread, &result)
					: pthread_timedjoin_np(thread, &result, &until)))
		return result ? ERRAND_TRUE : ERRAND_FALSE;
	pthread_detach(thread);
	return ERRAND_RUNNING;
}
