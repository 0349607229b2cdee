/* A tally gives the sums of a plain array, whatever its window. */
#include "engine/base/tally.h"
#include "tests/lib/rand.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define KEYS 500u

struct source {
	int64_t sum[KEYS];
	bool balanced;
	uint32_t passes;
	uint64_t next; /* the lowest key that may still be returned */
};

static enum vs_err produce(void *arg, struct tally *t)
{
	struct source *s = arg;
	struct rnd rnd = rnd_of(1);

	for (uint32_t i = 0; i < 4 * KEYS; i++) {
		uint64_t key = s->balanced ? i / 2 % KEYS : rnd_below(&rnd, KEYS);
		const struct tally_item item = {.id = key / 3,
						.sub = (uint32_t)(key % 3),
						.count = i % 2 ? 1 : -1};

		assert_int_equal(tally_add(t, item), VS_OK);
		s->sum[key] += s->passes ? 0 : item.count;
	}
	s->passes++;
	return VS_OK;
}

static enum vs_err consume(void *arg, const struct tally_item *sum)
{
	struct source *s = arg;
	uint64_t key = sum->id * 3 + sum->sub;

	assert_in_range(key, s->next, KEYS - 1);
	s->next = key + 1;
	s->sum[key] -= sum->count;
	return VS_OK;
}

static void sums_are_exact(void **state)
{
	(void)state;
	for (uint32_t window = 4; window < 3000; window += 1 + window / 3) {
		struct source s = {.balanced = false};
		struct tally t = {.source = produce,
				  .arg = &s,
				  .nonzero = window % 2,
				  .window = window};

		assert_int_equal(tally_each(&t, consume, &s), VS_OK);
		for (uint32_t key = 0; key < KEYS; key++)
			assert_int_equal(s.sum[key], 0);
	}
}

static void balanced_sums_take_one_pass(void **state)
{
	struct source s = {.balanced = true};
	struct tally t = {.source = produce, .arg = &s, .nonzero = true, .window = 4};

	(void)state;
	assert_int_equal(tally_each(&t, consume, &s), VS_OK);
	assert_true(s.passes == 1 && !s.next);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(sums_are_exact),
		cmocka_unit_test(balanced_sums_take_one_pass),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
