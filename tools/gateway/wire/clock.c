#include "tools/gateway/wire/clock.h"

#include "engine/base/thread.h"

#include <stdlib.h>

#define SECOND_NS INT64_C(1000000000)
#define AHEAD_NS SECOND_NS /* clocks that are right differ by less */
#define FUTURE_DATES 251u

static int64_t nearer(int64_t claimed_ns, int64_t best_ns, int64_t other_ns)
{
	return llabs(claimed_ns - other_ns) + AHEAD_NS < llabs(claimed_ns - best_ns) ? other_ns
										     : best_ns;
}

struct clock clock_choose(int64_t claimed_ns, int64_t cluster_ns, int64_t majority_ns,
			  int64_t own_ns)
{
	const int64_t client_ns =
		nearer(claimed_ns, nearer(claimed_ns, cluster_ns, majority_ns), own_ns);
	const int64_t stored_ns = client_ns > majority_ns ? client_ns : majority_ns;

	return (struct clock){cluster_ns, client_ns,
			      stored_ns < cluster_ns ? stored_ns : cluster_ns};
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

/* In whole seconds, so that a date does not vary with the delay of each clock's report. */
static int64_t lead_ns(int64_t time_ns, int64_t other_ns)
{
	return time_ns > other_ns ? (time_ns - other_ns + SECOND_NS / 2) / SECOND_NS * SECOND_NS
				  : 0;
}

int64_t clock_shown_ns(const struct clock *c, int64_t date_ns, int64_t ctime_ns)
{
	if (date_ns > c->cluster_ns + AHEAD_NS)
		date_ns = ctime_ns <= c->cluster_ns ? ctime_ns : noticed_ns(date_ns, c->cluster_ns);
	if (date_ns > c->stored_ns + AHEAD_NS) /* a mount has dated it, by the cluster's date */
		date_ns -= lead_ns(c->cluster_ns, c->stored_ns);
	return date_ns - lead_ns(c->stored_ns, c->client_ns);
}
