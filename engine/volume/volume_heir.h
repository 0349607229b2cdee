/*
 * volume_heir: which volume has taken the place of a deleted one, and so admits its tenant.
 *
 *   'S' "volume-heir/" tag64   u64 volume_tag (volume_view.h) of the heir, in little-endian
 *
 * An heir is newer than the volume that it follows, so the records form no circle.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_VOLUME_HEIR_H
#define VS_ENGINE_VOLUME_HEIR_H

#include "engine/store/keyspace.h"

#define VOLUME_HEIR_LEVEL 6u

/* Replace *tag by that of its last heir, if it has one.  VS_ERR_CORRUPT_VALUE. */
enum vs_err VS_MUST_USE volume_heir_follow(struct keyspace *ks, uint64_t *tag);
/* `former` has no heir yet.  The errors of a proposal. */
enum vs_err VS_MUST_USE volume_heir_record(struct keyspace *ks, uint64_t former, uint64_t heir);

#endif
