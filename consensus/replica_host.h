/*
 * replica_host: what the process that runs a replica needs beyond replica.h: opening and closing
 * it, and its parts for administration.  The file system may not include this header.
 *
 * A replica owns the background threads.  One keeps spare segments ready and makes the disk follow
 * acknowledged operations; the other does checkpoints, garbage collection and cleaning.
 *
 * Thread rule: thread-safe, except for open and close.
 */
#ifndef VS_CONSENSUS_REPLICA_HOST_H
#define VS_CONSENSUS_REPLICA_HOST_H

#include "consensus/cluster.h"
#include "consensus/replica.h"
#include "engine/tier/tier.h"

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

/*
 * A read-only replica starts no change of its own.  A member still applies the changes of the
 * others, and as their leader collects the data that they removed.
 */
void replica_set_read_only(struct replica *r, bool read_only);

struct store *replica_store(struct replica *r);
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

#endif
