/* test_store_member: entries of a member that are wrong, gone, or find no room or memory. */
#include "tests/lib/coop.h"
#include "tests/sim/shelf.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)

static uint8_t payload[2 * SHELF_CHUNK];

static enum vs_err read_entry(struct shelf *f, uint64_t index, struct replog_entry *e)
{
	uint32_t len;
	enum vs_err err = replog_read(f->s, index, payload, sizeof payload, &len);

	return err ? err : replog_decode(bytes_of(payload, len), LOG_TXN, index, 1, e);
}

static enum vs_err repair(struct shelf *f, const struct replog_entry *e)
{
	return replog_write(f->s, &(struct replog_write){.repair = e, .repair_count = 1});
}

/* Entries of one length, each in a block of its own. */
static struct shelf *alike(void)
{
	struct shelf *f = shelf_new(true);

	for (int i = 0; i < 6; i++)
		shelf_put(f, 1, 100);
	env_mem_fail_mask(f->disk, ENV_MEM_READ);
	return f;
}

static void a_read_that_brings_another_entry(void **state)
{
	struct shelf *f = alike();
	struct replog_entry e;

	(void)state;
	env_mem_fail_at(f->disk, 1, ENV_MEM_FAIL_ASTRAY);
	assert_int_equal(read_entry(f, 6, &e), VS_ERR_CORRUPT_RECORD);
	OK(read_entry(f, 6, &e));
	shelf_free(f);
}

static void F59_only_the_same_entry_is_put_back(void **state)
{
	static const uint8_t other[4];

	(void)state;
	for (int wrong = 0; wrong < 6; wrong++) {
		struct shelf *f = alike();
		struct replog_entry e = {0};

		OK(read_entry(f, 6, &e));
		e.term += wrong == 0;
		e.meta.len -= wrong == 1;
		e.data.len -= wrong == 2;
		e.table = wrong == 3 ? other : e.table;
		env_mem_fail_at(f->disk, wrong > 3,
				wrong == 4 ? ENV_MEM_FAIL_ASTRAY : ENV_MEM_FAIL_ONCE);
		/* Without its header nothing is written, and the applied entry leaves the log. */
		assert_int_equal(repair(f, &e), wrong < 4 ? VS_ERR_CORRUPT_RECORD : VS_OK);
		assert_int_equal(replog_base(f->s), wrong < 4 ? 0 : 6);
		shelf_crash(f);
		shelf_check(f);
		shelf_free(f);
	}
}

static void *checkpoint(void *s)
{
	vs_assert(!store_checkpoint(s, NULL));
	return NULL;
}

/* A checkpoint frees the segment of an entry while it is read or repaired: that is no damage. */
static void F81_entry_leaves_the_log_meanwhile(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 200; seed++) {
		struct shelf *f = shelf_new(true);
		struct replog_entry e;
		pthread_t thread;
		enum vs_err err = VS_OK;

		shelf_put(f, 1, 100);
		shelf_put(f, 4, SHELF_CHUNK);
		shelf_drop(f, 0, 0, 1);
		OK(read_entry(f, 1, &e));
		coop_begin(seed, 30);
		vs_assert(!pthread_create(&thread, NULL, checkpoint, f->s));
		while (!err && !replog_info(f->s, 1, NULL, NULL, NULL))
			err = seed % 2 ? repair(f, &e) : read_entry(f, 1, &e);
		assert_true(!err || (err == VS_ERR_NOENT && seed % 2 == 0));
		vs_assert(!pthread_join(thread, NULL));
		OK(repair(f, &e));
		shelf_free(f);
	}
}

/* --- configurations --- */

static enum vs_err configure(struct shelf *f, uint32_t len)
{
	struct replog_entry e = {.index = store_last_index(f->s) + 1,
				 .term = 1,
				 .type = LOG_CONFIG,
				 .meta = bytes_of(payload, len)};
	enum vs_err err = replog_write(f->s, &(struct replog_write){.entries = &e, .count = 1});
	struct replog_outcome out;

	return err ? err : replog_apply(f->s, e.index, NULL, NULL, &out);
}

static enum vs_err open_and_configure(struct shelf *f)
{
	enum vs_err err = shelf_open(f);

	return err ? err : configure(f, REPLOG_MEMBERS_MAX);
}

static void configurations_of_all_lengths(void **state)
{
	struct shelf *f = shelf_new(true);
	struct replog_entry e;

	(void)state;
	shelf_close(f);
	shelf_sweep(f, SHELF_ALL, open_and_configure);
	OK(shelf_open(f));
	OK(configure(f, 0));
	OK(read_entry(f, 1, &e));
	assert_int_equal(replog_decode(bytes_of(payload, REPLOG_HEADER), LOG_NOOP, 1, 1, &e),
			 VS_ERR_BAD_FRAME);
	assert_int_equal(configure(f, REPLOG_MEMBERS_MAX + 1), VS_ERR_CORRUPT_VALUE);
	shelf_free(f);
}

/* --- room --- */

static uint64_t spares_of(struct shelf *f)
{
	struct log_stats log;

	log_stats(f->s->log, &log);
	return log.spare_segments;
}

/* Another program takes all that is free. */
static void fill_disk(struct shelf *f)
{
	struct env_space disk;

	OK(f->config.env->ops->space(f->config.env, &disk));
	env_mem_set_capacity(f->disk, disk.total_bytes - disk.free_bytes);
}

/* The garbage is kept for another node at first: data waits, and leaves the cleaner its reserve. */
static void F84_data_waits_for_the_cleaner(void **state)
{
	struct shelf *f = shelf_new(true);

	(void)state;
	replog_keep(f->s, 0);
	shelf_put(f, 12, SHELF_CHUNK);
	shelf_drop(f, 0, 1, 3);
	store_prepare(f->s);
	fill_disk(f);
	shelf_put(f, 3, SHELF_CHUNK);
	assert_int_equal(replog_room(f->s, SHELF_CHUNK, 1, false), VS_ERR_NOSPC);
	OK(replog_room(f->s, SHELF_CHUNK, 1, true));
	replog_keep(f->s, UINT64_MAX);
	OK(replog_room(f->s, SHELF_CHUNK, 1, false));
	assert_true(log_reserve_stays(f->s->log, SHELF_CHUNK));
	shelf_check(f);
	shelf_free(f);
}

/* The deletes that would help the cleaner come after this entry. */
static void F84_data_does_not_wait_for_a_cleaner_without_space(void **state)
{
	struct shelf *f = shelf_new(true);

	(void)state;
	shelf_put(f, 12, SHELF_CHUNK);
	shelf_drop(f, 0, 1, 3);
	store_prepare(f->s);
	fill_disk(f);
	while (spares_of(f) > 1)
		shelf_put(f, 1, SHELF_CHUNK);
	OK(replog_room(f->s, SHELF_CHUNK, 1, false));
	shelf_put(f, 1, SHELF_CHUNK);
	shelf_check(f);
	shelf_free(f);
}

/* The log outruns the thread that prepares segments, and free space can vanish at any time. */
static void F84_the_reserve_is_allocated_before_each_entry(void **state)
{
	struct shelf *f = shelf_new(true);
	uint64_t spares;

	(void)state;
	store_prepare(f->s);
	spares = spares_of(f);
	for (uint32_t n = 0; n < 20; n++) {
		OK(replog_room(f->s, SHELF_CHUNK + 1000, 1, false));
		shelf_put(f, 1, SHELF_CHUNK);
		assert_in_range(spares_of(f), spares - 1, spares);
	}
	shelf_free(f);
}

/* A refusal is remembered, too; so many that the tree has to grow for one. */
static void refusals_take_room(void **state)
{
	struct shelf *f = shelf_new(true);
	struct txn_result res;
	struct txn t;
	struct key k;

	(void)state;
	key_u64(&k, KEY_KV, 1);
	txn_init(&t);
	txn_if_present(&t, &k);
	for (uint64_t session = 1; session < 8000; session++) {
		txn_stamp(t.buf, session, 1);
		assert_int_equal(store_propose(f->s, &t, &res), VS_ERR_COND);
	}
	OK(shelf_set(f, &k, 0));
	assert_int_equal(store_propose(f->s, &t, &res), VS_ERR_COND);
	txn_fini(&t);
	shelf_free(f);
}

static void entries_leave_room_for_starts_and_votes(void **state)
{
	struct shelf *f = shelf_new(true);
	enum vs_err err;

	(void)state;
	env_mem_set_capacity(f->disk, 1);
	while (!replog_room(f->s, 3900, 1, true))
		shelf_put(f, 1, 3800);
	for (int start = 0; start < 10; start++) {
		shelf_crash(f);
		shelf_check(f);
	}
	while (!(err = replog_write(f->s, &(struct replog_write){.hard_set = true})))
		;
	assert_int_equal(err, VS_ERR_NOSPC);
	assert_int_equal(replog_sync(f->s), VS_ERR_STOPPED);
	shelf_free(f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_read_that_brings_another_entry),
		cmocka_unit_test(F59_only_the_same_entry_is_put_back),
		cmocka_unit_test(F81_entry_leaves_the_log_meanwhile),
		cmocka_unit_test(configurations_of_all_lengths),
		cmocka_unit_test(F84_data_waits_for_the_cleaner),
		cmocka_unit_test(F84_data_does_not_wait_for_a_cleaner_without_space),
		cmocka_unit_test(F84_the_reserve_is_allocated_before_each_entry),
		cmocka_unit_test(refusals_take_room),
		cmocka_unit_test(entries_leave_room_for_starts_and_votes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
