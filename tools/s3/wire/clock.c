#include "tools/s3/wire/clock.h"

#include "engine/base/thread.h"

#include <stdlib.h>

#define AHEAD_NS INT64_C(1000000000) /* clocks that are right differ by less */
#define FUTURE_DATES 251u

int64_t clock_choose(int64_t claimed_ns, int64_t cluster_ns, int64_t majority_ns)
{
	return llabs(claimed_ns - majority_ns) + AHEAD_NS < llabs(claimed_ns - cluster_ns)
		       ? majority_ns
		       : cluster_ns;
}

/* When this process first met that time in the future.  Forgetting it only makes the date later. */
static int64_t noticed_ns(int64_t future_ns, int64_t now_ns)
{
	static struct mutex mutex = {PTHREAD_MUTEX_INITIALIZER};
	static int64_t future[FUTURE_DATES], noticed[FUTURE_DATES];
	const size_t n = (size_t)future_ns % FUTURE_DATES;

	mutex_lock(&mutex);
	if (future[n] == future_ns)
		now_ns = noticed[n];
	future[n] = future_ns;
	noticed[n] = now_ns;
	mutex_unlock(&mutex);
	return now_ns;
}

int64_t clock_shown_ns(int64_t cluster_ns, int64_t date_ns, int64_t ctime_ns)
{
	if (date_ns <= cluster_ns + AHEAD_NS)
		return date_ns;
	return ctime_ns <= cluster_ns ? ctime_ns : noticed_ns(date_ns, cluster_ns);
}
