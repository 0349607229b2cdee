/*
 * test_group_counters: three or five real replicas whose threads take turns by
 * a seed (coop.h), in bad weather, while users on all nodes count.
 *
 * Each addition that was acknowledged happened once, an unknown one at most once
 * (F29, F97); who reads sees every addition that ended before, on whatever node
 * (P4, F33, F34); afterwards all nodes say the same (P6, F63).
 *
 * VS_SEEDS and VS_SEED_FIRST say which seeds; TRACE=1 prints what happens.
 */
#include "engine/base/assert.h"
#include "engine/base/thread.h"
#include "tests/lib/coop.h"
#include "tests/sim/fault_schedule.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define USERS 6u
#define TIMEOUT_MS 2000u
#define STEPS 500u

struct count {
	struct mesh *m;
	uint32_t nodes;
	bool stop;
	int64_t begun, done, unknown; /* additions */
	uint64_t reads;
	uint64_t seed;
};

struct user {
	struct count *c;
	struct rnd rnd;
};

static void say(void *arg, const char *text)
{
	(void)arg;
	if (getenv("TRACE"))
		printf("%9.3f %s\n", (double)coop_now_ns() / 1e9, text);
}

static void wrong(const struct count *c, const char *what, int64_t have, int64_t lo, int64_t hi)
{
	printf("seed %llu: %s: %lld, not %lld to %lld\n", (unsigned long long)c->seed, what,
	       (long long)have, (long long)lo, (long long)hi);
	fflush(stdout);
	abort();
}

static bool is_unknown(enum vs_err err)
{
	return err == VS_ERR_STOPPED || err == VS_ERR_NO_QUORUM;
}

static void add(struct count *c, uint32_t id)
{
	enum vs_err err;

	c->begun++;
	err = mesh_add(c->m, id, "sum", 1);
	if (is_unknown(err))
		c->unknown++;
	else if (err)
		wrong(c, vs_err_name(err), (int64_t)err, 0, 0);
	else
		c->done++;
}

static void look(struct count *c, uint32_t id)
{
	int64_t lo = c->done, have;
	enum vs_err err = mesh_value(c->m, id, "sum", &have);

	if (is_unknown(err))
		return;
	if (err)
		wrong(c, vs_err_name(err), (int64_t)err, 0, 0);
	if (have < lo || have > c->begun)
		wrong(c, "P4: read", have, lo, c->begun);
	c->reads++;
}

static void *use(void *arg)
{
	struct user *u = arg;

	while (!u->c->stop) {
		uint32_t id = 1 + (uint32_t)rnd_below(&u->rnd, u->c->nodes);

		(rnd_chance(&u->rnd, 1, 3) ? look : add)(u->c, id);
		usleep((useconds_t)rnd_below(&u->rnd, 30000));
	}
	return NULL;
}

static uint64_t run(uint64_t seed, struct count *c)
{
	static const uint32_t calms[] = {0, 3, 30, 300};
	struct rnd r = rnd_of(seed);
	struct weather w = {.say = say};
	struct user user[USERS];
	pthread_t thread[USERS];
	int64_t end = 0, have;

	*c = (struct count){.seed = seed, .nodes = rnd_chance(&r, 1, 4) ? 5 : 3};
	coop_begin(seed, calms[rnd_below(&r, 4)]);
	mesh_new_with(&(struct mesh_config){.count = c->nodes,
					    .timeout_ms = TIMEOUT_MS,
					    .seed = seed},
		      &c->m);
	w.m = c->m;
	w.nodes = w.victim = c->nodes;
	/* disks that fail are for test_fs_group */
	weather_begin(&w, seed, (WEATHER_FAIL - 1) | WEATHER_OPTIONS | WEATHER_RESTORE);
	for (uint32_t i = 0; i < USERS; i++) {
		user[i] = (struct user){c, rnd_of(seed * USERS + i)};
		vs_assert(!pthread_create(&thread[i], NULL, use, &user[i]));
	}
	for (uint32_t i = 0; i < STEPS; i++) {
		weather_step(&w);
		usleep(10000);
	}
	weather_end(&w);
	c->stop = true;
	for (uint32_t i = 0; i < USERS; i++)
		vs_assert(!pthread_join(thread[i], NULL));
	for (uint32_t id = 1; id <= c->nodes; id++) {
		enum vs_err err;

		while (is_unknown(err = mesh_value(c->m, id, "sum", &have))) {
			usleep(1000); /* a node that installs a snapshot fails calls at once */
			weather_tend(&w);
			if (coop_now_ns() > UINT64_C(100000000000))
				wrong(c, "P6: no quorum with all nodes there", (int64_t)err, 0, 0);
		}
		if (err || have < c->done || have > c->done + c->unknown || have < end)
			wrong(c, "at the end", have, c->done, c->done + c->unknown);
		/* An addition that timed out may commit only now: ask every node again. */
		if (id > 1 && have > end)
			id = 0;
		end = have;
	}
	mesh_free(c->m);
	return coop_trace();
}

static uint64_t number(const char *name, uint64_t otherwise)
{
	const char *s = getenv(name);

	return s ? strtoull(s, NULL, 0) : otherwise;
}

static void weather(void **state)
{
	uint64_t first = number("VS_SEED_FIRST", 1), seeds = number("VS_SEEDS", 20);
	int64_t done = 0, unknown = 0;
	uint64_t reads = 0;
	struct count c;

	(void)state;
	for (uint64_t seed = first; seed < first + seeds; seed++) {
		uint64_t trace = run(seed, &c);

		say(NULL, "end");
		if (getenv("TRACE"))
			printf("seed %llu: trace %016llx, %llu turns\n", (unsigned long long)seed,
			       (unsigned long long)trace, (unsigned long long)coop_turns());
		done += c.done;
		unknown += c.unknown;
		reads += c.reads;
	}
	printf("# %lld additions, %lld unknown, %llu reads\n", (long long)done, (long long)unknown,
	       (unsigned long long)reads);
	assert_true(done && reads);
}

/* The same seed is the same run, to the last turn. */
static void repeated(void **state)
{
	struct count a, b;

	(void)state;
	for (uint64_t seed = 1; seed <= 3; seed++) {
		uint64_t trace = run(seed, &a);

		assert_int_equal(run(seed, &b), trace);
		assert_int_equal(a.done, b.done);
		assert_int_equal(a.reads, b.reads);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(weather),
		cmocka_unit_test(repeated),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
