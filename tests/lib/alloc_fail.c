#include "tests/lib/alloc_fail.h"

#include <stdlib.h>

void *__real_malloc(size_t n);
void *__real_calloc(size_t n, size_t size);
void *__real_realloc(void *p, size_t n);
void *__wrap_malloc(size_t n);
void *__wrap_calloc(size_t n, size_t size);
void *__wrap_realloc(void *p, size_t n);

bool alloc_fail_armed;
uint64_t alloc_fail_count, alloc_fail_at;
bool (*alloc_fail_ask)(void);

static bool fails(void)
{
	if (alloc_fail_ask)
		return alloc_fail_ask();
	return alloc_fail_armed && ++alloc_fail_count == alloc_fail_at;
}

void *__wrap_malloc(size_t n)
{
	return fails() ? NULL : __real_malloc(n);
}

void *__wrap_calloc(size_t n, size_t size)
{
	return fails() ? NULL : __real_calloc(n, size);
}

void *__wrap_realloc(void *p, size_t n)
{
	return fails() ? NULL : __real_realloc(p, n);
}
