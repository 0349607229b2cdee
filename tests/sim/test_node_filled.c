/* test_node_filled: members whose disks another program fills, or that fill up while behind. */
#include "consensus/node/node_free_space.h"
#include "tests/sim/chunk_group.h"

static uint64_t free_bytes(uint32_t id)
{
	struct env *env = env_mem_env(mesh_disk(g.m, id));
	struct env_space space;

	OK(env->ops->space(env, &space));
	return space.free_bytes;
}

/* Another program takes all free space but some bytes. */
static void fill_disk(uint32_t id, uint64_t left)
{
	static const uint8_t block[4096];
	struct env *env = env_mem_env(mesh_disk(g.m, id));
	struct iovec iov = {(void *)(uintptr_t)block, sizeof block};
	struct env_file *f;
	uint64_t off;

	OK(env->ops->open(env, "other", ENV_WRITE | ENV_CREATE, &f));
	OK(env->ops->size(f, &off));
	for (; free_bytes(id) >= left + sizeof block; off += sizeof block)
		OK(env->ops->pwritev(f, &iov, 1, off));
	env->ops->close(f);
}

static void free_disk(uint32_t id)
{
	struct env *env = env_mem_env(mesh_disk(g.m, id));

	OK(env->ops->unlink(env, "other"));
}

/* To the last byte, or with some space left, as when a node releases its reserve on btrfs. */
static void F56_the_restart_of_a_filled_node_fails_no_write(void **state)
{
	(void)state;
	for (uint32_t how = 0; how < 3; how++) {
		begin(1, 600000);
		env_mem_set_capacity(mesh_disk(g.m, 2), 48 * MIB);
		put_many(3, 20);
		run(2);
		mesh_stop(g.m, 2);
		fill_disk(2, how * MIB);
		for (uint32_t starts = 0; starts < 2; starts++) {
			mesh_start(g.m, 2);
			for (uint32_t second = 0; second < 5; second++) {
				run(1);
				put_many(3, 1);
			}
			mesh_stop(g.m, 2);
		}
		mesh_free(g.m);
	}
}

static void F56_a_small_disk_still_counts_after_a_restart(void **state)
{
	(void)state;
	begin(1, 600000);
	env_mem_set_capacity(mesh_disk(g.m, 2), 96 * MIB);
	run(2);
	fill_disk(2, 32 * MIB);
	run(2);
	while (!put(3))
		;
	mesh_stop(g.m, 2);
	mesh_start(g.m, 2);
	run(5);
	assert_false(status_of(3).peer[1].health.faults & NODE_FAULT_SHRUNK);
	assert_true(node_free_space(replica_node(mesh_replica(g.m, 3))) < 8 * MIB);
	mesh_free(g.m);
}

/* On the leader and on a follower; to the last byte, nearly so, and while the node is stopped. */
static void F56_foreign_fill_leaves_the_node_out(void **state)
{
	(void)state;
	for (uint32_t how = 0; how < 6; how++) {
		const uint32_t full = 1 + how % 2;

		begin(how, 600000);
		env_mem_set_capacity(mesh_disk(g.m, full), 48 * MIB);
		put_many(3, 20);
		run(2);
		if (how >= 4)
			mesh_stop(g.m, full);
		fill_disk(full, how / 2 == 1 ? MIB / 2 : 0);
		if (how >= 4)
			mesh_start(g.m, full);
		run(10);
		assert_true(status_of(3).peer[full - 1].health.faults & NODE_FAULT_DISK_FULL);
		assert_int_not_equal(status_of(3).leader, full);
		put_many(3, 8 * MIB / CHUNK);
		run(30);
		put_many(3, 1);
		free_disk(full);
		run(10);
		assert_int_equal(g.rebuilds[full], 0);
		end_healthy();
	}
}

/*
 * Wherever the other program stops, the largest chunk fits beside the slack for reservations.  On
 * the leader, and on a follower that restarts meanwhile.
 */
static void F56_a_slow_foreign_fill_fails_no_write(void **state)
{
	(void)state;
	for (uint32_t full = 1; full <= 2; full++) {
		begin(full, 600000);
		env_mem_set_capacity(mesh_disk(g.m, full), 48 * MIB);
		put_many(3, 20);
		fill_disk(full, 16 * MIB);
		for (uint32_t step = 0; free_bytes(full) >= MIB / 8; step++) {
			fill_disk(full, free_bytes(full) - MIB / 8);
			if (full == 2 && step % 8 == 0) {
				mesh_stop(g.m, full);
				mesh_start(g.m, full);
			}
			run(1);
			while (node_wait_for_space(node_of(3)))
				;
			assert_in_range(node_free_space(node_of(3)), 6 * MIB, UINT64_MAX);
			if (step % 16 == 0)
				put_many(3, 1);
		}
		free_disk(full);
		run(10);
		end_healthy();
	}
}

/* The space that the store itself gives back does not make the disk a small one. */
static void F56_foreign_fill_is_remembered_across_a_delete(void **state)
{
	(void)state;
	begin(1, 0);
	env_mem_set_capacity(mesh_disk(g.m, 2), 64 * MIB);
	put_many(3, 16 * MIB / CHUNK);
	run(2);
	fill_disk(2, 0);
	run(10);
	delete_from(3, 0);
	run(30);
	assert_true(free_bytes(2) > 2 * MIB);
	put_many(3, 20 * MIB / CHUNK);
	free_disk(2);
	run(30);
	end_healthy();
}

static void F56_foreign_fill_of_a_majority_refuses_writes(void **state)
{
	(void)state;
	begin(1, 0);
	for (uint32_t id = 1; id <= 2; id++)
		env_mem_set_capacity(mesh_disk(g.m, id), 32 * MIB);
	run(2);
	for (uint32_t id = 1; id <= 2; id++)
		fill_disk(id, 0);
	run(10);
	assert_int_equal(put(3), VS_ERR_NOSPC);
	for (uint32_t id = 1; id <= 2; id++)
		free_disk(id);
	run(5);
	end_healthy();
}

static void F56_a_crowded_majority_has_the_space_that_deletes_free(void **state)
{
	enum vs_err err = VS_OK;
	uint32_t count;

	(void)state;
	begin(1, 0);
	for (uint32_t id = 1; id <= 2; id++)
		env_mem_set_capacity(mesh_disk(g.m, id), 64 * MIB);
	put_many(3, 16 * MIB / CHUNK);
	run(2);
	for (uint32_t id = 1; id <= 2; id++)
		fill_disk(id, 0);
	run(10);
	delete_from(3, 0);
	run(30);
	for (count = 0; count < 20 * MIB / CHUNK && !(err = put(3)); count++)
		;
	assert_int_equal(err, VS_ERR_NOSPC);
	assert_true(count > 8 * MIB / CHUNK);
	for (uint32_t id = 1; id <= 2; id++)
		free_disk(id);
	run(5);
	end_healthy();
}

/* Its log has the delete behind entries that do not fit.  Overhead on btrfs looks like this too. */
static void F56_a_filled_node_returns_once_the_state_fits(void **state)
{
	(void)state;
	begin(1, 600000);
	env_mem_set_capacity(mesh_disk(g.m, 3), 48 * MIB);
	put_many(1, 24 * MIB / CHUNK);
	run(2);
	fill_disk(3, 0);
	run(10);
	put_many(1, 8 * MIB / CHUNK);
	run(30);
	assert_int_equal(g.rebuilds[3], 0);
	delete_from(1, 40);
	run(60);
	end_healthy();
}

/* The data is far or just too large, and is deleted after or before the node returns. */
static void F56_overfull_node_returns_after_a_delete(void **state)
{
	(void)state;
	for (uint32_t how = 0; how < 4; how++) {
		const uint32_t kept = 40;

		begin(how, 600000);
		env_mem_set_capacity(mesh_disk(g.m, 3), 24 * MIB);
		put_many(1, kept);
		mesh_stop(g.m, 3);
		run(6);
		put_many(1, (how % 2 ? 22 : 60) * MIB / CHUNK);
		if (how < 2) {
			mesh_start(g.m, 3);
			run(30);
			put_many(2, 1);
		}
		delete_from(1, kept);
		if (how >= 2)
			mesh_start(g.m, 3);
		run(60);
		end_healthy();
	}
}

/* A transaction that may use the reserve, with len bytes of data. */
static enum vs_err propose_reserved(uint32_t len)
{
	static const uint8_t data[4096];
	enum vs_err err;
	struct txn t;
	struct key k;

	key_u64(&k, KEY_KV, 1);
	txn_init(&t);
	t.use_reserve = true;
	txn_put(&t, &k, bytes_text("mode"));
	t.data = bytes_of(data, len);
	if (len)
		txn_chunk(&t, 0, len, 1);
	err = replica_propose(mesh_replica(g.m, 3), &t, &(struct txn_result){0});
	txn_fini(&t);
	return err;
}

/* They come faster than the leader can tell its followers to drop the log. */
static void F84_small_accepted_writes_leave_the_reserve_to_deletes(void **state)
{
	(void)state;
	begin(1, 600000);
	for (uint32_t id = 1; id <= 3; id++)
		env_mem_set_capacity(mesh_disk(g.m, id), 32 * MIB);
	run(2);
	while (!put(3))
		;
	OK(propose_reserved(4096));
	for (uint32_t i = 0; i < 1500; i++) {
		const enum vs_err err = propose_reserved(4096);

		assert_true(!err || err == VS_ERR_NOSPC);
		OK(propose_reserved(0));
	}
	delete_from(3, 0);
	run(40);
	end_healthy();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(F56_foreign_fill_leaves_the_node_out),
		cmocka_unit_test(F56_the_restart_of_a_filled_node_fails_no_write),
		cmocka_unit_test(F56_a_small_disk_still_counts_after_a_restart),
		cmocka_unit_test(F56_a_slow_foreign_fill_fails_no_write),
		cmocka_unit_test(F56_foreign_fill_is_remembered_across_a_delete),
		cmocka_unit_test(F56_foreign_fill_of_a_majority_refuses_writes),
		cmocka_unit_test(F56_a_crowded_majority_has_the_space_that_deletes_free),
		cmocka_unit_test(F56_a_filled_node_returns_once_the_state_fits),
		cmocka_unit_test(F56_overfull_node_returns_after_a_delete),
		cmocka_unit_test(F84_small_accepted_writes_leave_the_reserve_to_deletes),
	};

	if (getenv("ONLY"))
		cmocka_set_test_filter(getenv("ONLY"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
