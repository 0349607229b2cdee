/* test_fs_emptying: what the offsets of appends show about a truncating open. */
#include "fs/state/emptying.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static const char handle;

/* The worker dies during the second append, before or after it has noted that. */
static void a_repeated_append_counts_once(void **state)
{
	(void)state;
	for (uint64_t first = 0; first <= 10; first += 10) {
		for (int was_noted = 0; was_noted < 2; was_noted++) {
			struct emptying e = {0};

			emptying_begin(&e, &handle, 1, 1000);
			if (first)
				assert_int_equal(emptying_append(&e, 0, first, 0),
						 EMPTYING_UNRELATED);
			if (was_noted)
				assert_int_equal(emptying_append(&e, first, 20, first),
						 EMPTYING_UNRELATED);
			assert_int_equal(emptying_append(&e, first, 20, first + 20),
					 EMPTYING_UNRELATED);
			emptying_note_request(&e, &handle, 1);
			assert_int_equal(emptying_append(&e, 0, 5, first + 20), EMPTYING_FIRST);
			assert_int_equal(emptying_append(&e, 5, 5, 5), EMPTYING_UNRELATED);
			assert_false(emptying_is_pending(&e));
		}
	}
}

/* The same for an append at the old end, which the file has got if the worker had noted it. */
static void a_repeated_append_keeps_its_place(void **state)
{
	(void)state;
	for (uint64_t stored = 0; stored <= 20; stored += 20) {
		struct emptying e = {0};

		emptying_begin(&e, &handle, 1, 1000);
		assert_int_equal(emptying_append(&e, 1000, 10, 0), EMPTYING_MISPLACED);
		assert_int_equal(emptying_append(&e, 1010, 20, 10), EMPTYING_MISPLACED);
		assert_int_equal(emptying_append(&e, 1010, 20, 10 + stored), EMPTYING_MISPLACED);
		assert_int_equal(e.moved_to, 10);
		assert_int_equal(emptying_append(&e, 1030, 5, 30), EMPTYING_MISPLACED);
		assert_int_equal(e.moved_to, 30);
		assert_int_equal(emptying_append(&e, 0, 5, 35), EMPTYING_FIRST);
	}
}

/* The open comes between an append and its reply, and then the worker dies. */
static void a_repeated_append_leaves_no_hole(void **state)
{
	struct emptying e = {0};

	(void)state;
	emptying_begin(&e, &handle, 1, 1010);
	assert_int_equal(emptying_append(&e, 1000, 10, 0), EMPTYING_MISPLACED);
	assert_int_equal(emptying_append(&e, 1010, 20, 10), EMPTYING_MISPLACED);
	assert_int_equal(emptying_append(&e, 0, 5, 30), EMPTYING_FIRST);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_repeated_append_counts_once),
		cmocka_unit_test(a_repeated_append_keeps_its_place),
		cmocka_unit_test(a_repeated_append_leaves_no_hole),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
