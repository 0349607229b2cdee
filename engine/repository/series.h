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

#include "engine/repository/schedule.h"

#define SERIES_ABSENT                                                                            \
	"the earlier backups are not there; mount their disk or bring them back, or begin anew " \
	"with 'backup schedule --off' and the place"

/*
 * Record a backup durably.  `listed` (may be NULL) has the backups of its series, and the records
 * of some that are long gone from there are dropped.  The errors of keyspace_propose.
 */
enum vs_err VS_MUST_USE series_record(struct keyspace *ks, const struct backup_id *id,
				      const struct inventory *listed);
/* Whether a key is such a record, and of which backup. */
bool series_parse_record(struct bytes key, struct backup_id *out);
/* Of the listed series whose backups are all recorded, the one that was used last; or 0. */
enum vs_err VS_MUST_USE series_find_own(struct keyspace *ks, const struct inventory *listed,
					uint64_t *series);
/* The newest listed backup of a series, or with 0 of any; or NULL. */
const struct listed_backup *series_newest(const struct inventory *listed, uint64_t series);
/* Whether the schedule has written to its place, and that has no backup of the series any more. */
bool series_is_absent(const struct backup_schedule *s, const struct inventory *listed);

/*
 * Mark and count the listed backups of one series that the schedule no longer keeps, or would not
 * after the backup `next`, which may be NULL.  VS_ERR_NOMEM.
 */
enum vs_err VS_MUST_USE series_mark_expired(struct keyspace *ks, const struct backup_schedule *s,
					    struct inventory *listed,
					    const struct listed_backup *next, size_t *expired);
/* As keyspace_has_expired. */
bool series_has_expired(struct keyspace *ks, const struct backup_id *id, uint64_t lifetime_s);
/* Keep this node's timers of all recorded backups running.  Call it every few minutes. */
void series_age(struct keyspace *ks);

#endif
