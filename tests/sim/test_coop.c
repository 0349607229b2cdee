/* test_coop: threads that take turns by a seed. */
#include "engine/base/thread.h"
#include "tests/lib/coop.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include <cmocka.h>

#define THREADS 5
#define ROUNDS 20

struct shared {
	struct mutex mutex, other;
	struct rwlock rwlock;
	struct cond cond;
	int value, inside, writers, readers, ready;
	int order[THREADS * ROUNDS], steps;
};

static void begin(struct shared *s, uint64_t seed)
{
	*s = (struct shared){0};
	coop_begin(seed, 3);
	mutex_init(&s->mutex);
	mutex_init(&s->other);
	rwlock_init(&s->rwlock);
	cond_init(&s->cond);
}

static void end(struct shared *s)
{
	mutex_fini(&s->mutex);
	mutex_fini(&s->other);
	rwlock_fini(&s->rwlock);
	cond_fini(&s->cond);
}

static void all(struct shared *s, void *(*entry)(void *arg))
{
	pthread_t t[THREADS];

	for (int i = 0; i < THREADS; i++)
		assert_int_equal(pthread_create(&t[i], NULL, entry, s), 0);
	for (int i = 0; i < THREADS; i++)
		assert_int_equal(pthread_join(t[i], NULL), 0);
}

/* One at a time inside, whoever it is. */
static void *locked(void *arg)
{
	struct shared *s = arg;

	for (int i = 0; i < ROUNDS; i++) {
		int was;

		mutex_lock(&s->mutex);
		was = s->value;
		s->inside++;
		mutex_lock(&s->other); /* others run here */
		mutex_unlock(&s->other);
		if (s->inside != 1)
			s->value = -1000000;
		s->inside--;
		s->value = was + 1;
		mutex_unlock(&s->mutex);
	}
	return NULL;
}

static void locks(void **state)
{
	struct shared s;

	(void)state;
	for (uint64_t seed = 1; seed <= 50; seed++) {
		begin(&s, seed);
		all(&s, locked);
		assert_int_equal(s.value, THREADS * ROUNDS);
		end(&s);
	}
}

/* Reads and writes a value without a lock around both: some seed has to lose something. */
static void *careless(void *arg)
{
	struct shared *s = arg;

	for (int i = 0; i < ROUNDS; i++) {
		int was = s->value;

		mutex_lock(&s->mutex);
		s->order[s->steps++] = was;
		mutex_unlock(&s->mutex);
		s->value = was + 1;
	}
	return NULL;
}

static void seeds(void **state)
{
	struct shared s, again;
	int lost = 0, different = 0;
	uint64_t trace, last = 0;

	(void)state;
	for (uint64_t seed = 1; seed <= 20; seed++) {
		begin(&s, seed);
		all(&s, careless);
		end(&s);
		trace = coop_trace();
		begin(&again, seed);
		all(&again, careless);
		end(&again);
		assert_int_equal(coop_trace(), trace);
		assert_memory_equal(s.order, again.order, sizeof s.order);
		lost += s.value < THREADS * ROUNDS;
		different += trace != last;
		last = trace;
	}
	assert_int_equal(different, 20);
	assert_true(lost > 10);
}

static void read_once(struct shared *s)
{
	rwlock_rdlock(&s->rwlock);
	s->readers++;
	usleep(1);
	s->value += s->writers;
	s->ready += s->readers > 1;
	s->readers--;
	rwlock_unlock(&s->rwlock);
}

static void write_once(struct shared *s)
{
	rwlock_wrlock(&s->rwlock);
	s->writers++;
	usleep(1);
	s->value += s->readers || s->writers != 1;
	s->writers--;
	rwlock_unlock(&s->rwlock);
}

static void *read_or_write(void *arg)
{
	for (int i = 0; i < ROUNDS; i++)
		(i % 4 ? read_once : write_once)(arg);
	return NULL;
}

static void read_write_locks(void **state)
{
	struct shared s;

	(void)state;
	for (uint64_t seed = 1; seed <= 20; seed++) {
		begin(&s, seed);
		all(&s, read_or_write);
		assert_int_equal(s.value, 0);
		assert_true(s.ready > 0); /* readers share */
		end(&s);
	}
}

/* Everybody waits for the last one, who comes after a day. */
static void *meet(void *arg)
{
	struct shared *s = arg;

	mutex_lock(&s->mutex);
	if (++s->ready == THREADS) {
		mutex_unlock(&s->mutex);
		for (int i = 0; i < 24 * 3600 / 50; i++)
			/* cppcheck-suppress invalidFunctionArg ; Linux takes more than a second */
			usleep(50000000);
		mutex_lock(&s->mutex);
		s->value = 1;
		cond_broadcast(&s->cond);
	}
	while (!s->value)
		cond_wait(&s->cond, &s->mutex);
	s->inside++;
	mutex_unlock(&s->mutex);
	return NULL;
}

static void conditions(void **state)
{
	uint64_t before;
	struct shared s;

	(void)state;
	begin(&s, 1);
	before = coop_now_ns();
	all(&s, meet);
	assert_int_equal(s.inside, THREADS);
	assert_in_range(coop_now_ns() - before, 86400 * UINT64_C(1000000000),
			86401 * UINT64_C(1000000000));
	mutex_lock(&s.mutex);
	before = coop_now_ns();
	assert_false(cond_wait_ms(&s.cond, &s.mutex, 7));
	assert_in_range(coop_now_ns() - before, 7000000, 7100000);
	mutex_unlock(&s.mutex);
	end(&s);
}

static void *result(void *arg)
{
	usleep(10);
	return arg;
}

static void *count_up(void *arg)
{
	struct shared *s = arg;

	for (; !s->inside; usleep(1000))
		s->value++;
	return NULL;
}

/* Who is paused does nothing, and goes on later. */
static void pauses(void **state)
{
	struct shared s;
	pthread_t t;
	int was;

	(void)state;
	begin(&s, 1);
	assert_int_equal(coop_group(3), 0);
	assert_int_equal(pthread_create(&t, NULL, count_up, &s), 0);
	assert_int_equal(coop_group(0), 3);
	usleep(100000);
	assert_in_range(s.value, 90, 101);
	coop_pause(3, 1000000000);
	was = s.value;
	usleep(990000);
	assert_int_equal(s.value, was);
	usleep(100000);
	assert_in_range(s.value, was + 80, was + 100);
	s.inside = 1;
	assert_int_equal(pthread_join(t, NULL), 0);
	end(&s);
}

/* More threads than there are at once, and what they return. */
static void threads(void **state)
{
	void *r;

	(void)state;
	coop_begin(1, 0);
	for (int i = 0; i < 2000; i++) {
		pthread_t a, b;

		assert_int_equal(pthread_create(&a, NULL, result, state), 0);
		assert_int_equal(pthread_create(&b, NULL, result, &r), 0);
		assert_int_equal(pthread_join(b, &r), 0);
		assert_ptr_equal(r, &r);
		assert_int_equal(pthread_join(a, &r), 0);
		assert_ptr_equal(r, state);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(locks),      cmocka_unit_test(seeds),
		cmocka_unit_test(conditions), cmocka_unit_test(read_write_locks),
		cmocka_unit_test(threads),    cmocka_unit_test(pauses),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
