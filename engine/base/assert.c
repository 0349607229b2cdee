#include "engine/base/assert.h"

#include <stdio.h>
#include <stdlib.h>

static vs_assert_reporter *reporter;

void vs_assert_set_reporter(vs_assert_reporter *report)
{
	reporter = report;
}

void vs_assert_failed(const char *file, int line, const char *text)
{
	if (reporter)
		reporter(file, line, text);
	else
		fprintf(stderr, "veristore: assertion failed at %s:%d: %s\n", file, line, text);
	abort();
}
