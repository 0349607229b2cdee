/* test_store_bad_sector: a block that the device cannot read costs only what is stored in it. */
#include "engine/repair/salvage.h"
#include "engine/store/last_copy.h"
#include "tests/sim/shelf.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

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

/* A peer sends the entry, but it cannot be put back.  The other chunks may be the last copies. */
static void in_the_header_of_an_applied_entry_that_is_repaired(void **state)
{
	static uint8_t payload[2 * CHUNK_LEN];

	(void)state;
	for (uint32_t unreadable = 0; unreadable < 2; unreadable++) {
		struct shelf *f = filled(true);
		const struct log_place at = shelf_place(f, BAD);
		const uint64_t index = f->chunk[BAD].index;
		struct replog_entry e;
		struct replog_slot slot;
		uint32_t len;

		assert_true(replog_find(f->s->replog, index, &slot));
		OK(replog_read(f->s, index, payload, sizeof payload, &len));
		OK(replog_decode(bytes_of(payload, len), LOG_TXN, index, 1, &e));
		if (unreadable)
			break_block(f, at, 0);
		else
			env_mem_poke(f->disk, shelf_file(f, at.segment), (char[8]){0}, 8, slot.off);
		OK(replog_write(f->s, &(struct replog_write){.repair = &e, .repair_count = 1}));
		assert_true(replog_base(f->s) >= index);
		shelf_put(f, 1, 100);
		shelf_crash(f);
		if (unreadable)
			f->chunk[BAD - 1].index = f->chunk[BAD].index = 0;
		shelf_check(f);
		assert_int_equal(f->report.log.lost_from, 0);
		shelf_free(f);
	}
}

/* After a restart, a member applies its entries only when it has heard that they are committed. */
static void on_a_peer_that_needs_a_chunk_of_an_unapplied_entry(void **state)
{
	static uint8_t want[CHUNK_LEN];
	struct shelf *f = filled(true);
	struct chunk_id id = {f->chunk[BAD].index, 0};
	uint32_t len = 0;
	uint8_t *found;

	(void)state;
	shelf_crash(f);
	OK(store_open(&f->config, &f->report, &f->s));
	assert_int_equal(store_chunk_len(f->s, id.index, 0, &len), VS_ERR_NOENT);
	OK(store_chunk_read_unapplied(f->s, id, 0, &len, &found));
	assert_int_equal(len, CHUNK_LEN);
	OK(shelf_fetch(f, id.index, 0, want, len));
	assert_memory_equal(found, want, len);
	free(found);
	id.data_off = CHECKSUM_BLOCK;
	assert_int_equal(store_chunk_read_unapplied(f->s, id, 0, &len, &found), VS_ERR_NOENT);
	id = (struct chunk_id){1000, 0};
	assert_int_equal(store_chunk_read_unapplied(f->s, id, 0, &len, &found), VS_ERR_NOENT);
	assert_int_equal(store_damage(f->s).chunks, 0);
	shelf_free(f);
}

static void count_message(void *count, const char *text)
{
	(void)text;
	++*(uint32_t *)count;
}

/* In a header, which ends the log, and in the data of the last record. */
static void in_the_log_that_is_salvaged(void **state)
{
	(void)state;
	for (uint32_t in_data = 0; in_data < 2; in_data++) {
		struct shelf *f = filled(false), *saved = shelf_blank(false);
		const uint32_t bad = in_data ? CHUNKS - 1 : BAD;
		uint32_t messages = 0;
		struct salvage_result r;

		break_block(f, shelf_place(f, bad), in_data * ENV_MEM_BLOCK);
		shelf_crash(f);
		OK(salvage(&(struct salvage_config){.from = f->config.env,
						    .to = saved->config.env,
						    .say = count_message,
						    .arg = &messages},
			   &r));
		OK(store_build_release(saved->config.env));
		assert_int_equal(messages, in_data ? 1 : 2);
		assert_int_equal(r.lost_chunks, 1);
		memcpy(saved->chunk, f->chunk, sizeof f->chunk);
		saved->count = in_data ? bad : bad - 1; /* that one ends in the block */
		assert_int_equal(r.bytes, saved->count * CHUNK_LEN);
		saved->config.member = true;
		shelf_check(saved);
		shelf_free(saved);
		shelf_free(f);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(in_the_data_of_a_record_that_is_replayed),
		cmocka_unit_test(in_the_unused_rest_of_the_segment),
		cmocka_unit_test(where_the_next_record_may_be),
		cmocka_unit_test(in_a_header_before_the_checkpoint),
		cmocka_unit_test(under_a_chunk_that_a_read_repairs),
		cmocka_unit_test(in_the_header_of_an_applied_entry_that_is_repaired),
		cmocka_unit_test(on_a_peer_that_needs_a_chunk_of_an_unapplied_entry),
		cmocka_unit_test(in_the_log_that_is_salvaged),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
