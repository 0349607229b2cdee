/*
 * delegated: the table of the objects that are delegated to this mount (fs/record/delegation.h).
 *
 * Thread rule: one owner.
 */
#ifndef VS_FS_DELEGATED_H
#define VS_FS_DELEGATED_H

#include <stdbool.h>
#include <stdint.h>

#define DELEGATED_SLOT_BITS 13u
#define DELEGATED_SLOTS (1u << DELEGATED_SLOT_BITS)
#define DELEGATED_MAX (DELEGATED_SLOTS * 3 / 4)

struct delegation {
	uint64_t id; /* 0: the slot is free */
	uint64_t used_ms;
	bool is_taken; /* its key is stored or queued; until then a proposal is under way */
	bool is_due;   /* nothing more is queued for it, and it is to be given back */
};

/* All zeros: empty. */
struct delegated {
	uint32_t count;
	struct delegation slot[DELEGATED_SLOTS];
};

/* A result is valid until the next removal.  NULL: it is not there. */
struct delegation *delegated_find(struct delegated *table, uint64_t id);
/* NULL: it is there already, or the table is full. */
struct delegation *delegated_add(struct delegated *table, uint64_t id);
void delegated_remove(struct delegated *table, uint64_t id);

#endif
