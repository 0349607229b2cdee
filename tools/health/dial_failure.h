/*
 * dial_failure: the outcome of a check that tries new connections again and again.
 *
 * A failure counts once it has outlasted the time in which a stopped member is noticed.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_DIAL_FAILURE_H
#define VS_TOOLS_DIAL_FAILURE_H

#include "engine/base/err.h"

#include <stdbool.h>
#include <stdint.h>

#define DIAL_TEXT_MAX 512u

struct dial_outcome {
	enum vs_err err;
	uint32_t member; /* that was not reached; 0: no particular one */
	char text[DIAL_TEXT_MAX];
};

/* Begins as zeros. */
struct dial_failure {
	uint32_t count; /* in a row, with the same member */
	struct dial_outcome last;
};

/* True if the failure counts from now on. */
bool dial_failure_note(struct dial_failure *f, const struct dial_outcome *outcome);
/* The failure that counts, or all zeros. */
struct dial_outcome dial_failure_get(const struct dial_failure *f);

#endif
