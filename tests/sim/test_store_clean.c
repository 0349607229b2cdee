/* test_store_clean: cleaning and checkpoints beside each other, at their limits, and failing. */
/* test-suite: long, ci */
#include "engine/log/log_value.h"
#include "engine/tree/tree_int.h"
#include "tests/lib/alloc_fail.h"
#include "tests/lib/coop.h"
#include "tests/sim/shelf.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)

#define STEPS_MAX 100u /* more than there are segments */

/* As `veristore-admin gc` does. */
static enum vs_err clean_all(struct shelf *f)
{
	enum vs_err err = f->s ? VS_OK : shelf_open(f);
	uint64_t cleaned = 1, moved = 0;

	for (uint32_t steps = 0; !err && cleaned; steps++) {
		vs_assert(steps < STEPS_MAX);
		cleaned = 0;
		err = store_checkpoint(f->s, NULL);
		if (!err)
			err = cleaner_step(f->s, true, &cleaned, &moved);
	}
	return err;
}

static uint64_t segments(struct shelf *f)
{
	return log_segments(f->s->log, NULL, 0);
}

/* --- beside others --- */

static void *cleaner(void *f)
{
	vs_assert(!clean_all(f));
	return NULL;
}

static void *checkpointer(void *arg)
{
	struct shelf *f = arg;

	for (int i = 0; i < 20; i++)
		vs_assert(!store_checkpoint(f->s, NULL));
	return NULL;
}

/*
 * The value segment holds only garbage, takes a copy and is full: no place names it yet.
 * A checkpoint that comes now must not free it.
 */
static void F81_copies_outlive_a_checkpoint(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < 100; seed++) {
		struct shelf *f = shelf_new(false);
		pthread_t thread[3];

		shelf_put(f, 4, SHELF_CHUNK);
		shelf_drop(f, 0, 2, 4);
		OK(clean_all(f));
		shelf_put(f, 2, SHELF_CHUNK);
		shelf_drop(f, 0, 0, 1);
		shelf_put(f, 12, SHELF_CHUNK);
		shelf_drop(f, 0, 2, 3);
		coop_begin(seed, 1 + seed % 30);
		for (int i = 0; i < 3; i++)
			vs_assert(!pthread_create(&thread[i], NULL, i ? cleaner : checkpointer, f));
		usleep((useconds_t)(seed % 2 ? seed : 100000));
		shelf_drop(f, 0, 1, 3);
		for (int i = 0; i < 3; i++)
			vs_assert(!pthread_join(thread[i], NULL));
		shelf_check(f);
		shelf_crash(f);
		shelf_check(f);
		shelf_free(f);
	}
}

static void *reliever(void *s)
{
	vs_assert(!checkpoint_flush(s));
	return NULL;
}

static void one_checkpoint_relieves_all_who_wait(void **state)
{
	struct shelf *f = shelf_new(false);
	uint64_t generation = checkpoint_last(f->s)->generation;
	pthread_t thread[2];

	(void)state;
	checkpoint_acquire(f->s);
	for (int i = 0; i < 2; i++)
		vs_assert(!pthread_create(&thread[i], NULL, reliever, f->s));
	usleep(1000);
	checkpoint_release(f->s);
	for (int i = 0; i < 2; i++)
		vs_assert(!pthread_join(thread[i], NULL));
	assert_int_equal(checkpoint_last(f->s)->generation, generation + 1);
	shelf_free(f);
}

/* --- cleaning comes to an end --- */

/* The headers of small chunks are no garbage. */
static void small_chunks_are_moved_once(void **state)
{
	struct shelf *f = shelf_new(false);
	uint64_t before;

	(void)state;
	shelf_put(f, 8000, 40);
	shelf_drop(f, 0, 3, 4);
	before = segments(f);
	OK(clean_all(f));
	assert_true(segments(f) < before);
	shelf_check(f);
	shelf_free(f);
}

/* Found by the simulator: both copies of a chunk in one segment were moved, for ever. */
static void second_copies_are_garbage(void **state)
{
	struct shelf *f = shelf_new(false);
	struct log_place place;

	(void)state;
	shelf_put(f, 12, 30000);
	store_set_fetch(f->s, shelf_fetch, f);
	/* and so is a record that names no chunk */
	OK(log_value_append(f->s->log, bytes_of("?", 1), "", 0, NULL, &place));
	for (uint32_t i = 0; i < 48; i++) {
		place = shelf_place(f, i / 4);
		OK(store_chunk_repair(f->s, f->chunk[i / 4].index, 0, place));
		OK(store_chunk_repair(f->s, f->chunk[i / 4].index, 0,
				      place)); /* too late: nothing */
	}
	OK(clean_all(f));
	assert_in_range(segments(f), 3, 4);
	assert_int_equal(store_chunk_repair(f->s, 1, 0, place), VS_ERR_NOENT);
	shelf_check(f);
	shelf_free(f);
}

/* The segment that is cleaned first has bad data, bad records or no file. */
static void F82_damage_keeps_only_its_own_segment(void **state)
{
	(void)state;
	for (uint32_t what = 0; what < 3; what++) {
		struct shelf *f = shelf_new(false);
		struct log_place bad;
		const char *name;

		shelf_put(f, 30, SHELF_CHUNK);
		shelf_drop(f, 0, 1, 3);
		bad = shelf_place(f, 0);
		name = shelf_file(f, bad.segment);
		shelf_close(f);
		OK(shelf_open(f));
		if (what < 2)
			assert_true(env_mem_flip(f->disk, name, bad.off - what * 100, 1));
		else
			OK(f->config.env->ops->unlink(f->config.env, name));
		OK(clean_all(f));
		assert_int_equal(segments(f), what == 1 ? 4 : 5);
		if (what == 1)
			assert_int_not_equal(shelf_place(f, 0).segment, bad.segment);
		else
			f->chunk[0].index = 0;
		shelf_check(f);
		shelf_free(f);
	}
}

/* An entry that no replica could make sense of brought no chunks. */
static void senseless_entries_are_garbage(void **state)
{
	uint8_t table[4];
	struct replog_entry e = {1, 1, LOG_TXN, bytes_of("?", 1), bytes_of("data", 4), table};
	struct shelf *f = shelf_new(true);

	(void)state;
	checksum_table(e.data.p, e.data.len, table);
	OK(replog_write(f->s, &(struct replog_write){.entries = &e, .count = 1}));
	shelf_close(f);
	OK(shelf_open(f));
	shelf_put(f, 4, SHELF_CHUNK);
	shelf_drop(f, 0, 1, 4);
	OK(clean_all(f));
	assert_int_not_equal(shelf_place(f, 0).segment, 1);
	shelf_free(f);
}

/* --- faults --- */

static void cleaning_fails_anywhere(void **state)
{
	struct shelf *f = shelf_new(false);

	(void)state;
	shelf_put(f, 16, SHELF_CHUNK);
	shelf_drop(f, 0, 2, 3);
	shelf_put(f, 21, SHELF_CHUNK); /* more than are kept for use again */
	OK(store_checkpoint(f->s, NULL));
	shelf_drop(f, 16, 0, 1);
	shelf_crash(f);
	shelf_sweep(f, SHELF_ALL, clean_all);
	shelf_free(f);
}

/* --- checkpoints --- */

static void a_long_tail_makes_a_checkpoint_due(void **state)
{
	struct shelf *f = shelf_new(false);
	struct store_checkpoint_result result;
	struct key k;
	const struct backlog large[] = {{.records = 1u << 30}, {.meta_bytes = 1u << 30}};

	(void)state;
	for (int what = 0; what < 2; what++) {
		assert_false(checkpoint_due(f->s));
		rwlock_wrlock(&f->s->lock);
		state_backlog_add(f->s, large[what]);
		rwlock_unlock(&f->s->lock);
		assert_true(checkpoint_due(f->s));
		OK(store_checkpoint(f->s, &result));
		assert_int_equal(result.index, store_last_index(f->s));
	}
	/* half of the cache */
	for (uint64_t i = 0; i < 256; i++) {
		key_u64(&k, KEY_KV, i);
		OK(shelf_set(f, &k, 4000));
	}
	assert_true(checkpoint_due(f->s));
	shelf_free(f);
}

/* The table grows ahead of need: a full disk stops no checkpoint before it has doubled (P7). */
static void segment_table_on_a_full_disk(void **state)
{
	static const struct log_segment segs[1000];
	struct shelf *f = shelf_blank(false);
	struct segtable_ref ref;

	(void)state;
	OK(segtable_create(f->config.env));
	env_mem_set_capacity(f->disk, 1);
	OK(segtable_write(f->config.env, 1, segs, 600, NULL, &ref));
	assert_int_equal(segtable_write(f->config.env, 1, segs, 1000, NULL, &ref), VS_ERR_NOSPC);
	shelf_free(f);
}

/* Even the reserve is used up: a start takes a checkpoint, which needs no record (P7). */
static void checkpoint_without_room_in_the_log(void **state)
{
	struct log_append a = {.type = LOG_NOOP, .term = 1};
	struct shelf *f = shelf_new(false);
	struct log_place place;
	uint64_t index;

	(void)state;
	shelf_put(f, 1, 100);
	env_mem_set_capacity(f->disk, 1);
	rwlock_wrlock(&f->s->lock);
	while (!store_append(f->s, &a, &index, &place))
		state_advance(f->s, index);
	rwlock_unlock(&f->s->lock);
	OK(store_sync(f->s, index));
	shelf_crash(f);
	shelf_sweep(f, ENV_MEM_SYNC, shelf_open);
	shelf_free(f);
}

/* More than any table here begins with; the garbage is in the last ones. */
static void thousands_of_segments(void **state)
{
	struct shelf *f = shelf_new(false);
	struct txn_result res;
	uint64_t before;
	struct txn t;
	void *zeros = calloc(1, 121440); /* they take no memory on this disk */

	(void)state;
	txn_init(&t);
	t.data = bytes_of(zeros, 121440);
	txn_chunk(&t, 0, 61440, 1);
	txn_chunk(&t, 61440, 60000, 1);
	for (int i = 0; i < 2 * 4200; i++)
		OK(store_propose(f->s, &t, &res));
	txn_fini(&t);
	free(zeros);
	shelf_put(f, 30, SHELF_CHUNK);
	shelf_drop(f, 0, 1, 3);
	before = segments(f);
	OK(clean_all(f));
	assert_in_range(segments(f), 4200, before - 5);
	shelf_crash(f);
	shelf_check(f);
	shelf_free(f);
}

/* Sound pages, but of another level or a later time than what refers to them. */
static void pages_out_of_place(void **state)
{
	struct shelf *f = shelf_new(false);
	struct store_pin *pin;
	uint64_t good, bad;

	(void)state;
	shelf_put(f, 1, 100);
	OK(store_pin(f->s, true, &pin));
	for (uint32_t i = 0; i < 2; i++) {
		struct tree_pin wrong = *pin->pin;

		wrong.root.height += i;
		wrong.gen -= !i;
		OK(tree_verify(f->s->tree, &wrong, NULL, NULL, &good, &bad));
		assert_true(good == 0 && bad == 1);
	}
	store_unpin(f->s, pin);
	shelf_free(f);
}

/* --- between two steps of a move --- */

static struct shelf *interrupted;

/* The second allocation of a step comes between the choice of a segment and its reading. */
static bool drop_everything(void)
{
	if (++alloc_fail_count == 2) {
		shelf_drop(interrupted, 0, 0, 1);
		OK(store_checkpoint(interrupted->s, NULL));
	}
	return false;
}

static void the_chosen_segment_is_freed_meanwhile(void **state)
{
	struct shelf *f = interrupted = shelf_new(false);
	uint64_t cleaned = 0, moved = 0;

	(void)state;
	shelf_put(f, 4, SHELF_CHUNK);
	shelf_drop(f, 0, 1, 3);
	OK(store_checkpoint(f->s, NULL));
	alloc_fail_count = 0;
	alloc_fail_ask = drop_everything;
	OK(cleaner_step(f->s, true, &cleaned, &moved));
	alloc_fail_ask = NULL;
	assert_true(cleaned == 1 && moved == 0);
	shelf_free(f);
}

static bool pass(void *arg, struct bytes key, struct bytes value)
{
	(void)arg;
	(void)key;
	(void)value;
	return true;
}

static struct log_place damaged;

/* Meanwhile somebody else repairs the chunk, and its record leaves the cache. */
static enum vs_err slow_fetch(void *arg, uint64_t index, uint32_t data_off, void *buf, uint32_t len)
{
	struct shelf *f = arg;
	enum vs_err err;
	struct key k;

	store_set_fetch(f->s, shelf_fetch, f);
	err = store_chunk_repair(f->s, index, data_off, damaged);
	if (!err)
		err = store_checkpoint(f->s, NULL);
	key_u64(&k, KEY_KV, 20);
	if (!err)
		err = store_scan(f->s, NULL, &(struct key){.len = 0}, &k, pass, NULL);
	return err ? err : shelf_fetch(f, index, data_off, buf, len);
}

static enum vs_err repair_slowly(struct shelf *f)
{
	enum vs_err err = shelf_open(f);

	if (err)
		return err;
	store_set_fetch(f->s, slow_fetch, f);
	return store_chunk_repair(f->s, f->chunk[0].index, 0, damaged);
}

static void repairing_fails_anywhere(void **state)
{
	struct shelf *f = shelf_new(false);
	struct key k;

	(void)state;
	shelf_put(f, 1, 100);
	damaged = shelf_place(f, 0);
	for (uint64_t i = 0; i < 1200; i++) {
		key_u64(&k, KEY_KV, i);
		OK(shelf_set(f, &k, 4000));
	}
	shelf_close(f);
	shelf_sweep(f, SHELF_ALL, repair_slowly);
	shelf_free(f);
}

/* --- the budget of background work --- */

static uint32_t most_unsynced_blocks;

static void note_unsynced(void *disk, const char *name)
{
	const uint32_t blocks = env_mem_unsynced_blocks(disk);

	(void)name;
	if (blocks > most_unsynced_blocks)
		most_unsynced_blocks = blocks;
}

/* A sync of the log waits for all that the device has been given before. */
static void background_work_syncs_in_small_steps(void **state)
{
	struct shelf *f = shelf_blank(false);
	struct store_checkpoint_result checkpoint;
	uint64_t cleaned = 0, moved = 0;
	struct key k;

	(void)state;
	f->config.segment_bytes = 16u << 20;
	f->config.cache_bytes = 64u << 20;
	env_mem_set_sync_hook(f->disk, note_unsynced, f->disk);
	OK(shelf_open(f));
	for (uint32_t n = 0; n < 240; n++)
		shelf_put(f, 1, SHELF_CHUNK);
	shelf_drop(f, 0, 1, 3);
	for (uint64_t n = 0; n < 6000; n++) {
		key_u64(&k, KEY_KV, UINT32_MAX + n);
		OK(shelf_set(f, &k, 1000));
		OK(store_sync(f->s, store_last_index(f->s)));
	}
	OK(store_checkpoint(f->s, &checkpoint));
	OK(cleaner_step(f->s, true, &cleaned, &moved));
	assert_true(checkpoint.bytes_written > 2 * ENV_BACKGROUND_BYTES);
	assert_true(moved > 2 * ENV_BACKGROUND_BYTES);
	assert_in_range(most_unsynced_blocks, 1, 3 * ENV_BACKGROUND_BYTES / 2 / CHECKSUM_BLOCK);
	shelf_check(f);
	shelf_free(f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(F81_copies_outlive_a_checkpoint),
		cmocka_unit_test(one_checkpoint_relieves_all_who_wait),
		cmocka_unit_test(small_chunks_are_moved_once),
		cmocka_unit_test(second_copies_are_garbage),
		cmocka_unit_test(F82_damage_keeps_only_its_own_segment),
		cmocka_unit_test(senseless_entries_are_garbage),
		cmocka_unit_test(cleaning_fails_anywhere),
		cmocka_unit_test(a_long_tail_makes_a_checkpoint_due),
		cmocka_unit_test(segment_table_on_a_full_disk),
		cmocka_unit_test(checkpoint_without_room_in_the_log),
		cmocka_unit_test(thousands_of_segments),
		cmocka_unit_test(pages_out_of_place),
		cmocka_unit_test(the_chosen_segment_is_freed_meanwhile),
		cmocka_unit_test(repairing_fails_anywhere),
		cmocka_unit_test(background_work_syncs_in_small_steps),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
