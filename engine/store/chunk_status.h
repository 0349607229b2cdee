/*
 * chunk_status: what one replica knows about a chunk.
 *
 * Thread rule: types only.
 */
#ifndef VS_ENGINE_STORE_CHUNK_STATUS_H
#define VS_ENGINE_STORE_CHUNK_STATUS_H

#include "engine/store/keys.h"

/* The client protocol has these values. */
enum chunk_flags {
	CHUNK_EVICTED = 1, /* reading it needs the object store tier */
	CHUNK_DAMAGED = 2, /* here, or in a lost pack; another copy may be good */
	CHUNK_PINNED = 4,  /* for now, freeing it would give no space */
};

struct chunk_status {
	struct chunk_id id;
	uint32_t len, refs; /* both 0 if it does not exist */
	uint8_t flags;
};

#endif
