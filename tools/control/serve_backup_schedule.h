/*
 * serve_backup_schedule: the daemon's side of `veristore-admin backup schedule`.
 *
 *   backup_schedule  [changes] [off] [place endpoint region virtual_host] [key_file plain]
 *                    [every_s] [keep] [hourly] [daily] [weekly] [now] [delete]
 *                    -> the schedule in the same fields, series, encrypted, running, barred_node,
 *                       barred_reason, protection (of a new place), and as in the status
 *
 * Without changes it only reads.  What is not given stays as it is.  With now, the answer
 * comes once a backup that began after the request has ended, and is an error if that failed.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_BACKUP_SCHEDULE_H
#define VS_TOOLS_SERVE_BACKUP_SCHEDULE_H

#include "engine/repository/schedule.h"
#include "tools/control/admin_commands.h"

#define BACKUP_STATISTICS(METRIC)                                                               \
	METRIC("last_backup_s", s->good_s, "last_backup_timestamp_seconds",                     \
	       "The time of the last good scheduled backup, 0 for none.")                       \
	METRIC("backup_age_s", backup_schedule_age_s(s, now_s), "backup_age_seconds",           \
	       "The age of that backup, or without one of the schedule.")                       \
	METRIC("backup_overdue",                                                                \
	       backup_schedule_is_overdue(s, now_s) || backup_schedule_is_unverified(s, now_s), \
	       "backup_overdue",                                                                \
	       "1 if that age exceeds two intervals, or nothing was verified for a month.")     \
	METRIC("backup_failing", *s->error || *s->checks.barred_why, "backup_failing",          \
	       "1 if the last scheduled backup failed, or a member cannot use the place.")      \
	METRIC("last_verified_backup_s", s->checks.verified_s,                                  \
	       "last_verified_backup_timestamp_seconds",                                        \
	       "The time of the last backup that was read back whole, 0 for none.")             \
	METRIC("backup_verified_age_s", backup_schedule_verified_age_s(s, now_s),               \
	       "backup_verified_age_seconds",                                                   \
	       "The age of that backup, or without one of the schedule.")

enum vs_err serve_backup_schedule(void *arg, struct bytes request,
				  const struct vs_progress *progress, struct writer *w, char *why);
/* The fields of the status; none if the schedule is off. */
void serve_put_backup_status(const struct backup_schedule *s, uint64_t now_s, struct writer *w);

#endif
