/*
 * lease: read leases, which let a node read its replica without a barrier and still keep P4.
 *
 * The roster (roster.h) lists the nodes that hold a lease, and an epoch.
 *
 *   1. Before a node proposes a change of an object, it announces the object to every holder
 *      and waits for the acknowledgements.  The transaction is conditional on the roster, so it
 *      cannot take effect in another epoch.
 *   2. A holder marks the object until it has applied a later epoch.  So it has applied every
 *      committed change of each object that is not marked: the lease covers that object.
 *   3. A barrier that begins at time t, and finds the holder in the roster, renews the lease
 *      until t + 2/3 of lease_ms.
 *   4. A writer that gets no acknowledgement commits the lease's revocation, waits lease_ms, and
 *      removes the holder.
 *   5. The leader revokes the lease of a holder that is silent.  It removes a revoked holder as
 *      soon as that has been silent for lease_ms (node_silence_ms), because barriers pass through
 *      the leader.  The lease of a failed leader thus runs out during the election.
 *
 * An object that is delegated to the proposer needs no announcement.  Its delegation was announced,
 * so a holder that covers it sees the delegation, and waits for its end behind a barrier.
 *
 * A node shares its lease among parties: itself and its clients' connections.  Steps 1 and 2 also
 * hold between them, without messages.  A lease of an earlier process is revoked, not replaced.
 *
 * Only reads depend on clocks.  They can be stale if a holder's clock runs at less than 2/3 of
 * the rate of a writer's.
 *
 * Thread rule: thread-safe, but for new and free, and attach and detach among themselves.
 */
#ifndef VS_CONSENSUS_LEASE_H
#define VS_CONSENSUS_LEASE_H

#include "consensus/lease/change.h"
#include "consensus/lease/roster.h"
#include "consensus/node/node.h"

struct lease;

#define LEASE_SELF 0u /* the party that is the node itself */

struct lease_config {
	uint32_t id;
	struct node *node;
	struct store *store;
	struct node_net net;
	uint32_t timeout_ms;
	bool is_standby; /* it takes no lease, because writers would wait for it */
	enum vs_err (*barrier)(void *arg, const struct vs_cancel *cancel);
	/* Recall c from all clients but that party.  Must not block.  False: not done yet. */
	bool (*recall_clients)(void *arg, uint64_t party, const struct lease_change *c);
	/* Ask a session once.  False: it has not answered. */
	bool (*ask)(void *arg, uint64_t session, struct bytes callback);
	void *arg;
};

/* Every node needs one to write, whether or not it holds a lease.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE lease_new(const struct lease_config *config, struct lease **out);
/* Start the thread; call after node_start.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE lease_start(struct lease *l);
/* Call after node_stop, while the network still exists.  l may be NULL. */
void lease_stop(struct lease *l);
void lease_free(struct lease *l);

/* --- writers --- */

/*
 * node_propose, after announcing what t changes, and recalling other sessions' delegations of what
 * it names (object_delegation.h).  VS_ERR_DELEGATED: a holder is silent or slow; nothing has
 * changed.
 */
enum vs_err VS_MUST_USE lease_propose(struct lease *l, const struct txn *t, const uint8_t *table,
				      struct txn_result *out);
/* A client has finished a recall, so recall_clients is worth calling again. */
void lease_recalled(struct lease *l);
/* This node applies a transaction.  Takes no lock. */
void lease_note_applied(struct lease *l);
/* Handle NODE_ANNOUNCE, _ANNOUNCED and _KEEP_EPOCH.  Malformed requests are ignored. */
void lease_request(struct lease *l, uint32_t from, uint16_t kind, uint64_t token,
		   struct bytes body);

/* --- holders --- */

/*
 * Withdraw what was derived from an object that the lease no longer covers.  False: not done
 * yet; it is called again.  It may block and propose only for this node's own changes, for
 * which it runs in the proposing thread.  It is not called for an own txn.visible.
 */
typedef bool (*lease_recall_fn)(void *arg, const struct lease_change *change, bool own);

/* Hold a lease whenever it is used. */
void lease_attach(struct lease *l, uint32_t lease_ms, lease_recall_fn recall, void *arg);
/* Stop using the lease, and return it if the cluster answers.  No recall is under way then. */
void lease_detach(struct lease *l);

struct lease_cover {
	bool object;       /* the replica has every committed change of the object */
	bool names;        /* and at least every loss of one of its names */
	uint64_t until_ms; /* a later change is recalled first, until then (store_mono_ns) */
	uint64_t joined;   /* identifies the lease */
	uint32_t lease_ms;
};
/* Does not block; counts as a use of the lease. */
struct lease_cover lease_covers(struct lease *l, uint64_t party, uint64_t id);
/* A read barrier that also renews the lease.  cancel may be NULL. */
enum vs_err VS_MUST_USE lease_barrier(struct lease *l, const struct vs_cancel *cancel);

/* The length of the lease; 0: the node holds none. */
uint32_t lease_length_ms(struct lease *l);

struct lease_stats {
	uint64_t renewals;      /* barriers in the background */
	uint64_t announcements; /* round trips to the other holders */
	uint64_t revocations;   /* of other nodes' leases, by this node */
};
void lease_stats(struct lease *l, struct lease_stats *out);

#endif
