/*
 * volume_count: counting what a volume uses, and comparing that with its 'F' keys (E60).
 *
 * Thread rule: the keyspace must not change meanwhile.
 */
#ifndef VS_ENGINE_VOLUME_COUNT_H
#define VS_ENGINE_VOLUME_COUNT_H

#include "engine/store/volume_record.h"

struct vs_progress;

/* Key k should have that value, or should be absent if value.p is NULL. */
typedef void (*volume_miscount_fn)(void *arg, const struct key *k, struct bytes value);

/*
 * Call wrong for each 'F' key of the volume that differs from a recount.  The sum is right once the
 * chunks are.  It takes bounded memory.  VS_ERR_NOMEM, and the errors of reading.
 */
enum vs_err VS_MUST_USE volume_recount(struct keyspace *ks, uint64_t volume,
				       volume_miscount_fn wrong, void *arg);

/*
 * Derive the usage and the name's key of each volume from the other keys, after a restore or a
 * salvage.  Also the errors of proposing.
 */
enum vs_err VS_MUST_USE volume_rebuild_all(struct keyspace *ks);

/* The bytes and files that users see.  progress may be NULL.  VS_ERR_INTR. */
enum vs_err VS_MUST_USE volume_sum_files(struct keyspace *ks, uint64_t volume,
					 const struct vs_progress *progress,
					 struct volume_usage *out);

#endif
