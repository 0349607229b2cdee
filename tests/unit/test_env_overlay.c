/*
 * test_env_overlay: an overlay behaves as a copy of what is below would, and
 * leaves that as it is.
 */
#include "engine/base/env_overlay.h"
#include "tests/lib/verify.h"
#include "tests/lib/work.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define NAMES 6u
#define BYTES 60000u

static const char *name_of(uint64_t i)
{
	static const char *const names[NAMES] = {"a", "b", "log/1", "log/2", "log/3", "c"};

	return names[i % NAMES];
}

static enum vs_err count_name(void *arg, const char *name)
{
	/* order does not matter */
	*(uint64_t *)arg += 1 + (uint64_t)name[0] * 1000;
	return VS_OK;
}

/* One operation from r; a number that stands for its result. */
static uint64_t one(struct env *e, struct rnd r)
{
	static uint8_t buf[BYTES];
	uint64_t what = rnd_below(&r, 8), off = rnd_below(&r, BYTES), len = rnd_below(&r, 20000);
	const char *name = name_of(rnd_next(&r));
	struct env_file *f;
	uint64_t size = 0, sum = 0;
	size_t got = 0;
	enum vs_err err;

	if (what == 0 && rnd_chance(&r, 1, 3))
		return (uint64_t)e->ops->unlink(e, name);
	if (what == 1) {
		err = e->ops->list(e, rnd_chance(&r, 1, 2) ? "log" : "", count_name, &sum);
		return sum + (uint64_t)err;
	}
	err = e->ops->open(e, name, what == 2 ? ENV_WRITE | ENV_CREATE : ENV_WRITE, &f);
	if (err)
		return (uint64_t)err;
	if (what == 3)
		err = e->ops->truncate(f, off);
	else if (what == 4)
		err = e->ops->allocate(f, off, len);
	memset(buf, rnd_chance(&r, 1, 3) ? 0 : (int)rnd_next(&r), sizeof buf);
	if (what > 5)
		err = env_pwrite(e, f, buf, len, off);
	assert_int_equal(err, VS_OK);
	assert_int_equal(e->ops->size(f, &size), VS_OK);
	assert_int_equal(e->ops->pread(f, buf, len, off / 2, &got), VS_OK);
	e->ops->close(f);
	return checksum_xxh3(buf, got) + size + got;
}

static void test_same_as_a_copy(void **state)
{
	struct env_mem *below = env_mem_new(1), *copy;
	struct rnd rnd = rnd_of(2);
	struct env *o;
	uint64_t changes;

	(void)state;
	assert_int_equal(env_mem_env(below)->ops->mkdir(env_mem_env(below), "log"), VS_OK);
	for (int i = 0; i < 100; i++)
		(void)one(env_mem_env(below), rnd_of(rnd_next(&rnd)));
	copy = env_mem_clone(below);
	changes = env_mem_io_count(below);
	assert_int_equal(env_overlay_open(env_mem_env(below), &o), VS_OK);
	for (int i = 0; i < 20000; i++) {
		uint64_t seed = rnd_next(&rnd);

		if (one(o, rnd_of(seed)) != one(env_mem_env(copy), rnd_of(seed)))
			fail_msg("step %d differs", i);
	}
	env_overlay_close(o);
	assert_int_equal(env_mem_io_count(below), changes);
	env_mem_free(copy);
	env_mem_free(below);
}

/* A store that crashed is recovered, used and closed, and nobody will ever know. */
static void test_store(void **state)
{
	struct store_config c = {.cache_bytes = WORK_CACHE};
	struct work *w = work_new(5);
	struct store_report report;
	struct store *s;
	uint64_t changes;
	char why[256];
	enum vs_err err;

	(void)state;
	for (int i = 0; i < 200; i++)
		assert_int_equal(work_do(w, work_random_op(w, 1)), VS_OK);
	work_crash(w, ENV_MEM_TORN, 3);
	changes = env_mem_io_count(w->m);
	assert_int_equal(env_overlay_open(env_mem_env(w->m), &c.env), VS_OK);
	assert_int_equal(store_open(&c, &report, &s), VS_OK);
	if (!verify_store(s, why, sizeof why))
		fail_msg("%s", why);
	assert_int_equal(object_sweep_sessions(store_keyspace(s), 0), VS_OK);
	assert_int_equal(store_close(s), VS_OK);
	env_overlay_close(c.env);
	assert_int_equal(env_mem_io_count(w->m), changes);
	assert_true(work_open(w, true, &err));
	assert_int_equal(err, VS_OK);
	assert_true(work_full_check(w));
	work_free(w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_same_as_a_copy),
		cmocka_unit_test(test_store),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
