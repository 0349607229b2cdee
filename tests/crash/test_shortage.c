/* test_shortage: a store over env_retry survives a lack of space or descriptors (P7, F56, E7). */
#include "engine/base/env_retry.h"
#include "tests/lib/work_int.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)
#define MIB (UINT64_C(1) << 20)
#define OPS 40

static uint32_t pauses;

/* A power loss at this moment keeps all that was acknowledged as durable. */
static void check_power_loss(const struct work *from, enum env_mem_crash mode)
{
	struct work *w = work_fork(from);
	enum vs_err err;

	work_crash(w, mode, pauses);
	env_mem_set_capacity(w->m, 0);
	if (!work_open(w, true, &err) || err || !work_full_check(w))
		fail_msg("%s %s", vs_err_name(err), w->why);
	work_free(w);
}

static void free_space_soon(void *disk, enum vs_err cause, uint32_t count)
{
	assert_true(vs_err_is_shortage(cause));
	pauses++;
	if (count == 2)
		env_mem_set_capacity(disk, 0);
}

static struct env *retry_over(struct env_mem *m)
{
	struct env *env;

	OK(env_retry_open(&(struct env_retry_config){env_mem_env(m), MIB, free_space_soon, m},
			  &env));
	return env;
}

static struct work *begin(bool copies_on_write)
{
	struct work *w = work_new(work_number("VS_SEED_FIRST", 1));
	enum vs_err err;

	OK(work_close(w));
	env_mem_set_capacity(w->m, 64 * MIB);
	env_mem_env(w->m)->copies_on_write = copies_on_write;
	w->env = retry_over(w->m);
	assert_true(work_open(w, true, &err));
	OK(err);
	return w;
}

static void end(struct work *w)
{
	assert_false(w->wrong);
	OK(w->stopped);
	check_power_loss(w, ENV_MEM_LOSE);
	work_kill(w);
	env_retry_close(w->env);
	work_free(w);
}

static void fail_each_call(int mask, enum env_mem_fail kind)
{
	bool reached = true;

	pauses = 0;
	for (uint64_t k = 1; reached; k++) {
		struct work *w = begin(false);
		const uint64_t failing = env_mem_io_count(w->m) + k;

		env_mem_fail_mask(w->m, mask);
		env_mem_fail_at(w->m, k, kind);
		for (int i = 1; i <= OPS && env_mem_io_count(w->m) < failing; i++) {
			const enum work_op durable = i % 10 ? WORK_SYNC : WORK_CHECKPOINT;
			const enum work_op change = i % 2 ? WORK_WRITE : work_random_op(w, 2);
			const enum vs_err err = work_do(w, i % 5 ? change : durable);

			assert_true(!err || err == VS_ERR_NOSPC);
		}
		reached = env_mem_io_count(w->m) >= failing;
		env_mem_fail_at(w->m, 0, ENV_MEM_FAIL_NONE);
		check_power_loss(w, ENV_MEM_TORN);
		OK(work_do(w, WORK_KV_PUT));
		OK(work_do(w, WORK_SYNC));
		end(w);
	}
	assert_true(pauses > 0);
}

static void E7_any_call_finds_the_disk_full(void **state)
{
	(void)state;
	fail_each_call(ENV_MEM_CHANGES, ENV_MEM_FAIL_FULL);
}

static void a_new_segment_lacks_a_descriptor(void **state)
{
	(void)state;
	fail_each_call(ENV_MEM_CREATE | ENV_MEM_DIR_SYNC, ENV_MEM_FAIL_MFILE);
}

static void snapshot_and_fill(struct work *w)
{
	struct env_space disk;

	env_mem_share_blocks(w->m);
	OK(w->env->ops->space(w->env, &disk));
	env_mem_set_capacity(w->m, disk.total_bytes - disk.free_bytes);
	pauses = 0;
}

static void the_ballast_turns_a_wait_into_a_refusal(void **state)
{
	struct work *w = begin(true);
	struct store_space space;

	(void)state;
	snapshot_and_fill(w);
	OK(work_do(w, WORK_KV_PUT));
	assert_int_equal(work_do(w, WORK_KV_PUT), VS_ERR_NOSPC);
	OK(store_space(w->s, &space));
	assert_int_equal(space.avail_bytes, 0);
	OK(work_do(w, WORK_CHECKPOINT));
	assert_int_equal(pauses, 0);
	env_mem_set_capacity(w->m, 64 * MIB);
	env_mem_advance(w->m, 2000000000u);
	OK(work_do(w, WORK_KV_PUT));
	end(w);
}

static uint32_t refused_allocations;

static enum vs_err refuse_allocation(struct env_file *f, uint64_t off, uint64_t len)
{
	(void)f, (void)off, (void)len;
	refused_allocations++;
	return VS_ERR_NOSPC;
}

static void delete_absent_key(struct work *w)
{
	enum vs_err err = VS_OK;
	struct key k;
	struct txn t;

	key_kind(&k, KEY_KV);
	memset(k.b + k.len, 'z', 200);
	k.len += 200;
	txn_init(&t);
	t.use_reserve = true;
	txn_del(&t, &k);
	assert_true(work_propose(w, &t, &err));
	OK(err);
	work_note_now(w);
}

/* btrfs may keep the space of a segment that was emptied for its reuse. */
static void deletes_go_on_in_segments_that_get_no_space_back(void **state)
{
	struct work *w = begin(true);
	struct env *below = env_mem_env(w->m);
	const struct env_ops *real = below->ops;
	struct env_ops refusing = *real;

	(void)state;
	w->env->keeps_old_extents = below->keeps_old_extents = true;
	snapshot_and_fill(w);
	OK(work_do(w, WORK_KV_PUT));
	refusing.allocate = refuse_allocation;
	for (uint32_t round = 0; round < 40; round++) {
		below->ops = &refusing;
		OK(work_do(w, WORK_CHECKPOINT));
		for (uint32_t i = 0; i < WORK_SEGMENT / 1024; i++)
			delete_absent_key(w);
		OK(work_do(w, WORK_SYNC));
		below->ops = real;
		check_power_loss(w, ENV_MEM_TORN);
	}
	assert_true(refused_allocations > 0);
	assert_int_equal(pauses, 0);
	end(w);
}

/* As after a release that set none aside.  A shortage would start the cleaner. */
static void a_full_disk_gets_its_ballast_later(void **state)
{
	struct env_mem *m = env_mem_new(1);
	struct env *below = env_mem_env(m), *env;
	struct env_space disk;
	struct env_file *f;

	(void)state;
	env_mem_set_capacity(m, 16 * MIB);
	below->copies_on_write = true;
	OK(below->ops->open(below, "data", ENV_WRITE | ENV_CREATE, &f));
	OK(below->ops->allocate(f, 0, 16 * MIB - MIB / 4));
	env = retry_over(m);
	OK(env->ops->lock(env, "lock"));
	OK(env->ops->space(env, &disk));
	assert_int_equal(disk.free_bytes, MIB / 4);
	assert_int_equal(env_shortage(env), ENV_NO_SHORTAGE);
	env_mem_set_capacity(m, 20 * MIB);
	OK(env->ops->space(env, &disk));
	assert_int_equal(disk.free_bytes, 3 * MIB + MIB / 4);
	below->ops->close(f);
	env_retry_close(env);
	env_mem_free(m);
}

static enum vs_err ample_space(struct env *e, struct env_space *out)
{
	(void)e;
	*out = (struct env_space){.total_bytes = 1000 * MIB, .free_bytes = 900 * MIB};
	return VS_OK;
}

static void a_hidden_quota_counts_as_a_full_disk_until_it_is_raised(void **state)
{
	struct env_mem *m = env_mem_new(1);
	struct env *below = env_mem_env(m), *env = retry_over(m);
	const struct env_ops *real = below->ops;
	struct env_ops hiding = *real;
	struct env_space disk;
	struct env_file *f;

	(void)state;
	hiding.space = ample_space;
	below->ops = &hiding;
	env_mem_set_capacity(m, MIB);
	OK(env->ops->open(env, "data", ENV_WRITE | ENV_CREATE, &f));
	assert_int_equal(env->ops->allocate(f, 0, 4 * MIB), VS_ERR_NOSPC);
	for (uint64_t quota = MIB; quota <= 9 * MIB; quota *= 3) {
		env_mem_set_capacity(m, quota);
		env_mem_advance(m, 2000000000u);
		OK(env->ops->space(env, &disk));
		assert_int_equal(disk.free_bytes, quota < 4 * MIB ? 0 : 900 * MIB);
	}
	env->ops->close(f);
	env_retry_close(env);
	below->ops = real;
	env_mem_free(m);
}

static enum vs_err lack_inodes(struct env *e, const char *name, int flags, struct env_file **out)
{
	(void)e, (void)name, (void)flags, (void)out;
	return VS_ERR_NOSPC;
}

static void a_disk_without_inodes_counts_as_full(void **state)
{
	struct env_mem *m = env_mem_new(1);
	struct env *below = env_mem_env(m), *env = retry_over(m);
	const struct env_ops *real = below->ops;
	struct env_ops lacking = *real;
	struct env_space disk;
	struct env_file *f;

	(void)state;
	lacking.open = lack_inodes;
	below->ops = &lacking;
	assert_int_equal(env->ops->open(env, "data", ENV_WRITE | ENV_CREATE, &f), VS_ERR_NOSPC);
	OK(env->ops->space(env, &disk));
	assert_int_equal(disk.free_bytes, 0);
	below->ops = real;
	env_mem_advance(m, 2000000000u);
	OK(env->ops->space(env, &disk));
	assert_true(disk.free_bytes > 0);
	env_retry_close(env);
	env_mem_free(m);
}

static enum vs_err refuse_truncation(struct env_file *f, uint64_t size)
{
	(void)f, (void)size;
	return VS_ERR_NOSPC;
}

static void a_ballast_that_cannot_be_truncated_is_deleted(void **state)
{
	struct work *w = begin(true);
	struct env *below = env_mem_env(w->m);
	const struct env_ops *real = below->ops;
	struct env_ops refusing = *real;

	(void)state;
	refusing.truncate = refuse_truncation;
	snapshot_and_fill(w);
	below->ops = &refusing;
	OK(work_do(w, WORK_KV_PUT));
	OK(work_do(w, WORK_SYNC));
	below->ops = real;
	assert_int_equal(pauses, 0);
	end(w);
}

static void without_ballast_an_overwrite_waits(void **state)
{
	struct work *w = begin(false);

	(void)state;
	snapshot_and_fill(w);
	OK(work_do(w, WORK_KV_PUT));
	OK(work_do(w, WORK_SYNC));
	assert_int_equal(pauses, 3);
	assert_false(env_is_waiting(w->env));
	end(w);
}

static void F54_a_device_error_in_a_forced_sync_is_not_forgotten(void **state)
{
	static const uint8_t data[2 * MIB];
	struct env_mem *m = env_mem_new(1);
	struct env *env = retry_over(m);
	struct env_file *f;

	(void)state;
	OK(env->ops->open(env, "file", ENV_WRITE | ENV_CREATE, &f));
	env_mem_fail_mask(m, ENV_MEM_SYNC);
	env_mem_fail_at(m, 1, ENV_MEM_FAIL_ONCE);
	assert_int_equal(env_pwrite(env, f, data, sizeof data, 0), VS_ERR_IO_SYNC);
	assert_int_equal(env->ops->sync(f), VS_ERR_IO_SYNC);
	env->ops->close(f);
	env_retry_close(env);
	env_mem_free(m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(E7_any_call_finds_the_disk_full),
		cmocka_unit_test(a_hidden_quota_counts_as_a_full_disk_until_it_is_raised),
		cmocka_unit_test(a_disk_without_inodes_counts_as_full),
		cmocka_unit_test(a_ballast_that_cannot_be_truncated_is_deleted),
		cmocka_unit_test(a_new_segment_lacks_a_descriptor),
		cmocka_unit_test(the_ballast_turns_a_wait_into_a_refusal),
		cmocka_unit_test(deletes_go_on_in_segments_that_get_no_space_back),
		cmocka_unit_test(a_full_disk_gets_its_ballast_later),
		cmocka_unit_test(without_ballast_an_overwrite_waits),
		cmocka_unit_test(F54_a_device_error_in_a_forced_sync_is_not_forgotten),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
