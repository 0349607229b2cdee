/*
 * cluster_origin: founding a cluster of several nodes on an existing file system.
 *
 * Raft assumes that all founders begin with the same state.  The origin is a hash of that
 * state, or 0 for an empty store, and is part of the cluster id.  Founders with different
 * origins therefore exchange no Raft message, and neither can overwrite the other.
 *
 * An empty founder that has seen no term adopts the origin of a peer and restarts under that
 * cluster id.  In such a cluster a node with an empty log gets no votes, so every leader has
 * the files.
 *
 * Thread rule: find and adopt run before the transport starts; the others are thread-safe.
 */
#ifndef VS_CONSENSUS_CLUSTER_ORIGIN_H
#define VS_CONSENSUS_CLUSTER_ORIGIN_H

#include "consensus/cluster/cluster_int.h"

#define CLUSTER_OTHER_ORIGIN                                                                     \
	"this directory holds a file system, but another node in cluster= has begun a "          \
	"different one; the files here are unchanged; to share them, start this node first and " \
	"then the others on empty directories"

/* The origin of a standalone store that is open as a member.  Applies its log tail. */
enum vs_err VS_MUST_USE cluster_origin_find(struct store *s, const struct replog_boot *b,
					    uint64_t *out);
/* At start: take the origin that a peer offered, if the store is still unused. */
void cluster_origin_adopt(struct identity *id, const struct replog_boot *b);
/* The answer to a founder with another origin.  May restart this node. */
enum frame_verdict cluster_origin_meet(struct cluster *c, const struct frame_hello *h);
/*
 * False if m asks for a vote, and its sender lacks the files of the origin, or would begin a
 * cluster that an absent founder may already have.
 */
bool cluster_origin_allows(struct cluster *c, const struct raft_msg *m);

#endif
