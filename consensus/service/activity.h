/*
 * activity: what one daemon has counted since it started: the operations of its own mount, of its
 * S3 endpoint, and those that clients have reported to it.  Nothing of it is stored.
 *
 * A report (meter.h) holds only what is new, and goes to one member, once.  So the counts of a
 * member never fall, and those of all members add up to the whole cluster, also when clients move.
 *
 * A group that has ACTIVITY_ROWS_MAX rows counts further names as ACTIVITY_OTHER, until it can
 * forget rows that have been idle for ACTIVITY_IDLE_S.
 *
 * Thread rule: thread-safe.  Only the functions that take a keyspace may block.
 */
#ifndef VS_CONSENSUS_ACTIVITY_H
#define VS_CONSENSUS_ACTIVITY_H

#include "consensus/service/activity_table.h"
#include "engine/store/keyspace.h"

#define ACTIVITY_IDLE_S 3600u

struct activity;

/* epoch differs from that of the daemon's earlier runs.  NULL: no memory. */
struct activity *activity_new(uint64_t epoch);
void activity_free(struct activity *a); /* may be NULL */

/* Who has sent a report.  Neither part may come from the report's author. */
struct activity_sender {
	const char *client;
	uint64_t volume; /* unless 0, all of the report counts for this one */
};

/* False: it is malformed, and nothing was counted. */
bool activity_add_report(struct activity *a, struct keyspace *keys,
			 const struct activity_sender *sender, struct bytes report);
/* As meter_add, for an S3 request with that key's name.  Its volume is found by activity_tend. */
void activity_add_request(struct activity *a, const char *key, unsigned kind, uint64_t bucket,
			  const struct meter_counts *c);
/*
 * Empty the meter of the daemon's own mount, which counts as that client, and forget idle rows.
 * now_s is monotonic.  False: nothing was new.
 */
bool activity_tend(struct activity *a, struct keyspace *keys, struct meter *mount,
		   const char *client, uint64_t now_s);

/* As activity_table_encode. */
uint8_t *activity_encode(struct activity *a, size_t *len);

#endif
