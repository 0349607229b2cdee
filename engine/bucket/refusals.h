/*
 * refusals: the objects that a bucket would not return or delete, each until it succeeds.
 *
 * The list is bounded.  An object that does not fit is entered when it fails again.
 *
 * Thread rule: pure.
 */
#ifndef VS_ENGINE_REFUSALS_H
#define VS_ENGINE_REFUSALS_H

#include <stdbool.h>
#include <stdint.h>

#define REFUSALS_MAX 64u

struct refusal {
	char name[96], why[200];
};

/* Zeroed, it is empty. */
struct refusals {
	uint32_t count, turn;
	struct refusal of[REFUSALS_MAX];
};

bool refusals_has(const struct refusals *r, const char *name);
void refusals_add(struct refusals *r, const char *name, const char *why);
void refusals_remove(struct refusals *r, const char *name);
/* Each entry in turn.  False if there is none. */
bool refusals_next(struct refusals *r, struct refusal *out);

#endif
