/*
 * For LD_PRELOAD: one call fails for lack of memory, descriptors or threads.  It is the first from
 * call stack number VS_FAIL_AT, among those that lead directly into the program or into zstd.
 * The failure is announced on standard output.  Syncs are left out, to save time.
 */
#include <dlfcn.h>
#include <errno.h>
#include <execinfo.h>
#include <fcntl.h>
#include <link.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define FRAMES 7
#define STACKS_MAX 65536u

void *__libc_malloc(size_t n);
void *__libc_calloc(size_t n, size_t size);
void *__libc_realloc(void *p, size_t n);

static atomic_long left;
static _Atomic uint64_t stacks[STACKS_MAX];
static _Thread_local bool is_inside;

static void __attribute__((constructor)) arm(void)
{
	const char *at = getenv("VS_FAIL_AT");
	void *frame;

	(void)backtrace(&frame, 1); /* the first call allocates */
	left = at ? strtol(at, NULL, 10) : 0;
}

static bool is_tested(void *caller)
{
	struct dl_find_object found;

	/* The program has no name there. */
	return !_dl_find_object(caller, &found) &&
	       (!*found.dlfo_link_map->l_name || strstr(found.dlfo_link_map->l_name, "libzstd"));
}

static bool is_new_stack(void)
{
	void *frame[FRAMES];
	const int count = backtrace(frame, FRAMES);
	uint64_t hash = 0;

	for (int i = 0; i < count; i++)
		hash = (hash ^ (uintptr_t)frame[i]) * UINT64_C(0x9e3779b97f4a7c15);
	for (uint64_t at = hash >> 32;; at++) {
		uint64_t found = 0;

		if (atomic_compare_exchange_strong(&stacks[at % STACKS_MAX], &found, hash))
			return true;
		if (found == hash)
			return false;
	}
}

static bool fails(void *caller, int error)
{
	static const char text[] = "injected\n";
	bool is_due;

	if (left <= 0 || is_inside)
		return false;
	is_inside = true;
	is_due = is_tested(caller) && is_new_stack() && --left == 0;
	is_inside = false;
	if (!is_due)
		return false;
	(void)!write(STDOUT_FILENO, text, sizeof text - 1);
	errno = error;
	return true;
}

#define FAILS(error) fails(__builtin_return_address(0), error)
#define NEXT(name) ((__typeof__(name) *)dlsym(RTLD_NEXT, #name))

void *malloc(size_t n)
{
	return FAILS(ENOMEM) ? NULL : __libc_malloc(n);
}

void *calloc(size_t n, size_t size)
{
	return FAILS(ENOMEM) ? NULL : __libc_calloc(n, size);
}

void *realloc(void *p, size_t n)
{
	return FAILS(ENOMEM) ? NULL : __libc_realloc(p, n);
}

int open64(const char *path, int flags, ...)
{
	va_list ap;
	mode_t mode;

	va_start(ap, flags);
	mode = va_arg(ap, mode_t);
	va_end(ap);
	return FAILS(EMFILE) ? -1 : NEXT(open64)(path, flags, mode);
}

int openat64(int dir, const char *path, int flags, ...)
{
	va_list ap;
	mode_t mode;

	va_start(ap, flags);
	mode = va_arg(ap, mode_t);
	va_end(ap);
	return FAILS(EMFILE) ? -1 : NEXT(openat64)(dir, path, flags, mode);
}

ssize_t pread64(int fd, void *buf, size_t len, off64_t off)
{
	return FAILS(ENOMEM) ? -1 : NEXT(pread64)(fd, buf, len, off);
}

int pthread_create(pthread_t *thread, const pthread_attr_t *attr, void *(*entry)(void *), void *arg)
{
	return FAILS(EAGAIN) ? EAGAIN : NEXT(pthread_create)(thread, attr, entry, arg);
}

int fsync(int fd)
{
	(void)fd;
	return 0;
}

int fdatasync(int fd)
{
	return fsync(fd);
}

int syncfs(int fd)
{
	return fsync(fd);
}
