/*
 * Named snapshots are taken, read, restored and deleted under faults, and compared with a model
 * (E30).  At the end everything is deleted, and nothing may be left (E31).
 * VS_SEEDS and VS_SEED_FIRST choose the runs; VS_TRACE prints the faults.
 */
#include "engine/repair/object_check.h"
#include "fs/snapshot/restore.h"
#include "tests/lib/alloc_fail.h"
#include "tests/lib/coop.h"
#include "tests/lib/work.h"
#include "tests/sim/fault_schedule.h"
#include "tests/sim/named_model.h"
#include "tests/unit/test_fs_util.h"

#include <unistd.h>

#define OPERATIONS 150u
#define NODES 3u
#define TIMEOUT_S 200u

static uint64_t seed;

static void expect_either(const struct named_model *have, const struct named_model *before,
			  const struct named_model *after)
{
	if (memcmp(have, before, sizeof *have) != 0 && memcmp(have, after, sizeof *have) != 0)
		fail_msg("seed %llu: the file system differs from the model",
			 (unsigned long long)seed);
}

static void inconsistent(void *arg, const char *text)
{
	(void)arg;
	fail_msg("seed %llu: %s", (unsigned long long)seed, text);
}

/* No fault explains an error such as "no such file". */
static void expect_fault(enum vs_err err)
{
	if (vs_err_class(err) == VS_CLASS_USER)
		inconsistent(NULL, vs_err_name(err));
}

static void arm_fault(struct world *w, struct rnd *rnd)
{
	static const enum env_mem_fail kinds[] = {ENV_MEM_FAIL_POWER, ENV_MEM_FAIL_ONCE,
						  ENV_MEM_FAIL_NOSPC, ENV_MEM_FAIL_GARBLE};
	uint64_t kind = rnd_below(rnd, 5), at = rnd_between(rnd, 1, 12);

	env_mem_fail_mask(w->env, kind == 3 ? ENV_MEM_READ : ENV_MEM_CHANGES | ENV_MEM_READ);
	if (kind < 4)
		env_mem_fail_at(w->env, at, kinds[kind]);
	alloc_fail_armed = kind == 4;
	alloc_fail_at = alloc_fail_count + rnd_between(rnd, 1, 3 * at);
}

static void run_one_node(void)
{
	const struct object_check_config check = {.say = inconsistent};
	struct world w = {.env = env_mem_new(seed), .stepped = true};
	struct named_model model = {.live.exists = 1};
	struct rnd rnd = rnd_of(seed);

	world_up(&w);
	for (uint32_t i = 0; i < OPERATIONS; i++) {
		struct named_model before = model, after = model;
		bool fault = rnd_chance(&rnd, 1, 4);
		enum vs_err err;

		if (fault)
			arm_fault(&w, &rnd);
		err = nm_operate(&after, w.fs, &rnd);
		if (rnd_chance(&rnd, 1, 3))
			(void)replica_step_maintain(w.replica);
		alloc_fail_armed = false;
		expect_fault(err);
		assert_true(fault || !err);
		if (fault) {
			env_mem_power_off(w.env);
			world_revive(&w, (enum env_mem_crash)rnd_below(&rnd, ENV_MEM_MASK));
			OK(object_check(w.store, &check, &(struct object_check_result){0}));
			OK(vfs_restore_sweep(w.fs, NULL));
		}
		OK(nm_load(&model, w.fs));
		expect_either(&model, err ? &before : &after, &after);
	}
	OK(nm_delete_all(w.fs));
	world_free(&w);
}

struct group {
	struct weather weather;
	struct fs *fs[NODES + 1];
	struct rnd rnd;
	struct named_model before, after, loaded;
	uint32_t operations;
	bool working;
};

static void trace(void *arg, const char *text)
{
	(void)arg;
	if (getenv("VS_TRACE"))
		fprintf(stderr, "%8.3f %s\n", (double)coop_now_ns() / 1e9, text);
}

static void node_up(void *arg, uint32_t id)
{
	struct group *g = arg;
	const struct fs_config config = {.replica = mesh_replica(g->weather.m, id),
					 .dirty_bytes = FS_DIRTY_MIN,
					 .commit_ms = 500,
					 .grace_ms = 1500};
	enum vs_err err;

	while ((err = fs_new(&config, &g->fs[id])))
		assert_int_equal(err, VS_ERR_NOMEM);
}

static void node_down(void *arg, uint32_t id)
{
	(void)fs_free(((struct group *)arg)->fs[id]);
}

static void node_failed(void *arg, uint32_t id, enum vs_err err)
{
	struct group *g = arg;

	if (err == VS_ERR_INTERNAL || !weather_excuses(&g->weather, id))
		inconsistent(NULL, vs_err_name(err));
	weather_node_failed(&g->weather, id);
}

static void node_logs(void *arg, uint32_t id, const char *text)
{
	(void)id;
	trace(arg, text);
	if (strstr(text, "state at index")) /* F75 */
		inconsistent(NULL, text);
}

/* Work on any node until an operation has an unknown outcome. */
static void *user(void *arg)
{
	struct group *g = arg;

	while (g->operations++ < OPERATIONS && !memcmp(&g->before, &g->after, sizeof g->after)) {
		uint32_t id = (uint32_t)rnd_between(&g->rnd, 1, NODES);
		enum vs_err err;

		usleep((useconds_t)rnd_below(&g->rnd, 100000));
		if (!mesh_enter(g->weather.m, id))
			continue;
		if (rnd_chance(&g->rnd, 1, 5)) {
			err = nm_load(&g->loaded, g->fs[id]);
			if (!err)
				expect_either(&g->loaded, &g->after, &g->after);
		} else {
			err = nm_operate(&g->after, g->fs[id], &g->rnd);
			if (!err)
				g->before = g->after;
		}
		mesh_leave(g->weather.m, id);
		trace(g, vs_err_name(err));
	}
	g->working = false;
	return NULL;
}

/* Without faults, step soon succeeds on all nodes. */
static void on_all(struct group *g, enum vs_err (*step)(struct group *g, uint32_t id))
{
	for (uint32_t second = 0, done = 0; done < NODES; second++) {
		if (second == TIMEOUT_S)
			inconsistent(NULL, "the cluster does not settle, or space has leaked");
		coop_sleep(1);
		weather_tend(&g->weather);
		done = 0;
		for (uint32_t id = 1; id <= NODES; id++) {
			enum vs_err err;

			if (!mesh_enter(g->weather.m, id))
				continue;
			err = replica_barrier(mesh_replica(g->weather.m, id));
			if (!err)
				err = step(g, id);
			mesh_leave(g->weather.m, id);
			if (vs_err_class(err) == VS_CLASS_DAMAGE)
				node_failed(g, id, err);
			done += !err;
		}
	}
}

/* A proposal that was given up is ordered before this one, or never. */
static enum vs_err settle(struct group *g, uint32_t id)
{
	struct vfs_call call = {0};
	struct vfs_attr attr;
	struct fs_stats stats;

	fs_stats(g->fs[id], &stats);
	if (stats.dirty_bytes || !node_is_whole(replica_node(mesh_replica(g->weather.m, id))))
		return VS_ERR_BUSY;
	return vfs_setattr(g->fs[id], &call, OBJECT_ROOT, &(struct vfs_setattr){0}, &attr);
}

static enum vs_err compare(struct group *g, uint32_t id)
{
	enum vs_err err = nm_load(&g->loaded, g->fs[id]);

	if (!err) {
		expect_either(&g->loaded, &g->before, &g->after);
		g->before = g->after = g->loaded;
	}
	return err;
}

static enum vs_err delete_all(struct group *g, uint32_t id)
{
	return nm_delete_all(g->fs[id]);
}

static void run_three_nodes(void)
{
	struct group g = {.rnd = rnd_of(seed), .after.live.exists = 1};
	const struct mesh_config config = {.count = NODES,
					   .timeout_ms = 2000,
					   .lease_ms = 3000,
					   .segment_bytes = LOG_SEGMENT_MIN,
					   .seed = seed,
					   .up = node_up,
					   .down = node_down,
					   .failed = node_failed,
					   .news = node_logs,
					   .arg = &g};

	g.weather = (struct weather){.nodes = NODES,
				     .victim = 1 + (uint32_t)(seed % NODES),
				     .say = trace};
	coop_begin(seed, (uint32_t)(seed % 4) * 10);
	mesh_new_with(&config, &g.weather.m);
	on_all(&g, compare);
	while (g.operations < OPERATIONS) {
		pthread_t thread;

		g.working = true;
		weather_begin(&g.weather, seed << 20 | g.operations, WEATHER_FAULTS);
		assert_int_equal(pthread_create(&thread, NULL, user, &g), 0);
		for (; g.working; usleep(10000))
			weather_step(&g.weather);
		assert_int_equal(pthread_join(thread, NULL), 0);
		weather_end(&g.weather);
		on_all(&g, settle);
		on_all(&g, compare);
	}
	on_all(&g, delete_all);
	for (uint32_t id = 1; id <= NODES; id++)
		mesh_kill_process(g.weather.m, id);
	mesh_free(g.weather.m);
}

static void each_seed(void (*run)(void))
{
	uint64_t first = work_number("VS_SEED_FIRST", 1);

	for (seed = first; seed < first + work_number("VS_SEEDS", 20); seed++)
		run();
}

static void one_node(void **state)
{
	(void)state;
	each_seed(run_one_node);
}

static void three_nodes(void **state)
{
	(void)state;
	each_seed(run_three_nodes);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_node),
		cmocka_unit_test(three_nodes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
