/*
 * lifecycle: deletes the objects and aborts the uploads that the rules of their bucket let expire.
 *
 * Mounts tell nobody what they write, so a rule finds its objects by a walk over its prefix.  The
 * walk deletes what is due, and enters the rest into the schedule (lifecycle_schedule.h).  Whatever
 * changes after a walk cannot expire for a whole period, so one walk in each period is enough, and
 * it visits an object about once in its life.
 *
 * Only a rule with tags or sizes meets the same objects again and again.  Its next walk is put off
 * by a day for each LIFECYCLE_PASSED_PER_DAY objects that it has passed over, which bounds its
 * daily cost.  A request that makes an object match such a rule enters it into the schedule itself.
 *
 * Every endpoint does this work.  A deletion is conditional on the version that was judged, so
 * several endpoints do no harm, and neither does a crash.
 *
 * A clock that has jumped looks like downtime, and so does a store that was restored.  So what
 * expires at a midnight is deleted only when this node has been running for half a day since its
 * clock reached the day before, or when the rules have been set since.
 *
 * Thread rule: that of the actor; lifecycle_step by one thread.
 */
#ifndef VS_TOOLS_LIFECYCLE_H
#define VS_TOOLS_LIFECYCLE_H

#include "tools/s3/server/access_log.h"
#include "tools/s3/server/buckets.h"
#include "tools/s3/server/lifecycle_schedule.h"
#include "tools/s3/server/objects.h"
#include "tools/s3/wire/lifecycle_rules.h"

#define LIFECYCLE_PASSED_PER_DAY 100000u

/* The configuration of one bucket. */
struct lifecycle {
	struct lifecycle_rules rules;
	struct bucket_author author;
	struct schedule schedule;
};

/* A bucket without one has no rules.  Call lifecycle_fini in any case. */
enum vs_err VS_MUST_USE lifecycle_load(struct actor *a, uint64_t bucket, struct lifecycle *out);
void lifecycle_fini(struct lifecycle *l);

/* Describe a version for the rules.  key and tags, in their stored form, are borrowed. */
struct lifecycle_object lifecycle_object_of(const char *key, const char *tags,
					    const struct version *v);

/* The owner has just set the rules, and so wants them applied at the present time. */
enum vs_err VS_MUST_USE lifecycle_confirm_time(struct actor *a, uint64_t bucket);

/* Write a line about what a rule has done.  log and version may be NULL. */
void lifecycle_log(struct access_log *log, const struct objects *o, const char *operation,
		   const char *key, const char *version);

struct lifecycle_worker {
	struct actor actor;     /* it has only its fs and its gate */
	struct access_log *log; /* or NULL */
	/* Zero the rest. */
	int64_t now_s, settled_s; /* of the step: the time, and until when that can be trusted */
	int64_t warned_day;
};

/* A worker_fn for such a worker. */
uint32_t lifecycle_step(void *worker, bool timed_out);

#endif
