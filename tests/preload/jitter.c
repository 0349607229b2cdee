/*
 * For LD_PRELOAD: threads pause at random after they have released a mutex or seen a file's size.
 * That widens the races in which a thread acts on what it has seen.
 */
#include <dlfcn.h>
#include <errno.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

typedef int unlock_fn(pthread_mutex_t *mutex);

static void pause_sometimes(uint32_t one_in, uint32_t max_us)
{
	static _Atomic uint64_t calls;
	const int error = errno;
	uint64_t draw = ++calls * UINT64_C(0x9e3779b97f4a7c15);

	draw = (draw ^ draw >> 31) * UINT64_C(0xbf58476d1ce4e5b9) >> 24;
	if (draw % one_in == 0)
		usleep((uint32_t)(draw / one_in % max_us));
	errno = error;
}

int pthread_mutex_unlock(pthread_mutex_t *mutex)
{
	static unlock_fn *_Atomic unlock;
	int result;

	if (!unlock)
		unlock = (unlock_fn *)dlsym(RTLD_NEXT, "pthread_mutex_unlock");
	result = unlock(mutex);
	pause_sometimes(16, 500);
	return result;
}

int statx(int dir, const char *restrict path, int flags, unsigned mask, struct statx *restrict out)
{
	const int result = (int)syscall(SYS_statx, dir, path, flags, mask, out);

	pause_sometimes(3, 3000);
	return result;
}
