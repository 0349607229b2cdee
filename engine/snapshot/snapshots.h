/*
 * snapshots: taking, deleting, scheduling and opening named snapshots.  snapshot_file.h reads their
 * files, and engine/store/snapshot_catalog.h describes how they are stored.
 *
 * Changes are durable on return, and have the errors of store_propose.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_SNAPSHOTS_H
#define VS_ENGINE_SNAPSHOTS_H

#include "engine/snapshot/snapshot_file.h"
#include "engine/store/snapshot_catalog.h"

enum snapshot_period {
	SNAPSHOT_MANUAL,
	SNAPSHOT_HOURLY,
	SNAPSHOT_DAILY,
	SNAPSHOT_WEEKLY,
	SNAPSHOT_PERIODS
};
const char *snapshot_period_name(uint32_t period);

/* Why name cannot be the name of a snapshot; NULL if it can. */
const char *snapshot_name_invalid(struct bytes name);
/*
 * has_saved: it shows the saved versions of open files, which every member must understand.
 * VS_ERR_INVAL, VS_ERR_EXIST and the errors of snapshot_txn_add.
 */
enum vs_err VS_MUST_USE snapshot_create(struct store *s, struct bytes name,
					enum snapshot_period period, bool has_saved,
					struct snapshot_record *out);
/* VS_ERR_NOENT.  The space is freed later, by maintenance or store_gc. */
enum vs_err VS_MUST_USE snapshot_delete(struct store *s, struct bytes name);
/* VS_ERR_NOENT. */
enum vs_err VS_MUST_USE snapshot_find(struct store *s, struct bytes name,
				      struct snapshot_record *out);

struct snapshot_schedule {
	uint32_t keep[SNAPSHOT_PERIODS]; /* how many of each period; 0: take none, delete none */
};
enum vs_err VS_MUST_USE snapshot_schedule_get(struct store *s, struct snapshot_schedule *out);
/* VS_ERR_MLINK: the counts do not fit SNAPSHOTS_MAX. */
enum vs_err VS_MUST_USE snapshot_schedule_set(struct store *s,
					      const struct snapshot_schedule *schedule);
/* *missing: the schedule wants a snapshot of the present hour, day or week that does not exist. */
enum vs_err VS_MUST_USE snapshot_schedule_missing(struct store *s, bool *missing);
/* Only run the timers of the scheduled snapshots, on a node that may have to take over. */
enum vs_err VS_MUST_USE snapshot_schedule_follow(struct store *s);
/* Take the snapshots that are due and delete the expired ones.  has_saved: as above. */
enum vs_err VS_MUST_USE snapshot_schedule_run(struct store *s, bool has_saved);

/*
 * Open snapshot id as a read-only keyspace.  It holds no space: once the snapshot is deleted,
 * reads fail with VS_ERR_STALE, as this function does.  VS_ERR_NOMEM.
 */
enum vs_err VS_MUST_USE snapshot_keyspace_open(struct store *s, uint64_t id, struct keyspace **out);
void snapshot_keyspace_close(struct keyspace *view); /* may be NULL */

#endif
