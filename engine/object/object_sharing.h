/*
 * object_sharing: whether anything else keeps the space of an object allocated.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_OBJECT_SHARING_H
#define VS_ENGINE_OBJECT_SHARING_H

#include "engine/object/object.h"
#include "engine/store/store.h"

/*
 * Whether deleting the object is sure to free at least half of its space now.  A snapshot, a copy
 * or a running backup may keep it, also one of the disk below.  False after an error, too.
 */
bool object_frees_space(struct store *s, uint64_t id);
/*
 * The local space that deleting the content would free, if no backup ran.  For a large one, it is
 * estimated from its beginning.  0 after an error.
 */
uint64_t object_exclusive_bytes(struct store *s, uint64_t content);
/* What object id, whose record is o, has stored or reserved. */
uint64_t object_claimed_bytes(struct keyspace *ks, uint64_t id, const struct object *o);

/* In the end of a grace period (fs/record/hold.h): the holder had the file open at its removal. */
#define OBJECT_HOLD_WAS_OPEN 1u

/* Whether the value of a 'U' key says that a program has, or had, the file open. */
static inline bool object_hold_is_for_open_file(struct bytes value)
{
	const uint64_t end = value.len == KEY_HOLD_LEN ? get_le64((const uint8_t *)value.p + 8) : 0;

	return !end || (end & OBJECT_HOLD_WAS_OPEN);
}

#endif
