/*
 * alloc_fail: makes one allocation fail.
 *
 * malloc, calloc and realloc of the linked objects come here: programs that use this
 * are linked with --wrap (see the Makefile).
 *
 * Thread rule: one thread.
 */
#ifndef VS_TESTS_ALLOC_FAIL_H
#define VS_TESTS_ALLOC_FAIL_H

#include <stdbool.h>
#include <stdint.h>

/* While armed allocations count, and number alloc_fail_at fails. */
extern bool alloc_fail_armed;
extern uint64_t alloc_fail_count, alloc_fail_at;

/* Not NULL: it says instead whether this one fails. */
extern bool (*alloc_fail_ask)(void);

#endif
