/* test_fs_owner: which records an owner's replacement may take the place of (V16). */
#include "fs/record/inode.h"
#include "fs/record/owner.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void only_a_whole_version_follows_a_later_truncation(void **state)
{
	const struct object replaced = {.content = 8, .size = 1, .saver = OBJECT_UNSAVED};
	struct inode i = {.owner = OWNER_PARTIAL, .owned_content = 7};

	(void)state;
	assert_int_equal(owner_check(&i, &replaced), VS_ERR_CHANGED);
	owner_move(&i, OWNER_WHOLE);
	assert_int_equal(owner_check(&i, &replaced), VS_OK);
}

/* A mount of an older release clears `saver` with each commit. */
static void an_older_mount_keeps_its_data_but_may_truncate(void **state)
{
	const struct inode i = {.owner = OWNER_WHOLE, .owned_content = 7};

	(void)state;
	assert_int_equal(owner_check(&i, &(struct object){.content = 7, .size = 1}), VS_ERR_LOST);
	assert_int_equal(owner_check(&i, &(struct object){.content = 8, .size = 1}), VS_ERR_LOST);
	assert_int_equal(owner_check(&i, &(struct object){.content = 7}), VS_OK);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_whole_version_follows_a_later_truncation),
		cmocka_unit_test(an_older_mount_keeps_its_data_but_may_truncate),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
