/* test_store_bad_sector: a block that the device cannot read costs only what is stored in it. */
#include "tests/sim/shelf.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)

enum { CHUNKS = 12, CHUNK_LEN = 14000, BAD = 4 };

static uint8_t data[CHUNK_LEN];

/* Its log is kept for other nodes, and the start reads all of it. */
static struct shelf *filled(bool member)
{
	struct shelf *f = shelf_new(member);

	if (member)
		replog_keep(f->s, 0);
	shelf_put(f, CHUNKS, CHUNK_LEN);
	return f;
}

static void break_block(struct shelf *f, struct log_place place, uint32_t off)
{
	assert_true(env_mem_break_block(f->disk, shelf_file(f, place.segment), place.off + off));
}

static void assert_only_that_chunk_is_lost(struct shelf *f)
{
	assert_int_equal(store_chunk_read(f->s, f->chunk[BAD].index, 0, 0, data, CHUNK_LEN),
			 VS_ERR_IO_READ);
	f->chunk[BAD].index = 0;
	shelf_check(f);
}

static void in_the_data_of_a_record_that_is_replayed(void **state)
{
	(void)state;
	for (uint32_t n = 0; n < 6; n++) {
		struct shelf *f = filled(n % 2);

		shelf_put(f, 1, 100); /* it vouches for the others */
		break_block(f, shelf_place(f, BAD),
			    n / 2 ? n / 2 * ENV_MEM_BLOCK : ENV_MEM_BLOCK * 3 / 2);
		shelf_crash(f);
		OK(shelf_open(f));
		assert_only_that_chunk_is_lost(f);
		shelf_free(f);
	}
}

static void in_the_unused_rest_of_the_segment(void **state)
{
	(void)state;
	for (uint32_t member = 0; member < 2; member++) {
		struct shelf *f = filled(member);

		break_block(f, shelf_place(f, CHUNKS - 1), CHUNK_LEN + 3 * ENV_MEM_BLOCK);
		shelf_crash(f);
		shelf_check(f);
		shelf_free(f);
	}
}

/* The error may pass, so the log is not cut there. */
static void where_the_next_record_may_be(void **state)
{
	(void)state;
	for (uint32_t n = 0; n < 4; n++) {
		struct shelf *f = filled(n % 2);

		shelf_put(f, 1, 100);
		break_block(f, shelf_place(f, n / 2 ? CHUNKS : BAD), 0);
		shelf_crash(f);
		assert_int_equal(shelf_open(f), VS_ERR_IO_READ);
		shelf_free(f);
	}
}

static void in_a_header_before_the_checkpoint(void **state)
{
	struct shelf *f = filled(true);

	(void)state;
	shelf_put(f, 1, 100);
	break_block(f, shelf_place(f, BAD), 0);
	OK(store_checkpoint(f->s, NULL));
	shelf_crash(f);
	OK(shelf_open(f));
	f->chunk[BAD - 1].index = 0; /* it ends in that block */
	assert_only_that_chunk_is_lost(f);
	shelf_free(f);
}

/* Health counts no damage after the repair, so the next start must not need that block. */
static void under_a_chunk_that_a_read_repairs(void **state)
{
	struct shelf *f = filled(true);

	(void)state;
	shelf_put(f, 1, 100);
	store_set_fetch(f->s, shelf_fetch, f);
	break_block(f, shelf_place(f, BAD), 0);
	for (uint32_t n = 0; n < CHUNKS; n++)
		OK(store_chunk_read(f->s, f->chunk[n].index, 0, 0, data, CHUNK_LEN));
	assert_int_equal(store_damage(f->s).chunks, 0);
	(void)store_maintain(f->s);
	shelf_crash(f);
	shelf_check(f);
	shelf_free(f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(in_the_data_of_a_record_that_is_replayed),
		cmocka_unit_test(in_the_unused_rest_of_the_segment),
		cmocka_unit_test(where_the_next_record_may_be),
		cmocka_unit_test(in_a_header_before_the_checkpoint),
		cmocka_unit_test(under_a_chunk_that_a_read_repairs),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
