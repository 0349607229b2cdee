/* test_shared: large buffers that are kept by reference, and the copies of all other bytes. */
#include "engine/base/shared.h"
#include "tests/lib/rand.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { LARGE = 4 * SHARED_MIN_BYTES };

static uint8_t *random_bytes(uint64_t seed, size_t len)
{
	struct rnd r = rnd_of(seed);
	uint8_t *p = malloc(len);

	rnd_fill(&r, p, len);
	return p;
}

static void only_most_of_a_published_buffer_is_shared(void **state)
{
	uint8_t *p = random_bytes(1, LARGE);

	(void)state;
	assert_false(shared_take(p, LARGE));
	assert_false(shared_publish(p, SHARED_MIN_BYTES - 1));
	assert_true(shared_publish(p, LARGE));
	assert_false(shared_take(p, LARGE / 2 - 1));
	assert_false(shared_take(p + 1, LARGE));
	assert_true(shared_take(p + LARGE / 2, LARGE / 2));
	shared_free(p);
	assert_true(shared_take(p, LARGE));
	shared_free(p + LARGE / 2);
	shared_free(p);
}

static void kept_bytes_outlive_their_owners(void **state)
{
	uint8_t *published = random_bytes(2, LARGE), *own = random_bytes(3, LARGE);
	const struct iovec iov[] = {{own, 10},          {NULL, 0},        {own + 20, 5},
				    {published, LARGE}, {published, 100}, {own, LARGE}};
	uint8_t *expected = malloc(3 * (size_t)LARGE), *got = malloc(3 * (size_t)LARGE);
	struct kept *k;
	size_t len = 0;

	(void)state;
	for (size_t i = 0; i < sizeof iov / sizeof *iov; len += iov[i++].iov_len)
		if (iov[i].iov_len)
			memcpy(expected + len, iov[i].iov_base, iov[i].iov_len);
	assert_true(shared_publish(published, LARGE));
	k = kept_new(iov, sizeof iov / sizeof *iov);
	assert_int_equal(k->count, 3);
	assert_int_equal(k->len, len);
	assert_ptr_equal(kept_at(k, 16).iov_base, published + 1);
	assert_int_equal(kept_at(k, 16).iov_len, LARGE - 1);
	memset(own, 0, LARGE);
	shared_free(own);
	shared_free(published);
	kept_read(k, 3, got, len - 3);
	assert_memory_equal(got, expected + 3, len - 3);
	kept_free(k);
	free(expected);
	free(got);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_most_of_a_published_buffer_is_shared),
		cmocka_unit_test(kept_bytes_outlive_their_owners),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
