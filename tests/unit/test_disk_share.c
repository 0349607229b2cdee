/* test_disk_share: the file in which a member remembers its share of the disk. */
#include "consensus/cluster/disk_share.h"
#include "tests/fixtures/records.h"
#include "tests/lib/env_mem.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void version_1_is_read_unless_it_is_damaged(void **state)
{
	char file[] = DISK_SHARE_1_FILE;
	struct env_mem *disk = env_mem_new(1);
	struct env *env = env_mem_env(disk);
	const struct iovec iov = {file, sizeof file - 1};

	(void)state;
	assert_int_equal(disk_share_read(env), 0);
	for (size_t off = 0; off < iov.iov_len; off++) {
		assert_int_equal(env_replace_file(env, "veristore.share", &iov, 1), VS_OK);
		assert_int_equal(disk_share_read(env), UINT64_C(5) << 32);
		assert_true(env_mem_flip(disk, DISK_SHARE_FILE, off, 1));
		assert_int_equal(disk_share_read(env), 0);
	}
	assert_int_equal(disk_share_write(env, 7), VS_OK);
	assert_int_equal(disk_share_read(env), 7);
	env_mem_free(disk);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(version_1_is_read_unless_it_is_damaged)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
