/*
 * ranges: the index of a backup, which lets the next backup find what has changed.
 *
 * It divides all replicated keys into consecutive ranges.  A range begins where the one before it
 * ends, and holds keys of one kind, or none.  The index is a list of entries (little-endian):
 *
 *   u8 flags, u16 length of the end, u16 number of chunks, u16 size in KiB (0: no keys)
 *   u64 content   the sum of state_pair_hash over its pairs, which is the same on every replica
 *   u64 leaves    the sum of the checksums of the tree's leaves there (tree_leaves.h)
 *   the end       the first key behind the range; that of the last range is RANGES_END
 *   u32 ranges_chunk_hash of each chunk whose data the backups have for this range, in order
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_ENGINE_RANGES_H
#define VS_ENGINE_RANGES_H

#include "engine/store/store_build.h"

#define RANGES_END "a" /* no replicated key is that high */
#define RANGES_BYTES_MAX (1u << 30)

enum range_flags {
	RANGE_KEPT = 1,    /* it is as in the backup before, which has its frames */
	RANGE_THINNED = 2, /* its chunks are some of those that an earlier backup has for it */
	RANGE_LACKING = 4, /* the backup lacks some of it, so the next one writes it again */
};

struct range {
	struct bytes start, end; /* borrowed until the index changes */
	struct bytes chunks;     /* the hashes */
	uint64_t content, leaves;
	uint16_t size_kib; /* of keys, values and data, rounded up */
	uint8_t flags;
};

/* Zero it before use. */
struct ranges {
	uint8_t *buf; /* the encoded index */
	size_t len, cap;
	size_t parsed;    /* bytes of whole entries */
	uint32_t *offset; /* of each entry */
	size_t count, offset_cap;
};

void ranges_fini(struct ranges *x);
/* Add the next bytes of an encoded index.  VS_ERR_BAD_SNAPSHOT, _TOOBIG, _NOMEM. */
enum vs_err VS_MUST_USE ranges_take(struct ranges *x, struct bytes piece);
/* Add a range, whose start is ignored and which borrows nothing from x.  The same errors. */
enum vs_err VS_MUST_USE ranges_append(struct ranges *x, const struct range *r);
void ranges_remove_last(struct ranges *x);
/* Whether it covers all keys. */
bool ranges_are_complete(const struct ranges *x);

struct range ranges_get(const struct ranges *x, size_t i);
void ranges_add_flags(struct ranges *x, size_t i, enum range_flags flags);
/* The number of the range that has key; x->count if it is behind all. */
size_t ranges_find(const struct ranges *x, struct bytes key);

/* Whether the backup with this index has the range's frames itself. */
static inline bool range_is_written(const struct range *r)
{
	return r->size_kib && !(r->flags & RANGE_KEPT);
}

static inline bool range_has_chunks(const struct range *r)
{
	return r->chunks.len > 0;
}

/* Of a chunk's name and checksums, because another history uses the same name for other data. */
uint32_t ranges_chunk_hash(const struct store_chunk *c);

#endif
