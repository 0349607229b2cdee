/*
 * replica: one node's copy of the state, as the file system sees it: propose
 * a transaction, wait for durability.
 *
 * What it is: the thread shell around a store; the seam where consensus
 * orders.  Reads go to the store itself (replica_store).  Without a cluster it
 * is a group of one: a proposal is ordered and applied in the calling thread.
 * With one (cluster.h) it returns when a majority has the proposal and this
 * node applied it; a call without a majority gives up with VS_ERR_NO_QUORUM.
 *
 * It owns the background threads: one keeps spare segments ready and makes the
 * disk follow acknowledged operations, one does checkpoints, collection and
 * cleaning.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_CONSENSUS_REPLICA_H
#define VS_CONSENSUS_REPLICA_H

#include "consensus/cluster.h"
#include "engine/object/object.h"
#include "engine/tier/tier.h"

struct replica;

struct replica_config {
	struct store *store; /* outlives the replica */
	uint32_t uid, gid;   /* owner of the root directory of a new store */
	/*
	 * Called once, from any thread, when the device failed: nothing is
	 * acknowledged any more and the process must end.
	 */
	void (*failed)(void *arg, enum vs_err err);
	void *arg;
	/* Start no threads: the owner calls the steps below (one thread, one order of events). */
	bool stepped;
	bool read_only; /* see replica_set_read_only */
	/* NULL: a group of one.  The store was opened with member = true, else. */
	const struct cluster_config *cluster;
	struct env *env; /* of the data directory; with cluster only */
	/*
	 * A whole copy of the others' state is complete beside the store: close
	 * everything and start again; store_open puts it in place.  Only tells somebody
	 * to do that.  A cluster needs it.
	 */
	void (*renew)(void *arg);
	void (*drain)(void *arg);       /* see node_config; renew follows */
	const struct tier_config *tier; /* NULL: data in an object store cannot be read */
};

/*
 * Undo what earlier sessions left behind, make the root directory of a new
 * store, take a session, start the threads.  In a cluster that waits for a
 * leader, and so do calls; this one does not.
 */
enum vs_err VS_MUST_USE replica_open(const struct replica_config *config, struct replica **out);
/* Stop the threads.  No call is under way. */
void replica_close(struct replica *r);

/*
 * What the threads do, once; for a stepped replica.  follow: sync what was
 * ordered, prepare a segment.  maintain: one round of store_maintain and of the
 * cluster's duties, true when there is more to do at once.
 */
void replica_step_follow(struct replica *r);
bool replica_step_maintain(struct replica *r);

struct store *replica_store(struct replica *r);

/* The session of this mount: owner of its pending and unlinked objects. */
uint64_t replica_session(struct replica *r);

/*
 * Order and apply.  On VS_OK it is visible on this node and survives kill -9;
 * use replica_sync for durability.  VS_ERR_COND: evaluate again.
 */
enum vs_err VS_MUST_USE replica_propose(struct replica *r, const struct txn *t,
					struct txn_result *out);

/* Wait until index is durable; or have w->done called then (log_sync_async). */
enum vs_err VS_MUST_USE replica_sync(struct replica *r, uint64_t index);
void replica_sync_async(struct replica *r, struct sync_waiter *w);

/*
 * A read-only replica starts no change of its own: background work that deletes or adds anything
 * asks replica_is_read_only first.  A member still applies the changes of the others, and as
 * their leader collects the data that they removed.
 */
void replica_set_read_only(struct replica *r, bool read_only);
bool replica_is_read_only(struct replica *r);

bool replica_clustered(const struct replica *r);
/*
 * Return when the store holds everything that was acknowledged on any node
 * before the call.  At once for a group of one.  VS_ERR_NO_QUORUM, _STOPPED.
 */
enum vs_err VS_MUST_USE replica_barrier(struct replica *r);
/* store_space, with no more available than the other nodes have (node_free_space). */
enum vs_err VS_MUST_USE replica_space(struct replica *r, struct store_space *out);
/* See node_set_observer; before the first call of a user.  Never called in a group of one. */
void replica_set_observer(struct replica *r, node_seen_fn seen, void *arg);
/* The group as this node sees it.  False for a group of one. */
bool replica_cluster_status(struct replica *r, struct node_status *out);
/* See cluster_rebuild.  VS_ERR_NOTSUP for a group of one. */
enum vs_err VS_MUST_USE replica_rebuild(struct replica *r);
/* For changes of the group; NULL for a group of one. */
struct node *replica_node(struct replica *r);
struct cluster *replica_cluster(struct replica *r);

/* NULL, and a status of zeros, without replica_config.tier. */
struct tier *replica_tier(struct replica *r);
void replica_tier_status(struct replica *r, struct tier_status *out);

/* Tell the maintenance thread that there is something to do. */
void replica_kick(struct replica *r);

#endif
