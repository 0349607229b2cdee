/* test_tools_pace: long work rests half of the time, but only while the store is changing. */
#include "tools/control/pace.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define STEP_NS UINT64_C(100000)
#define STEPS 100000u

static struct work_pace pace;
static uint64_t log_index, now_ns;

static uint64_t rest_of_steps(uint32_t changes_per_step)
{
	uint64_t sum_ns = 0;

	for (uint32_t n = 0; n < STEPS; n++) {
		const uint64_t rest_ns =
			work_pace_rest_ns(&pace, log_index += changes_per_step, now_ns += STEP_NS);

		now_ns += rest_ns;
		sum_ns += rest_ns;
	}
	return sum_ns;
}

static void it_rests_only_for_users(void **state)
{
	(void)state;
	pace = work_pace_begin(log_index = 7, now_ns = 1);
	assert_int_equal(rest_of_steps(0), 0);
	assert_int_equal(rest_of_steps(1), STEPS * STEP_NS);
	assert_in_range(rest_of_steps(0), 1, PACE_QUIET_NS / 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(it_rests_only_for_users)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
