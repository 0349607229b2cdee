/*
 * object_isolate: copies the intact blocks of damaged chunks into new ones.
 *
 * A read verifies each block by itself, but a backup, a member's snapshot and the tier take a chunk
 * whole or not at all.  Afterwards the live files use a damaged chunk only where they cannot be
 * read, so those copies lose nothing more, and overwriting that part frees the chunk.  Until then
 * it stays, because a read error may pass.  Files that shared it share the new chunks.
 *
 * Extents and reference counts must be consistent (object_check.h).
 *
 * Thread rule: the caller is alone with the store.
 */
#ifndef VS_ENGINE_OBJECT_ISOLATE_H
#define VS_ENGINE_OBJECT_ISOLATE_H

#include "engine/object/object_names.h"

/*
 * damaged[0..count) is in ascending order.  *copied: the bytes of the new chunks, also after an
 * error.  VS_ERR_NOSPC: less than a tenth of the store would stay free.  Errors of reading the tree
 * and of store_propose.
 */
enum vs_err VS_MUST_USE object_isolate(struct store *s, const struct object_chunk *damaged,
				       uint32_t count, uint64_t *copied);

#endif
