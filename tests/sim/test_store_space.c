/* Space as a store grows and shrinks (P7): pins, the tree file, hard limits, and a long scrub. */
#include "engine/store/space/reclaim.h"
#include "engine/store/walk.h"
#include "engine/transfer/transfer.h"
#include "engine/tree/tree_int.h"
#include "tests/lib/rand.h"
#include "tests/sim/shelf.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)
#define VALUE_LEN 4000u
#define KEYS 2400u
#define KEPT_EVERY 100u

static struct store_stats stats_of(struct shelf *f)
{
	struct store_stats stats;

	store_stats(f->s, &stats);
	return stats;
}

static uint64_t available(struct shelf *f)
{
	struct store_space space;

	OK(store_space(f->s, &space));
	return space.avail_bytes;
}

static enum vs_err set(struct shelf *f, uint64_t i)
{
	static const uint8_t value[VALUE_LEN];
	struct key k;
	struct txn t;
	enum vs_err err;

	key_u64(&k, KEY_KV, i);
	txn_init(&t);
	txn_put(&t, &k, bytes_of(value, sizeof value));
	err = store_propose(f->s, &t, &(struct txn_result){0});
	txn_fini(&t);
	return err;
}

static void unset(struct shelf *f, uint64_t i)
{
	struct key k;
	struct txn t;

	key_u64(&k, KEY_KV, i);
	txn_init(&t);
	t.use_reserve = true;
	txn_del(&t, &k);
	OK(store_propose(f->s, &t, &(struct txn_result){0}));
	txn_fini(&t);
}

static void a_pin_holds_only_its_own_segments(void **state)
{
	static uint8_t stream[40 * SHELF_CHUNK];
	struct shelf *f = shelf_new(false);
	struct store_pin *pin;
	struct transfer_export *x;
	size_t got;

	(void)state;
	shelf_put(f, 30, SHELF_CHUNK);
	shelf_close(f);
	OK(shelf_open(f));
	OK(store_pin(f->s, false, &pin));
	for (int round = 0; round < 20; round++) {
		shelf_put(f, 12, SHELF_CHUNK);
		shelf_drop(f, 0, 0, 1);
		OK(store_checkpoint(f->s, NULL));
		assert_in_range(stats_of(f).log.segments, 10, 12);
	}
	OK(transfer_export_open(f->s, pin, NULL, &x));
	OK(transfer_export_read(x, stream, sizeof stream, &got));
	assert_in_range(got, 30 * SHELF_CHUNK, 31 * SHELF_CHUNK);
	transfer_export_close(x);
	store_unpin(f->s, pin);
	OK(store_checkpoint(f->s, NULL));
	assert_in_range(stats_of(f).log.segments, 1, 2);
	shelf_free(f);
}

struct space_watch {
	struct shelf *f;
	uint64_t least_bytes;
	uint32_t looks;
};

static void watch_space(void *arg, const char *name)
{
	struct space_watch *w = arg;

	(void)name;
	if (available(w->f) < w->least_bytes)
		w->least_bytes = available(w->f);
	w->looks++;
}

static void preparing_a_segment_takes_no_available_space(void **state)
{
	struct shelf *f = shelf_new(false);
	uint32_t looks = 0;

	(void)state;
	env_mem_set_capacity(f->disk, 32u << 20);
	for (uint32_t round = 0; round < 8; round++) {
		struct space_watch w = {f, UINT64_MAX, 0};

		while (!log_wants_prepare(f->s->log))
			shelf_put(f, 1, SHELF_CHUNK);
		if (round >= 4) { /* these spares are made from free segments */
			shelf_drop(f, 0, 0, 1);
			OK(store_checkpoint(f->s, NULL));
		}
		env_mem_set_sync_hook(f->disk, watch_space, &w);
		store_prepare(f->s);
		env_mem_set_sync_hook(f->disk, NULL, NULL);
		assert_true(w.least_bytes >= available(f));
		looks += w.looks > 0;
	}
	assert_true(looks >= 6);
	shelf_free(f);
}

static enum vs_err put_chunk(struct shelf *f, bool accepted)
{
	static const uint8_t data[SHELF_CHUNK];
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	t.use_reserve = accepted;
	t.data = bytes_of(data, sizeof data);
	txn_chunk(&t, 0, sizeof data, 1);
	err = store_propose(f->s, &t, &(struct txn_result){0});
	txn_fini(&t);
	return err;
}

static void accepted_data_gets_only_a_part_of_the_reserve(void **state)
{
	struct shelf *f = shelf_new(false);

	(void)state;
	for (uint64_t mib = 12; mib <= 14; mib += 2) {
		env_mem_set_capacity(f->disk, mib << 20);
		OK(put_chunk(f, false));
		while (!put_chunk(f, false))
			;
		OK(put_chunk(f, true));
		OK(put_chunk(f, true));
		assert_int_equal(put_chunk(f, true), VS_ERR_NOSPC);
		unset(f, 0);
	}
	env_mem_set_capacity(f->disk, 0);
	shelf_free(f);
}

static void note_tree_size(void *arg, const char *name, uint64_t size)
{
	if (!strcmp(name, "tree"))
		*(uint64_t *)arg = size;
}

static void the_tree_shrinks_despite_a_crash_anywhere(void **state)
{
	struct shelf *full = shelf_new(false);
	bool crashed = true, shrunk;

	(void)state;
	for (uint64_t i = 0; i < KEYS; i++)
		OK(set(full, i));
	for (uint64_t i = 0; i < KEYS; i++)
		if (i % KEPT_EVERY)
			unset(full, i);
	assert_true(stats_of(full).tree.file_pages > 500);
	shelf_close(full);
	for (uint64_t call = 1; crashed; call++) {
		struct shelf *f = shelf_clone(full);
		struct key_pair pair;
		uint64_t size = 0;
		struct key k;

		OK(shelf_open(f));
		env_mem_fail_at(f->disk, call, ENV_MEM_FAIL_POWER);
		crashed = reclaim_tree(f->s, true, &shrunk) != VS_OK;
		shelf_crash(f);
		OK(shelf_open(f));
		OK(reclaim_tree(f->s, true, &shrunk));
		for (uint64_t i = 0; i < KEYS; i += KEPT_EVERY) {
			key_u64(&k, KEY_KV, i);
			OK(store_find(f->s, NULL, &k, &pair));
		}
		tree_check(f->s->tree);
		env_mem_each_file(f->disk, note_tree_size, &size);
		assert_in_range(size / TREE_PAGE, 256, 300);
		shelf_free(f);
	}
	shelf_free(full);
}

/* A file of more than 2 GiB has a second bitmap page, which goes when it shrinks. */
static void the_tree_shrinks_by_a_bitmap_page(void **state)
{
	struct shelf *f = shelf_new(false);
	uint64_t pages;
	bool shrunk;

	(void)state;
	f->s->tree->grow_pages = TPAGE_BITS + 1000;
	OK(tree_grow_file(f->s->tree, &pages));
	tree_grow_done(f->s->tree, pages);
	f->s->tree->space.hint = pages - 500;
	shelf_put(f, 1000, 100);
	OK(store_checkpoint(f->s, NULL));
	assert_true(f->s->tree->root.ref.page > TPAGE_BITS);
	OK(reclaim_tree(f->s, false, &shrunk));
	tree_check(f->s->tree);
	shelf_crash(f);
	shelf_check(f);
	assert_in_range(stats_of(f).tree.file_pages, 256, 300);
	shelf_free(f);
}

static void the_limit_of_the_tree_is_a_full_disk(void **state)
{
	struct shelf *f = shelf_blank(false);
	uint64_t count = 0;

	(void)state;
	f->config.tree_pages_max = 50;
	OK(shelf_open(f));
	while (count < KEYS && set(f, count) == VS_OK)
		count++;
	assert_int_equal(set(f, count), VS_ERR_NOSPC);
	assert_int_equal(available(f), 0);
	while (count)
		unset(f, --count);
	OK(set(f, 0));
	assert_true(available(f) > 0);
	shelf_free(f);
}

static void the_limit_of_segments_is_a_full_disk(void **state)
{
	static uint8_t data[SHELF_CHUNK];
	struct shelf *f = shelf_blank(false);
	enum vs_err err = VS_OK;
	struct txn t;

	(void)state;
	f->config.segments_max = 60;
	OK(shelf_open(f));
	shelf_put(f, 150, SHELF_CHUNK);
	txn_init(&t);
	t.data = bytes_of(data, sizeof data);
	txn_chunk(&t, 0, sizeof data, 1);
	for (int i = 0; i < 30 && !err; i++)
		err = store_propose(f->s, &t, &(struct txn_result){0});
	txn_fini(&t);
	assert_int_equal(err, VS_ERR_NOSPC);
	shelf_drop(f, 0, 0, 1);
	shelf_put(f, 100, SHELF_CHUNK);
	shelf_check(f);
	shelf_free(f);
}

static void the_log_tail_has_more_segments_than_stay_open(void **state)
{
	struct shelf *f = shelf_new(false);

	(void)state;
	shelf_put(f, 900, SHELF_CHUNK);
	shelf_crash(f);
	OK(shelf_open(f));
	assert_true(f->report.replayed >= 900);
	shelf_check(f);
	shelf_free(f);
}

/* Each step takes a minute; the scrub is stopped when it has read three quarters. */
static bool stop_late(void *arg, uint64_t done, uint64_t total)
{
	env_mem_advance(arg, UINT64_C(60000000000));
	return done < total / 4 * 3;
}

static void scrub_resumes_after_a_crash(void **state)
{
	struct shelf *f = shelf_new(false);
	struct store_scrub_result result;
	struct log_place early, late;

	(void)state;
	shelf_put(f, 40, SHELF_CHUNK);
	assert_int_equal(store_scrub(f->s, &(struct vs_progress){stop_late, f->disk}, &result),
			 VS_ERR_INTR);
	shelf_crash(f);
	OK(shelf_open(f));
	assert_true(store_scrub_interrupted(f->s));
	early = shelf_place(f, 5);
	late = shelf_place(f, 35);
	assert_true(env_mem_flip(f->disk, shelf_file(f, early.segment), early.off, 1));
	assert_true(env_mem_flip(f->disk, shelf_file(f, late.segment), late.off, 1));
	OK(store_scrub_resume(f->s, NULL, &result));
	assert_true(result.chunks == 40 && result.errors == 1 && !store_scrub_interrupted(f->s));
	/* A new scrub finds both, and a damaged segment header. */
	assert_true(env_mem_flip(f->disk, shelf_file(f, early.segment), 9, 1));
	OK(store_scrub(f->s, NULL, &result));
	assert_int_equal(result.errors, 3);
	shelf_free(f);
}

static void the_segment_table_is_written_in_part(void **state)
{
	static struct log_segment segments[5000];
	struct env_mem *disk = env_mem_new(1);
	struct segtable_blocks written = {0};
	struct rnd rnd = rnd_of(1);

	(void)state;
	OK(segtable_create(env_mem_env(disk)));
	for (uint32_t round = 0, count = 0; round < 40; round++) {
		struct env_mem_stats before, after;
		struct log_segment *read;
		struct segtable_ref ref;

		if (round % 2 == 0)
			count = (uint32_t)rnd_between(&rnd, 1000, 5000);
		segments[rnd_below(&rnd, count)].live_bytes++;
		assert_true(env_mem_stats(disk, NULL, &before));
		OK(segtable_write(env_mem_env(disk), 0, segments, count, &written, &ref));
		assert_true(env_mem_stats(disk, NULL, &after));
		if (round % 2)
			assert_int_equal(after.bytes_written - before.bytes_written, 2 * 4096);
		OK(segtable_read(env_mem_env(disk), 0, ref, &read));
		free(read);
	}
	free(written.sums);
	env_mem_free(disk);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_pin_holds_only_its_own_segments),
		cmocka_unit_test(preparing_a_segment_takes_no_available_space),
		cmocka_unit_test(accepted_data_gets_only_a_part_of_the_reserve),
		cmocka_unit_test(the_tree_shrinks_despite_a_crash_anywhere),
		cmocka_unit_test(the_tree_shrinks_by_a_bitmap_page),
		cmocka_unit_test(the_limit_of_the_tree_is_a_full_disk),
		cmocka_unit_test(the_limit_of_segments_is_a_full_disk),
		cmocka_unit_test(the_log_tail_has_more_segments_than_stay_open),
		cmocka_unit_test(scrub_resumes_after_a_crash),
		cmocka_unit_test(the_segment_table_is_written_in_part),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
