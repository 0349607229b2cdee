/*
 * test_node_edges: a node at the limits of its queues (P8), with peers that talk nonsense,
 * and with a disk that hangs or fails at a chosen moment.
 */
#include "consensus/cluster/identity.h"
#include "consensus/node/node_apply.h"
#include "consensus/node/node_free_space.h"
#include "consensus/node/node_members.h"
#include "consensus/node/node_queue.h"
#include "consensus/node/node_repair.h"
#include "consensus/node/node_retention.h"
#include "consensus/node/node_rpc.h"
#include "consensus/node/node_slots.h"
#include "consensus/node/node_space.h"
#include "consensus/node/node_step.h"
#include "consensus/node/node_transfer_out.h"
#include "consensus/raft/raft_int.h"
#include "engine/store/install.h"
#include "engine/transfer/transfer.h"
#include "tests/lib/alloc_fail.h"
#include "tests/lib/coop.h"
#include "tests/lib/diverge.h"
#include "tests/lib/mesh.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)
#define CHUNK (64u << 10)

static struct mesh *m;
static enum vs_err failure[MESH_NODES + 1];
static bool hangs[MESH_NODES + 1];

static void failed(void *arg, uint32_t id, enum vs_err err)
{
	(void)arg;
	failure[id] = err;
}

static void hang(void *does, const char *name)
{
	(void)name;
	while (*(bool *)does)
		usleep(10000);
}

/* Threads switch only where they wait, so the tests may read its fields without its mutex. */
static struct node *node(uint32_t id)
{
	return replica_node(mesh_replica(m, id));
}

/* The last checkpoint of which its core was told. */
static uint64_t checkpoint(uint32_t id)
{
	return node(id)->raft->snapshot.index;
}

/* Node 1 leads. */
static void begin_with(uint32_t count, uint32_t absent_ms)
{
	struct mesh_config mc = {.count = count,
				 .timeout_ms = 5000,
				 .absent_ms = absent_ms,
				 .failed = failed};

	memset(failure, 0, sizeof failure);
	coop_begin(1, 0);
	mesh_new_with(&mc, &m);
	for (uint32_t id = 1; id <= count; id++) {
		env_mem_set_sync_hook(mesh_disk(m, id), hang, &hangs[id]);
		OK(replica_barrier(mesh_replica(m, id)));
	}
	OK(node_transfer_leadership(node(1), 1));
	OK(mesh_add(m, 1, "a", 1));
	coop_sleep(2);
}

static void begin(void)
{
	begin_with(3, 0);
}

static void end(void)
{
	memset(hangs, 0, sizeof hangs);
	for (uint32_t id = 1; id <= 3; id++)
		mesh_kill_process(m, id);
	mesh_free(m);
}

static void expect(uint32_t id, int64_t want)
{
	int64_t have = -1;

	OK(mesh_value(m, id, "a", &have));
	assert_int_equal(have, want);
}

/* As if node `from` had sent it. */
static void message(uint32_t from, uint32_t to, struct raft_msg msg, struct bytes payload)
{
	msg.cluster = node(to)->cfg.cluster;
	msg.term = node(to)->st.hard.term;
	msg.from = from;
	msg.to = to;
	node_message(node(to), &msg, payload);
}

/* --- queues --- */

/* Node 2 hands the leader so many proposals with so much data; each adds 1 to "a". */
static void flood(uint32_t count, uint32_t bytes)
{
	static const uint8_t data[CHUNK];
	uint8_t table[4 * CHUNK / CHECKSUM_BLOCK];
	struct payload *p;
	struct txn t;
	struct key k;

	key_text(&k, KEY_KV, bytes_of("a", 1));
	txn_init(&t);
	txn_add(&t, &k, 0, 1);
	t.data = bytes_of(data, bytes);
	checksum_table(data, bytes, table);
	p = payload_txn(&t, table, 0, 0);
	while (count--)
		node_request(node(1), 2, NODE_PROPOSE, 0, bytes_of(p->bytes, p->len));
	payload_drop(p);
	txn_fini(&t);
}

static void more_proposals_than_the_window_holds(void **state)
{
	struct node *n;

	(void)state;
	begin();
	hangs[1] = true;
	flood(20000, 0);
	flood(512, CHUNK);
	n = node(1);
	mutex_lock(&n->mutex);
	assert_true(n->st.last - node_log_written(n) <= WINDOW_ENTRIES);
	mutex_unlock(&n->mutex);
	hangs[1] = false;
	coop_sleep(1);
	expect(3, 20513);
	end();
}

/* A proposal on node 2 times out while count others of len bytes hold their slots. */
static void propose_behind(uint32_t count, uint64_t len)
{
	static struct node_proposal others[NODE_PROPOSAL_SLOTS];
	struct node *n = node(2);

	mutex_lock(&n->mutex);
	for (uint32_t i = 0; i < count; i++)
		assert_true(node_slots_acquire(n, &others[i], len, 0));
	mutex_unlock(&n->mutex);
	assert_int_equal(mesh_add(m, 2, "a", 1), VS_ERR_NO_QUORUM);
	mutex_lock(&n->mutex);
	for (uint32_t i = 0; i < count; i++)
		node_slots_release(n, &others[i]);
	assert_int_equal(node_space_reserved(n), 0);
	mutex_unlock(&n->mutex);
}

static void proposals_wait_for_a_slot(void **state)
{
	(void)state;
	begin();
	propose_behind(NODE_PROPOSAL_SLOTS, 0);
	propose_behind(1, NODE_INFLIGHT_BYTES);
	expect(2, 1);
	end();
}

static void a_read_waits_behind_those_of_others(void **state)
{
	(void)state;
	begin();
	for (uint32_t i = 0; i < RAFT_READS_MAX; i++)
		message(4, 1, (struct raft_msg){.type = MESSAGE_READ, .ctx = i}, bytes_of(NULL, 0));
	expect(1, 1);
	end();
}

/* --- how far back the log is kept --- */

static void F72_log_is_not_kept_at_any_price(void **state)
{
	struct node *n;
	uint64_t last;

	(void)state;
	begin_with(3, 600000);
	n = node(1);
	mesh_cut(m, 3, true);
	last = node(3)->st.last;
	mesh_fill(m, 1, 8u << 20);
	coop_sleep(3);
	mutex_lock(&n->mutex);
	assert_int_equal(node_retention_decide(n, 0), last);
	assert_int_equal(node_retention_decide(n, 5ull << 30), node_apply_index(n));
	n->st.last += 1u << 20;
	assert_true(node_retention_decide(n, 0) > last);
	n->st.last -= 1u << 20;
	mutex_unlock(&n->mutex);
	env_mem_set_capacity(mesh_disk(m, 2), 24u << 20);
	coop_sleep(3);
	mutex_lock(&n->mutex);
	assert_true(node_retention_floor(n) > last);
	mutex_unlock(&n->mutex);
	end();
}

static void F42_change_that_is_taken_back(void **state)
{
	struct node_view before, view;

	(void)state;
	begin();
	node_view(node(1), &before);
	mesh_cut(m, 1, true);
	assert_int_equal(node_member_remove(node(1), 3), VS_ERR_TIMEOUT);
	node_view(node(1), &view);
	assert_true(view.index > before.index);
	OK(mesh_add(m, 2, "a", 1));
	mesh_cut(m, 1, false);
	expect(1, 2);
	node_view(node(1), &view);
	assert_true(view.index == before.index && node_knows(node(1), 3));
	end();
}

/* Node 3 gets answers but no entries, so it asks again for a change that has been made. */
static void repeated_change_is_not_refused(void **state)
{
	const struct member learner = {.id = 4, .role = MEMBER_LEARNER, .addr = "4"};

	(void)state;
	begin();
	mesh_set_link(m, 1, 3, &(struct mesh_link){.mtu = CHUNK / 2});
	mesh_fill(m, 1, CHUNK);
	assert_int_equal(node_member_set(node(3), &learner), VS_ERR_TIMEOUT);
	assert_true(node_knows(node(1), 4));
	end();
}

/* --- peers that are wrong --- */

static void F14_a_second_leader_ends_the_node(void **state)
{
	struct raft_entry e = {.term = 1, .type = RAFT_ENTRY_DATA, .len = 100};
	struct raft_msg beat = {.type = MESSAGE_HEARTBEAT};

	(void)state;
	begin();
	/* neither counts: one lacks its entry, one comes before the start */
	message(3, 2, (struct raft_msg){.type = MESSAGE_APPEND, .count = 1, .entries = &e},
		bytes_of("", 0));
	node(2)->started = false;
	message(3, 2, beat, bytes_of(NULL, 0));
	node(2)->started = true;
	OK(failure[2]);
	message(3, 2, beat, bytes_of(NULL, 0));
	assert_int_equal(failure[2], VS_ERR_INTERNAL);
	end();
}

/* With the third node away nobody can tell who is wrong. */
static void F75_suspect_serves_nothing(void **state)
{
	int64_t value;

	(void)state;
	begin();
	mesh_cut(m, 3, true);
	diverge(node(2)->store);
	for (int i = 0; i < 3; i++) {
		OK(mesh_add(m, 1, "a", 1));
		coop_sleep(2);
	}
	assert_int_equal(mesh_add(m, 2, "a", 1), VS_ERR_DIVERGED);
	assert_int_equal(mesh_value(m, 2, "a", &value), VS_ERR_DIVERGED);
	end();
}

static void chunks_that_nobody_asked_for(void **state)
{
	char buf[2] = "";
	struct node_call change = {.data = NULL}, fetch = {.data = buf, .data_len = 1};
	struct node *n;

	(void)state;
	begin();
	n = node(1);
	/* Node 2 does not answer a NODE_FETCH without a body. */
	mutex_lock(&n->mutex);
	assert_true(node_rpc_begin(n, &change, 2, NODE_FETCH, bytes_of(NULL, 0)));
	assert_true(node_rpc_begin(n, &fetch, 2, NODE_FETCH, bytes_of(NULL, 0)));
	mutex_unlock(&n->mutex);
	node_request(n, 2, NODE_CHUNK, change.token, bytes_of("a", 1));
	node_request(n, 2, NODE_CHUNK, fetch.token, bytes_of("b", 1));
	node_request(n, 2, NODE_CHUNK, fetch.token, bytes_of("c", 1));
	mutex_lock(&n->mutex);
	assert_false(node_rpc_await(n, &change, 0));
	assert_true(node_rpc_await(n, &fetch, 0));
	mutex_unlock(&n->mutex);
	assert_string_equal(buf, "b");
	end();
}

/* How many of count requests with a body of len bytes node 1 serves. */
static uint32_t fetches_served(uint32_t count, size_t len)
{
	static const uint8_t body[12];
	struct node *n = node(1);
	uint32_t served = 0;

	while (count--)
		node_request(n, 2, NODE_FETCH, 1, bytes_of(body, len));
	mutex_lock(&n->mutex);
	while (node_repair_serve(n))
		served++;
	mutex_unlock(&n->mutex);
	return served;
}

static void short_and_surplus_fetches_are_dropped(void **state)
{
	(void)state;
	begin();
	assert_int_equal(fetches_served(1, 11), 0);
	assert_int_equal(fetches_served(NODE_REPAIR_REQUESTS + 1, 12), NODE_REPAIR_REQUESTS);
	end();
}

static bool node_1_starves(void)
{
	return coop_own_group() == 1;
}

static void a_peer_without_memory_for_a_chunk(void **state)
{
	uint8_t buf[CHUNK];

	(void)state;
	begin();
	mesh_cut(m, 3, true);
	mesh_fill(m, 1, CHUNK);
	OK(node_fetch(node(2), node(1)->st.applied, 0, buf, CHUNK));
	alloc_fail_ask = node_1_starves;
	assert_int_not_equal(node_fetch(node(2), node(1)->st.applied, 0, buf, CHUNK), VS_OK);
	alloc_fail_ask = NULL;
	end();
}

/* --- disks --- */

enum waiter { WAITER_NONE, WAITER_BARRIER, WAITER_PROPOSAL };

static void *await_entry(void *index)
{
	OK(node_wait(node(2), *(const uint64_t *)index));
	return NULL;
}

/* Node 2 learns of a commit with the next entry.  True: it applies that as soon as it syncs. */
static bool applies_during_sync(enum waiter waiter)
{
	struct node *n = node(2);
	struct node_proposal p;
	pthread_t thread;
	uint64_t index;
	bool applied;

	/* Neither a tick nor a heartbeat is due for a while. */
	for (uint64_t before = n->heartbeat_ms; n->heartbeat_ms == before;)
		usleep(100);
	OK(mesh_add(m, 1, "a", 1));
	usleep(500);
	index = n->st.last;
	if (waiter == WAITER_BARRIER)
		assert_int_equal(pthread_create(&thread, NULL, await_entry, &index), 0);
	mutex_lock(&n->mutex);
	assert_true(waiter != WAITER_PROPOSAL || node_slots_acquire(n, &p, 1, 0));
	mutex_unlock(&n->mutex);
	usleep(100);
	assert_true(n->st.applied < index);

	hangs[2] = true;
	OK(mesh_add(m, 1, "a", 1));
	usleep(500);
	applied = n->st.applied >= index;
	usleep(NODE_TICK_MS * 1000);
	assert_true(n->st.applied >= index);
	hangs[2] = false;

	if (waiter == WAITER_BARRIER)
		assert_int_equal(pthread_join(thread, NULL), 0);
	mutex_lock(&n->mutex);
	if (waiter == WAITER_PROPOSAL)
		node_slots_release(n, &p);
	mutex_unlock(&n->mutex);
	usleep(2 * NODE_TICK_MS * 1000);
	return applied;
}

static void a_sync_wakes_the_apply_thread_only_for_a_waiter(void **state)
{
	(void)state;
	begin();
	assert_true(applies_during_sync(WAITER_BARRIER));
	assert_true(applies_during_sync(WAITER_PROPOSAL));
	assert_false(applies_during_sync(WAITER_NONE));
	end();
}

static void F57_disk_hangs_for_good(void **state)
{
	(void)state;
	begin();
	hangs[1] = true;
	OK(mesh_add(m, 2, "a", 1));
	coop_sleep(25);
	assert_int_equal(failure[1], VS_ERR_IO_SYNC);
	expect(3, 2);
	end();
}

static bool writer_is_blocked(struct node *n)
{
	bool blocked;

	mutex_lock(&n->mutex);
	blocked = node_space_is_blocked(n);
	mutex_unlock(&n->mutex);
	return blocked;
}

/* Something else fills two disks while entries are on their way. */
static void F56_majority_cannot_write_at_all(void **state)
{
	(void)state;
	begin();
	for (uint32_t id = 2; id <= 3; id++)
		env_mem_set_capacity(mesh_disk(m, id), 1);
	flood(200, CHUNK);
	coop_sleep(3);
	assert_true(writer_is_blocked(node(2)) && writer_is_blocked(node(3)));
	assert_int_equal(mesh_add(m, 1, "a", 1), VS_ERR_NOSPC);
	mesh_stop(m, 3);
	env_mem_set_capacity(mesh_disk(m, 2), 0);
	coop_sleep(3);
	expect(2, 201);
	end();
}

/* A backup keeps it from being freed. */
static void F56_garbage_that_does_not_become_room(void **state)
{
	struct store_pin *pin;
	struct env_space disk;

	(void)state;
	begin();
	mesh_fill(m, 1, 256 * CHUNK);
	OK(store_pin(node(1)->store, true, &pin));
	OK(store_gc(node(1)->store, NULL, &(struct store_gc_result){0}));
	coop_sleep(1);
	OK(node(1)->cfg.env->ops->space(node(1)->cfg.env, &disk));
	env_mem_set_capacity(mesh_disk(m, 1), disk.total_bytes - disk.free_bytes + 256 * CHUNK);
	for (coop_sleep(1); node_free_space(node(1)); coop_sleep(1))
		mesh_fill(m, 1, 4 * CHUNK);
	coop_sleep(5);
	assert_int_equal(mesh_add(m, 2, "a", 1), VS_ERR_NOSPC);
	store_unpin(node(1)->store, pin);
	coop_sleep(1);
	OK(mesh_add(m, 2, "a", 1));
	end();
}

/* The old store or the empty one: the node is whole again in the end. */
static void a_rebuild_fails_anywhere(void **state)
{
	(void)state;
	for (uint64_t k = 1, calls = 1; k <= calls + 1; k++) {
		begin();
		OK(node(3)->cfg.env->ops->mkdir(node(3)->cfg.env, INSTALL_DIR));
		calls = env_mem_io_count(mesh_disk(m, 3));
		env_mem_fail_at(mesh_disk(m, 3), k, ENV_MEM_FAIL_ONCE);
		OK(node_rebuild(node(3)));
		usleep(10000);
		calls = env_mem_io_count(mesh_disk(m, 3)) - calls;
		env_mem_fail_at(mesh_disk(m, 3), 0, ENV_MEM_FAIL_NONE);
		mesh_renew(m, 3);
		expect(3, 1);
		end();
	}
}

static void nobody_to_rebuild_from(void **state)
{
	(void)state;
	begin_with(1, 0);
	assert_int_equal(node_rebuild(node(1)), VS_ERR_NOTSUP);
	end();
}

/* --- at the wrong moment --- */

/* From the time when this node did not lead: queued a second time it would be its own successor. */
static void late_refusal(void **state)
{
	struct node_proposal p;
	uint8_t refusal[16];
	struct node *n;

	(void)state;
	begin();
	n = node(1);
	mutex_lock(&n->mutex);
	assert_true(node_slots_acquire(n, &p, 1, 0));
	p.payload = payload_mark(bytes_of("", 0));
	node_slots_submit(n, &p);
	put_le64(refusal, p.session);
	put_le64(refusal + 8, p.sequence);
	node_slots_on_refusal(n, bytes_of(refusal, sizeof refusal));
	node_slots_resend(n);
	assert_int_equal(node_queue_bytes(n), p.payload->len);
	node_queue_clear(n);
	node_slots_release(n, &p);
	mutex_unlock(&n->mutex);
	payload_drop(p.payload);
	end();
}

static void checkpoint_now(void *n, const struct log_record *rec, bool happened, bool own)
{
	(void)happened;
	(void)rec;
	if (own)
		return;
	OK(store_checkpoint(((struct node *)n)->store, NULL));
	node_maintain(n);
}

/* The core hears of it only when it knows that the entry is applied. */
static void checkpoint_within_a_batch(void **state)
{
	uint64_t before;

	(void)state;
	begin();
	before = checkpoint(2);
	node_set_observer(node(2), checkpoint_now, node(2));
	OK(mesh_add(m, 1, "a", 1));
	expect(2, 2);
	assert_int_equal(checkpoint(2), before);
	end();
}

static void reads_fail(uint32_t id, bool fail)
{
	env_mem_fail_mask(mesh_disk(m, id), ENV_MEM_READ);
	env_mem_fail_at(mesh_disk(m, id), fail, ENV_MEM_FAIL_ON);
}

static void F59_leader_cannot_read_what_a_peer_lacks(void **state)
{
	struct node *n;

	(void)state;
	begin_with(3, 600000);
	n = node(1);
	mutex_lock(&n->mutex);
	node_log_set_memory_limit(n, 0);
	mutex_unlock(&n->mutex);
	mesh_cut(m, 3, true);
	for (int i = 0; i < 3; i++)
		OK(mesh_add(m, 1, "a", 1));
	coop_sleep(2);
	reads_fail(1, true);
	mesh_cut(m, 3, false);
	for (int i = 0; i < 50 && node_leads(node(1)); i++)
		usleep(10000);
	assert_true(!node_leads(node(1)) && node(1)->st.hard.era);
	reads_fail(1, false);
	expect(1, 4);
	end();
}

/* --- state transfer --- */

/* Node 3 is cut off, and the leader's log goes on without it. */
static void leave_behind(void)
{
	mesh_cut(m, 3, true);
	mesh_fill(m, 1, 6u << 20);
	coop_sleep(3);
	OK(store_checkpoint(node(1)->store, NULL));
	coop_sleep(2);
}

static void catch_up(void)
{
	mesh_cut(m, 3, false);
	coop_sleep(10);
	assert_true(mesh_wants_renewal(m, 3));
	mesh_renew(m, 3);
}

/* Found by the simulator: it refused the copy, as it had been told to apply the entries. */
static void F59_copy_for_entries_that_cannot_be_read(void **state)
{
	struct node *n;

	(void)state;
	begin();
	n = node(3);
	mutex_lock(&n->mutex);
	node_apply_claim(n);
	mutex_unlock(&n->mutex);
	OK(mesh_add(m, 1, "a", 1));
	coop_sleep(3);
	OK(store_checkpoint(node(1)->store, NULL));
	OK(mesh_add(m, 1, "a", 1));
	coop_sleep(2);
	mutex_lock(&n->mutex);
	node_log_note_damage(n, node_apply_index(n) + 1);
	mutex_unlock(&n->mutex);
	coop_sleep(1);
	mutex_lock(&n->mutex);
	node_apply_release(n);
	mutex_unlock(&n->mutex);
	catch_up();
	assert_false(node_is_whole(node(3))); /* it had acknowledged more than the copy has */
	expect(3, 3);
	end();
}

static void ask_for_piece(uint64_t index, uint64_t offset)
{
	struct node *n = node(1);
	struct raft_msg msg = {.type = MESSAGE_SNAPSHOT,
			       .from = 1,
			       .to = 3,
			       .index = index,
			       .offset = offset,
			       .members = raft_members(n->raft)};

	mutex_lock(&n->mutex);
	node_transfer_out_request(n, &msg);
	mutex_unlock(&n->mutex);
	usleep(1000);
}

/* The leader hears once more from node 3, and begins a copy that does not arrive. */
static void begin_sending(void)
{
	begin();
	leave_behind();
	message(3, 1,
		(struct raft_msg){.type = MESSAGE_APPEND_RESP,
				  .flags = MESSAGE_REJECT,
				  .index = node(3)->st.last + 1},
		bytes_of(NULL, 0));
	usleep(1000);
}

static void pieces_are_asked_for_out_of_order(void **state)
{
	(void)state;
	begin_sending();
	node_request(node(1), 3, NODE_TRANSFER_BASE, UINT64_MAX, bytes_of(NULL, 0));
	ask_for_piece(checkpoint(1), 12345);
	ask_for_piece(checkpoint(1) - 1, 12345);
	ask_for_piece(checkpoint(1), 1u << 30);
	catch_up();
	expect(3, 1);
	assert_true(node_leads(node(1)));
	end();
}

/* Found by the simulator: two leaders that could not read handed over in a storm. */
static void unfit_leader_hands_over_once_a_second(void **state)
{
	(void)state;
	begin_sending();
	mesh_cut(m, 2, true);
	reads_fail(1, true);
	for (int i = 0; i < 2; i++) {
		node(1)->raft->transfer_to = 0;
		ask_for_piece(checkpoint(1), FRAME_HEADER + FRAME_HEAD_LEN);
		node_maintain(node(1));
		assert_int_equal(node(1)->raft->transfer_to, i ? 0 : 2);
		message(3, 1,
			(struct raft_msg){.type = MESSAGE_APPEND_RESP,
					  .flags = MESSAGE_REJECT,
					  .index = node(1)->st.last},
			bytes_of(NULL, 0));
	}
	end();
}

static void piece(uint64_t index, struct bytes data)
{
	message(1, 3,
		(struct raft_msg){.type = MESSAGE_SNAPSHOT,
				  .index = index,
				  .log_term = 1,
				  .members = raft_members(node(1)->raft)},
		data);
}

/* An empty one, two at once, and the beginning of a copy that is older than what has come. */
static void pieces_that_are_of_no_use(void **state)
{
	static uint8_t buf[NODE_TRANSFER_PIECE];
	struct store_pin *pin;
	struct transfer_export *x;
	size_t len;

	(void)state;
	begin();
	leave_behind();
	OK(store_pin(node(1)->store, false, &pin));
	OK(transfer_export_open(node(1)->store, pin, NULL, &x));
	OK(transfer_export_read(x, buf, sizeof buf, &len));
	transfer_export_close(x);
	store_unpin(node(1)->store, pin);
	piece(100, bytes_of(NULL, 0));
	piece(101, bytes_of(buf, len));
	for (int i = 0; i < 2; i++) {
		usleep(1000);
		piece(i ? node(3)->st.last + 1 : 102, bytes_of(buf, len));
	}
	catch_up();
	expect(3, 1);
	end();
}

/* Something else has taken the room: the old store stays, and with it the vote. */
static void F56_copy_that_would_not_fit_anyhow(void **state)
{
	struct env_file *other;
	struct env *env;

	(void)state;
	begin();
	mesh_fill(m, 1, 6u << 20);
	leave_behind();
	env = node(3)->cfg.env;
	OK(env->ops->open(env, "other", ENV_WRITE | ENV_CREATE, &other));
	OK(env->ops->allocate(other, 0, 64u << 20));
	env->ops->close(other);
	env_mem_set_capacity(mesh_disk(m, 3), 64u << 20);
	mesh_cut(m, 3, false);
	coop_sleep(10);
	assert_false(mesh_wants_renewal(m, 3));
	OK(env->ops->unlink(env, "other"));
	catch_up();
	expect(3, 1);
	end();
}

/* Found by the simulator: a read that brought nothing made the node take a new identity. */
static void F41_identity_is_whole_or_not_there(void **state)
{
	(void)state;
	for (uint64_t k = 0; k < 400; k++) {
		struct env_mem *disk = env_mem_new(k);
		struct identity who = {.node = 1};
		enum vs_err written, err;

		env_mem_fail_at(disk, k % 8, ENV_MEM_FAIL_POWER);
		written = identity_write(env_mem_env(disk), &who);
		env_mem_crash(disk, ENV_MEM_TORN, k);
		err = identity_read(env_mem_env(disk), &who);
		assert_true(!err || (written && err == VS_ERR_NOENT));
		env_mem_fail_mask(disk, ENV_MEM_READ);
		env_mem_fail_at(disk, 1, ENV_MEM_FAIL_SHORT);
		/* the second copy answers */
		assert_int_equal(identity_read(env_mem_env(disk), &who), err);
		env_mem_free(disk);
	}
}

static void F59_leader_finds_damage_while_proposals_wait(void **state)
{
	struct node *n;

	(void)state;
	begin();
	n = node(1);
	flood(2, 0); /* the second waits for the write of the first */
	mutex_lock(&n->mutex);
	node_log_note_damage(n, node_apply_index(n));
	node_settle(n);
	mutex_unlock(&n->mutex);
	expect(2, 2);
	mutex_lock(&n->mutex);
	assert_true(node_queue_is_empty(n));
	mutex_unlock(&n->mutex);
	end();
}

static void a_slow_proposal_is_sent_once(void **state)
{
	uint32_t chunks = 0;
	uint64_t from;

	(void)state;
	begin_with(3, 60000);
	from = node(1)->raft->trail.last;
	mesh_set_link(m, 2, 1, &(struct mesh_link){.delay_ms = 2200});
	mesh_fill(m, 2, CHUNK);
	coop_sleep(5);
	while (from++ < node(1)->raft->trail.last)
		chunks += trail_len(&node(1)->raft->trail, from) > CHUNK;
	assert_int_equal(chunks, 1);
	end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(more_proposals_than_the_window_holds),
		cmocka_unit_test(proposals_wait_for_a_slot),
		cmocka_unit_test(a_read_waits_behind_those_of_others),
		cmocka_unit_test(F72_log_is_not_kept_at_any_price),
		cmocka_unit_test(F42_change_that_is_taken_back),
		cmocka_unit_test(repeated_change_is_not_refused),
		cmocka_unit_test(F14_a_second_leader_ends_the_node),
		cmocka_unit_test(F75_suspect_serves_nothing),
		cmocka_unit_test(chunks_that_nobody_asked_for),
		cmocka_unit_test(short_and_surplus_fetches_are_dropped),
		cmocka_unit_test(a_peer_without_memory_for_a_chunk),
		cmocka_unit_test(a_sync_wakes_the_apply_thread_only_for_a_waiter),
		cmocka_unit_test(F57_disk_hangs_for_good),
		cmocka_unit_test(F56_majority_cannot_write_at_all),
		cmocka_unit_test(F56_garbage_that_does_not_become_room),
		cmocka_unit_test(a_rebuild_fails_anywhere),
		cmocka_unit_test(nobody_to_rebuild_from),
		cmocka_unit_test(late_refusal),
		cmocka_unit_test(a_slow_proposal_is_sent_once),
		cmocka_unit_test(checkpoint_within_a_batch),
		cmocka_unit_test(F59_leader_cannot_read_what_a_peer_lacks),
		cmocka_unit_test(F59_copy_for_entries_that_cannot_be_read),
		cmocka_unit_test(pieces_are_asked_for_out_of_order),
		cmocka_unit_test(unfit_leader_hands_over_once_a_second),
		cmocka_unit_test(pieces_that_are_of_no_use),
		cmocka_unit_test(F56_copy_that_would_not_fit_anyhow),
		cmocka_unit_test(F41_identity_is_whole_or_not_there),
		cmocka_unit_test(F59_leader_finds_damage_while_proposals_wait),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
