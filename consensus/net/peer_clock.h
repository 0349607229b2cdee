/*
 * peer_clock: what reports prove about another member's wall clock.
 *
 * A report is late by an unknown delay, so its time is only a lower bound.  As in NTP (RFC 5905),
 * the round trip bounds that delay.  Within the bounds, the member's clock is taken to equal this
 * node's, so right clocks never seem to differ, however slow the machine or the link is.
 *
 * All times are a wall clock minus this node's monotonic clock, in ns modulo 2^64.
 *
 * Thread rule: pure.
 */
#ifndef VS_CONSENSUS_PEER_CLOCK_H
#define VS_CONSENSUS_PEER_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

struct peer_clock {
	uint64_t min_ns, max_ns;
	bool is_bounded; /* false: the member has not heard this node, and max_ns is min_ns */
};

/* The bounds of a new report, narrowed by the earlier ones unless the clock has been set. */
struct peer_clock peer_clock_narrow(struct peer_clock earlier, struct peer_clock reported);
/* The time within the bounds that is nearest to own_ns. */
uint64_t peer_clock_estimate(struct peer_clock c, uint64_t own_ns);

#endif
