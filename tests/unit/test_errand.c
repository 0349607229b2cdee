/* test_errand: the wait for an errand does not depend on the wall clock. */
#include "fs/fuse/errand.c" /* NOLINT(bugprone-suspicious-include): in no library */

#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

static _Atomic time_t skew;
static sem_t release;

/* The kernel keeps its own time, as if the clock were set right after this call. */
int clock_gettime(clockid_t clock, struct timespec *t)
{
	const int result = (int)syscall(SYS_clock_gettime, clock, t);

	if (clock == CLOCK_REALTIME)
		t->tv_sec += skew;
	return result;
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
	assert_int_equal(errand_run(answer_late, &(bool){true}, sizeof(bool), 60000), ERRAND_TRUE);
	assert_int_equal(errand_run(answer_late, &(bool){false}, sizeof(bool), ERRAND_FOREVER),
			 ERRAND_FALSE);
}

static void test_returns_when_the_clock_is_set_back(void **state)
{
	(void)state;
	skew = 3600;
	alarm(60);
	assert_int_equal(sem_init(&release, 0, 0), 0);
	assert_int_equal(errand_run(await_release, "", 1, 10), ERRAND_RUNNING);
	assert_int_equal(sem_post(&release), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_waits_when_the_clock_is_set_forward),
		cmocka_unit_test(test_returns_when_the_clock_is_set_back),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
