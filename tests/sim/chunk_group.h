/* chunk_group: three members that store numbered chunks. */
#ifndef VS_TESTS_CHUNK_GROUP_H
#define VS_TESTS_CHUNK_GROUP_H

#include "engine/base/assert.h"
#include "tests/lib/coop.h"
#include "tests/lib/mesh.h"
#include "tests/lib/rand.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)
#define MIB (UINT64_C(1) << 20)
#define CHUNK (64u << 10)
#define CHUNKS 2048u

static struct {
	struct mesh *m;
	uint64_t index[CHUNKS]; /* of the entry that brought each chunk; 0: it is deleted */
	uint32_t count;
	uint32_t rebuilds[MESH_NODES + 1];
	bool caught_up; /* a restored node has said so */
} g;

static inline void news(void *arg, uint32_t id, const char *text)
{
	(void)arg;
	g.rebuilds[id] += strstr(text, "rebuilding this node") != NULL;
	g.caught_up |= strstr(text, "votes again") != NULL;
	if (getenv("TRACE"))
		printf("%8.3f node %u: %s\n", (double)coop_now_ns() / 1e9, id, text);
}

static inline struct store *store_of(uint32_t id)
{
	return replica_store(mesh_replica(g.m, id));
}

static inline struct node *node_of(uint32_t id)
{
	return replica_node(mesh_replica(g.m, id));
}

static inline struct node_status status_of(uint32_t id)
{
	struct node_status st;

	node_status(node_of(id), &st);
	return st;
}

/* Let time pass, and replace stores as the daemon does. */
static inline void run(uint32_t seconds)
{
	while (seconds--) {
		coop_sleep(1);
		for (uint32_t id = 1; id <= 3; id++)
			if (mesh_is_up(g.m, id) && mesh_wants_renewal(g.m, id))
				mesh_renew(g.m, id);
	}
}

/* Node 1 leads, and keeps the log for a silent node for absent_ms. */
static inline void begin(uint64_t seed, uint32_t absent_ms)
{
	struct mesh_config mc = {.count = 3,
				 .seed = seed,
				 .timeout_ms = 10000,
				 .absent_ms = absent_ms,
				 .scrubs = true,
				 .news = news};

	memset(&g, 0, sizeof g);
	coop_begin(seed, 30);
	mesh_new_with(&mc, &g.m);
	for (uint32_t id = 1; id <= 3; id++)
		OK(replica_barrier(mesh_replica(g.m, id)));
	OK(node_transfer_leadership(node_of(1), 1));
	run(3);
}

/* --- chunks --- */

static inline void fill(uint32_t number, uint8_t data[CHUNK])
{
	struct rnd r = rnd_of(number);

	rnd_fill(&r, data, CHUNK);
}

static inline enum vs_err put(uint32_t id)
{
	struct txn_result res;
	uint8_t data[CHUNK];
	enum vs_err err;
	struct txn t;

	vs_assert(g.count < CHUNKS);
	fill(g.count, data);
	txn_init(&t);
	t.data = bytes_of(data, CHUNK);
	txn_chunk(&t, 0, CHUNK, 1);
	err = replica_propose(mesh_replica(g.m, id), &t, &res);
	txn_fini(&t);
	if (!err)
		g.index[g.count++] = res.index;
	return err;
}

static inline void put_many(uint32_t id, uint64_t count)
{
	while (count--)
		OK(put(id));
}

static inline void delete_from(uint32_t id, uint32_t first)
{
	for (uint32_t i = first; i < g.count; i++) {
		struct txn_result res;
		struct txn t;
		struct key k;

		key_chunk(&k, g.index[i], 0);
		txn_init(&t);
		t.use_reserve = true;
		txn_ref(&t, &k, -1);
		OK(replica_propose(mesh_replica(g.m, id), &t, &res));
		txn_fini(&t);
		g.index[i] = 0;
	}
}

/* The number of chunks that the node cannot read, with the help of its peers. */
static inline uint32_t unreadable(uint32_t id)
{
	uint8_t want[CHUNK], have[CHUNK];
	uint32_t count = 0;

	OK(replica_barrier(mesh_replica(g.m, id)));
	for (uint32_t i = 0; i < g.count; i++) {
		enum vs_err err =
			g.index[i] ? store_chunk_read(store_of(id), g.index[i], 0, 0, have, CHUNK)
				   : VS_OK;

		fill(i, want);
		if (err)
			assert_int_equal(err, VS_ERR_CORRUPT_CHUNK);
		else if (g.index[i])
			assert_true(!memcmp(have, want, CHUNK));
		count += err != VS_OK;
	}
	return count;
}

/* Every node has all chunks, takes writes, and reports no fault. */
static inline void end_healthy(void)
{
	for (uint32_t id = 1; id <= 3; id++) {
		const struct node_status st = status_of(id);

		for (uint32_t i = 0; i < st.count; i++)
			assert_int_equal(st.peer[i].health.faults, 0);
		OK(put(id));
		assert_int_equal(unreadable(id), 0);
	}
	mesh_free(g.m);
}

#endif
