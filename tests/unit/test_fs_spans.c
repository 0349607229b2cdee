/* test_fs_spans: random changes against one flag for each byte. */
#include "fs/state/spans.h"
#include "tests/lib/rand.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define BYTES 64u

static void against_flags(void **state)
{
	bool want[BYTES + 8] = {false};
	struct rnd r = rnd_of(1);
	struct spans s = {0};

	(void)state;
	for (int step = 0; step < 20000; step++) {
		uint64_t start = rnd_below(&r, BYTES), len = rnd_between(&r, 1, 8);
		bool in = rnd_chance(&r, 1, 2), have[BYTES + 8] = {false};

		assert_int_equal(spans_set(&s, start, start + len, in), VS_OK);
		memset(want + start, in, len);
		for (uint32_t i = 0; i < s.count; i++) {
			assert_true(s.v[i].start < s.v[i].end &&
				    (!i || s.v[i - 1].end < s.v[i].start));
			memset(have + s.v[i].start, 1, s.v[i].end - s.v[i].start);
		}
		assert_memory_equal(have, want, sizeof want);
	}
	spans_clear(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(against_flags)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
