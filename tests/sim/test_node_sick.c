/*
 * test_node_sick: one sick node harms nobody else (P6).  Time is simulated.
 * VS_SEEDS chooses the number of runs of each kind.
 */
/* test-suite: long, ci */
#include "consensus/lease/roster.h"
#include "engine/object/object.h"
#include "tests/lib/coop.h"
#include "tests/lib/work.h"
#include "tests/sim/liveness.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)
#define MS UINT64_C(1000000)
#define LEASE_MS 300u

static struct mesh *m;
static uint32_t nodes;
static uint32_t sync_ms[MESH_NODES + 1];
static uint32_t expired; /* a bit for each node whose session was ended */

static void news(void *arg, uint32_t id, const char *text)
{
	(void)arg;
	if (getenv("TRACE"))
		print_message("%8.3f node %u: %s\n", (double)coop_now_ns() / 1e9, id, text);
	if (strstr(text, "is absent: "))
		expired |= 1u << (text[strlen("node ")] - '0');
}

static void take_time(void *ms, const char *name)
{
	(void)name;
	usleep(*(const uint32_t *)ms * 1000);
}

static bool recall(void *arg, const struct replica_recall *what, bool own)
{
	(void)arg;
	(void)what;
	(void)own;
	return true;
}

static struct node *node(uint32_t id)
{
	return replica_node(mesh_replica(m, id));
}

static uint64_t term_of(uint32_t id)
{
	struct node_status st;

	node_status(node(id), &st);
	return st.term;
}

static bool holds_lease(uint32_t observer, uint32_t id)
{
	struct roster r;

	OK(roster_load(replica_store(mesh_replica(m, observer)), &r));
	return roster_find(&r, id);
}

static uint64_t revocations(void)
{
	uint64_t sum = 0;

	for (uint32_t id = 1; id <= nodes; id++) {
		struct lease_stats stats;

		lease_stats(cluster_lease(replica_cluster(mesh_replica(m, id))), &stats);
		sum += stats.revocations;
	}
	return sum;
}

static bool covers(uint32_t id, uint64_t object)
{
	return replica_lease_covers(mesh_replica(m, id), object).object;
}

/* Node 1 leads, and every node has a valid lease. */
static void begin(uint64_t seed, uint32_t count, uint32_t lease_ms)
{
	const struct mesh_config config = {.count = count,
					   .timeout_ms = 30000,
					   .absent_ms = 600000,
					   .seed = seed,
					   .news = news};
	uint32_t valid = 0;

	coop_begin(seed, 30);
	nodes = count;
	expired = 0;
	mesh_new_with(&config, &m);
	for (uint32_t id = 1; id <= nodes; id++) {
		sync_ms[id] = 1;
		env_mem_set_sync_hook(mesh_disk(m, id), take_time, &sync_ms[id]);
		OK(replica_barrier(mesh_replica(m, id)));
		replica_lease_attach(mesh_replica(m, id), lease_ms, recall, NULL);
	}
	OK(node_transfer_leadership(node(1), 1));
	while (valid < nodes) {
		usleep(10000);
		valid = 0;
		for (uint32_t id = 1; id <= nodes; id++)
			valid += covers(id, 1);
	}
	/* Each node must know all holders before its first write. */
	for (uint32_t id = 1; id <= nodes; id++)
		OK(replica_barrier(mesh_replica(m, id)));
}

static void end(void)
{
	for (uint32_t id = 1; id <= nodes; id++)
		mesh_kill_process(m, id);
	mesh_free(m);
}

static void set_links(struct mesh_link link)
{
	for (uint32_t from = 1; from <= nodes; from++)
		for (uint32_t to = 1; to <= nodes; to++)
			mesh_set_link(m, from, to, &link);
}

static void assert_no_faults(void)
{
	for (uint32_t id = 1; id <= nodes; id++) {
		struct node_status st;

		node_status(node(id), &st);
		for (uint32_t i = 0; i < st.count; i++)
			assert_int_equal(st.peer[i].health.faults, 0);
	}
}

/* --- liveness --- */

static void others_go_on(void **state)
{
	const uint64_t runs = work_number("VS_SEEDS", 4) * 2 * SICKNESSES;

	(void)state;
	for (uint64_t run = 0; run < runs; run++) {
		struct liveness l = {.nodes = run / (2 * SICKNESSES) % 4 == 3 ? 5 : 3,
				     .sickness = (enum sickness)(run / 2 % SICKNESSES),
				     .leader = run % 2};

		begin(run + 1, l.nodes, LEASE_MS);
		l.m = m;
		if (!liveness_check(&l))
			fail_msg("run %u: %s", (unsigned)run, l.why);
		OK(liveness_write(m, l.sick, 1));
		coop_sleep(15);
		assert_no_faults();
		end();
	}
}

/* A second election would exceed LIVENESS_STALL_MS. */
static void first_election_replaces_a_silent_leader(void **state)
{
	const uint64_t runs = work_number("VS_SEEDS", 4) * 250;
	uint32_t split = 0;

	(void)state;
	for (uint64_t run = 0; run < runs; run++) {
		uint64_t term;

		begin(run + 1, run % 4 ? 5 : 3, LEASE_MS);
		term = term_of(1);
		for (uint32_t id = 2; id <= nodes; id++)
			sync_ms[id] = run % 3 * 15;
		set_links((struct mesh_link){.late_ms = run % 5});
		OK(liveness_write(m, 1, 1));
		usleep(100000);
		mesh_cut(m, 1, true);
		OK(liveness_write(m, 2, 2));
		split += term_of(2) != term + 1;
		end();
	}
	assert_int_equal(split, 0);
}

static void no_election_on_a_slow_network(void **state)
{
	uint64_t term;

	(void)state;
	begin(1, 3, LEASE_MS);
	term = term_of(1);
	set_links((struct mesh_link){.delay_ms = 10, .late_ms = 40});
	for (uint32_t i = 0; i < 300; i++)
		OK(liveness_write(m, 1 + i % 3, i));
	coop_sleep(30);
	assert_int_equal(term_of(2), term);
	assert_no_faults();
	end();
}

/* The pauses grow beyond the timeout, as on a machine that is more and more overloaded. */
static void no_election_while_the_leader_stutters(void **state)
{
	uint64_t term;

	(void)state;
	begin(1, 3, LEASE_MS);
	term = term_of(1);
	for (uint32_t ms = 100; ms <= 800; ms += ms / 4) {
		coop_pause(1, ms * MS);
		coop_sleep(2);
	}
	assert_int_equal(term_of(2), term);
	end();
}

static void equally_slow_disks_are_no_fault(void **state)
{
	uint64_t term;

	(void)state;
	begin(1, 3, LEASE_MS);
	term = term_of(1);
	for (uint32_t i = 0; i < 30; i++) {
		sync_ms[1] = sync_ms[2] = sync_ms[3] = i == 3 ? 3000 : i >= 10 ? 400 : 1;
		/* A mesh has one connection, which a short write on a disk that stalls would block.
		 */
		if (i == 3 || i == 10)
			mesh_fill(m, 1, 1);
		else
			OK(mesh_add(m, 1 + i % 3, "a", 1));
		assert_no_faults();
	}
	assert_int_equal(term_of(2), term);
	/* Each vote takes longer than a follower waits for a heartbeat. */
	mesh_cut(m, 1, true);
	OK(mesh_add(m, 2, "a", 1));
	end();
}

/* --- suspensions --- */

static void suspend(uint32_t id, uint32_t seconds)
{
	coop_pause(id, seconds * 1000 * MS);
	mesh_cut(m, id, true);
}

static void woken_leader_ends_no_session(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 4; seed++) {
		begin(seed, 3, LEASE_MS);
		suspend(1, 35);
		coop_sleep(35);
		usleep(500000);
		mesh_cut(m, 1, false);
		coop_sleep(5);
		assert_int_equal(expired, 1u << 1);
		OK(liveness_write(m, 1, 1));
		end();
	}
}

static void *write_once(void *arg)
{
	*(enum vs_err *)arg = liveness_write(m, 2, 2);
	return NULL;
}

/* They stop in the middle of a sync, or of an announcement. */
static void suspension_of_all_is_no_evidence(void **state)
{
	(void)state;
	for (uint32_t after_ms = 5; after_ms <= 45; after_ms += 20) {
		enum vs_err err = VS_ERR_INTERNAL;
		pthread_t writer;
		uint64_t term;

		begin(after_ms, 3, LEASE_MS);
		term = term_of(1);
		sync_ms[1] = sync_ms[2] = sync_ms[3] = 30;
		set_links((struct mesh_link){.delay_ms = 5});
		assert_false(pthread_create(&writer, NULL, write_once, &err));
		usleep(after_ms * 1000);
		for (uint32_t id = 1; id <= 3; id++)
			coop_pause(id, (60000 + 20 * id) * MS);
		assert_false(pthread_join(writer, NULL));
		OK(err);
		coop_sleep(3);
		assert_int_equal(revocations(), 0);
		assert_int_equal(expired, 0);
		assert_int_equal(term_of(2), term);
		assert_no_faults();
		end();
	}
}

static void *heal_later(void *arg)
{
	(void)arg;
	usleep(700000);
	mesh_cut(m, 1, false);
	return NULL;
}

static void decision_of_a_leader_lapses_with_its_term(void **state)
{
	struct txn_result result;
	pthread_t healer;
	uint8_t none[1];
	uint64_t term;
	struct key k;
	struct txn t;
	size_t len;

	(void)state;
	begin(1, 3, LEASE_MS);
	term = term_of(1);
	key_text(&k, KEY_KV, bytes_of("verdict", 7));
	txn_init(&t);
	txn_put(&t, &k, bytes_of(NULL, 0));
	mesh_cut(m, 1, true);
	assert_false(pthread_create(&healer, NULL, heal_later, NULL));
	assert_int_equal(node_propose_in_term(node(1), term, &t, &result), VS_ERR_NO_QUORUM);
	assert_false(pthread_join(healer, NULL));
	OK(node_transfer_leadership(node(1), 1));
	assert_int_equal(node_propose_in_term(node(1), term, &t, &result), VS_ERR_NO_QUORUM);
	OK(node_barrier(node(1)));
	assert_int_equal(store_get(replica_store(mesh_replica(m, 1)), &k, none, 0, &len),
			 VS_ERR_NOENT);
	OK(node_propose_in_term(node(1), term_of(1), &t, &result));
	txn_fini(&t);
	end();
}

/* Background work begins once there is a leader.  What it holds must be swept after a crash. */
static void no_work_before_the_session_is_recorded(void **state)
{
	uint8_t record[40];
	struct key k;
	size_t len;

	(void)state;
	begin(1, 3, LEASE_MS);
	mesh_kill_process(m, 3);
	set_links((struct mesh_link){.delay_ms = 50});
	mesh_start(m, 3);
	while (!replica_has_leader(mesh_replica(m, 3)))
		usleep(1000);
	key_text(&k, KEY_SYSTEM, bytes_of("node/3", 6));
	OK(store_get(replica_store(mesh_replica(m, 3)), &k, record, sizeof record, &len));
	assert_int_equal(get_le64(record + 8), replica_session(mesh_replica(m, 3)));
	end();
}

/* --- leases --- */

/*
 * Node 1 is cut off from node 2 first, and goes on renewing its lease with the help of node 3.
 * So the silence that node 2 has seen proves nothing.
 */
static void lease_of_the_old_leader_is_over_before_a_write(void **state)
{
	const struct mesh_link cut = {.cut = true};

	(void)state;
	for (uint64_t seed = 1; seed <= 20; seed++) {
		begin(seed, 3, 1500);
		mesh_set_link(m, 1, 2, &cut);
		mesh_set_link(m, 2, 1, &cut);
		for (uint64_t i = 0; i < 100 + 5 * seed; i++) {
			OK(replica_lease_barrier(mesh_replica(m, 1), 0, NULL));
			assert_true(covers(1, 7));
			usleep(20000);
		}
		mesh_cut(m, 1, true);
		OK(liveness_write(m, 2, 7));
		assert_false(covers(1, 7));
		end();
	}
}

/*
 * The kernel of a killed daemon still serves what it has cached, and the next daemon cannot recall
 * that.  Its own change is announced to no one else, and needs no barrier, which would wait too.
 */
static void restarted_node_writes_after_its_earlier_lease(void **state)
{
	struct replica_cover cover;

	(void)state;
	begin(1, 3, 1500);
	OK(replica_lease_barrier(mesh_replica(m, 3), 0, NULL));
	cover = replica_lease_covers(mesh_replica(m, 3), 7);
	assert_true(cover.object);
	mesh_kill_process(m, 3);
	mesh_start(m, 3);
	OK(node_barrier(node(3)));
	assert_true(replica_mono_ns(mesh_replica(m, 3)) < cover.until_ms * MS);
	OK(liveness_write(m, 3, 7));
	assert_true(replica_mono_ns(mesh_replica(m, 3)) >= cover.until_ms * MS);
	end();
}

static void clean_stop_returns_the_lease(void **state)
{
	uint64_t began_ns;

	(void)state;
	begin(1, 3, LEASE_MS);
	replica_lease_detach(mesh_replica(m, 3));
	mesh_stop(m, 3);
	began_ns = coop_now_ns();
	OK(liveness_write(m, 2, 7));
	assert_true(coop_now_ns() - began_ns < 100 * MS);
	assert_false(holds_lease(2, 3));
	end();
}

/* It finds the mark on the root in every epoch, and so begins the next one as early as it may. */
static void *read_root(void *stop)
{
	while (!*(const bool *)stop) {
		(void)covers(1, OBJECT_ROOT);
		usleep(10000);
	}
	return NULL;
}

static void write_that_is_slower_than_an_epoch(void **state)
{
	struct txn_result result;
	struct object_raw raw;
	bool stop = false;
	pthread_t reader;
	struct object o;
	struct txn t;

	(void)state;
	begin(1, 3, LEASE_MS);
	OK(object_get(replica_keyspace(mesh_replica(m, 3)), OBJECT_ROOT, &raw, &o));
	txn_init(&t);
	object_txn_put(&t, OBJECT_ROOT, &o, &raw);
	assert_false(pthread_create(&reader, NULL, read_root, &stop));
	mesh_set_link(m, 3, 1, &(struct mesh_link){.delay_ms = 170});
	mesh_set_link(m, 1, 3, &(struct mesh_link){.delay_ms = 170});
	OK(replica_propose(mesh_replica(m, 3), &t, &result));
	stop = true;
	assert_false(pthread_join(reader, NULL));
	txn_fini(&t);
	end();
}

static void lease_is_revoked_over_a_slow_network(void **state)
{
	(void)state;
	for (uint32_t delay_ms = 30; delay_ms <= 240; delay_ms *= 2) {
		begin(delay_ms, 3, LEASE_MS);
		mesh_set_link(m, 1, 2, &(struct mesh_link){.delay_ms = delay_ms});
		mesh_set_link(m, 2, 1, &(struct mesh_link){.delay_ms = delay_ms});
		mesh_cut(m, 3, true);
		OK(liveness_write(m, 2, 7));
		assert_false(holds_lease(2, 3));
		end();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(others_go_on),
		cmocka_unit_test(first_election_replaces_a_silent_leader),
		cmocka_unit_test(no_election_on_a_slow_network),
		cmocka_unit_test(no_election_while_the_leader_stutters),
		cmocka_unit_test(equally_slow_disks_are_no_fault),
		cmocka_unit_test(woken_leader_ends_no_session),
		cmocka_unit_test(suspension_of_all_is_no_evidence),
		cmocka_unit_test(decision_of_a_leader_lapses_with_its_term),
		cmocka_unit_test(lease_of_the_old_leader_is_over_before_a_write),
		cmocka_unit_test(no_work_before_the_session_is_recorded),
		cmocka_unit_test(restarted_node_writes_after_its_earlier_lease),
		cmocka_unit_test(clean_stop_returns_the_lease),
		cmocka_unit_test(write_that_is_slower_than_an_epoch),
		cmocka_unit_test(lease_is_revoked_over_a_slow_network),
	};

	if (getenv("VS_CASE"))
		cmocka_set_test_filter(getenv("VS_CASE"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
