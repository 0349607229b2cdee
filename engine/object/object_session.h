/*
 * object_session: what stays when a session ends although its mount may still run.
 *
 * A pending file that was created with O_EXCL may be a lock file, which its creator will remove by
 * name.  So it keeps its name, and its 'P' key, as an *abandoned* file.  It may also be half a
 * copy, so it cannot be read (P2).  It goes when it is removed or replaced, or when its mount ends.
 *
 * The other pending files of an absent session (object_absence.h) have the same flag, but no name.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_OBJECT_SESSION_H
#define VS_ENGINE_OBJECT_SESSION_H

#include "engine/object/object_owner.h"

#include <sys/stat.h>

/* These numbers are stored. */
enum session_ending {
	SESSION_CLOSED,  /* its mount has ended: nothing stays */
	SESSION_EVICTED, /* abandoned files stay */
	SESSION_EXPIRED, /* the same; release 0.4.0 stored it */
};

/* As object_sweep_session, which is for SESSION_CLOSED. */
enum vs_err VS_MUST_USE object_end_session(struct keyspace *ks, uint64_t session,
					   const struct key *guard, enum session_ending how);

static inline bool object_is_abandoned(const struct object *o)
{
	return o->session && (o->flags & OBJECT_ABANDONED);
}

/* A record has no flag to spare, so this one has another meaning while a file is abandoned. */
#define OBJECT_HAD_OWNER OBJECT_UNFILLED /* it had a `saver` */
/* Change the record of a pending file to that of an abandoned one. */
void object_abandon(struct object *o);

/* Whether an S3 request or a snapshot restore has replaced the file, so that writes must fail. */
static inline bool object_is_replaced(const struct object *o)
{
	return S_ISREG(o->mode) && (o->flags & (OBJECT_SUPERSEDED | OBJECT_IN_RECOVERED));
}

/* VS_ERR_NOENT: k is not the 'P' key of an abandoned file that keeps its name. */
enum vs_err VS_MUST_USE object_find_abandoned(struct keyspace *ks, const struct key *k);

#endif
