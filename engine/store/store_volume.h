/*
 * store_volume: fresh ids, for a volume (volume_record.h) or for volume 0, and the flags for
 * quotas.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_STORE_VOLUME_H
#define VS_ENGINE_STORE_VOLUME_H

#include "engine/store/id_ranges.h"
#include "engine/store/store.h"
#include "engine/store/volume_record.h"

/* As keyspace_new_volume_ids. */
enum vs_err VS_MUST_USE store_new_volume_ids(struct store *s, uint64_t volume, uint32_t count,
					     uint64_t *first);
/* A block of ids for somebody else to give out.  The same errors. */
enum vs_err VS_MUST_USE store_new_volume_block(struct store *s, uint64_t volume,
					       struct id_range *out);
/* Add to t that the volume takes the next block; volume 0: a new one, whose id is *first. */
enum vs_err VS_MUST_USE store_txn_volume_block(struct store *s, struct txn *t, uint64_t volume,
					       uint64_t *first);
/* txn_stamp_quota, with the flags that the formats of this store allow. */
void store_stamp_quota(const struct store *s, const struct txn *t);
/* The ids in [*from, *to) belong to this node, which has not given them out yet. */
void store_unused_volume_ids(struct store *s, uint64_t volume, uint64_t *from, uint64_t *to);

#endif
