/*
 * clock: the dates that requests store and see, if the cluster's clocks differ or have differed.
 *
 * Every client sees the same date of an object.  Only what it stores may depend on its own clock.
 *
 * Thread rule: thread-safe.  The caller reads the clocks.
 */
#ifndef VS_TOOLS_CLOCK_H
#define VS_TOOLS_CLOCK_H

#include <stdint.h>

/*
 * The date for a change: the cluster's date or the majority's time, whichever is nearer to the
 * present time by the signature.  The two differ only while no majority of the clocks agrees.
 */
int64_t clock_choose(int64_t claimed_ns, int64_t cluster_ns, int64_t majority_ns);
/*
 * A stored date as clients see it.  It is not in the future, where it would hide edits until then.
 * ctime_ns is the time of that change or a later one by its writer's clock, or else date_ns.
 */
int64_t clock_shown_ns(int64_t cluster_ns, int64_t date_ns, int64_t ctime_ns);

#endif
