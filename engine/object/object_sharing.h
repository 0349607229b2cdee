/*
 * object_sharing: whether anything else keeps the space of an object allocated.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_OBJECT_SHARING_H
#define VS_ENGINE_OBJECT_SHARING_H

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

#endif
