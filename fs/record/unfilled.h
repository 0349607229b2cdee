/*
 * unfilled: a new file whose name another mount has committed, by a rename, link, lock or open,
 * while its creator still owns the content (owner.h).
 *
 * Its record has no content, or the steps stored so far.  Like a pending file, it is no object yet,
 * and its creator cannot commit it once its session has ended.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_UNFILLED_H
#define VS_FS_UNFILLED_H

#include "engine/object/object_owner.h"

/* One more of enum object_flags.  A commit clears it, and without an owner it means nothing. */
#define OBJECT_UNFILLED (1u << 14)

/* An older release leaves the flag when it commits, but clears `saver`. */
static inline bool unfilled_is_marked(const struct object *o)
{
	return (o->flags & OBJECT_UNFILLED) && o->saver;
}

/* o is the record of file id. */
static inline enum vs_err VS_MUST_USE unfilled_check(struct keyspace *ks, uint64_t id,
						     const struct object *o, bool *is_unfilled)
{
	uint64_t owner = 0;
	const enum vs_err err =
		unfilled_is_marked(o) ? object_find_owner(ks, id, 0, &owner) : VS_OK;

	*is_unfilled = owner;
	return err;
}

#endif
