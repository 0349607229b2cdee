/*
 * object_reserve: space that fallocate keeps for a file.
 *
 * What it is: the ranges of a file whose bytes may be written on a full disk,
 * and how many of those bytes are not stored yet (`held`); the sum of all held
 * bytes of the store.  Whoever offers space to others leaves the sum out.
 *
 * What it is not: extents.  Reserved bytes that were never written are holes.
 *
 * ['R' object] -> u64 held, then per range u64 start, u64 end (little-endian);
 * only for objects with OBJECT_RESERVED.  ['S' "reserved"] -> u64, the sum.
 *
 * Thread rule: reserve_add and reserve_cut are pure, the others thread-safe.
 */
#ifndef VS_ENGINE_OBJECT_RESERVE_H
#define VS_ENGINE_OBJECT_RESERVE_H

#include "engine/object/object.h"

#define RESERVE_RANGES 128u

struct reserve_range {
	uint64_t start, end; /* file offsets, whole blocks */
};

struct reserve {
	uint64_t held;
	uint32_t count;
	struct reserve_range
		range[RESERVE_RANGES + 1]; /* ascending, apart; one more while it changes */
};

/* Add a range.  When they are too many the nearest two become one. */
void reserve_add(struct reserve *r, uint64_t start, uint64_t end);
/* Take a range out.  When they are too many the shortest goes. */
void reserve_cut(struct reserve *r, uint64_t start, uint64_t end);

enum vs_err VS_MUST_USE reserve_decode(struct bytes v, struct reserve *out);
/* That of an object; empty when there is none. */
enum vs_err VS_MUST_USE object_reserve_get(struct keyspace *ks, uint64_t id, struct reserve *out);
/* The sum of the store. */
enum vs_err VS_MUST_USE object_reserve_sum(struct keyspace *ks, uint64_t *bytes);
/*
 * `now` takes the place of `old`, if that is what there is; the sum follows.
 * The caller sets OBJECT_RESERVED in the record.
 */
enum vs_err VS_MUST_USE object_txn_reserve(struct keyspace *ks, struct txn *t, uint64_t id,
					   const struct reserve *old, const struct reserve *now);
/*
 * Adds to t what e[0..count) being stored in content means for what is kept;
 * afresh: the content is another one than before.
 */
enum vs_err VS_MUST_USE object_txn_reserve_stored(struct keyspace *ks, struct txn *t, uint64_t id,
						  uint64_t content, const struct object_extent *e,
						  uint32_t count, bool afresh);
/* Likewise: [from, to) becomes a hole. */
enum vs_err VS_MUST_USE object_txn_reserve_cut(struct keyspace *ks, struct txn *t, uint64_t id,
					       uint64_t content, uint64_t from, uint64_t to);
/* Set r->held to the bytes of its ranges that are holes in content. */
enum vs_err VS_MUST_USE reserve_count_held(struct keyspace *ks, struct reserve *r,
					   uint64_t content);
/* The bytes of [from, to), whole blocks, that are stored in content or reserved by r. */
enum vs_err VS_MUST_USE reserve_writable(struct keyspace *ks, const struct reserve *r,
					 uint64_t content, uint64_t from, uint64_t to,
					 uint64_t *bytes);
/* Nothing is kept for the object any more. */
enum vs_err VS_MUST_USE object_txn_unreserve(struct keyspace *ks, struct txn *t, uint64_t id);
/* Set the sum, which was wrong. */
void object_txn_reserve_sum(struct txn *t, uint64_t bytes);

#endif
