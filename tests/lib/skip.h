/*
 * skip: leave out a cmocka test, with the reason that tests/run.sh reports.
 */
#ifndef VS_TESTS_LIB_SKIP_H
#define VS_TESTS_LIB_SKIP_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <unistd.h>

#include <cmocka.h>

static inline void skip_unless_root(void)
{
	if (!geteuid())
		return;
	print_message("skipped: needs root\n");
	skip();
}

#endif
