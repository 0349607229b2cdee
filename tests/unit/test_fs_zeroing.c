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

static bool is_refused(struct zeroing *z, struct range r, uint64_t now_ms)
{
	uint8_t file[3 * PAGE];

	memset(file, 'w', sizeof file);
	memset(file + r.zeros, 0, r.zeros_end - r.zeros);
	return zeroing_may_have_hit(z, r.start, bytes_of(file + r.start, r.end - r.start), now_ms);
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
		assert_int_equal(is_refused(&z, cases[n].write, 0), cases[n].is_refused);
		assert_false(is_refused(&z, cases[n].write, 0));
	}
}

static void a_later_write_waits_instead_of_being_refused(void **state)
{
	struct zeroing z = {0};

	(void)state;
	assert_true(zeroing_admits_write(&z, 0));
	zeroing_begin(&z, 100, PAGE, 0);
	assert_false(zeroing_admits_write(&z, ZEROING_MS - 1));
	assert_true(is_refused(&z, erased, 0));
	zeroing_begin(&z, 100, PAGE, 0);
	assert_true(zeroing_admits_write(&z, ZEROING_MS));
	assert_false(is_refused(&z, erased, 0));
}

static void the_first_request_is_checked_however_late(void **state)
{
	struct zeroing z = {0};

	(void)state;
	zeroing_begin(&z, 100, PAGE, 0);
	assert_true(is_refused(&z, erased, UINT32_MAX));
	for (uint64_t ms = ZEROING_MS - 1; ms <= ZEROING_MS; ms++) {
		zeroing_begin(&z, 100, PAGE, 0);
		assert_false(is_refused(&z, intact, ms));
		assert_int_equal(is_refused(&z, erased, ms), ms < ZEROING_MS);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_zeros_behind_the_size_in_its_page_count),
		cmocka_unit_test(a_later_write_waits_instead_of_being_refused),
		cmocka_unit_test(the_first_request_is_checked_however_late),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
