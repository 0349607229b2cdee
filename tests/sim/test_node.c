/*
 * test_node: three nodes in one process, with threads that take turns, on disks in
 * memory: what a group promises while nodes are cut off, killed and come back.
 */
#include "engine/base/assert.h"
#include "engine/base/thread.h"
#include "tests/lib/coop.h"
#include "tests/lib/diverge.h"
#include "tests/lib/mesh.h"
#include "tests/lib/rand.h"
#include "tests/lib/work.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)
#define WRITERS 6

static void expect(struct mesh *m, uint32_t id, const char *name, int64_t want)
{
	int64_t have = -1;

	OK(mesh_value(m, id, name, &have));
	assert_int_equal(have, want);
}

/* After its empty store, a node that is rebuilt may need a snapshot. */
static void await_whole(struct mesh *m, uint32_t id)
{
	for (; !node_is_whole(replica_node(mesh_replica(m, id))); usleep(1000))
		if (mesh_wants_renewal(m, id))
			mesh_renew(m, id);
}

static uint32_t other(uint32_t id)
{
	return id % 3 + 1;
}

/* Each node's writes are seen by all at once (P4). */
static void through_all(void **state)
{
	struct mesh *m = mesh_new(3, 0);

	(void)state;
	for (int64_t i = 1; i <= 30; i++) {
		OK(mesh_add(m, (uint32_t)(i % 3) + 1, "a", 1));
		expect(m, (uint32_t)(i / 3 % 3) + 1, "a", i);
	}
	mesh_free(m);
}

/* --- writers that go on while nodes come and go --- */

struct writers {
	struct mesh *m;
	atomic_bool stop;
	_Atomic int64_t sum, unknown;
	pthread_t thread[WRITERS];
};

struct writer_arg {
	struct writers *w;
	uint32_t node;
};

static void *write_on(void *arg)
{
	struct writer_arg *a = arg;

	while (!atomic_load(&a->w->stop)) {
		enum vs_err err = mesh_add(a->w->m, a->node, "sum", 1);

		if (err == VS_ERR_STOPPED || err == VS_ERR_NO_QUORUM) {
			/* its node went away under it */
			atomic_fetch_add(&a->w->unknown, 1);
			usleep(1000);
			continue;
		}
		if (err) {
			/* cmocka can fail in the test's thread only */
			fprintf(stderr, "node %u: %s\n", a->node, vs_err_text(err));
			abort();
		}
		atomic_fetch_add(&a->w->sum, 1);
		usleep(500); /* or each virtual second of waiting takes a minute */
	}
	return NULL;
}

static void writers_start(struct writers *w, struct writer_arg *arg)
{
	for (uint32_t i = 0; i < WRITERS; i++) {
		arg[i] = (struct writer_arg){w, i % 3 + 1};
		assert_int_equal(pthread_create(&w->thread[i], NULL, write_on, &arg[i]), 0);
	}
}

/* Every call that returned happened once, the unknown ones at most once. */
static void writers_end(struct writers *w)
{
	int64_t sum = atomic_load(&w->sum), v = 0;

	atomic_store(&w->stop, true);
	for (uint32_t i = 0; i < WRITERS; i++)
		assert_int_equal(pthread_join(w->thread[i], NULL), 0);
	sum = atomic_load(&w->sum);
	for (uint32_t id = 1; id <= 3; id++) {
		OK(mesh_value(w->m, id, "sum", &v));
		assert_in_range(v, sum, sum + atomic_load(&w->unknown));
	}
	for (uint32_t id = 1; id <= 3; id++)
		expect(w->m, id, "sum", v);
}

static void writers_progress(struct writers *w, int64_t count)
{
	int64_t before = atomic_load(&w->sum);

	while (atomic_load(&w->sum) < before + count)
		usleep(1000);
}

/*
 * Leaders are cut off again and again; every call that returned happened
 * exactly once, whatever was sent twice (F29, F97).
 */
static void applied_once(void **state)
{
	struct writers w = {.m = mesh_new(3, 0)};
	struct writer_arg arg[WRITERS];

	(void)state;
	writers_start(&w, arg);
	for (int round = 0; round < 4; round++) {
		uint32_t leader = mesh_leader(w.m);

		mesh_cut(w.m, leader, true);
		(void)mesh_leader(w.m);
		writers_progress(&w, 20); /* the others go on */
		mesh_cut(w.m, leader, false);
	}
	assert_int_equal(atomic_load(&w.unknown), 0);
	writers_end(&w);
	mesh_free(w.m);
}

/* One thing after another happens to one node after another, by the seed. */
static void bad_weather(uint64_t seed)
{
	struct writers w = {.m = mesh_new(3, 0)};
	struct writer_arg arg[WRITERS];
	struct rnd r = rnd_of(seed);

	writers_start(&w, arg);
	for (int round = 0; round < 10; round++) {
		uint32_t id = 1 + (uint32_t)rnd_below(&r, 3);
		enum vs_err err;

		switch (rnd_below(&r, 5)) {
		case 0:
			mesh_kill(w.m, id, ENV_MEM_LOSE);
			writers_progress(&w, (int64_t)rnd_below(&r, 30));
			mesh_start(w.m, id);
			break;
		case 1:
			mesh_kill(w.m, id, ENV_MEM_TORN);
			mesh_start(w.m, id);
			break;
		case 2:
			mesh_cut(w.m, id, true);
			writers_progress(&w, (int64_t)rnd_below(&r, 30));
			mesh_cut(w.m, id, false);
			break;
		case 3:
			(void)!node_transfer_leadership(replica_node(mesh_replica(w.m, id)), id);
			break;
		default:
			err = replica_rebuild(mesh_replica(w.m, id));
			assert_true(err == VS_OK || err == VS_ERR_BUSY);
			if (!err)
				mesh_renew(w.m, id);
			/* until then it is as good as down */
			await_whole(w.m, id);
			break;
		}
		writers_progress(&w, (int64_t)rnd_below(&r, 30));
	}
	writers_end(&w);
	mesh_free(w.m);
}

static void weather(void **state)
{
	(void)state;
	for (uint64_t seed = 0; seed < work_number("VS_SEEDS", 1); seed++) {
		uint64_t s = work_number("VS_SEED_FIRST", 1) + seed;

		fprintf(stderr, "seed %llu\n", (unsigned long long)s);
		bad_weather(s);
	}
}

/* A node alone accepts nothing and shows nothing old (P6). */
static void minority(void **state)
{
	struct mesh *m = mesh_new(3, 1500);
	uint32_t leader;
	int64_t v;

	(void)state;
	while (mesh_add(m, 1, "a", 1) == VS_ERR_NO_QUORUM)
		;
	leader = mesh_leader(m);
	mesh_cut(m, leader, true);
	assert_int_equal(mesh_add(m, leader, "b", 1), VS_ERR_NO_QUORUM);
	assert_int_equal(mesh_value(m, leader, "a", &v), VS_ERR_NO_QUORUM);
	while (mesh_add(m, other(leader), "c", 1) == VS_ERR_NO_QUORUM)
		;
	mesh_cut(m, leader, false);
	while (mesh_value(m, leader, "c", &v) == VS_ERR_NO_QUORUM)
		;
	assert_true(v >= 1);
	mesh_free(m);
}

/* All power fails at once, and what was acknowledged is there (P1). */
static void all_killed(void **state)
{
	struct mesh *m = mesh_new(3, 0);

	(void)state;
	for (int round = 1; round <= 3; round++) {
		for (int i = 0; i < 10; i++)
			OK(mesh_add(m, (uint32_t)i % 3 + 1, "a", 1));
		for (uint32_t id = 1; id <= 3; id++)
			mesh_kill(m, id, ENV_MEM_LOSE);
		for (uint32_t id = 1; id <= 3; id++)
			mesh_start(m, id);
		expect(m, (uint32_t)round, "a", 10 * round);
	}
	mesh_free(m);
}

/* One node at a time is killed and restarted while the others work. */
static void one_killed(void **state)
{
	struct mesh *m = mesh_new(3, 0);
	int64_t sum = 0;

	(void)state;
	for (uint32_t round = 0; round < 6; round++) {
		uint32_t id = round % 2 ? mesh_leader(m) : other(mesh_leader(m));

		mesh_kill(m, id, ENV_MEM_TORN);
		for (int i = 0; i < 5; i++, sum++)
			OK(mesh_add(m, other(id), "a", 1));
		mesh_start(m, id);
		expect(m, id, "a", sum);
	}
	mesh_free(m);
}

static void handed_over(void **state)
{
	struct mesh *m = mesh_new(3, 0);
	uint32_t leader;
	struct node_status st;

	(void)state;
	OK(mesh_add(m, 1, "a", 1));
	leader = mesh_leader(m);
	OK(node_transfer_leadership(replica_node(mesh_replica(m, leader)), other(leader)));
	assert_true(replica_cluster_status(mesh_replica(m, leader), &st));
	assert_int_equal(st.leader, other(leader));
	/* asked at a node that does not lead */
	OK(node_transfer_leadership(replica_node(mesh_replica(m, leader)), leader));
	OK(mesh_add(m, 1, "a", 1));
	expect(m, 2, "a", 2);
	mesh_free(m);
}

static uint64_t base_of(struct mesh *m, uint32_t id)
{
	struct node_status st;

	assert_true(replica_cluster_status(mesh_replica(m, id), &st));
	return st.base;
}

/* Away for longer than the log reaches: it gets a whole copy (F70, F76). */
static void left_behind(void **state)
{
	struct mesh *m = mesh_new(3, 0);
	uint32_t leader, behind, third;
	struct node_status st;

	(void)state;
	OK(mesh_add(m, 1, "a", 1));
	expect(m, 3, "a", 1);
	leader = mesh_leader(m);
	behind = other(leader);
	third = other(behind);
	mesh_cut(m, behind, true);
	assert_true(replica_cluster_status(mesh_replica(m, behind), &st));
	while (base_of(m, leader) <= st.last || base_of(m, third) <= st.last) {
		mesh_fill(m, leader, 2u << 20);
		OK(store_checkpoint(replica_store(mesh_replica(m, third)), NULL));
		usleep(50000);
	}
	OK(mesh_add(m, leader, "a", 1));
	mesh_cut(m, behind, false);
	mesh_renew(m, behind);
	OK(mesh_add(m, behind, "a", 1));
	expect(m, behind, "a", 3);
	/* it counts again: with it and without another there is a majority */
	mesh_cut(m, third, true);
	OK(mesh_add(m, behind, "a", 1));
	expect(m, leader, "a", 4);
	mesh_free(m);
}

/* A node that gives up its copy takes part again once the others have filled it (F41, F65). */
static void rebuilt(void **state)
{
	struct mesh *m = mesh_new(3, 0);
	enum vs_err err;
	uint32_t id = 0;

	(void)state;
	for (int64_t round = 1; round <= 2; round++) {
		OK(mesh_add(m, 1, "a", 1));
		id = round == 1 ? other(mesh_leader(m)) : mesh_leader(m);
		/* the one before has to be finished */
		while ((err = replica_rebuild(mesh_replica(m, id))) == VS_ERR_BUSY)
			usleep(10000);
		OK(err);
		mesh_renew(m, id);
		expect(m, id, "a", round);
	}
	mesh_cut(m, other(id), true);
	OK(mesh_add(m, id, "a", 1));
	expect(m, id, "a", 3);
	mesh_free(m);
}

/* What the file system holds of a replica outlasts the replacement of its store. */
static void store_replaced(void **state)
{
	struct mesh *m = mesh_new(3, 0);
	uint32_t id = other(mesh_leader(m));
	struct replica *r = mesh_replica(m, id);
	struct keyspace *keys = replica_keyspace(r);
	uint64_t session = replica_session(r);
	uint8_t value[8];
	struct key k;
	size_t len;

	(void)state;
	OK(mesh_add(m, id, "a", 1));
	replica_set_read_only(r, true);
	OK(replica_rebuild(r));
	mesh_renew(m, id);
	OK(mesh_add(m, other(id), "a", 1));
	OK(replica_catch_up(r));
	assert_false(replica_replacement_due(r));
	assert_int_equal(cluster_session(replica_cluster(r)), session);
	assert_true(replica_is_read_only(r));
	key_text(&k, KEY_KV, bytes_of("a", 1));
	OK(keyspace_get(keys, &k, value, sizeof value, &len));
	assert_int_equal(get_le64(value), 2);
	mesh_free(m);
}

/*
 * The state of one node, once the leader, is not what it should be: it finds
 * out, serves nothing wrong, and takes that of the others (F75).
 */
static void diverged(void **state)
{
	struct mesh *m = mesh_new(3, 0);

	(void)state;
	for (int64_t round = 1; round <= 2; round++) {
		uint32_t id;

		OK(mesh_add(m, 1, "a", 1));
		id = round == 1 ? other(mesh_leader(m)) : mesh_leader(m);
		expect(m, id, "a", round);
		diverge(replica_store(mesh_replica(m, id)));
		/* marks are made when something happened */
		while (!mesh_wants_renewal(m, id)) {
			(void)!mesh_add(m, other(id), "b", 1);
			usleep(10000);
		}
		mesh_renew(m, id);
		await_whole(m, id);
		expect(m, id, "a", round);
	}
	mesh_free(m);
}

static void note_grant(void *granted, const struct raft_msg *msg)
{
	if (msg->type == MESSAGE_VOTE_RESP && !(msg->flags & MESSAGE_REJECT) && msg->from == 1)
		((bool *)granted)[msg->to] = true;
}

/* Two candidates of one term ask node 1, which loses power between them. */
static void F01_vote_is_kept(void **state)
{
	struct raft_msg ask = {.type = MESSAGE_VOTE, .to = 1, .term = 7};
	bool granted[MESH_NODES + 1] = {false};
	struct node_status st;
	struct mesh *m;

	(void)state;
	mesh_new_with(&(struct mesh_config){.count = 3, .sent = note_grant, .arg = granted}, &m);
	mesh_cut(m, 1, true);
	assert_true(replica_cluster_status(mesh_replica(m, 1), &st));
	ask.cluster = st.cluster;
	for (ask.from = 2; ask.from <= 3; ask.from++) {
		node_message(replica_node(mesh_replica(m, 1)), &ask, bytes_of(NULL, 0));
		usleep(100000);
		mesh_kill(m, 1, ENV_MEM_LOSE);
		mesh_start(m, 1);
	}
	assert_true(granted[2] && !granted[3]);
	mesh_free(m);
}

static void count_by_type(void *counts, const struct raft_msg *msg)
{
	((uint32_t *)counts)[msg->type]++;
}

/* It sends fewer heartbeats, but a follower still campaigns within 360 ms and one short tick. */
static void idle_group(void **state)
{
	uint32_t sent[UINT8_MAX] = {0};
	struct mesh *m;

	(void)state;
	mesh_new_with(&(struct mesh_config){.count = 3, .sent = count_by_type, .arg = sent}, &m);
	for (uint32_t round = 0; round < 10; round++) {
		uint32_t leader;

		OK(mesh_add(m, 1, "a", 1));
		coop_sleep(70); /* past the next checkpoint */
		memset(sent, 0, sizeof sent);
		coop_sleep(1);
		assert_in_range(sent[MESSAGE_HEARTBEAT], 2 * 9, 2 * 11);
		assert_int_equal(sent[MESSAGE_PREVOTE], 0);
		leader = mesh_leader(m);
		for (sent[MESSAGE_HEARTBEAT_RESP] = 0; sent[MESSAGE_HEARTBEAT_RESP] < 2;)
			usleep(1000);
		mesh_cut(m, leader, true);
		usleep(386000);
		assert_true(sent[MESSAGE_PREVOTE] > 0);
		OK(mesh_add(m, other(leader), "a", 1));
		mesh_cut(m, leader, false);
	}
	mesh_free(m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(through_all),    cmocka_unit_test(applied_once),
		cmocka_unit_test(minority),       cmocka_unit_test(all_killed),
		cmocka_unit_test(one_killed),     cmocka_unit_test(handed_over),
		cmocka_unit_test(left_behind),    cmocka_unit_test(rebuilt),
		cmocka_unit_test(store_replaced), cmocka_unit_test(diverged),
		cmocka_unit_test(weather),        cmocka_unit_test(F01_vote_is_kept),
		cmocka_unit_test(idle_group),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
