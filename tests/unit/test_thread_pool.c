/* test_thread_pool: threads start for work, up to the limit, and surplus ones end. */
#include "engine/base/thread_pool.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#define COUNT_MAX 8u
#define MEMORY_LEN 4096u

static struct mutex mutex;
static struct cond has_job, released;
static struct thread_pool pool;
static uint32_t jobs, numbers; /* numbers: a bit for each thread that works */
static bool holds, stops;

static void run(void *arg, uint32_t number, void *memory) NO_TSA
{
	(void)arg;
	memset(memory, 0, MEMORY_LEN);
	while (!stops && (jobs || thread_pool_wait(&pool, &has_job) || jobs)) {
		if (!jobs)
			continue;
		jobs--;
		thread_pool_begin_work(&pool);
		(void)thread_pool_keep_idle(&pool, 1);
		numbers ^= 1u << number;
		while (holds)
			cond_wait(&released, &mutex);
		numbers ^= 1u << number;
		thread_pool_end_work(&pool);
	}
}

static void pause_briefly(void) NO_TSA
{
	mutex_unlock(&mutex);
	usleep(1000);
	mutex_lock(&mutex);
}

static void hold_jobs(uint32_t count)
{
	holds = true;
	jobs += count;
	assert_true(thread_pool_keep_idle(&pool, 1));
	cond_broadcast(&has_job);
	while (jobs && pool.idle_count)
		pause_briefly();
}

static void finish_jobs(uint32_t left_count)
{
	holds = false;
	cond_broadcast(&released);
	while (jobs || numbers || pool.count > left_count)
		pause_briefly();
	assert_int_equal(pool.count, left_count);
}

static int setup(void **state) NO_TSA
{
	(void)state;
	mutex_init(&mutex);
	cond_init(&has_job);
	cond_init(&released);
	stops = false;
	thread_pool_init(&pool, (struct thread_pool_config){.mutex = &mutex,
							    .run = run,
							    .memory_len = MEMORY_LEN,
							    .count_max = COUNT_MAX,
							    .idle_min = 1,
							    .surplus_ms = 1});
	mutex_lock(&mutex);
	return 0;
}

static int teardown(void **state) NO_TSA
{
	(void)state;
	stops = true;
	cond_broadcast(&has_job);
	mutex_unlock(&mutex);
	thread_pool_join(&pool);
	assert_int_equal(pool.count, 0);
	assert_false(thread_pool_keep_idle(&pool, 1));
	cond_fini(&released);
	cond_fini(&has_job);
	mutex_fini(&mutex);
	return 0;
}

static void threads_follow_the_work(void **state)
{
	(void)state;
	assert_int_equal(pool.count, 0);
	for (uint32_t round = 0; round < 20; round++) {
		hold_jobs(3);
		assert_int_equal(pool.count, 4);
		assert_int_equal(__builtin_popcount(numbers), 3);
		assert_in_range(numbers, 0, (1u << 4) - 1);
		finish_jobs(1);
	}
}

static void work_beyond_the_limit_waits(void **state)
{
	(void)state;
	hold_jobs(COUNT_MAX + 2);
	assert_int_equal(jobs, 2);
	assert_int_equal(numbers, (1u << COUNT_MAX) - 1);
	assert_false(thread_pool_keep_idle(&pool, 1));
	finish_jobs(1);
}

static void reserved_threads_stay(void **state)
{
	(void)state;
	assert_true(thread_pool_reserve(&pool, 5));
	assert_int_equal(pool.count, 5);
	assert_false(thread_pool_reserve(&pool, COUNT_MAX - 4));
	hold_jobs(COUNT_MAX);
	finish_jobs(5);
	thread_pool_release(&pool, 5);
	finish_jobs(1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(threads_follow_the_work, setup, teardown),
		cmocka_unit_test_setup_teardown(work_beyond_the_limit_waits, setup, teardown),
		cmocka_unit_test_setup_teardown(reserved_threads_stay, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
