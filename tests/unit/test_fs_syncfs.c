/* test_fs_syncfs: the messages of a kernel that offers FUSE_HAS_SYNCFS. */
#include "fs/fuse/rawreq.h"

#include <linux/fuse.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { HAS_SYNCFS = 1 << (44 - 32), ROOT = 77 };

static void the_offer_is_taken(void **state)
{
	(void)state;
	for (uint32_t offer = 0; offer <= HAS_SYNCFS; offer += HAS_SYNCFS) {
		const struct {
			struct fuse_in_header head;
			struct fuse_init_in in;
		} init = {{.opcode = FUSE_INIT},
			  {.major = 7, .minor = 47, .flags = FUSE_INIT_EXT, .flags2 = offer}};
		uint8_t answer[RAWREQ_INIT_ANSWER_MAX];
		struct rawreq_kernel kernel;
		struct fuse_init_out out;

		assert_true(rawreq_init(&init, sizeof init, true, false, answer, &kernel));
		memcpy(&out, answer + sizeof(struct fuse_out_header), sizeof out);
		assert_int_equal(out.flags2, offer);
		assert_false(kernel.direct_mmap);
	}
}

static void it_is_an_fsync_of_the_root(void **state)
{
	size_t len = sizeof(struct fuse_in_header) + sizeof(struct fuse_syncfs_in);
	struct {
		struct fuse_in_header head;
		struct fuse_fsync_in in;
	} request = {{.len = (uint32_t)len, .opcode = FUSE_SYNCFS, .nodeid = FUSE_ROOT_ID},
		     {1, 1, 1}};
	struct rawreq raw;

	(void)state;
	rawreq_take(&request, &len, ROOT, &raw);
	assert_int_equal(request.head.opcode, FUSE_FSYNCDIR);
	assert_int_equal(raw.inode, ROOT);
	assert_int_equal(request.head.len, sizeof request);
	assert_int_equal(len, sizeof request);
	assert_false(request.in.fh || request.in.fsync_flags);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_offer_is_taken),
		cmocka_unit_test(it_is_an_fsync_of_the_root),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
