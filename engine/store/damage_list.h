/*
 * damage_list: the known damage of one store, and its form in a file.
 *
 * Format (little-endian):
 *    0 u32 version (1)  4 u32 count  8 u64 when the store was made (superblock.h)
 *   16 u32 flags  20 u32 recent flags
 *   24 for each chunk: u64 log index, u32 offset
 *  end u64 XXH3-64 of all before
 *
 * Thread rule: pure.
 */
#ifndef VS_ENGINE_STORE_DAMAGE_LIST_H
#define VS_ENGINE_STORE_DAMAGE_LIST_H

#include "engine/store/store.h"

#define DAMAGE_LIST_BYTES_MAX (32u + 12u * STORE_DAMAGED_MAX)

/* Damage that has no entry of its own, so that only a whole scrub can show that it is gone. */
enum damage_flag {
	DAMAGE_OTHER = 1,    /* in a tree page or a log record */
	DAMAGE_UNLISTED = 2, /* in chunks that the list lacks */
};

struct damage_list {
	uint64_t store_made_ns;
	uint32_t flags;
	uint32_t recent_flags; /* those that were found since the latest scrub began */
	uint32_t count;
	struct chunk_id chunk[STORE_DAMAGED_MAX];
};

/* Each returns whether the list has changed. */
bool damage_list_flag(struct damage_list *l, enum damage_flag flag);
bool damage_list_add(struct damage_list *l, struct chunk_id id);
bool damage_list_remove(struct damage_list *l, struct chunk_id id);

/* Returns the length. */
size_t damage_list_encode(const struct damage_list *l, uint8_t out[DAMAGE_LIST_BYTES_MAX]);
/* VS_ERR_CORRUPT_VALUE, also for an unknown version. */
enum vs_err VS_MUST_USE damage_list_decode(struct bytes file, struct damage_list *out);

#endif
