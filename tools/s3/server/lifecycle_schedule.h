/*
 * lifecycle_schedule: when the lifecycle rules of a bucket have work to do.
 *
 * It is a set of system values, so it outlasts a restart and all endpoints share it.  It holds only
 * hints: an object is checked against the rules and the clock again before it is deleted.
 *
 *   'S' "s3/expiry/" BUCKET RULES "/due/" TIME HASH   u8 version (1) | the key to check at that
 * time 'S' "s3/expiry/" BUCKET RULES "/walk/" NUMBER     u8 version (1) | i64 last time | i64 next
 * time
 *
 * Each field has 16 hexadecimal digits.  BUCKET is the id of the directory, RULES and HASH are the
 * XXH3 of the configuration and of the key, and times are seconds since 1970.
 *
 * Thread rule: thread-safe.  Errors are those of the keyspace.
 */
#ifndef VS_TOOLS_LIFECYCLE_SCHEDULE_H
#define VS_TOOLS_LIFECYCLE_SCHEDULE_H

#include "engine/store/keyspace.h"
#include "tools/s3/server/path.h"

/* The part of the schedule for one configuration of one bucket. */
struct schedule {
	struct keyspace *keys;
	uint64_t bucket, rules_hash;
};

struct schedule_entry {
	int64_t due_s;
	char key[PATH_KEY_MAX + 1];
};

/* These two take several transactions if need be.  Adding an entry again changes nothing. */
enum vs_err VS_MUST_USE schedule_add(const struct schedule *s, const struct schedule_entry *entries,
				     uint32_t count);
enum vs_err VS_MUST_USE schedule_remove(const struct schedule *s,
					const struct schedule_entry *entries, uint32_t count);
/* Read up to max entries that are due at now_s, the earliest first. */
enum vs_err VS_MUST_USE schedule_read_due(const struct schedule *s, int64_t now_s,
					  struct schedule_entry *out, uint32_t max,
					  uint32_t *count);

/* *due_s is 0 if the walk has never run, or ran on a later day by a clock that has been corrected.
 */
enum vs_err VS_MUST_USE schedule_get_walk(const struct schedule *s, uint32_t number, int64_t now_s,
					  int64_t *due_s);
enum vs_err VS_MUST_USE schedule_set_walk(const struct schedule *s, uint32_t number, int64_t now_s,
					  int64_t due_s);

/* Change *s, at first with the numbers 0, to the next part that has any values.  VS_ERR_END. */
enum vs_err VS_MUST_USE schedule_next(struct schedule *s);
/* Delete as many of its values as one transaction can.  VS_ERR_END: there are none. */
enum vs_err VS_MUST_USE schedule_discard_some(const struct schedule *s);

#endif
