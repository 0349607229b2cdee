/* The packs of one upload step share a few buffers. */
#include "engine/tier/pack/pack_trailer.h"
#include "tests/unit/test_tier_backup_util.h"

#define PACKS 16u
#define BUFFERS_MAX 4u
#define EXTRA_BYTES (PACK_LEAD_BYTES + PACK_OVERHEAD_MAX)

static _Atomic uint32_t buffers;

void *__real_malloc(size_t len);
void *__wrap_malloc(size_t len);

/* Those with room for the object of a full pack. */
void *__wrap_malloc(size_t len)
{
	buffers += len == EXTRA_BYTES + 3 * VALUE;
	return __real_malloc(len);
}

static void packs_reuse_their_buffers(void **state)
{
	struct tier_state st;
	bool more = false;

	(void)state;
	rounds(&a, 3);
	for (uint32_t n = VALUES; n <= VALUES + 3 * PACKS; n++)
		ok(set(&a, n, true));
	st = status(&a).state;
	buffers = 0;
	ok(tier_upload(a.tier, &st, UINT64_MAX, &more));
	assert_in_range(buffers, 1, BUFFERS_MAX);
	assert_int_equal(status(&a).state.packs, st.packs + PACKS);
	assert_int_equal(scrub_errors(), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {TEST(packs_reuse_their_buffers)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
