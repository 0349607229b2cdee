/*
 * node_gossip: sends this node's report (NODE_INFO) to all peers, and receives theirs.  The
 * reports are kept in node_reports.
 *
 * Format, little-endian; older versions end after `version`, or after a later line:
 *
 *   u64 mark index, mark hash, applied index, free bytes of the disk
 *   u64 retention floor (0 unless the sender leads)
 *   u64 scrub id, errors, repaired
 *   u64 bytes, ready bytes, last index (struct node_space_report)
 *   u32 blocked, median and 99th percentile of syncs in microseconds, role
 *   NODE_VERSION_MAX bytes of version
 *   u32 faults, u64 damaged items, u64 expiry of the certificate (struct node_health)
 *   u64 digest, u32 chunks, u8 other (struct store_damage)
 *   u32 milliseconds of a write, u64 term, u64 milliseconds since raft_status.earlier_support_ms
 *   u8 count, and a u32 for each member whose large messages were missed
 *   u64 wall clock in nanoseconds, u64 earliest expiry of a client's certificate
 *   u64 the certificate authorities that it trusts (struct node_health)
 *   u64 the time on which a majority agrees, in nanoseconds; 0: none does
 *   u64 monotonic time, u8 count, and for each member its u32 id and the u64 monotonic time that
 *       it has certainly reached
 *   u32 a member that it cannot dial, or 0
 *   u64 bytes of file data in its state
 *
 * Thread rule: the node's mutex, unless a function says otherwise.
 */
#ifndef VS_CONSENSUS_NODE_GOSSIP_H
#define VS_CONSENSUS_NODE_GOSSIP_H

#include "consensus/node/node_reports.h"

/* Begin this node's report with what comes from the store and the disk. */
void node_gossip_collect(struct node *n, struct node_report *out) EXCLUDES(n->mutex);
/* Complete that report, store it and send it. */
void node_gossip_send(struct node *n, struct node_report *own) REQUIRES(n->mutex);
/* Handle NODE_INFO. */
void node_gossip_on_report(struct node *n, uint32_t from, struct bytes body) REQUIRES(n->mutex);

#endif
