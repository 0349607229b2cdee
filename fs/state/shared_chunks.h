/*
 * shared_chunks: how much of a chunk is in use, if several files or windows refer to it.
 *
 * No key leads from a chunk to its extents.  So a pass over all files adds them up here, and the
 * sum is known once as many have been seen as the chunk has references.  The table has a fixed
 * size.  Where chunks compete for a slot, the salt decides, so that each gets its turn in some
 * pass.
 *
 * Thread rule: pure.
 */
#ifndef VS_FS_SHARED_CHUNKS_H
#define VS_FS_SHARED_CHUNKS_H

#include "engine/store/chunk_status.h"

#define SHARED_CHUNKS_SLOTS 8192u

struct shared_chunks {
	uint64_t salt;
	struct shared_chunk {
		struct chunk_id id; /* index 0: the slot is free */
		uint32_t unseen;    /* references */
		uint64_t used_bytes;
	} slot[SHARED_CHUNKS_SLOTS];
};

void shared_chunks_reset(struct shared_chunks *s, uint64_t salt);
/* Add some extents of a chunk, and the sum of their lengths.  Returns shared_chunks_used. */
uint64_t shared_chunks_add(struct shared_chunks *s, const struct chunk_status *chunk,
			   uint32_t extents, uint64_t bytes);
/* The sum of the lengths of all its extents; 0: not known. */
uint64_t shared_chunks_used(const struct shared_chunks *s, struct chunk_id id);

#endif
