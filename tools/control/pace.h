/*
 * pace: how long work that someone waits for rests, so that the store's users can go on.
 *
 * While the store is changing, the work rests as long as it has worked.  Otherwise it never rests.
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_TOOLS_PACE_H
#define VS_TOOLS_PACE_H

#include <stdint.h>

#define PACE_QUIET_NS UINT64_C(500000000) /* without a change, the store counts as unused */

/* Times are monotonic, and an index is the last of the store's log. */
struct work_pace {
	uint64_t index, busy_until_ns, worked_from_ns;
};

struct work_pace work_pace_begin(uint64_t index, uint64_t now_ns);
/* The nanoseconds for which the caller is to rest now. */
uint64_t work_pace_rest_ns(struct work_pace *p, uint64_t index, uint64_t now_ns);

#endif
