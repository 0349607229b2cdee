/*
 * object_delegation: the mark of a pending file whose creator may know newer attributes than its
 * record has (fs/record/delegation.h).  Feature level 5.
 *
 * Only the create sets the mark.  It means nothing on a file that is not pending.
 *
 * Thread rule: pure.
 */
#ifndef VS_ENGINE_OBJECT_DELEGATION_H
#define VS_ENGINE_OBJECT_DELEGATION_H

#include "engine/object/object.h"

/* A record has no flag to spare, and only directories have a default ACL. */
#define OBJECT_DELEGATED OBJECT_HAS_DEFACL

static inline bool object_is_delegated(const struct object *o)
{
	return o->session && (o->flags & OBJECT_DELEGATED);
}

#endif
