/*
 * cluster_revocation: an operator's revocation of a key (revocation.h).
 *
 * Each member cuts the connections of a key when it applies the revocation, and refuses new ones
 * (cluster_tcp.c).  The leader ends the sessions of that key, should the revoking node fail to.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_CONSENSUS_CLUSTER_REVOCATION_H
#define VS_CONSENSUS_CLUSTER_REVOCATION_H

#include "consensus/cluster.h"
#include "consensus/revocation.h"

/* The key that a present or former member has recorded.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE cluster_member_key(struct cluster *c, uint32_t id,
					   uint8_t fingerprint[TLS_FINGERPRINT_LEN]);
bool cluster_member_is_revoked(struct cluster *c, uint32_t id);

/*
 * Revoke r->fingerprint, unless it is revoked already, and make *r the entry in the list.  The
 * cluster has TLS and CLUSTER_FEATURE_CLIENTS.  Blocks.
 *   VS_ERR_PERM    this node uses the key, so it would not learn the outcome
 *   VS_ERR_BUSY    the remaining working voters would be no majority
 *   VS_ERR_RANGE   the list is full
 * and the errors of a proposal.
 */
enum vs_err VS_MUST_USE cluster_revoke(struct cluster *c, struct revocation *r);
/* End the sessions of revoked keys; the cluster has TLS.  The errors of a proposal. */
enum vs_err VS_MUST_USE cluster_evict_revoked(struct cluster *c);

#endif
