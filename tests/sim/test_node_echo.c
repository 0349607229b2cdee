/* test_node_echo: the leader does not send a follower the file data that it has proposed. */
#include "consensus/node/node_slots.h"
#include "tests/lib/coop.h"
#include "tests/lib/mesh.h"
#include "tests/lib/rand.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)
#define CHUNK (256u << 10)

static struct mesh *m;
static uint8_t data[CHUNK];
static uint64_t appended[MESH_NODES + 1]; /* bytes that were sent to each node */

static void count(void *arg, const struct raft_msg *msg)
{
	(void)arg;
	if (msg->type == MESSAGE_APPEND)
		appended[msg->to] += msg->data_len;
}

/* Node 1 leads. */
static void begin(void)
{
	struct rnd r = rnd_of(1);

	rnd_fill(&r, data, sizeof data);
	coop_begin(1, 0);
	mesh_new_with(&(struct mesh_config){.count = 3, .timeout_ms = 5000, .sent = count}, &m);
	for (uint32_t id = 1; id <= 3; id++)
		OK(replica_barrier(mesh_replica(m, id)));
	OK(node_transfer_leadership(replica_node(mesh_replica(m, 1)), 1));
	OK(mesh_add(m, 1, "a", 1));
	coop_sleep(2);
	memset(appended, 0, sizeof appended);
}

static void prepare(struct txn *t)
{
	txn_init(t);
	t->data = bytes_of(data, CHUNK);
	txn_chunk(t, 0, CHUNK, 1);
}

static void expect_chunk(uint64_t index)
{
	static uint8_t got[CHUNK];

	for (uint32_t id = 1; id <= 3; id++) {
		OK(replica_barrier(mesh_replica(m, id)));
		OK(store_chunk_read_own(replica_store(mesh_replica(m, id)), index, 0, 0, got,
					CHUNK));
		assert_memory_equal(got, data, CHUNK);
	}
}

static void the_proposer_writes_its_own_copy(void **state)
{
	struct txn_result result;
	struct txn t;

	(void)state;
	begin();
	prepare(&t);
	OK(replica_propose(mesh_replica(m, 2), &t, &result));
	txn_fini(&t);
	expect_chunk(result.index);
	assert_in_range(appended[2], 1, CHUNK / 8);
	assert_true(appended[3] > CHUNK);
	mesh_free(m);
}

/* token 0: as from release 0.4.0.  Node 2 does not have the proposal in flight. */
static void propose_and_forget(uint64_t token)
{
	uint8_t table[4 * CHUNK / CHECKSUM_BLOCK];
	struct payload *p;
	struct txn t;
	uint64_t index;

	begin();
	index = replica_last_index(mesh_replica(m, 1)) + 1;
	prepare(&t);
	checksum_table(data, CHUNK, table);
	p = payload_txn(&t, table, 0, 0);
	node_request(replica_node(mesh_replica(m, 1)), 2, NODE_PROPOSE, token,
		     bytes_of(p->bytes, p->len));
	assert_int_equal(appended[2] > CHUNK, !token);
	payload_drop(p);
	txn_fini(&t);
	coop_sleep(2);
	expect_chunk(index);
	assert_true(appended[2] > CHUNK);
	mesh_free(m);
}

static void a_proposer_that_has_given_up_gets_the_data(void **state)
{
	(void)state;
	propose_and_forget(1);
}

static void so_does_one_that_has_not_asked(void **state)
{
	(void)state;
	propose_and_forget(0);
}

/* Else the leader and the proposer would go on without the third node. */
static void a_smaller_write_replaces_a_leader_that_loses_large_packets(void **state)
{
	struct txn t;

	(void)state;
	begin();
	for (uint32_t id = 2; id <= 3; id++)
		mesh_set_link(m, 1, id, &(struct mesh_link){.mtu = 1400});
	txn_init(&t);
	t.data = bytes_of(data, CHUNK / 4);
	txn_chunk(&t, 0, CHUNK / 4, 1);
	OK(replica_propose(mesh_replica(m, 2), &t, &(struct txn_result){0}));
	txn_fini(&t);
	assert_in_range(mesh_leader(m), 2, 3);
	mesh_free(m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_proposer_writes_its_own_copy),
		cmocka_unit_test(a_proposer_that_has_given_up_gets_the_data),
		cmocka_unit_test(so_does_one_that_has_not_asked),
		cmocka_unit_test(a_smaller_write_replaces_a_leader_that_loses_large_packets),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
