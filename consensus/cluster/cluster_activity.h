/*
 * cluster_activity: asking the other members what they have counted (service/activity.h).
 *
 *   NODE_ACTIVITY  no body; the reply is an encoded activity_table
 *
 * It needs no leader and no majority.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_CONSENSUS_CLUSTER_ACTIVITY_H
#define VS_CONSENSUS_CLUSTER_ACTIVITY_H

#include "engine/base/bytes.h"

struct cluster;

/* table is borrowed, and empty if that member is unreachable, late or too old.  Must not block. */
typedef void (*cluster_activity_fn)(void *arg, uint32_t member, struct bytes table);

/* Call each once for every other member that is no standby, one call at a time. */
void cluster_collect_activity(struct cluster *c, uint32_t timeout_ms, cluster_activity_fn each,
			      void *arg);
/* Handle NODE_ACTIVITY. */
void cluster_on_activity_request(struct cluster *c, uint32_t from, uint64_t token);

#endif
