/*
 * test_client_many: a thousand clients of three members.  Each caches one record, and must hear
 * of its change; a change of another record must cost none of them anything.
 *
 * test-suite: long
 */
#include "engine/object/object.h"
#include "tests/lib/coop.h"
#include "tests/lib/mesh.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define CLIENTS 60u
#else
#define CLIENTS 1000u
#endif

enum { NODES = 3, SHARED = 5000, UNSHARED = 6000, LEASE_MS = 300 };

static bool recall_nothing(void *arg, const struct replica_recall *what, bool own)
{
	(void)arg;
	(void)what;
	(void)own;
	return true;
}

static void set_size(struct replica *r, uint64_t id, uint64_t size)
{
	const struct object o = {.mode = S_IFREG, .nlink = 1, .size = size};
	struct txn_result result;
	struct txn t;

	txn_init(&t);
	object_txn_put(&t, id, &o, NULL);
	OK(replica_propose(r, &t, &result));
	txn_fini(&t);
}

/* As cache_fresh and a stat. */
static uint64_t size_of(struct replica *r, uint64_t id)
{
	struct object_raw raw;
	struct object o;

	if (!replica_lease_covers(r, id).object)
		OK(replica_lease_barrier(r, id, NULL));
	OK(object_get(replica_keyspace(r), id, &raw, &o));
	return o.size;
}

static void await_grant(struct replica *r, uint64_t id)
{
	for (uint32_t n = 0; size_of(r, id) && !replica_lease_covers(r, id).object; n++) {
		assert_true(n < 1000);
		usleep(10000);
	}
}

static struct service_stats sum_of(struct mesh *m)
{
	struct service_stats sum = {0}, one;

	for (uint32_t id = 1; id <= NODES; id++) {
		service_stats(cluster_service(replica_cluster(mesh_replica(m, id))), &one);
		sum.recalls += one.recalls;
		sum.watch_bytes += one.watch_bytes;
		sum.expired_sessions += one.expired_sessions;
	}
	return sum;
}

static void a_thousand_clients_stay_coherent(void **state)
{
	struct client **clients = calloc(CLIENTS, sizeof(struct client *));
	struct mesh *m;
	struct replica *writer;
	uint64_t recalls;

	(void)state;
	assert_non_null(clients);
	coop_begin(1, 30);
	m = mesh_new(NODES, 60000);
	for (uint32_t id = 1; id <= NODES; id++) {
		replica_lease_attach(mesh_replica(m, id), LEASE_MS, recall_nothing, NULL);
		OK(replica_barrier(mesh_replica(m, id)));
	}
	for (uint32_t n = 0; n < CLIENTS; n++) {
		struct client_config config = mesh_client_config(m, MESH_MOUNTS, n % NODES + 1);
		char why[CHANNEL_WHY_MAX];

		config.cache_bytes = 16u << 10;
		OK(client_open(&config, &clients[n], why));
	}
	writer = client_replica(clients[0]);
	for (uint64_t size = 1; size <= 3; size++) {
		set_size(writer, SHARED, size);
		for (uint32_t n = 0; n < CLIENTS; n++)
			assert_int_equal(size_of(client_replica(clients[n]), SHARED), size);
		for (uint32_t n = 0; n < CLIENTS; n++)
			await_grant(client_replica(clients[n]), SHARED);
	}
	recalls = sum_of(m).recalls;
	for (uint64_t size = 1; size <= 100; size++)
		set_size(mesh_replica(m, 1), UNSHARED, size);
	assert_true(recalls >= CLIENTS);
	assert_int_equal(sum_of(m).recalls, recalls);
	assert_true(sum_of(m).watch_bytes <= CLIENTS * UINT64_C(1024));
	assert_int_equal(sum_of(m).expired_sessions, 0);
	for (uint32_t n = 0; n < CLIENTS; n++)
		client_close(clients[n]);
	for (uint32_t id = 1; id <= NODES; id++)
		replica_lease_detach(mesh_replica(m, id));
	mesh_free(m);
	free(clients);
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(a_thousand_clients_stay_coherent)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
