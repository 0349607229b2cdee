/* test_fs_owner: which records an owner's draft may be stored over (V16). */
#include "engine/object/object_date.h"
#include "fs/record/owner.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void an_exclusive_owner_commits_only_over_its_own_content(void **state)
{
	struct object owned = {.mode = S_IFREG, .content = 7, .change = 3}, written, replaced;

	(void)state;
	object_set_date(&owned, 5 * OBJECT_DATE_TICK_NS);
	written = replaced = owned;
	object_set_date(&written, 6 * OBJECT_DATE_TICK_NS);
	replaced.content = 8;
	for (enum owner_state s = OWNER_NONE; s < OWNER_STATES; s++) {
		const enum vs_err refusal = s >= OWNER_WRITING ? VS_ERR_LOST : VS_OK;
		struct object with_new_mode = owned;
		struct inode i = {0};

		owner_move(&i, s);
		owner_note_content(&i, &owned);
		object_count_change(&with_new_mode, NULL);
		assert_int_equal(owner_check(&i, &with_new_mode), VS_OK);
		assert_int_equal(owner_check(&i, &written), refusal);
		assert_int_equal(owner_check(&i, &replaced), refusal);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_exclusive_owner_commits_only_over_its_own_content),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
