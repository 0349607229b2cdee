/* test_fs_owner: which records an owner's replacement may take the place of (V16). */
#include "fs/record/inode.h"
#include "fs/record/owner.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* A mount of an older release clears `saver` with each commit. */
static void an_older_mount_keeps_its_data_but_may_truncate(void **state)
{
	const struct inode i = {.replaces = true, .owned_content = 7};

	(void)state;
	assert_int_equal(owner_check(&i, &(struct object){.content = 7, .size = 1}), VS_ERR_LOST);
	assert_int_equal(owner_check(&i, &(struct object){.content = 8, .size = 1}), VS_ERR_LOST);
	assert_int_equal(owner_check(&i, &(struct object){.content = 7}), VS_OK);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_older_mount_keeps_its_data_but_may_truncate),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
