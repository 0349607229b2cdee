/* test_fs_zeroing: which writes may carry zeros that the kernel has put into their page (V29). */
#include "fs/state/zeroing.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#define PAGE 4096u

/* A write of [start, end) with zeros in [zeros, zeros_end). */
struct range {
	uint32_t start, end, zeros, zeros_end;
};

static const struct range erased = {0, PAGE, 100, PAGE}, intact = {0, PAGE, 0, 0};

static bool is_refused(struct zeroing *z, struct range r, bool is_lowering, uint64_t now_ms)
{
	uint8_t file[3 * PAGE];

	memset(file, 'w', sizeof file);
	memset(file + r.zeros, 0, r.zeros_end - r.zeros);
	return zeroing_may_have_hit(z, r.start, bytes_of(file + r.start, r.end - r.start),
				    is_lowering, now_ms);
}

static void only_zeros_behind_the_size_in_its_page_count(void **state)
{
	static const struct {
		uint32_t size;
		struct range write;
		bool is_refused;
	} cases[] = {
		{100, {0, PAGE, 100, PAGE}, true},
		{100, {0, 2 * PAGE, 100, PAGE}, true},
		{100, {200, 205, 200, 205}, true},
		{100, {0, PAGE, 100, 101}, true},
		{100, {0, PAGE, PAGE - 1, PAGE}, true},
		{PAGE + 1, {0, 3 * PAGE, PAGE + 1, 2 * PAGE}, true},
		{100, {0, PAGE, 0, 100}, false},
		{100, {0, 2 * PAGE, PAGE, 2 * PAGE}, false},
		{100, {0, 100, 0, 100}, false},
		{100, {PAGE, 2 * PAGE, PAGE, 2 * PAGE}, false},
		{PAGE, {0, 3 * PAGE, 0, 3 * PAGE}, false},
		{0, {0, PAGE, 0, PAGE}, false},
	};

	(void)state;
	for (size_t n = 0; n < sizeof cases / sizeof *cases; n++) {
		struct zeroing z = {0};

		zeroing_begin(&z, cases[n].size, PAGE, 0);
		assert_int_equal(is_refused(&z, cases[n].write, false, 0), cases[n].is_refused);
		assert_int_equal(is_refused(&z, cases[n].write, false, ZEROING_MS),
				 cases[n].is_refused);
		assert_false(is_refused(&z, cases[n].write, false, ZEROING_MS));
	}
}

static void a_later_write_waits_instead_of_being_refused(void **state)
{
	struct zeroing z = {0};

	(void)state;
	assert_true(zeroing_admits_write(&z, false, 0));
	zeroing_begin(&z, 100, PAGE, 0);
	assert_false(zeroing_admits_write(&z, false, ZEROING_MS - 1));
	assert_true(is_refused(&z, erased, false, 0));
	zeroing_begin(&z, 100, PAGE, 0);
	assert_true(zeroing_admits_write(&z, false, ZEROING_MS));
	assert_false(is_refused(&z, erased, false, 0));
}

static void the_first_request_is_checked_however_late(void **state)
{
	struct zeroing z = {0};

	(void)state;
	zeroing_begin(&z, 100, PAGE, 0);
	assert_true(is_refused(&z, erased, false, UINT32_MAX));
	for (uint64_t ms = ZEROING_MS - 1; ms <= ZEROING_MS; ms++) {
		zeroing_begin(&z, 100, PAGE, 0);
		assert_false(is_refused(&z, intact, false, ms));
		assert_int_equal(is_refused(&z, erased, false, ms), ms < ZEROING_MS);
	}
}

static void a_call_of_the_daemon_counts_until_it_returns(void **state)
{
	struct zeroing z = {0};

	(void)state;
	zeroing_begin(&z, 100, PAGE, 0);
	assert_false(zeroing_admits_write(&z, true, UINT32_MAX));
	assert_false(is_refused(&z, intact, true, UINT32_MAX));
	assert_true(is_refused(&z, erased, true, UINT32_MAX));
	assert_true(is_refused(&z, erased, false, UINT32_MAX));
	assert_false(is_refused(&z, erased, true, UINT32_MAX));
}

static void a_second_size_does_not_hide_the_first(void **state)
{
	static const uint32_t sizes[] = {100, PAGE + 100};

	(void)state;
	for (size_t first = 0; first < 2; first++) {
		const uint32_t at = sizes[first];
		struct zeroing z = {0};

		zeroing_begin(&z, at, PAGE, 0);
		zeroing_begin(&z, sizes[1 - first], PAGE, 0);
		assert_true(is_refused(&z, (struct range){at, at + 1, at, at + 1}, false, 0));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_zeros_behind_the_size_in_its_page_count),
		cmocka_unit_test(a_later_write_waits_instead_of_being_refused),
		cmocka_unit_test(the_first_request_is_checked_however_late),
		cmocka_unit_test(a_call_of_the_daemon_counts_until_it_returns),
		cmocka_unit_test(a_second_size_does_not_hide_the_first),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
