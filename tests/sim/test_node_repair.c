/*
 * test_node_repair: what the disk of one node of three spoils is had again from
 * the others; and a full one is waited for.
 */
#include "consensus/node/node_apply.h"
#include "consensus/node/node_space.h"
#include "consensus/node/node_writer.h"
#include "engine/store/replog_int.h"
#include "tests/lib/coop.h"
#include "tests/lib/mesh.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)
#define DATA (64u << 10)

static uint32_t other(uint32_t id)
{
	return id % 3 + 1;
}

static struct node *node_of(struct mesh *m, uint32_t id)
{
	return replica_node(mesh_replica(m, id));
}

static void expect(struct mesh *m, uint32_t id, int64_t want)
{
	int64_t have = -1;
	enum vs_err err;

	err = mesh_value(m, id, "a", &have);
	/* whether entries come or a whole copy depends on who leads */
	if (err == VS_ERR_NO_QUORUM) {
		mesh_renew(m, id);
		err = mesh_value(m, id, "a", &have);
	}
	OK(err);
	assert_int_equal(have, want);
}

/* Flip a byte of entry index in the log of node id, off bytes behind its record's start. */
static void spoil(struct mesh *m, uint32_t id, uint64_t index, uint32_t off)
{
	struct store *s = replica_store(mesh_replica(m, id));
	struct log_segment segs[64];
	struct replog_slot slot;
	char name[32] = "";
	uint32_t n = log_segments(s->log, segs, 64);

	assert_true(replog_find(s->replog, index, &slot));
	for (uint32_t i = 0; i < n && i < 64; i++)
		if (segs[i].id == slot.segment)
			snprintf(name, sizeof name, "log/%08x", segs[i].slot);
	assert_true(env_mem_flip(mesh_disk(m, id), name, slot.off + off, 0x10));
}

/* --- log entries --- */

/* Nobody applies entries on the node until thaw. */
static void freeze(struct node *n)
{
	mutex_lock(&n->mutex);
	while (node_apply_is_claimed(n)) {
		mutex_unlock(&n->mutex);
		usleep(100);
		mutex_lock(&n->mutex);
	}
	node_apply_claim(n);
	mutex_unlock(&n->mutex);
}

static void thaw(struct node *n)
{
	mutex_lock(&n->mutex);
	node_apply_release(n);
	cond_signal(&n->cond.apply);
	mutex_unlock(&n->mutex);
}

/* The next transaction to apply on the node, once it is there and committed. */
static uint64_t next_txn(struct node *n)
{
	for (;;) {
		uint64_t index, to, term;
		uint8_t type = LOG_NOOP;
		uint32_t len;

		mutex_lock(&n->mutex);
		index = node_apply_index(n) + 1;
		to = node_writer_is_busy(n) ? 0 : node_apply_limit(n);
		mutex_unlock(&n->mutex);
		for (; index <= to; index++) {
			OK(replog_info(n->store, index, &term, &type, &len));
			if (type == LOG_TXN)
				return index;
		}
		usleep(100);
	}
}

/* An entry is spoilt between its write and its use, on a follower and on the leader (F59). */
static void entry_again(uint32_t off, uint32_t bytes, bool renewed)
{
	struct mesh *m = mesh_new(3, 0);

	for (int64_t round = 1; round <= 2; round++) {
		uint32_t id, leader;
		struct node *n;

		OK(mesh_add(m, 1, "a", 1));
		leader = mesh_leader(m);
		id = round == 1 ? other(leader) : leader;
		expect(m, id, 2 * round - 1);
		n = node_of(m, id);
		freeze(n);
		OK(mesh_add(m, other(id), "a", 1));
		for (uint32_t i = 0; i < bytes; i++)
			spoil(m, id, next_txn(n), off + i);
		thaw(n);
		if (renewed)
			mesh_renew(m, id);
		expect(m, id, 2 * round);
		while (!node_is_whole(node_of(m, id)))
			usleep(1000);
	}
	/* it counts again */
	mesh_cut(m, 1, true);
	OK(mesh_add(m, 2, "a", 1));
	expect(m, 3, 5);
	mesh_free(m);
}

static void body_again(void **state)
{
	(void)state;
	entry_again(LOG_RECORD_HEADER, 1, false);
	entry_again(8, 1, false);
}

/* Without its header it cannot be put back: the node starts again and has the end of its log sent.
 */
static void header_again(void **state)
{
	(void)state;
	entry_again(8, 2, true);
}

/* A call does not wait longer than it may for an entry that nobody can send. */
static void nobody_has_it(void **state)
{
	struct mesh *m = mesh_new(3, 1500);
	uint64_t index;
	struct node *n;
	uint32_t id;
	int64_t have;

	(void)state;
	while (mesh_add(m, 1, "a", 1) == VS_ERR_NO_QUORUM)
		;
	id = other(mesh_leader(m));
	n = node_of(m, id);
	freeze(n);
	while (mesh_add(m, other(id), "b", 1) == VS_ERR_NO_QUORUM)
		;
	index = next_txn(n);
	mesh_cut(m, id, true);
	spoil(m, id, index, LOG_RECORD_HEADER);
	thaw(n);
	assert_int_equal(node_wait(n, index), VS_ERR_NO_QUORUM);
	mesh_cut(m, id, false);
	while (mesh_value(m, id, "b", &have) == VS_ERR_NO_QUORUM)
		;
	assert_true(have >= 1);
	mesh_free(m);
}

/* An applied entry that the leader cannot read any more, but has to send. */
static void old_entry(void **state)
{
	struct mesh *m = mesh_new(3, 0);
	uint32_t leader, behind;
	uint64_t index;
	struct node *n;

	(void)state;
	OK(mesh_add(m, 1, "a", 1));
	leader = mesh_leader(m);
	behind = other(leader);
	expect(m, behind, 1);
	mesh_cut(m, behind, true);
	n = node_of(m, leader);
	mutex_lock(&n->mutex);
	index = n->st.last + 1;
	mutex_unlock(&n->mutex);
	OK(mesh_add(m, leader, "a", 1));
	expect(m, leader, 2);
	spoil(m, leader, index, LOG_RECORD_HEADER);
	mutex_lock(&n->mutex);
	/* The entry has to be read from the disk, as if much had happened since. */
	node_log_set_memory_limit(n, 0);
	node_log_trim(n);
	mutex_unlock(&n->mutex);
	mesh_cut(m, behind, false);
	expect(m, behind, 2);
	while (!node_is_whole(n))
		usleep(1000);
	mesh_free(m);
}

/* --- file data --- */

static uint64_t put_data(struct mesh *m, uint8_t *data)
{
	struct txn_result res;
	struct txn t;

	for (uint32_t i = 0; i < DATA; i++)
		data[i] = (uint8_t)(i * 7 + i / 251);
	txn_init(&t);
	t.data = bytes_of(data, DATA);
	txn_chunk(&t, 0, DATA, 1);
	OK(replica_propose(mesh_replica(m, 1), &t, &res));
	txn_fini(&t);
	return res.index;
}

static void spoil_data(struct mesh *m, uint32_t id, uint64_t index)
{
	struct store *s = replica_store(mesh_replica(m, id));
	struct replog_slot slot;

	assert_true(replog_find(s->replog, index, &slot));
	spoil(m, id, index, record_head_len(slot.meta_len, slot.data_len) + 5000);
}

/* A read of spoilt file data has it from another node, if one has it (P5). */
static void data_again(void **state)
{
	struct mesh *m = mesh_new(3, 0);
	uint8_t *data = malloc(DATA), *back = calloc(1, DATA);
	uint64_t index = put_data(m, data);

	(void)state;
	for (uint32_t id = 1; id <= 3; id++)
		OK(replica_barrier(mesh_replica(m, id)));
	spoil_data(m, 1, index);
	spoil_data(m, 2, index);
	for (uint32_t id = 1; id <= 2; id++) {
		struct store *s = replica_store(mesh_replica(m, id));
		struct store_stats st;

		memset(back, 0, DATA);
		OK(store_chunk_read(s, index, 0, 0, back, DATA));
		assert_memory_equal(back, data, DATA);
		store_stats(s, &st);
		assert_int_equal(st.repaired_chunks, 1);
	}
	mesh_free(m);
	m = mesh_new(3, 0);
	index = put_data(m, data);
	for (uint32_t id = 1; id <= 3; id++) {
		OK(replica_barrier(mesh_replica(m, id)));
		spoil_data(m, id, index);
	}
	for (uint32_t id = 1; id <= 3; id++)
		assert_int_equal(store_chunk_read(replica_store(mesh_replica(m, id)), index, 0, 0,
						  back, DATA),
				 VS_ERR_CORRUPT_CHUNK);
	mesh_free(m);
	free(data);
	free(back);
}

/* --- a full disk --- */

/* A follower without room waits, however long, and goes on when there is some. */
static void full(void **state)
{
	struct mesh *m = mesh_new(3, 0);
	uint32_t leader, id;
	struct node *n;
	bool waits = false;

	(void)state;
	OK(mesh_add(m, 1, "a", 1));
	leader = mesh_leader(m);
	id = other(leader);
	n = node_of(m, id);
	env_mem_set_capacity(mesh_disk(m, id), 1);
	while (!waits) {
		mesh_fill(m, leader, 1u << 20);
		mutex_lock(&n->mutex);
		waits = node_space_is_blocked(n);
		mutex_unlock(&n->mutex);
	}
	/* longer than a disk may hang */
	coop_sleep(30);
	OK(mesh_add(m, leader, "a", 1));
	env_mem_set_capacity(mesh_disk(m, id), 0);
	expect(m, id, 2);
	mesh_free(m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(body_again), cmocka_unit_test(header_again),
		cmocka_unit_test(old_entry),  cmocka_unit_test(nobody_has_it),
		cmocka_unit_test(data_again), cmocka_unit_test(full),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
