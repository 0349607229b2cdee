/*
 * quota: a limit that the free bytes do not show: a btrfs qgroup, a user's quota, or the inodes.
 *
 * It counts as reached from a refused allocation until a trial allocation of that size succeeds.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_BASE_QUOTA_H
#define VS_BASE_QUOTA_H

#include "engine/base/env.h"

#include <stdatomic.h>

/* Zeroed, except for env, it is not reached. */
struct quota {
	struct env *env;
	_Atomic uint64_t refused_bytes; /* 0: not reached */
	_Atomic uint64_t tried_ns;      /* of the last trial; UINT64_MAX during one */
	_Atomic bool is_watched;
};

/* A file could not grow by so much.  This has no effect if the disk is visibly full. */
void quota_note_refusal(struct quota *q, uint64_t bytes);
/* From now on, also make a trial now and then while it is not reached. */
void quota_watch(struct quota *q);
/* May block for a trial. */
bool quota_is_reached(struct quota *q);

#endif
