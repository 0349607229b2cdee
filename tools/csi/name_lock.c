#include "tools/csi/name_lock.h"

#include "engine/base/clock.h"
#include "engine/base/thread.h"
#include "fs/state/opstats.h"

#include <string.h>

static pthread_once_t once = PTHREAD_ONCE_INIT;
static struct mutex mutex;
static struct cond released;
static LIST_HEAD(name_lock_list, name_lock) held GUARDED_BY(mutex);

static void init(void)
{
	mutex_init(&mutex);
	cond_init(&released);
}

static bool is_held(const char *name) REQUIRES(mutex)
{
	for (const struct name_lock *l = LIST_FIRST(&held); l; l = LIST_NEXT(l, link))
		if (!strcmp(l->name, name))
			return true;
	return false;
}

enum grpc_code name_lock_take(struct name_lock *l, const char *name, uint32_t wait_ms, char *why)
{
	const uint64_t end_ms = clock_mono_ms() + wait_ms;
	uint64_t now_ms;
	bool is_busy;

	vs_assert(!pthread_once(&once, init));
	l->name = name;
	mutex_lock(&mutex);
	while ((is_busy = is_held(name)) && (now_ms = clock_mono_ms()) < end_ms)
		(void)cond_wait_ms(&released, &mutex, (uint32_t)(end_ms - now_ms));
	if (!is_busy)
		LIST_INSERT_HEAD(&held, l, link);
	mutex_unlock(&mutex);
	return is_busy ? grpc_fail(why, GRPC_ABORTED, "another call for %s is under way", name)
		       : GRPC_OK;
}

void name_lock_release(struct name_lock *l)
{
	mutex_lock(&mutex);
	LIST_REMOVE(l, link);
	mutex_unlock(&mutex);
	cond_broadcast(&released);
}
