/*
 * chunk_record: the value of a 'C' key, which says where a chunk is and how to verify it.
 *
 * Format (little-endian):
 *    0 u64 segment (0: no local copy)   8 u32 offset   12 u32 0
 *   16 u32 length   20 u32 references   24 one CRC32C for each block of 4096 bytes
 * The first CHUNK_LOCAL bytes differ between replicas; the rest is replicated.
 *
 * Thread rule: pure.
 */
#ifndef VS_ENGINE_STORE_CHUNK_RECORD_H
#define VS_ENGINE_STORE_CHUNK_RECORD_H

#include "engine/base/checksum.h"
#include "engine/log/log_types.h"
#include "engine/store/keys.h"

#define CHUNK_LOCAL 16u
#define CHUNK_FIXED 24u
/* Readers must allow for this size, because another member may have a larger chunk_bytes. */
#define STORE_CHUNK_MAX (4u << 20)
#define CHUNK_VALUE_MAX (CHUNK_FIXED + 4u * (STORE_CHUNK_MAX / CHECKSUM_BLOCK))

_Static_assert(CHUNK_VALUE_MAX <= TREE_VALUE_MAX, "the largest chunk's record fits a page");

struct chunk_record {
	struct log_place place;
	uint32_t len, refs;
	const uint8_t *table;
};

/* The result points into out. */
struct bytes chunk_encode(const struct chunk_record *c, uint8_t out[CHUNK_VALUE_MAX]);
/* out->table points into v.  VS_ERR_CORRUPT_VALUE. */
enum vs_err VS_MUST_USE chunk_decode(struct bytes v, struct chunk_record *out);
/* Whether the blocks of buf have the checksums in table. */
bool chunk_matches(const uint8_t *buf, uint32_t len, const uint8_t *table);
bool chunk_is_at(const struct chunk_record *c, struct log_place place);

#endif
