/*
 * roster: the replicated list of lease holders, one per node at most.
 *
 *   'Q' -> u64 epoch, then for each holder {u32 node, u32 lease_ms, u64 joined, u8 revoked}
 *
 * Every change raises the epoch.  A store without the key is in epoch 0.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_CONSENSUS_ROSTER_H
#define VS_CONSENSUS_ROSTER_H

#include "consensus/raft/membership.h"
#include "engine/store/store.h"

struct roster_holder {
	uint32_t node, lease_ms;
	uint64_t joined; /* the epoch that added it, which identifies the lease */
	bool revoked;
};

struct roster {
	uint64_t epoch;
	uint32_t count;
	struct roster_holder holder[MEMBERS_MAX];
};

enum vs_err VS_MUST_USE roster_load(struct store *s, struct roster *out);
/* NULL: the node holds no lease. */
const struct roster_holder *roster_find(const struct roster *r, uint32_t node);
/* Make t conditional on the roster. */
void roster_txn_require(struct txn *t, const struct roster *r);
/*
 * Commit the next epoch, with h as the entry of `node`; NULL removes the entry, if any.
 * VS_ERR_COND: the roster is no longer r.  VS_ERR_RANGE: it is full.
 */
enum vs_err VS_MUST_USE roster_change(struct store *s, const struct roster *r, uint32_t node,
				      const struct roster_holder *h);

#endif
