#include "tools/gateway/clock.h"

#include "fs/state/opstats.h"

#include <stdlib.h>

#define SECOND_NS INT64_C(1000000000)
#define AHEAD_NS SECOND_NS /* clocks that are right differ by less */
#define FUTURE_DATES 251u

/* The present time.  stored_ns is that of the client, within the range that the voters leave. */
struct times {
	int64_t cluster_ns, client_ns, stored_ns;
};

void clock_note_client(struct actor *a, int64_t client_s, uint64_t mono_ns)
{
	/* A signature has whole seconds.  The range keeps all differences from overflowing. */
	a->client_clock_ns = client_s > 0 && client_s <= UINT32_MAX
				     ? client_s * SECOND_NS + SECOND_NS / 2 - (int64_t)mono_ns
				     : 0;
}

static int64_t nearer(int64_t claimed_ns, int64_t best_ns, int64_t other_ns)
{
	return llabs(claimed_ns - other_ns) + AHEAD_NS < llabs(claimed_ns - best_ns) ? other_ns
										     : best_ns;
}

static struct times read_times(const struct actor *a)
{
	struct keyspace *ks = replica_keyspace(actor_replica(a));
	const int64_t cluster_ns = actor_now_ns(a);
	struct times t = {cluster_ns, cluster_ns, cluster_ns};
	int64_t claimed_ns, majority_ns;

	if (!a->client_clock_ns || !keyspace_expiry(ks))
		return t;
	claimed_ns = a->client_clock_ns + (int64_t)opstats_now_ns();
	majority_ns = (int64_t)expiry_majority_ns(keyspace_expiry(ks));
	t.client_ns = nearer(claimed_ns, t.client_ns, majority_ns);
	t.client_ns = nearer(claimed_ns, t.client_ns, (int64_t)keyspace_now_ns(ks));
	t.stored_ns = t.client_ns > majority_ns ? t.client_ns : majority_ns;
	if (t.stored_ns > cluster_ns)
		t.stored_ns = cluster_ns;
	return t;
}

int64_t clock_client_ns(const struct actor *a)
{
	return read_times(a).client_ns;
}

int64_t clock_stored_ns(const struct actor *a)
{
	return read_times(a).stored_ns;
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

int64_t clock_shown_ns(const struct actor *a, int64_t date_ns, int64_t ctime_ns)
{
	const struct times t = read_times(a);

	if (date_ns > t.cluster_ns + AHEAD_NS)
		date_ns = ctime_ns <= t.cluster_ns ? ctime_ns : noticed_ns(date_ns, t.cluster_ns);
	if (date_ns > t.stored_ns + AHEAD_NS) /* a mount has dated it, by the cluster's date */
		date_ns -= lead_ns(t.cluster_ns, t.stored_ns);
	return date_ns - lead_ns(t.stored_ns, t.client_ns);
}
