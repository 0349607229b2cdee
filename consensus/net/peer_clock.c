#include "consensus/net/peer_clock.h"

/* Earlier bounds widen by this with each report, so that they follow a drift or a small step. */
#define WIDENING_NS UINT64_C(50000000)

static bool is_before(uint64_t a_ns, uint64_t b_ns)
{
	return (int64_t)(a_ns - b_ns) < 0;
}

struct peer_clock peer_clock_narrow(struct peer_clock earlier, struct peer_clock reported)
{
	const uint64_t min_ns = earlier.min_ns - WIDENING_NS, max_ns = earlier.max_ns + WIDENING_NS;

	if (!earlier.is_bounded || is_before(reported.max_ns, min_ns) ||
	    is_before(max_ns, reported.min_ns))
		return reported;
	return (struct peer_clock){peer_clock_estimate(reported, min_ns),
				   peer_clock_estimate(reported, max_ns), reported.is_bounded};
}

uint64_t peer_clock_estimate(struct peer_clock c, uint64_t own_ns)
{
	if (is_before(own_ns, c.min_ns))
		return c.min_ns;
	return is_before(c.max_ns, own_ns) ? c.max_ns : own_ns;
}
