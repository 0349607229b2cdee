/* test_node_health: nodes notice each other's faults, and raise no alarm without one. */
#include "tests/lib/mesh.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <unistd.h>

#include <cmocka.h>

/* Time is simulated. */
#define STEP_US 100000u
#define STEPS 300u

struct group {
	struct mesh *mesh;
	uint32_t leader, victim, witness;
};

static uint32_t faults(const struct group *g, uint32_t observer, uint32_t id)
{
	struct node_status status;

	assert_true(replica_cluster_status(mesh_replica(g->mesh, observer), &status));
	assert_int_equal(status.peer[id - 1].id, id);
	return status.peer[id - 1].health.faults;
}

static uint32_t all_faults(const struct group *g)
{
	uint32_t all = 0;

	for (uint32_t observer = 1; observer <= 3; observer++)
		for (uint32_t id = 1; id <= 3; id++)
			all |= faults(g, observer, id);
	return all;
}

static void await_fault(const struct group *g, uint32_t observer, uint32_t fault)
{
	for (unsigned i = 0; i < STEPS && !(faults(g, observer, g->victim) & fault); i++)
		usleep(STEP_US);
	assert_int_equal(faults(g, observer, g->victim) & fault, fault);
}

static void await_health(const struct group *g)
{
	for (unsigned i = 0; i < STEPS && all_faults(g); i++)
		usleep(STEP_US);
	assert_int_equal(all_faults(g), 0);
}

static struct group start(void)
{
	const struct mesh_config config = {.count = 3, .absent_ms = 600000, .seed = 1};
	struct group g = {0};

	mesh_new_with(&config, &g.mesh);
	await_health(&g);
	g.leader = mesh_leader(g.mesh);
	g.victim = g.leader % 3 + 1;
	g.witness = g.victim % 3 + 1;
	return g;
}

static void no_alarm_when_idle_or_busy(void **state)
{
	struct group g = start();

	(void)state;
	for (unsigned i = 0; i < STEPS; i++) {
		if (i > STEPS / 2)
			assert_int_equal(mesh_add(g.mesh, g.leader, "a", 1), VS_OK);
		assert_int_equal(all_faults(&g), 0);
		usleep(STEP_US);
	}
	assert_int_equal(node_elections(replica_node(mesh_replica(g.mesh, g.witness))), 1);
	mesh_free(g.mesh);
}

static void follower_cut_off_from_the_leader(void **state)
{
	struct group g = start();

	(void)state;
	mesh_set_link(g.mesh, g.leader, g.victim, &(struct mesh_link){.cut = true});
	assert_int_equal(mesh_add(g.mesh, g.leader, "a", 1), VS_OK);
	await_fault(&g, g.witness, NODE_FAULT_ISOLATED);
	await_fault(&g, g.witness, NODE_FAULT_BEHIND);
	await_fault(&g, g.leader, NODE_FAULT_ISOLATED);
	mesh_set_link(g.mesh, g.leader, g.victim, &(struct mesh_link){.cut = false});
	await_health(&g);
	mesh_free(g.mesh);
}

static void await_broken_link(const struct group *g, uint32_t observer, uint32_t to)
{
	struct node_status status;
	unsigned steps = 0;

	do {
		assert_true(steps++ < STEPS);
		usleep(STEP_US);
		assert_true(replica_cluster_status(mesh_replica(g->mesh, observer), &status));
	} while (status.peer[g->victim - 1].health.undialable != to);
}

/* They could not elect its successor. */
static void the_leader_sees_a_broken_link_between_followers(void **state)
{
	struct group g = start();

	(void)state;
	mesh_set_link(g.mesh, g.witness, g.victim, &(struct mesh_link){.cut = true});
	await_broken_link(&g, g.leader, g.witness);
	await_broken_link(&g, g.witness, g.witness);
	mesh_set_link(g.mesh, g.witness, g.victim, &(struct mesh_link){.cut = false});
	await_broken_link(&g, g.leader, 0);
	mesh_free(g.mesh);
}

static void wait_while_set(void *flag, const char *name)
{
	(void)name;
	while (atomic_load((atomic_bool *)flag))
		usleep(STEP_US);
}

static void follower_with_a_hung_disk(void **state)
{
	static atomic_bool hung = true;
	struct group g = start();

	(void)state;
	env_mem_set_sync_hook(mesh_disk(g.mesh, g.victim), wait_while_set, &hung);
	assert_int_equal(mesh_add(g.mesh, g.leader, "a", 1), VS_OK);
	for (uint32_t observer = 1; observer <= 3; observer++)
		await_fault(&g, observer, NODE_FAULT_DISK_HUNG);
	atomic_store(&hung, false);
	await_health(&g);
	mesh_free(g.mesh);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_alarm_when_idle_or_busy),
		cmocka_unit_test(follower_cut_off_from_the_leader),
		cmocka_unit_test(follower_with_a_hung_disk),
		cmocka_unit_test(the_leader_sees_a_broken_link_between_followers),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
