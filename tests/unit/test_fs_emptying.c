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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_repeated_append_counts_once),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
