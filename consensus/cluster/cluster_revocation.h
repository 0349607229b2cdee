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

#include "consensus/cluster/cluster.h"
#include "consensus/cluster/revocation.h"
#include "consensus/service/key_holder.h"

/* The key that a present or former member has recorded.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE cluster_member_key(struct cluster *c, uint32_t id,
					   uint8_t fingerprint[TLS_FINGERPRINT_LEN]);
bool cluster_is_revoked(struct cluster *c, const uint8_t *fingerprint);
bool cluster_member_is_revoked(struct cluster *c, uint32_t id);

/*
 * Revoke r->fingerprint, unless it is revoked already, and make *r the entry in the list.  The
 * cluster has TLS.  Blocks.
 *   VS_ERR_PERM    this node uses the key, so it would not learn the outcome
 *   VS_ERR_BUSY    the remaining working voters would be no majority
 *   VS_ERR_RANGE   the list is full
 * and the errors of a proposal.
 */
enum vs_err VS_MUST_USE cluster_revoke(struct cluster *c, struct revocation *r);
/* End the sessions of revoked keys; the cluster has TLS.  The errors of a proposal. */
enum vs_err VS_MUST_USE cluster_evict_revoked(struct cluster *c);

struct other_keys {
	uint32_t revoked;
	uint32_t kept; /* because other members use them */
};

/*
 * After cluster_revoke of `first`, revoke the holder's other keys: those that it has used, and
 * those that it presents before this returns.  That takes seconds, in which a running daemon loads
 * the files that it has.  Errors as of cluster_revoke, and VS_ERR_INTR.
 */
enum vs_err VS_MUST_USE cluster_revoke_holder(struct cluster *c, struct key_holder h,
					      const struct revocation *first,
					      const struct vs_progress *progress,
					      struct other_keys *out);

/*
 * Call before removing a member.  The others then revoke its keys once it is removed, also if this
 * node fails meanwhile, or is the one that leaves.  The errors of a proposal.
 */
enum vs_err VS_MUST_USE cluster_revoke_when_removed(struct cluster *c, uint32_t id);
/* Do that now, for a node that is removed; the cluster has TLS.  Errors as of cluster_revoke. */
enum vs_err VS_MUST_USE cluster_revoke_removed(struct cluster *c, uint32_t id,
					       struct other_keys *out);
/* The same for all removals that still need it.  Call after cluster_tend; it repeats what fails. */
void cluster_revoke_all_removed(struct cluster *c);

/*
 * Whether this member or one of its clients has a certificate that is dated before the revocation
 * of its name. Only wall clocks tell it from one that was let in again, so it is reported but not
 * refused.
 */
bool cluster_serves_revoked_name(struct cluster *c);
/* Such a key that any member has seen, and that is neither revoked nor renewed since; or "". */
void cluster_find_escaped_key(struct cluster *c, char out[TLS_FINGERPRINT_TEXT_MAX]);

#endif
