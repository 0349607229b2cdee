/*
 * id_ranges: the ids that a node or client has taken and not given out yet, for each volume.
 *
 * It remembers a fixed number of volumes.  Forgetting one only wastes the rest of its block.
 *
 * Thread rule: pure.
 */
#ifndef VS_ENGINE_ID_RANGES_H
#define VS_ENGINE_ID_RANGES_H

#include <stdbool.h>
#include <stdint.h>

#define ID_RANGES_MAX 1024u

struct id_range {
	uint64_t volume, next, end;
};

/* Begins as zeros. */
struct id_ranges {
	uint32_t count;
	struct id_range range[ID_RANGES_MAX];
};

/* An empty range if there is none. */
struct id_range id_ranges_get(const struct id_ranges *r, uint64_t volume);
/* Replace the range of that volume, or else the oldest one if there is no room. */
void id_ranges_set(struct id_ranges *r, struct id_range range);
/* Take count consecutive ids.  False: too few are left, or they are below floor. */
bool id_ranges_take(struct id_ranges *r, uint64_t volume, uint64_t floor, uint32_t count,
		    uint64_t *first);

#endif
