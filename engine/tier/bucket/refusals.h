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
	uint32_t off, len; /* the bytes that could not be read; len 0: a deletion */
};

/* Zeroed, it is empty. */
struct refusals {
	uint32_t count, turn;
	struct refusal of[REFUSALS_MAX];
};

bool refusals_has(const struct refusals *r, const char *name);
void refusals_add(struct refusals *r, const struct refusal *failed);
/* Remove the object if it is entered for no other bytes than these. */
void refusals_clear(struct refusals *r, const char *name, uint32_t off, uint32_t len);
void refusals_remove(struct refusals *r, const char *name);
/* Each entry in turn.  False if there is none. */
bool refusals_next(struct refusals *r, struct refusal *out);

#endif
