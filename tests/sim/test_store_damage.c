/* Known damage (E51): what reads and scrubs find stays known until it is gone. */
#include "engine/store/space/cleaner.h"
#include "engine/store/state/integrity.h"
#include "tests/fixtures/records.h"
#include "tests/sim/shelf.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)

static void flip_chunk(struct shelf *f, uint32_t n)
{
	const struct log_place at = shelf_place(f, n);

	assert_true(env_mem_flip(f->disk, shelf_file(f, at.segment), at.off, 1));
}

static void damage_and_read(struct shelf *f, uint32_t n)
{
	uint8_t block[CHECKSUM_BLOCK];

	flip_chunk(f, n);
	assert_int_equal(store_chunk_read(f->s, f->chunk[n].index, 0, 0, block, sizeof block),
			 VS_ERR_CORRUPT_CHUNK);
}

static struct shelf *shelf_of(uint32_t chunks)
{
	struct shelf *f = shelf_new(false);

	shelf_put(f, chunks, SHELF_CHUNK);
	shelf_close(f);
	OK(shelf_open(f));
	return f;
}

static void crash_and_open(struct shelf *f)
{
	shelf_crash(f);
	OK(shelf_open(f));
}

static void expect_damage(struct shelf *f, uint32_t chunks, bool other, bool unlisted)
{
	const struct store_damage d = store_damage(f->s);
	struct store_stats stats;

	store_stats(f->s, &stats);
	assert_int_equal(d.chunks, chunks);
	assert_int_equal(d.other, other);
	assert_int_equal(d.unlisted, unlisted);
	assert_int_equal(stats.known_damage, chunks + other + unlisted);
}

static uint64_t scrub_errors(struct shelf *f, const struct vs_progress *p)
{
	struct store_scrub_result result;

	OK(store_scrub(f->s, p, &result));
	return result.errors;
}

static void E51_a_failed_read_outlasts_a_crash(void **state)
{
	struct shelf *f = shelf_of(8);

	(void)state;
	damage_and_read(f, 2);
	damage_and_read(f, 5);
	crash_and_open(f);
	expect_damage(f, 2, false, false);
	shelf_drop(f, 2, 0, 1);
	expect_damage(f, 0, false, false);
	shelf_free(f);
}

static void a_chunk_that_the_device_cannot_read_is_damaged(void **state)
{
	struct shelf *f = shelf_of(2);
	uint8_t block[CHECKSUM_BLOCK];

	(void)state;
	shelf_check(f);
	env_mem_fail_mask(f->disk, ENV_MEM_READ);
	env_mem_fail_at(f->disk, 1, ENV_MEM_FAIL_ON);
	assert_int_equal(store_chunk_read(f->s, f->chunk[1].index, 0, 0, block, sizeof block),
			 VS_ERR_IO_READ);
	crash_and_open(f);
	expect_damage(f, 1, false, false);
	shelf_free(f);
}

static void compaction_reports_a_damaged_chunk(void **state)
{
	struct shelf *f = shelf_of(40);
	uint64_t cleaned = 0, moved = 0;

	(void)state;
	flip_chunk(f, 0);
	shelf_drop(f, 1, 0, 39);
	OK(store_checkpoint(f->s, NULL));
	OK(cleaner_step(f->s, true, &cleaned, &moved));
	expect_damage(f, 1, false, false);
	shelf_free(f);
}

static bool damage_behind(void *arg, uint64_t done, uint64_t total)
{
	struct shelf *f = arg;

	if (done > total / 4 * 3 && !store_damage(f->s).chunks)
		damage_and_read(f, 0);
	return true;
}

/* The segment is full of live data, and only its own header or that of a record is damaged. */
static void gc_empties_a_segment_whose_headers_are_damaged(void **state)
{
	(void)state;
	for (uint32_t of_record = 0; of_record < 2; of_record++) {
		struct shelf *f = shelf_of(9);
		const struct log_place at = shelf_place(f, 1);
		struct store_gc_result result = {.bytes_moved = 0};

		assert_true(env_mem_flip(f->disk, shelf_file(f, at.segment),
					 of_record ? at.off - 100 : 20, 1));
		assert_int_equal(scrub_errors(f, NULL), 1);
		expect_damage(f, 0, true, false);
		OK(cleaner_run(f->s, NULL, &result));
		OK(store_checkpoint(f->s, NULL));
		assert_int_equal(result.bytes_moved, 3 * SHELF_CHUNK);
		assert_int_equal(scrub_errors(f, NULL), 0);
		crash_and_open(f);
		expect_damage(f, 0, false, false);
		shelf_check(f);
		shelf_free(f);
	}
}

static void a_scrub_reports_what_a_read_found_behind_it(void **state)
{
	struct shelf *f = shelf_of(40);

	(void)state;
	assert_int_equal(scrub_errors(f, &(struct vs_progress){damage_behind, f}), 1);
	expect_damage(f, 1, false, false);
	flip_chunk(f, 0);
	assert_int_equal(scrub_errors(f, NULL), 0);
	crash_and_open(f);
	expect_damage(f, 0, false, false);
	shelf_free(f);
}

static bool find_page_and_stop(void *arg, uint64_t done, uint64_t total)
{
	const struct shelf *f = arg;

	if (done > total / 2)
		integrity_count(f->s, INTEGRITY_CORRUPT_PAGE);
	return done <= total / 2;
}

static void only_a_later_scrub_clears_a_damaged_page(void **state)
{
	struct shelf *f = shelf_of(40);
	struct store_scrub_result result;

	(void)state;
	assert_int_equal(store_scrub(f->s, &(struct vs_progress){find_page_and_stop, f}, &result),
			 VS_ERR_INTR);
	crash_and_open(f);
	expect_damage(f, 0, true, false);
	OK(store_scrub_resume(f->s, NULL, &result));
	assert_true(result.errors == 1 && *result.first_error);
	expect_damage(f, 0, true, false);
	assert_int_equal(scrub_errors(f, NULL), 0);
	expect_damage(f, 0, false, false);
	shelf_free(f);
}

static void damage_beyond_the_list_stays_until_a_scrub(void **state)
{
	struct shelf *f = shelf_of(STORE_DAMAGED_MAX + 1);

	(void)state;
	for (uint32_t n = 0; n <= STORE_DAMAGED_MAX; n++)
		damage_and_read(f, n);
	crash_and_open(f);
	expect_damage(f, STORE_DAMAGED_MAX, false, true);
	shelf_drop(f, 0, 0, 1);
	expect_damage(f, 0, false, true);
	assert_int_equal(scrub_errors(f, NULL), 0);
	expect_damage(f, 0, false, false);
	shelf_free(f);
}

static void a_list_that_cannot_be_written_is_written_later(void **state)
{
	struct shelf *f = shelf_of(4);

	(void)state;
	env_mem_fail_at(f->disk, 1, ENV_MEM_FAIL_NOSPC);
	damage_and_read(f, 1);
	shelf_close(f);
	OK(shelf_open(f));
	expect_damage(f, 1, false, false);
	shelf_free(f);
}

/* Releases up to 0.3.0 kept only the number of a scrub's errors. */
static void a_missing_or_damaged_list_hides_nothing(void **state)
{
	struct shelf *f = shelf_of(4);

	(void)state;
	damage_and_read(f, 1);
	shelf_close(f);
	assert_true(env_mem_flip(f->disk, INTEGRITY_FILE, 20, 1));
	OK(shelf_open(f));
	expect_damage(f, 0, false, true);
	assert_int_equal(scrub_errors(f, NULL), 1);
	expect_damage(f, 1, false, false);
	shelf_close(f);
	OK(f->config.env->ops->unlink(f->config.env, INTEGRITY_FILE));
	OK(shelf_open(f));
	expect_damage(f, 0, false, true);
	shelf_free(f);
}

static void version_1_is_read_and_belongs_to_one_store(void **state)
{
	const struct bytes file = FIXTURE_BYTES(DAMAGE_1_FILE);
	struct shelf *f = shelf_of(1);
	struct damage_list list;

	(void)state;
	OK(damage_list_decode(file, &list));
	assert_true(list.store_made_ns == 258 && list.flags == DAMAGE_OTHER && !list.recent_flags);
	assert_true(list.count == 1 && list.chunk[0].index == 5 && list.chunk[0].data_off == 6);
	shelf_close(f);
	OK(env_replace_file(f->config.env, INTEGRITY_FILE,
			    &(struct iovec){(void *)(uintptr_t)file.p, file.len}, 1));
	OK(shelf_open(f));
	expect_damage(f, 0, false, false);
	shelf_free(f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(E51_a_failed_read_outlasts_a_crash),
		cmocka_unit_test(a_chunk_that_the_device_cannot_read_is_damaged),
		cmocka_unit_test(compaction_reports_a_damaged_chunk),
		cmocka_unit_test(gc_empties_a_segment_whose_headers_are_damaged),
		cmocka_unit_test(a_scrub_reports_what_a_read_found_behind_it),
		cmocka_unit_test(only_a_later_scrub_clears_a_damaged_page),
		cmocka_unit_test(damage_beyond_the_list_stays_until_a_scrub),
		cmocka_unit_test(a_list_that_cannot_be_written_is_written_later),
		cmocka_unit_test(a_missing_or_damaged_list_hides_nothing),
		cmocka_unit_test(version_1_is_read_and_belongs_to_one_store),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
