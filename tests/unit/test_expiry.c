/* test_expiry: only running time counts as age, whatever the clock and the stored times say. */
#include "engine/base/expiry.h"
#include "tests/lib/env_mem.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define DAY_NS UINT64_C(86400000000000)

static struct env_mem *mem;
static struct env *env;
static struct expiry *e;

static int setup(void **state)
{
	(void)state;
	mem = env_mem_new(1);
	env = env_mem_env(mem);
	e = expiry_new(env);
	return !e;
}

static int teardown(void **state)
{
	(void)state;
	expiry_free(e);
	env_mem_free(mem);
	return 0;
}

static bool is_due(uint64_t id, uint64_t stamp_ns)
{
	return expiry_is_due(e, EXPIRY_UPLOAD, id, stamp_ns, 7 * DAY_NS);
}

static void wrong_times_are_no_age(void **state)
{
	(void)state;
	/* The stamp, and then the clock, are a month behind, right, or a month ahead. */
	for (uint64_t i = 0; i < 9; i++) {
		const uint64_t behind = env->ops->now_real_ns(env) - 30 * DAY_NS;
		const uint64_t stamp = behind + i / 3 * 30 * DAY_NS;

		assert_false(is_due(i, stamp));
		expiry_set_majority_time(e, behind + i % 3 * 30 * DAY_NS);
		env_mem_advance(mem, 6 * DAY_NS);
		assert_false(is_due(i, stamp));
		env_mem_advance(mem, DAY_NS + DAY_NS / 24);
		assert_true(is_due(i, stamp));
		assert_false(is_due(i, stamp + 1));
	}
}

static void the_majority_overrules_a_fast_node(void **state)
{
	const uint64_t stamp = expiry_now_ns(e);

	(void)state;
	assert_false(is_due(1, stamp));
	env_mem_advance(mem, 8 * DAY_NS);
	expiry_set_majority_time(e, stamp + DAY_NS);
	assert_false(is_due(1, stamp));
}

static void age_outlasts_a_restart_without_the_downtime(void **state)
{
	char damaged[12] = {1};

	(void)state;
	for (uint32_t day = 0; day < 7; day++) {
		assert_false(is_due(1, 1));
		env_mem_advance(mem, DAY_NS);
		assert_int_equal(expiry_save(e), VS_OK);
		expiry_free(e);
		env_mem_advance(mem, 30 * DAY_NS);
		e = expiry_new(env);
		assert_int_equal(expiry_load(e), VS_OK);
	}
	assert_true(is_due(1, 1));
	assert_int_equal(env_replace_file(env, EXPIRY_FILE,
					  &(struct iovec){damaged, sizeof damaged}, 1),
			 VS_OK);
	assert_int_equal(expiry_load(e), VS_ERR_CORRUPT_VALUE);
}

static void version_1_is_read(void **state)
{
	/* A fixture: upload 1 with the stamp 1 is six days old.  Never regenerate it. */
	uint8_t file[] = {0x01, 0x00, 0x00, 0x00, 0x03, 0x88, 0x62, 0x4d, 0x38, 0xba, 0x4b, 0x5c,
			  0x00, 0x00, 0xda, 0x67, 0x7b, 0xd7, 0x01, 0x00, 0x00, 0x00, 0x9e, 0x22,
			  0x29, 0x9d, 0x00, 0x00, 0x77, 0xa4, 0xc2, 0x6b, 0x7e, 0xd1, 0x2c, 0x4b};

	(void)state;
	assert_int_equal(env_replace_file(env, "veristore.ages", &(struct iovec){file, sizeof file},
					  1),
			 VS_OK);
	assert_int_equal(expiry_load(e), VS_OK);
	assert_false(is_due(1, 1));
	env_mem_advance(mem, DAY_NS);
	assert_true(is_due(1, 1));
}

static void an_item_beyond_the_limit_waits(void **state)
{
	(void)state;
	for (uint32_t i = 0; i <= EXPIRY_TIMERS_MAX; i++)
		assert_false(is_due(i, 1));
	env_mem_advance(mem, 7 * DAY_NS);
	assert_true(is_due(0, 1));
	assert_false(is_due(EXPIRY_TIMERS_MAX, 1));
	env_mem_advance(mem, DAY_NS / 2);
	assert_false(is_due(EXPIRY_TIMERS_MAX, 1));
	env_mem_advance(mem, 7 * DAY_NS);
	assert_true(is_due(EXPIRY_TIMERS_MAX, 1));
}

static void items_that_are_gone_make_way(void **state)
{
	const uint64_t minute_ns = DAY_NS / 1440;
	bool is_pack_due = false;

	(void)state;
	for (uint32_t i = 0; i < EXPIRY_TIMERS_MAX; i++)
		assert_false(is_due(i, 1));
	for (uint32_t minutes = 0; minutes < 10; minutes++) {
		is_pack_due = expiry_is_due(e, EXPIRY_PACK, 1, 1, minute_ns);
		assert_false(is_due(0, 1));
		env_mem_advance(mem, minute_ns);
	}
	assert_true(is_pack_due);
	/* The one that still exists has kept its age. */
	env_mem_advance(mem, 7 * DAY_NS - 10 * minute_ns);
	assert_true(is_due(0, 1));
}

static void an_outage_is_no_age(void **state)
{
	const uint64_t second_ns = DAY_NS / 86400;

	(void)state;
	expiry_note_service(e);
	assert_false(expiry_is_due(e, EXPIRY_UPLOAD, 1, 0, 10 * second_ns));
	env_mem_advance(mem, DAY_NS);
	for (uint32_t age_s = 3; age_s <= 10; age_s++) {
		assert_int_equal(expiry_is_due(e, EXPIRY_UPLOAD, 1, 0, 10 * second_ns),
				 age_s == 10);
		expiry_note_service(e);
		env_mem_advance(mem, second_ns);
	}
}

static void only_a_suspended_kind_stops_ageing(void **state)
{
	(void)state;
	assert_false(is_due(1, 0) || expiry_is_due(e, EXPIRY_PACK, 1, 0, 7 * DAY_NS));
	env_mem_advance(mem, 5 * DAY_NS);
	expiry_suspend(e, 1u << EXPIRY_UPLOAD);
	env_mem_advance(mem, 2 * DAY_NS);
	assert_true(!is_due(1, 0) && expiry_is_due(e, EXPIRY_PACK, 1, 0, 7 * DAY_NS));
	expiry_suspend(e, 0);
	assert_int_equal(expiry_save(e), VS_OK);
	assert_int_equal(expiry_load(e), VS_OK);
	env_mem_advance(mem, DAY_NS);
	assert_false(is_due(1, 0));
	env_mem_advance(mem, DAY_NS);
	assert_true(is_due(1, 0));
}

/* Nobody asks about an upload while the S3 endpoint is not running. */
static void a_saved_timer_resumes_when_it_is_asked_about(void **state)
{
	(void)state;
	assert_false(is_due(1, 0));
	env_mem_advance(mem, 6 * DAY_NS);
	assert_int_equal(expiry_save(e), VS_OK);
	expiry_free(e);
	e = expiry_new(env);
	assert_int_equal(expiry_load(e), VS_OK);
	env_mem_advance(mem, DAY_NS);
	assert_false(is_due(1, 0));
	env_mem_advance(mem, DAY_NS);
	assert_true(is_due(1, 0));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(wrong_times_are_no_age, setup, teardown),
		cmocka_unit_test_setup_teardown(the_majority_overrules_a_fast_node, setup,
						teardown),
		cmocka_unit_test_setup_teardown(age_outlasts_a_restart_without_the_downtime, setup,
						teardown),
		cmocka_unit_test_setup_teardown(an_outage_is_no_age, setup, teardown),
		cmocka_unit_test_setup_teardown(only_a_suspended_kind_stops_ageing, setup,
						teardown),
		cmocka_unit_test_setup_teardown(a_saved_timer_resumes_when_it_is_asked_about, setup,
						teardown),
		cmocka_unit_test_setup_teardown(version_1_is_read, setup, teardown),
		cmocka_unit_test_setup_teardown(an_item_beyond_the_limit_waits, setup, teardown),
		cmocka_unit_test_setup_teardown(items_that_are_gone_make_way, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
