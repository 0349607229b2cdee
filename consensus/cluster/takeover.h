/*
 * takeover: what keeps force-new-cluster from harming a cluster that still runs, and keeps the
 * members that it drops out of the new one.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_CONSENSUS_TAKEOVER_H
#define VS_CONSENSUS_TAKEOVER_H

#include "consensus/raft/membership.h"
#include "engine/store/keyspace.h"

#define TAKEOVER_IDS_MAX (12u * MEMBERS_MAX + 1)

struct roll_call {
	uint32_t voters;
	uint32_t present;           /* voters that have answered */
	char ids[TAKEOVER_IDS_MAX]; /* theirs, as "1, 3" */
	bool has_self;              /* `self` is among them */
	uint32_t successor;         /* another node that has taken over; 0: none */
};

/* Ask the nodes whether they run as members of that cluster.  Blocks. */
void takeover_roll_call(const struct membership *members, uint32_t self, uint64_t cluster,
			struct roll_call *out);

/*
 * Revoke every key of the present and former members, except those of `self`.  For a store that
 * nobody else changes.  The errors of a proposal.
 */
enum vs_err VS_MUST_USE takeover_revoke_others(struct keyspace *ks, uint32_t self);

#endif
