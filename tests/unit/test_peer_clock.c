/* test_peer_clock: the delay of a report neither makes up a skew nor hides a known one. */
#include "consensus/net/peer_clock.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MS_NS INT64_C(1000000)
#define OWN_NS UINT64_C(1798000000000000000)

static void estimates(void **state)
{
	/* One member's reports: its lead, the delays from and to it, and the estimated lead. */
	static const struct {
		int64_t lead_ms, from_ms, to_ms, estimate_ms;
	} reports[] = {
		{0, 5000, 5000, 0},         {0, 1, 1, 0},
		{0, 60000, 1, 0},           {10000, 0, 0, 10000},
		{10000, 12000, 0, 9950},    {-10000, 0, 0, -10000},
		{-10000, 0, 12000, -9950},  {0, 3000, 3000, 0},
		{3600000, 100, 0, 3599900}, {0, 100, 100, 0},
	};
	struct peer_clock c = {0};

	(void)state;
	for (size_t i = 0; i < sizeof reports / sizeof *reports; i++) {
		const uint64_t true_ns = OWN_NS + (uint64_t)(reports[i].lead_ms * MS_NS);
		const struct peer_clock reported = {true_ns -
							    (uint64_t)(reports[i].from_ms * MS_NS),
						    true_ns + (uint64_t)(reports[i].to_ms * MS_NS),
						    true};

		c = peer_clock_narrow(c, reported);
		assert_int_equal(peer_clock_estimate(c, OWN_NS),
				 OWN_NS + (uint64_t)(reports[i].estimate_ms * MS_NS));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(estimates)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
