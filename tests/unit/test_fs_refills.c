/* test_fs_refills: which READs may have overtaken a write. */
#include "fs/state/pages.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void only_an_overlapping_read_by_another_thread_counts(void **state)
{
	static const struct {
		uint32_t first_reader, second_reader, writer, start, end;
		bool is_overtaken;
	} cases[] = {
		{1, 1, 2, 19, 20, true}, {1, 1, 2, 20, 30, false}, {1, 1, 2, 0, 10, false},
		{1, 1, 2, 0, 50, true},  {1, 1, 1, 10, 20, false}, {2, 1, 1, 10, 20, true},
		{1, 2, 1, 30, 40, true}, {0, 0, 0, 10, 20, true},
	};
	struct refills r = {0};

	(void)state;
	for (size_t n = 0; n < sizeof cases / sizeof *cases; n++) {
		refills_add(&r, cases[n].first_reader, 10, 20);
		refills_add(&r, cases[n].second_reader, 30, 40);
		assert_int_equal(refills_end(&r, cases[n].writer, cases[n].start, cases[n].end),
				 cases[n].is_overtaken);
		assert_false(refills_end(&r, 0, 0, 50));
	}
}

static void P8_many_reads_are_not_forgotten(void **state)
{
	struct refills r = {0};

	(void)state;
	for (uint64_t n = 0; n < REFILLS_SPANS_MAX + 10; n++) {
		refills_add(&r, 1, 2 * n, 2 * n + 1);
		assert_true(r.read.count <= REFILLS_SPANS_MAX);
	}
	assert_true(refills_end(&r, 2, 0, 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_an_overlapping_read_by_another_thread_counts),
		cmocka_unit_test(P8_many_reads_are_not_forgotten),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
