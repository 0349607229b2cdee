/* test_witness_file: the file in which a member keeps copies of its reservations. */
#include "consensus/lease/witness_file.h"
#include "tests/fixtures/records.h"
#include "tests/lib/env_mem.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void note(void *found, uint32_t cell, uint32_t holder, struct bytes reservation)
{
	assert_int_equal(holder, 2);
	assert_int_equal(reservation.len, 3);
	assert_memory_equal(reservation.p, "abc", 3);
	*(uint32_t *)found |= 1u << cell;
}

/* A bit for each cell that is read. */
static uint32_t cells_of(struct env *env)
{
	struct witness_file f;
	uint32_t found = 0;

	witness_file_open(&f, env, 8, note, &found);
	witness_file_close(&f);
	return found;
}

static void version_1_is_read_unless_it_is_damaged(void **state)
{
	char file[] = RESERVED_1_FILE;
	struct env_mem *disk = env_mem_new(1);
	struct env *env = env_mem_env(disk);
	const struct iovec iov = {file, sizeof file - 1};
	struct witness_file f;

	(void)state;
	assert_int_equal(cells_of(env), 0);
	for (size_t off = 0; off < iov.iov_len; off++) {
		assert_int_equal(env_replace_file(env, "veristore.reserved", &iov, 1), VS_OK);
		assert_int_equal(cells_of(env), 1);
		assert_true(env_mem_flip(disk, WITNESS_FILE, off, 1));
		assert_int_equal(cells_of(env), 0);
	}
	witness_file_open(&f, env, 0, note, NULL);
	assert_int_equal(witness_file_write(&f, 3, 2, bytes_text("abc")), VS_OK);
	assert_int_equal(witness_file_write(&f, 8, 2, bytes_text("abc")), VS_OK);
	witness_file_close(&f);
	assert_int_equal(cells_of(env), 1u << 3);
	env_mem_free(disk);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(version_1_is_read_unless_it_is_damaged)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
