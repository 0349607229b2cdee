/*
 * object_removed: what the holds of removed files (fs/record/hold.h) say about their space.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_OBJECT_REMOVED_H
#define VS_ENGINE_OBJECT_REMOVED_H

#include "engine/object/object_reserve.h"

/* In the end of a grace period: the holder had the file open at its removal. */
#define OBJECT_HOLD_WAS_OPEN 1u

/* Whether the value of a 'U' key says that a program has, or had, the file open. */
static inline bool object_hold_is_for_open_file(struct bytes value)
{
	const uint64_t end = value.len == KEY_HOLD_LEN ? get_le64((const uint8_t *)value.p + 8) : 0;

	return !end || (end & OBJECT_HOLD_WAS_OPEN);
}

/* What object id, whose record is o, has stored or reserved. */
static inline uint64_t object_claimed_bytes(struct keyspace *ks, uint64_t id,
					    const struct object *o)
{
	struct reserve reserve;

	if (!(o->flags & OBJECT_RESERVED) || object_reserve_get(ks, id, &reserve))
		return o->alloc_bytes;
	return o->alloc_bytes + reserve.held;
}

#endif
