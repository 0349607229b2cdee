/*
 * alloc_sure: memory for the tests themselves: never NULL, and out of reach of
 * alloc_fail.h, which does not see reallocarray.  Freed with free.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TESTS_ALLOC_SURE_H
#define VS_TESTS_ALLOC_SURE_H

#include "engine/base/assert.h"

#include <stdlib.h>
#include <string.h>

static inline void *alloc_again(void *old, size_t bytes)
{
	void *p = reallocarray(old, bytes ? bytes : 1, 1);

	vs_assert(p);
	return p;
}

static inline void *alloc_sure(size_t bytes)
{
	return alloc_again(NULL, bytes);
}

static inline void *alloc_zeroed(size_t count, size_t size)
{
	return memset(alloc_sure(count * size), 0, count * size);
}

#endif
