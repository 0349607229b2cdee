/* The reserve of a full disk (P7, F84, E8): deletes, a start and cleaning go on, whatever came
 * before. */
#include "tests/sim/shelf.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)
#define CAPACITY (12u << 20)
#define BLOCK 4096u
#define ROUNDS 400u /* with a sync each, they fill six segments */

static enum vs_err put(struct shelf *f, uint32_t len, bool accepted)
{
	static const uint8_t data[SHELF_CHUNK];
	struct txn_result res;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	t.use_reserve = accepted;
	t.data = bytes_of(data, len);
	txn_chunk(&t, 0, len, 1);
	err = store_propose(f->s, &t, &res);
	txn_fini(&t);
	if (err)
		assert_int_equal(err, VS_ERR_NOSPC);
	else
		f->chunk[f->count++].index = res.index;
	return err;
}

static void commit_reserved(struct shelf *f, struct txn *t)
{
	t->use_reserve = true;
	OK(store_propose(f->s, t, &(struct txn_result){0}));
	txn_fini(t);
	OK(log_sync(f->s->log, log_last_index(f->s->log)));
}

/* Like a chmod, it frees nothing. */
static void change_key(struct shelf *f)
{
	struct key k;
	struct txn t;

	key_u64(&k, KEY_KV, 1);
	txn_init(&t);
	txn_put(&t, &k, bytes_text("mode"));
	commit_reserved(f, &t);
}

static void delete_chunk(struct shelf *f, uint32_t number)
{
	struct key k;
	struct txn t;

	key_chunk(&k, f->chunk[number].index, 0);
	txn_init(&t);
	txn_ref(&t, &k, -1);
	commit_reserved(f, &t);
}

static struct shelf *full_shelf(void)
{
	struct shelf *f = shelf_new(false);

	env_mem_set_capacity(f->disk, CAPACITY);
	change_key(f);
	for (uint32_t len = SHELF_CHUNK / 2; len >= BLOCK; len /= 2)
		while (!put(f, len, false))
			;
	return f;
}

/* No segment becomes empty by these deletes, so only the cleaner can make room. */
static void expect_service_after_deletes(struct shelf *f)
{
	const uint32_t count = f->count;

	for (uint32_t i = 0; i < count; i += 2)
		delete_chunk(f, i);
	for (uint32_t i = 0; i < 100; i++)
		OK(put(f, SHELF_CHUNK / 2, false));
	env_mem_set_capacity(f->disk, 0);
	shelf_free(f);
}

static void F84_small_accepted_writes_leave_the_reserve_to_deletes(void **state)
{
	(void)state;
	for (uint32_t every = 1; every <= 64; every *= 8) {
		struct shelf *f = full_shelf();

		OK(put(f, BLOCK, true));
		for (uint32_t i = 0; i < ROUNDS; i++) {
			if (i % every == 0)
				(void)put(f, BLOCK, true);
			change_key(f);
		}
		shelf_crash(f);
		OK(shelf_open(f));
		expect_service_after_deletes(f);
	}
}

static void F84_cleaning_goes_on_while_the_log_is_in_the_reserve(void **state)
{
	(void)state;
	expect_service_after_deletes(full_shelf());
}

static void F84_the_reserve_returns_although_nothing_was_freed(void **state)
{
	struct shelf *f = full_shelf();

	(void)state;
	for (uint32_t i = 0; i < ROUNDS; i++)
		change_key(f);
	expect_service_after_deletes(f);
}

/* Release 0.3.0 kept two spares, and the log may have taken one of them. */
static struct shelf *shelf_with_one_spare(void)
{
	struct shelf *f = full_shelf();
	struct env *env = env_mem_env(f->disk);
	struct log_position end;
	const char *name;

	log_position_now(f->s->log, &end);
	name = shelf_file(f, end.segment + 3);
	shelf_close(f);
	OK(env->ops->unlink(env, name));
	OK(env->ops->dir_sync(env, "log"));
	env_mem_set_capacity(f->disk, CAPACITY - LOG_SEGMENT_MIN);
	OK(shelf_open(f));
	for (uint32_t i = 0; i < LOG_SEGMENT_MIN / BLOCK; i++)
		change_key(f);
	return f;
}

static void F84_cleaning_goes_on_with_one_spare(void **state)
{
	(void)state;
	expect_service_after_deletes(shelf_with_one_spare());
}

static void F84_damage_does_not_cost_the_last_spare(void **state)
{
	struct shelf *f = shelf_with_one_spare();
	const struct log_place last = shelf_place(f, 6);
	uint64_t cleaned = 0, moved = 0;
	struct log_stats log;

	(void)state;
	assert_int_equal(shelf_place(f, 0).segment, last.segment);
	for (uint32_t i = 1; i < 6; i++)
		delete_chunk(f, i);
	assert_true(env_mem_flip(f->disk, shelf_file(f, last.segment), last.off, 1));
	OK(cleaner_step(f->s, true, &cleaned, &moved));
	assert_true(moved && !cleaned);
	log_stats(f->s->log, &log);
	assert_int_equal(log.spare_segments + log.free_segments, 1);
	for (uint32_t i = 0; i < ROUNDS; i++)
		change_key(f);
	env_mem_set_capacity(f->disk, 0);
	shelf_free(f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(F84_small_accepted_writes_leave_the_reserve_to_deletes),
		cmocka_unit_test(F84_cleaning_goes_on_while_the_log_is_in_the_reserve),
		cmocka_unit_test(F84_the_reserve_returns_although_nothing_was_freed),
		cmocka_unit_test(F84_cleaning_goes_on_with_one_spare),
		cmocka_unit_test(F84_damage_does_not_cost_the_last_spare),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
