/* test_env_bad_sector: a bad sector costs only its own block. */
#include "engine/base/env_posix.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

enum { BLOCK = 4096 };

/* The first block is bad, and the page cache keeps the whole file in one folio. */
ssize_t pread(int fd, void *buf, size_t len, off_t off)
{
	if (off >= BLOCK && (fcntl(fd, F_GETFL) & O_DIRECT))
		return syscall(SYS_pread64, fd, buf, len, off);
	errno = EIO;
	return -1;
}

static void test_neighbours_stay_readable(void **state)
{
	const char *tmp = getenv("TMPDIR");
	char dir[1024], data[3 * BLOCK], back[BLOCK];
	struct env_file *f;
	struct env *env;
	size_t got = 0;

	(void)state;
	memset(data, 'x', sizeof data);
	snprintf(dir, sizeof dir, "%s/bad-sector-XXXXXX", tmp ? tmp : "/tmp");
	assert_non_null(mkdtemp(dir));
	assert_int_equal(env_posix_open(dir, true, &env), VS_OK);
	assert_int_equal(env->ops->open(env, "file", ENV_WRITE | ENV_CREATE, &f), VS_OK);
	assert_int_equal(env->ops->unlink(env, "file"), VS_OK);
	assert_int_equal(rmdir(dir), 0);
	assert_int_equal(env_pwrite(env, f, data, sizeof data, 0), VS_OK);
	assert_int_equal(env->ops->pread(f, back, BLOCK, 1, &got), VS_ERR_IO_READ);
	assert_int_equal(env->ops->pread(f, back, BLOCK, BLOCK + 1, &got), VS_OK);
	assert_int_equal(got, BLOCK);
	assert_memory_equal(back, data, BLOCK);
	env->ops->close(f);
	env_posix_close(env);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(test_neighbours_stay_readable)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
