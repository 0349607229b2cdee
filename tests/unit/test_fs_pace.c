/* test_fs_pace: the number of chunks in flight, on a way with a delay and a bandwidth. */
#include "fs/state/pace.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MS UINT64_C(1000000)

struct way {
	uint64_t delay_ms, chunk_ms;
};

/* Send 1,000 chunks.  Returns the mean limit over the last half, in tenths. */
static uint32_t send_chunks(struct pace *p, struct way w, bool shared)
{
	uint32_t sum = 0;

	for (uint32_t n = 0; n < 1000; n++) {
		const uint64_t alone = w.delay_ms + w.chunk_ms, queued = p->limit * w.chunk_ms;

		pace_note(p, (alone > queued ? alone : queued) * MS, shared && n % 4 == 0);
		assert_in_range(p->limit, 1, PACE_LIMIT_MAX);
		sum += n < 500 ? 0 : p->limit;
	}
	return sum / 50;
}

static void a_writer_yields_to_other_changes_and_recovers(void **state)
{
	const struct way near = {0, 3};
	struct pace p;

	(void)state;
	pace_init(&p);
	assert_int_equal(send_chunks(&p, near, false), 10 * PACE_LIMIT_MAX);
	assert_int_equal(p.rest_ns, 0);
	assert_int_equal(send_chunks(&p, near, true), 10);
	assert_in_range(p.rest_ns, 1, 2 * MS);
	assert_int_equal(send_chunks(&p, near, false), 10 * PACE_LIMIT_MAX);
	assert_int_equal(p.rest_ns, 0);
}

static void a_longer_way_is_filled_beside_other_changes(void **state)
{
	struct pace p;

	(void)state;
	pace_init(&p);
	assert_int_equal(send_chunks(&p, (struct way){0, 3}, true), 10);
	assert_int_equal(send_chunks(&p, (struct way){40, 3}, true), 10 * PACE_LIMIT_MAX);
}

static void a_slow_way_has_one_chunk_in_flight(void **state)
{
	struct pace p;

	(void)state;
	pace_init(&p);
	assert_int_equal(send_chunks(&p, (struct way){1, 3}, false), 10 * PACE_LIMIT_MAX);
	assert_int_equal(send_chunks(&p, (struct way){1, 500}, false), 10);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_writer_yields_to_other_changes_and_recovers),
		cmocka_unit_test(a_longer_way_is_filled_beside_other_changes),
		cmocka_unit_test(a_slow_way_has_one_chunk_in_flight),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
