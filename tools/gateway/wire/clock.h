/*
 * clock: the dates that a client stores and sees, if the cluster's clocks differ.
 *
 * Sync tools compare an object's date with their own clock.  So of the times that this node knows
 * (the cluster's date, the majority's time, its own clock), a signed request goes by the one that
 * is nearest to its signature.  If those agree, as they should, the signature has no effect.
 *
 * A request never stores a date before the majority's time, so a wrong client misleads no other.
 *
 * Thread rule: thread-safe.  The caller reads the clocks.
 */
#ifndef VS_TOOLS_CLOCK_H
#define VS_TOOLS_CLOCK_H

#include <stdint.h>

/* The present time, for one request. */
struct clock {
	int64_t cluster_ns; /* keyspace_date_ns */
	int64_t client_ns;  /* on the clock that the request goes by */
	int64_t stored_ns;  /* the date for what it changes */
};

/* claimed_ns is the present time by the signature. */
struct clock clock_choose(int64_t claimed_ns, int64_t cluster_ns, int64_t majority_ns,
			  int64_t own_ns);
/*
 * A stored date on the client's clock.  It is not in the future, where it would hide edits until
 * then. ctime_ns is the time of that change or a later one by its writer's clock, or else date_ns.
 */
int64_t clock_shown_ns(const struct clock *c, int64_t date_ns, int64_t ctime_ns);

#endif
