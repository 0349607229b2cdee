/*
 * test_node_space: a group on small disks (P7, F56), and whole copies that are
 * interrupted or have no room (F70).
 */
#include "engine/base/assert.h"
#include "engine/store/install.h"
#include "tests/lib/coop.h"
#include "tests/lib/mesh.h"
#include "tests/lib/rand.h"
#include "tests/lib/work.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)
#define MIB (UINT64_C(1) << 20)
#define CHUNK (64u << 10)
#define TIMEOUT_NS UINT64_C(60000000000)
#define CHUNKS 2048u

static struct {
	struct mesh *m;
	uint64_t index[CHUNKS]; /* of the entry that brought each chunk; 0: it is gone */
	uint32_t count;
	uint64_t copied; /* bytes of whole copies that were sent */
	bool blocked;    /* some node could not write its log */
} g;

static void sent(void *arg, const struct raft_msg *m)
{
	(void)arg;
	if (m->type == MESSAGE_SNAPSHOT)
		g.copied += m->data_len;
}

static void news(void *arg, uint32_t id, const char *text)
{
	(void)arg;
	g.blocked |= strstr(text, "writes nothing") != NULL;
	if (getenv("TRACE"))
		printf("%8.3f node %u: %s\n", (double)coop_now_ns() / 1e9, id, text);
}

static struct store *store_of(uint32_t id)
{
	return replica_store(mesh_replica(g.m, id));
}

/* Node 1 leads. */
static void begin(uint64_t seed)
{
	struct mesh_config mc = {
		.count = 3, .seed = seed, .scrubs = true, .sent = sent, .news = news};

	memset(&g, 0, sizeof g);
	coop_begin(seed, 30);
	mesh_new_with(&mc, &g.m);
	for (uint32_t id = 1; id <= 3; id++)
		OK(replica_barrier(mesh_replica(g.m, id)));
	OK(node_transfer_leadership(replica_node(mesh_replica(g.m, 1)), 1));
}

/* --- chunks --- */

static void fill(uint32_t number, uint8_t data[CHUNK])
{
	struct rnd r = rnd_of(number);

	rnd_fill(&r, data, CHUNK);
}

static enum vs_err put_with(uint32_t id, bool use_reserve)
{
	uint32_t number = g.count++;
	struct txn_result res;
	uint8_t data[CHUNK];
	enum vs_err err;
	struct txn t;

	vs_assert(number < CHUNKS);
	fill(number, data);
	txn_init(&t);
	t.use_reserve = use_reserve;
	t.data = bytes_of(data, CHUNK);
	txn_chunk(&t, 0, CHUNK, 1);
	err = replica_propose(mesh_replica(g.m, id), &t, &res);
	txn_fini(&t);
	g.index[number] = err ? 0 : res.index;
	return err;
}

static enum vs_err put(uint32_t id)
{
	return put_with(id, false);
}

/* Change the references of every step-th chunk; those that lose one must have had one. */
static void refer(uint32_t id, uint32_t first, uint32_t step, int32_t refs)
{
	for (uint32_t i = first; i < g.count; i += step) {
		struct txn_result res;
		struct txn t;
		struct key k;

		if (!g.index[i])
			continue;
		key_chunk(&k, g.index[i], 0);
		txn_init(&t);
		t.use_reserve = true;
		txn_ref(&t, &k, refs);
		OK(replica_propose(mesh_replica(g.m, id), &t, &res));
		txn_fini(&t);
		if (refs < 0)
			g.index[i] = 0;
	}
}

/* The node has all chunks on its own disk, and no others; returns their bytes. */
static uint64_t has_all(uint32_t id)
{
	uint8_t want[CHUNK], have[CHUNK];
	struct store_stats st;
	uint64_t bytes = 0;

	OK(replica_barrier(mesh_replica(g.m, id)));
	for (uint32_t i = 0; i < g.count; i++) {
		if (!g.index[i])
			continue;
		fill(i, want);
		OK(store_chunk_read_own(store_of(id), g.index[i], 0, 0, have, CHUNK));
		assert_true(!memcmp(have, want, CHUNK));
		bytes += CHUNK;
	}
	store_stats(store_of(id), &st);
	assert_int_equal(st.live_bytes, bytes);
	return bytes;
}

/* --- full disks --- */

static void *put_until_full(void *id)
{
	enum vs_err err;

	while (!(err = put((uint32_t)(uintptr_t)id)))
		;
	vs_assert(err == VS_ERR_NOSPC);
	return NULL;
}

static void slow_sync(void *arg, const char *name)
{
	(void)arg;
	(void)name;
	usleep(3000);
}

/* Garbage in every segment is room only after cleaning, which needs room itself. */
static void fill_again_and_again(uint64_t seed)
{
	pthread_t thread[12];

	begin(seed);
	for (uint32_t id = 1; id <= 3; id++)
		if ((seed % 7 + 1) >> (id - 1) & 1)
			env_mem_set_capacity(mesh_disk(g.m, id), 32 * MIB);
	env_mem_set_sync_hook(mesh_disk(g.m, 1 + seed % 3), slow_sync, NULL);
	for (uint32_t round = 0; round < 4; round++) {
		coop_sleep(2); /* the nodes tell each other */
		for (uintptr_t i = 0; i < 12; i++)
			vs_assert(!pthread_create(&thread[i], NULL, put_until_full,
						  (void *)(1 + i % 3)));
		for (uint32_t i = 0; i < 12; i++)
			vs_assert(!pthread_join(thread[i], NULL));
		assert_false(g.blocked);
		for (uint32_t id = 1; id <= 3; id++)
			assert_true(has_all(id) > 16 * MIB);
		refer(1 + round % 3, round, 2 + round % 2, -1);
	}
	mesh_free(g.m);
}

static void F56_F84_no_node_is_overfilled(void **state)
{
	(void)state;
	for (uint64_t i = 0; i < work_number("VS_SEEDS", 7); i++)
		fill_again_and_again(work_number("VS_SEED_FIRST", 0) + i);
}

/* One transaction that may use the reserve. */
static enum vs_err put_keys(uint32_t id, uint32_t first, uint32_t count)
{
	static const uint8_t value[1000];
	struct txn_result res;
	enum vs_err err;
	struct txn t;
	struct key k;

	txn_init(&t);
	t.use_reserve = true;
	for (uint32_t i = 0; i < count; i++) {
		key_u64(&k, KEY_KV, first + i);
		txn_put(&t, &k, bytes_of(value, sizeof value));
	}
	err = replica_propose(mesh_replica(g.m, id), &t, &res);
	txn_fini(&t);
	return err;
}

/* A committed entry that no tree has pages for would stop all reads. */
static void F56_other_programs_fill_all_disks(void **state)
{
	enum vs_err err = VS_OK;

	(void)state;
	begin(1);
	OK(put(1));
	for (uint32_t id = 1; id <= 3; id++)
		env_mem_set_capacity(mesh_disk(g.m, id), 1);
	coop_sleep(3);
	OK(put_keys(2, 0, 64)); /* as many as the removal of unlinked files has */
	for (uint32_t first = 64; !err; first += 160)
		err = put_keys(2, first, 160);
	assert_int_equal(err, VS_ERR_NOSPC);
	for (uint32_t id = 1; id <= 3; id++)
		has_all(id);
	refer(3, 0, 1, -1);
	mesh_free(g.m);
}

/* A leader that waits steps down, and then nobody decides that the log may be dropped. */
static void F56_a_leader_does_not_wait_for_the_log_that_it_keeps(void **state)
{
	(void)state;
	begin(1);
	OK(put_keys(1, 0, 64));
	coop_sleep(2);
	mesh_cut(g.m, 3, true);
	env_mem_set_capacity(mesh_disk(g.m, 1), 1);
	for (uint32_t n = 0; n < 34; n++) /* two segments of garbage */
		OK(put_keys(1, 0, 64));
	OK(put_with(2, true));
	assert_false(g.blocked);
	has_all(1);
	mesh_free(g.m);
}

/* --- whole copies --- */

static void put_mib(uint32_t id, uint64_t mib)
{
	for (uint64_t i = 0; i < mib * MIB / CHUNK; i++)
		OK(put(id));
}

/* Nodes 1 and 2 give up the log that node 3 lacks. */
static void drop_log(void)
{
	coop_sleep(3);
	for (uint32_t id = 1; id <= 2; id++)
		OK(store_checkpoint(store_of(id), NULL));
	coop_sleep(2);
}

/* Node 3 is connected, until so many bytes of a copy were sent. */
static void let_copy(uint64_t bytes)
{
	uint64_t until = coop_now_ns() + TIMEOUT_NS;

	mesh_cut(g.m, 3, false);
	for (; g.copied < bytes; usleep(20))
		assert_true(coop_now_ns() < until);
}

/* A copy of so many MiB has come three quarters of its way to node 3, which is cut off. */
static void begin_copy(uint64_t seed, uint64_t mib)
{
	begin(seed);
	mesh_cut(g.m, 3, true);
	put_mib(1, mib);
	drop_log();
	let_copy(mib * MIB / 4 * 3);
	mesh_cut(g.m, 3, true);
}

static void end_copy(void)
{
	uint64_t until = coop_now_ns() + TIMEOUT_NS;

	mesh_cut(g.m, 3, false);
	for (; !mesh_wants_renewal(g.m, 3); usleep(10000))
		assert_true(coop_now_ns() < until);
	mesh_renew(g.m, 3);
}

/* Meanwhile chunks go, come and get more references: the rest is of a later state. */
static void F70_copy_goes_on_after_a_restart(void **state)
{
	(void)state;
	for (uint32_t how = 0; how < 6; how++) {
		uint32_t id = how % 2 ? 1 : 3;

		begin_copy(how, 40);
		if (how < 2)
			mesh_stop(g.m, id);
		else
			mesh_kill(g.m, id, how < 4 ? ENV_MEM_LOSE : ENV_MEM_TORN);
		mesh_start(g.m, id);
		refer(2, 0, 10, -1);
		refer(2, 1, 10, 1);
		put_mib(2, 1);
		drop_log();
		g.copied = 0;
		end_copy();
		/* a power loss takes back what came since the last checkpoint: 8 segments */
		assert_in_range(g.copied, 9 * MIB, (id == 3 && how ? 22 : 14) * MIB);
		has_all(3);
		mesh_free(g.m);
	}
}

/* The next leader offers an earlier state, with chunks that the first copy has passed over. */
static void F70_copy_of_an_earlier_state_begins_anew(void **state)
{
	(void)state;
	begin(1);
	mesh_cut(g.m, 3, true);
	put_mib(1, 8);
	drop_log();
	refer(1, 0, 10, -1);
	OK(store_checkpoint(store_of(1), NULL));
	coop_sleep(2);
	let_copy(5 * MIB);
	mesh_cut(g.m, 1, true);
	end_copy();
	has_all(3);
	mesh_free(g.m);
}

static void count_incoming(void *bytes, const char *name, uint64_t size)
{
	if (!strncmp(name, INSTALL_DIR, strlen(INSTALL_DIR)))
		*(uint64_t *)bytes += size;
}

static uint64_t incoming_bytes(void)
{
	uint64_t bytes = 0;

	env_mem_each_file(mesh_disk(g.m, 3), count_incoming, &bytes);
	return bytes;
}

/* The next leader still has the log. */
static void F70_needless_remains_are_removed(void **state)
{
	(void)state;
	begin(1);
	mesh_cut(g.m, 3, true);
	put_mib(1, 6);
	coop_sleep(3);
	OK(store_checkpoint(store_of(1), NULL));
	coop_sleep(2);
	let_copy(4 * MIB);
	mesh_cut(g.m, 1, true);
	has_all(3);
	assert_true(incoming_bytes() > 3 * MIB);
	coop_sleep(15);
	assert_int_equal(incoming_bytes(), 0);
	mesh_free(g.m);
}

/* Three disks of 64 MiB that hold so many MiB; node 3 is then cut off. */
static void begin_full(uint64_t mib)
{
	begin(1);
	for (uint32_t id = 1; id <= 3; id++)
		env_mem_set_capacity(mesh_disk(g.m, id), 64 * MIB);
	put_mib(1, mib);
	has_all(3);
	mesh_cut(g.m, 3, true);
}

static void scrub_finds_nothing(uint32_t id)
{
	struct store_scrub_result scrub;

	OK(store_scrub(store_of(id), NULL, &scrub));
	assert_int_equal(scrub.errors + scrub.repaired, 0);
}

/* After a crash, the last chunks are in entries that it has not applied. */
static void F56_a_full_node_receives_only_what_it_missed(void **state)
{
	(void)state;
	for (uint32_t crashes = 0; crashes < 2; crashes++) {
		begin_full(42);
		if (crashes) {
			mesh_kill(g.m, 3, ENV_MEM_LOSE);
			mesh_start(g.m, 3);
			mesh_cut(g.m, 3, true);
		}
		refer(1, 0, 100, -1);
		for (uint32_t i = 0; i < 7; i++)
			OK(put(1));
		drop_log();
		end_copy();
		assert_in_range(g.copied, 7 * CHUNK, 9 * CHUNK);
		has_all(3);
		scrub_finds_nothing(3);
		/* The segments that it has taken over are cleaned and freed like its own. */
		refer(1, 0, 2, -1);
		put_mib(1, 20);
		has_all(3);
		assert_false(g.blocked);
		mesh_free(g.m);
	}
}

/* The old store gives up deleted data, in whole segments or in a part of each. */
static void F56_copy_without_room_beside_the_store(void **state)
{
	(void)state;
	for (uint32_t step = 1; step <= 2; step++) {
		begin_full(38);
		refer(1, 0, step, -1);
		put_mib(1, 38 / step);
		drop_log();
		mesh_cut(g.m, 2, true); /* so there is no majority for a rebuild */
		end_copy();
		assert_in_range(g.copied, 38 / step * MIB, (38 / step + 1) * MIB);
		has_all(3);
		scrub_finds_nothing(3);
		assert_true(node_is_whole(replica_node(mesh_replica(g.m, 3))));
		mesh_free(g.m);
	}
}

/* Another program has left no room even for an empty store. */
static void F56_copy_without_room_for_a_second_store(void **state)
{
	(void)state;
	begin_full(36);
	env_mem_set_capacity(mesh_disk(g.m, 3), 48 * MIB);
	refer(1, 0, 2, -1);
	drop_log();
	end_copy(); /* the old store goes */
	end_copy();
	has_all(3);
	assert_true(node_is_whole(replica_node(mesh_replica(g.m, 3))));
	mesh_free(g.m);
}

/* It has led, and the group has given the indexes of its last entries to other chunks. */
static void F68_uncommitted_chunks_are_not_reused(void **state)
{
	(void)state;
	begin(1);
	put_mib(1, 4);
	OK(node_transfer_leadership(replica_node(mesh_replica(g.m, 1)), 3));
	has_all(3);
	mesh_cut(g.m, 3, true);
	for (uint32_t i = 0; i < 3; i++)
		assert_int_not_equal(put(3), VS_OK);
	put_mib(1, 1);
	drop_log();
	end_copy();
	assert_in_range(g.copied, MIB, 3 * MIB);
	has_all(3);
	mesh_free(g.m);
}

/* A piece takes longer than the sender waits, and each answer comes twice. */
static void F70_a_slow_link_carries_each_piece_once(void **state)
{
	(void)state;
	begin(1);
	mesh_cut(g.m, 3, true);
	put_mib(1, 6);
	drop_log();
	let_copy(1);
	mesh_set_link(g.m, 1, 3, &(struct mesh_link){.bytes_per_ms = 150});
	mesh_set_link(g.m, 3, 1, &(struct mesh_link){.twice = 1000});
	for (uint32_t s = 0; !mesh_wants_renewal(g.m, 3); coop_sleep(1))
		assert_true(++s < 60);
	mesh_renew(g.m, 3);
	assert_in_range(g.copied, 6 * MIB, 6 * MIB + CHUNK);
	has_all(3);
	mesh_free(g.m);
}

/* Its session then ends, and no longer delays the deletes that it is waiting for. */
static void F56_a_node_without_space_for_a_transfer_is_stalled(void **state)
{
	struct node_status st;

	(void)state;
	begin(1);
	mesh_cut(g.m, 3, true);
	env_mem_set_capacity(mesh_disk(g.m, 3), 20 * MIB);
	put_mib(1, 24);
	drop_log();
	mesh_cut(g.m, 3, false);
	coop_sleep(10);
	node_status(replica_node(mesh_replica(g.m, 1)), &st);
	assert_int_equal(st.peer[2].id, 3);
	assert_true(st.peer[2].health.faults & NODE_FAULT_STALLED);
	mesh_free(g.m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(F56_F84_no_node_is_overfilled),
		cmocka_unit_test(F56_other_programs_fill_all_disks),
		cmocka_unit_test(F56_a_leader_does_not_wait_for_the_log_that_it_keeps),
		cmocka_unit_test(F70_copy_goes_on_after_a_restart),
		cmocka_unit_test(F70_copy_of_an_earlier_state_begins_anew),
		cmocka_unit_test(F70_needless_remains_are_removed),
		cmocka_unit_test(F56_a_full_node_receives_only_what_it_missed),
		cmocka_unit_test(F56_copy_without_room_beside_the_store),
		cmocka_unit_test(F56_copy_without_room_for_a_second_store),
		cmocka_unit_test(F68_uncommitted_chunks_are_not_reused),
		cmocka_unit_test(F70_a_slow_link_carries_each_piece_once),
		cmocka_unit_test(F56_a_node_without_space_for_a_transfer_is_stalled),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
