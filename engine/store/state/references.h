/*
 * references: whether a transaction changes the counts of chunks as its keys require (E62).
 *
 * Clones share chunks, so a count that is too low frees another volume's data.  One that is too
 * high keeps space that no quota covers.  A confined client can mislead any other proposer, by
 * changing its keys meanwhile or by extents that overlap.  So every transaction on a volume must
 * get each count exactly right.
 *
 * Thread rule: under the hold of the lock in which apply.h's functions run.
 */
#ifndef VS_ENGINE_STORE_REFERENCES_H
#define VS_ENGINE_STORE_REFERENCES_H

#include "engine/store/store_int.h"

/* What the keys of one transaction change.  It begins with count and reserved_bytes at 0. */
struct references {
	uint32_t count;
	uint64_t reserved_bytes; /* the difference, modulo 2^64 */
	struct reference {
		struct chunk_id chunk;
		int32_t delta;
		uint32_t item; /* that changes the count; UINT32_MAX: this is the change of a key */
	} v[2 * TXN_ITEMS_MAX];
};

/* The transaction adds (1) or removes (-1) this pair, whose key is of a charged kind. */
void references_count_pair(struct references *r, struct bytes key, struct bytes value, int sign);
/*
 * Compare that with the items of the transaction, which would become entry index.  A confined
 * client's must also get the sum of all reservations right.  VS_ERR_COND: they differ.
 * VS_ERR_MISS, VS_ERR_CORRUPT_PAGE.
 */
enum vs_err VS_MUST_USE references_check(struct store *s, struct references *r, struct bytes meta,
					 uint64_t index, struct tree_ref *miss) REQUIRES(s->lock);

#endif
