/*
 * test_fs_group: the file system on several nodes: seeds of the simulator, and
 * what it found, each as a schedule of its own.
 *
 * VS_SEEDS and VS_SEED_FIRST say which seeds.
 *
 * test-suite: long
 * test-schedule: slow
 */
#include "engine/base/assert.h"
#include "fs/fs.h"
#include "tests/lib/coop.h"
#include "tests/lib/verify.h"
#include "tests/lib/work.h"
#include "tests/sim/group_sim.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define SEEDS 48u
#define COUNTS_CASES 0 /* that takes many seeds, and has the same result in every build */
#else
#define SEEDS 128u
#define COUNTS_CASES 1
#endif

/* --- schedules --- */

struct group {
	struct mesh *m;
	struct fs *fs[MESH_NODES + 1];
	struct vfs_call c;
};

static void up(void *arg, uint32_t id)
{
	struct group *g = arg;
	struct fs_config fc = {.replica = mesh_replica(g->m, id),
			       .dirty_bytes = FS_DIRTY_MIN,
			       .stepped = true};

	vs_assert(fs_new(&fc, &g->fs[id]) == VS_OK);
}

static void down(void *arg, uint32_t id)
{
	struct group *g = arg;

	(void)fs_free(g->fs[id]);
}

static void begin(struct group *g)
{
	struct mesh_config mc = {
		.count = 3, .timeout_ms = 2000, .seed = 1, .up = up, .down = down, .arg = g};

	*g = (struct group){0};
	coop_begin(1, 30);
	mesh_new_with(&mc, &g->m);
	for (uint32_t id = 1; id <= 3; id++)
		OK(vfs_fresh(g->fs[id]));
}

static struct bytes nm(const char *name)
{
	return bytes_of(name, strlen(name));
}

/* Whether node `to` hears the others. */
static void hears(struct group *g, uint32_t to, bool does)
{
	for (uint32_t from = 1; from <= 3; from++)
		mesh_set_link(g->m, from, to, &(struct mesh_link){.cut = !does});
}

static struct vfs_handle *make_file(struct group *g, uint32_t id, const char *name)
{
	struct vfs_handle *h;
	struct vfs_attr a;

	OK(vfs_create(g->fs[id], &g->c, OBJECT_ROOT, nm(name), 0644, VFS_OPEN_WRITE, &h, &a));
	return h;
}

/*
 * A file was made, but the node does not hear that: it is there, marked as being made,
 * and nobody has it open.  Who renames it or links to it before it is swept makes it a real one;
 * else the end of the session leaves names that stand for nothing.
 */
static void F97_made_without_answer(void **state)
{
	uint64_t object[2];
	struct vfs_handle *h;
	struct vfs_attr a;
	struct group g;
	uint32_t id;

	(void)state;
	begin(&g);
	id = mesh_leader(g.m) % 3 + 1;
	vfs_release(g.fs[id], make_file(&g, id, "first")); /* now it has numbers for objects */
	for (int i = 0; i < 2; i++) {
		hears(&g, id, false);
		assert_int_equal(vfs_create(g.fs[id], &g.c, OBJECT_ROOT, nm(i ? "b" : "a"), 0644,
					    VFS_OPEN_WRITE, &h, &a),
				 VS_ERR_NO_QUORUM);
		hears(&g, id, true);
		while (vfs_fresh(g.fs[id]))
			;
		OK(vfs_lookup(g.fs[id], OBJECT_ROOT, nm(i ? "b" : "a"), &a));
		object[i] = a.id;
	}
	OK(vfs_rename(g.fs[id], &g.c, OBJECT_ROOT, nm("a"), OBJECT_ROOT, nm("c"), 0));
	OK(vfs_link(g.fs[id], &g.c, object[1], OBJECT_ROOT, nm("d"), &a));
	mesh_kill_process(g.m, id);
	mesh_start(g.m, id);
	while (vfs_fresh(g.fs[id]))
		;
	OK(vfs_lookup(g.fs[id], OBJECT_ROOT, nm("c"), &a));
	assert_int_equal(a.id, object[0]);
	OK(vfs_lookup(g.fs[id], OBJECT_ROOT, nm("d"), &a));
	assert_int_equal(a.id, object[1]);
	assert_int_equal(a.nlink, 2);
	mesh_free(g.m);
}

static void *collect(void *store)
{
	uint64_t contents = 0;
	bool more = true;

	while (more)
		vs_assert(!object_gc_step(store_keyspace(store), &more, &contents));
	return NULL;
}

/*
 * Two collect the same garbage at once, which takes several steps and shares its chunks
 * with a copy: each reference is dropped once.
 */
static void F85_two_collectors(void **state)
{
	static const uint8_t block[OBJECT_BLOCK];
	struct vfs_handle *from, *to;
	pthread_t thread[2];
	uint64_t copied;
	struct group g;
	char why[200];

	(void)state;
	begin(&g);
	from = make_file(&g, 1, "a");
	to = make_file(&g, 1, "b");
	for (uint64_t i = 0; i < 300; i++)
		OK(vfs_write(g.fs[1], &g.c, from, 2 * i * sizeof block, block, sizeof block,
			     false));
	OK(vfs_copy(g.fs[1], &g.c, from, 0, to, 0, 600 * sizeof block, &copied));
	OK(vfs_flush(g.fs[1], &g.c, to));
	/* "a" was never committed */
	OK(object_sweep_session(replica_keyspace(mesh_replica(g.m, 1)),
				replica_session(mesh_replica(g.m, 1)), NULL));
	for (int i = 0; i < 2; i++)
		vs_assert(!pthread_create(&thread[i], NULL, collect,
					  replica_store(mesh_replica(g.m, 1))));
	for (int i = 0; i < 2; i++)
		vs_assert(!pthread_join(thread[i], NULL));
	if (!verify_accounts(replica_store(mesh_replica(g.m, 1)), why, sizeof why))
		fail_msg("%s", why);
	mesh_free(g.m);
}

/* --- seeds --- */

static void runs(uint32_t faults, uint64_t share)
{
	struct group_sim_options o = {.ops = 400, .faults = faults, .with = GROUP_DEFAULT};
	uint64_t seeds = work_number("VS_SEEDS", SEEDS) / share + 1;

	o.seed = work_number("VS_SEED_FIRST", 1);
	assert_int_equal(group_sim_seeds(&o, seeds, 3), 0);
}

static void no_faults(void **state)
{
	(void)state;
	runs(0, 4);
}

static void F29_F37_F63_F64_F94_F95_F96_F97_weather(void **state)
{
	(void)state;
	runs(WEATHER_FAULTS, 1);
}

#if COUNTS_CASES
/* The seeds prove something only if they meet the cases of group_sim_counts: these bytes of it. */
static void meet_cases(uint32_t with, size_t from, size_t to)
{
	struct group_sim_options o = {.ops = 600, .faults = WEATHER_FAULTS, .with = with};
	uint64_t sum[sizeof(struct group_sim_counts) / sizeof(uint64_t)] = {0}, known = 0,
						       excused = 0;
	const size_t counters = to / sizeof *sum;
	size_t met = from / sizeof *sum;

	for (o.seed = 1; o.seed <= 20 || met < counters; o.seed++) {
		uint64_t counts[sizeof sum / sizeof *sum];
		struct group_sim_result r;

		if (o.seed > 1000)
			fail_msg("counter %zu of group_sim_counts stays 0", met);
		if (!group_sim_run(&o, &r))
			fail_msg("seed %llu: %s", (unsigned long long)o.seed, r.why);
		free(r.last);
		known += r.known;
		excused += r.counts.excused;
		memcpy(counts, &r.counts, sizeof counts);
		for (size_t n = 0; n < counters; n++)
			sum[n] += counts[n];
		while (met < counters && sum[met])
			met++;
	}
	print_message("%llu seeds met every case\n", (unsigned long long)o.seed - 1);
	assert_true(excused < known / 10);
}

static void runs_meet_every_case(void **state)
{
	(void)state;
	meet_cases(0, 0, offsetof(struct group_sim_counts, snapshots));
}

static void runs_meet_every_activity(void **state)
{
	(void)state;
	meet_cases(GROUP_DEFAULT, offsetof(struct group_sim_counts, snapshots),
		   sizeof(struct group_sim_counts));
}
#endif

/* Seeds that failed once; tests/README.md says why. */
static void found_before(void **state)
{
	static const uint64_t seeds[] = {58,   95,   112,  131,  883,  1010, 2102, 2126, 3920,
					 5736, 6242, 6488, 6992, 7566, 7689, 7945, 8635, 67167};

	(void)state;
	for (size_t i = 0; i < sizeof seeds / sizeof *seeds; i++) {
		struct group_sim_options o = {.seed = seeds[i],
					      .ops = 600,
					      .faults = WEATHER_FAULTS};

		assert_true(group_sim_apart(&o, 1));
	}
}

/* A client writes to the rest of a stored block after its session has taken the chunk. */
static void write_after_lost_content(void **state)
{
	struct group_sim_options o = {.seed = 910122,
				      .ops = 600,
				      .nodes = 3,
				      .faults = WEATHER_FAULTS,
				      .with = GROUP_DEFAULT};

	(void)state;
	assert_true(group_sim_apart(&o, 1));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_faults),
		cmocka_unit_test(found_before),
		cmocka_unit_test(write_after_lost_content),
		cmocka_unit_test(F29_F37_F63_F64_F94_F95_F96_F97_weather),
		cmocka_unit_test(F97_made_without_answer),
		cmocka_unit_test(F85_two_collectors),
#if COUNTS_CASES
		cmocka_unit_test(runs_meet_every_case),
		cmocka_unit_test(runs_meet_every_activity),
#endif
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
