/* test_async_call: the wait depends on neither the wall clock nor the start of the thread. */
#include <pthread.h>

static int create_late(pthread_t *thread, const pthread_attr_t *attr, void *(*run)(void *),
		       void *arg);

#define pthread_create create_late
#include "fs/fuse/async_call.c" /* NOLINT(bugprone-suspicious-include): in no library */
#undef pthread_create

#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

static _Atomic time_t skew;
static _Atomic unsigned start_delay_s;
static sem_t release;

/* The kernel keeps its own time, as if the clock were set right after this call. */
int clock_gettime(clockid_t clock, struct timespec *t)
{
	const int result = (int)syscall(SYS_clock_gettime, clock, t);

	if (clock == CLOCK_REALTIME)
		t->tv_sec += skew;
	return result;
}

static void *start_late(void *arg)
{
	sleep(start_delay_s);
	return async_call_main(arg);
}

static int create_late(pthread_t *thread, const pthread_attr_t *attr, void *(*run)(void *),
		       void *arg)
{
	assert_true(run == async_call_main);
	return pthread_create(thread, attr, start_late, arg);
}

static bool answer_at_once(const void *arg)
{
	return *(const bool *)arg;
}

static bool answer_late(const void *arg)
{
	usleep(50000);
	return *(const bool *)arg;
}

static bool await_release(const void *arg)
{
	(void)arg;
	return !sem_wait(&release);
}

static void test_waits_when_the_clock_is_set_forward(void **state)
{
	(void)state;
	skew = -3600;
	assert_int_equal(async_call_run(answer_late, &(bool){true}, sizeof(bool), 60000, NULL),
			 ASYNC_CALL_TRUE);
	assert_int_equal(async_call_run(answer_late, &(bool){false}, sizeof(bool),
					ASYNC_CALL_FOREVER, NULL),
			 ASYNC_CALL_FALSE);
}

static void test_returns_when_the_clock_is_set_back(void **state)
{
	(void)state;
	skew = 3600;
	alarm(60);
	assert_int_equal(sem_init(&release, 0, 0), 0);
	assert_int_equal(async_call_run(await_release, "", 1, 10, NULL), ASYNC_CALL_RUNNING);
	assert_int_equal(sem_post(&release), 0);
}

/* On a busy machine, a drop of pages would otherwise overtake the caller's reply. */
static void test_waits_for_a_thread_that_starts_late(void **state)
{
	(void)state;
	skew = 0;
	start_delay_s = 3;
	assert_int_equal(async_call_run(answer_at_once, &(bool){true}, sizeof(bool), 2000, NULL),
			 ASYNC_CALL_TRUE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_waits_when_the_clock_is_set_forward),
		cmocka_unit_test(test_returns_when_the_clock_is_set_back),
		cmocka_unit_test(test_waits_for_a_thread_that_starts_late),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
