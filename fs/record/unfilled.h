/*
 * unfilled: a new file whose name another mount has committed, by a rename, link, lock or open,
 * while its creator still owns the content (owner.h).
 *
 * Its record has no content, or the steps stored so far.  Like a pending file, it is no object yet.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_UNFILLED_H
#define VS_FS_UNFILLED_H

#include "engine/object/object_owner.h"

/* One more of enum object_flags.  A commit clears it, and without an owner it means nothing. */
#define OBJECT_UNFILLED (1u << 14)

/* o is the record of file id. */
static inline enum vs_err VS_MUST_USE unfilled_check(struct keyspace *ks, uint64_t id,
						     const struct object *o, bool *is_unfilled)
{
	uint64_t owner = 0;
	const enum vs_err err = (o->flags & OBJECT_UNFILLED) && o->saver
					? object_find_owner(ks, id, 0, &owner)
					: VS_OK;

	*is_unfilled = owner;
	return err;
}

#endif
