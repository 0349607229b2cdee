/*
 * series: the replicated record of the scheduled backups that a store has made.
 *
 * A copy of a store, or one that was rolled back, has the series and the numbers of the original.
 * So each backup is recorded by its random nonce, after its state was pinned.  A store that has the
 * record therefore has had all that is in the backup, and may build on it and let it expire.
 *
 *   'S' "backup/" series64 number64 time64 nonce64 -> nothing
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_SERIES_H
#define VS_ENGINE_SERIES_H

#include "engine/manifest/inventory.h"
#include "engine/store/keyspace.h"

/*
 * Record a backup durably.  `listed` (may be NULL) has the backups of its series, and the records
 * of some that are long gone from there are dropped.  The errors of keyspace_propose.
 */
enum vs_err VS_MUST_USE series_record(struct keyspace *ks, const struct backup_id *id,
				      const struct inventory *listed);
/* Of the listed series whose backups are all recorded, the one that was used last; or 0. */
enum vs_err VS_MUST_USE series_find_own(struct keyspace *ks, const struct inventory *listed,
					uint64_t *series);

/* As keyspace_has_expired. */
bool series_has_expired(struct keyspace *ks, const struct backup_id *id, uint64_t lifetime_s);
/* Keep this node's timers of all recorded backups running.  Call it every few minutes. */
void series_age(struct keyspace *ks);

#endif
