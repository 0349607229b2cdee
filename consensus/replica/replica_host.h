/*
 * replica_host: what the process that runs a replica needs beyond replica.h: opening and closing
 * it, and its parts for administration.  The file system may not include this header.
 *
 * A replica owns the background threads.  One keeps spare segments ready and makes the disk follow
 * acknowledged operations; the other does checkpoints, garbage collection and cleaning.
 *
 * A member replaces its store after a snapshot transfer, a rebuild or damage.  The replica, its
 * keyspace and its session outlast that:
 *
 *   1. It stops its node and has its users pause.
 *   2. It closes the store, has the host open the next one, and starts again on that.
 *   3. It catches up with the cluster, which may take it back to step 1.
 *   4. It has its users resume.
 *
 * Thread rule: thread-safe, except for open, close and the functions that replace the store.
 */
#ifndef VS_CONSENSUS_REPLICA_HOST_H
#define VS_CONSENSUS_REPLICA_HOST_H

#include "consensus/cluster/cluster.h"
#include "consensus/replica/replica.h"
#include "engine/tier/tier.h"

/* How the users of a member's replica take part in the replacement of its store. */
struct replica_users {
	/* A rebuild is about to stop the node: let proposals finish.  May block, and be NULL. */
	void (*drain)(void *arg);
	/*
	 * Return when nobody calls the replica or uses one of its parts, and the lease and the
	 * observer are detached.  It may be called again before resume.
	 */
	void (*pause)(void *arg);
	/* The replica has new parts, but may be behind.  After an error it can only be closed. */
	void (*reopened)(void *arg, enum vs_err err);
	/* The replica has caught up, or that wait was cancelled.  Called by the replacer only. */
	void (*resume)(void *arg);
};

struct replica_config {
	/* The host closes this store, or the last one from open_store, after the replica. */
	struct store *store;
	uint64_t session;          /* of a group of one: continue this session; 0: begin one */
	struct history_mark *mark; /* notes what the users may have seen; may be NULL */
	uint32_t uid, gid;         /* owner of the root directory of a new store */
	/*
	 * Called once, from any thread, when the device failed: nothing is
	 * acknowledged any more and the process must end.
	 */
	void (*failed)(void *arg, enum vs_err err);
	void *arg; /* of every function here */
	/* Start no threads: the owner calls the steps below (one thread, one order of events). */
	bool stepped;
	bool read_only;                 /* see replica_set_read_only */
	const struct tier_config *tier; /* copied; NULL: data in an object store cannot be read */

	/* Copied, but not what it points to.  NULL: a group of one, which needs nothing below. */
	const struct cluster_config *cluster;
	struct env *env; /* of the data directory */
	/*
	 * The replica has closed its store: open the next one, as a member.  If damage is not
	 * VS_OK, call cluster_heal first, or fail if the replica is read-only.
	 */
	enum vs_err (*open_store)(void *arg, enum vs_err damage, struct store **out);
	bool rebuilds; /* replace a damaged store, instead of calling `failed` */
	struct replica_users users;
};

/* Whether a rebuild from the other nodes cures a store that failed with err. */
static inline bool replica_rebuild_cures(enum vs_err err)
{
	return vs_err_class(err) == VS_CLASS_DAMAGE || err == VS_ERR_IO_READ;
}

/*
 * Undo what earlier sessions left behind, make the root directory of a new
 * store, take a session, start the threads.  In a cluster that waits for a
 * leader, and so do calls; this one does not.
 */
enum vs_err VS_MUST_USE replica_open(const struct replica_config *config, struct replica **out);
/* Stop the threads.  No call is under way. */
void replica_close(struct replica *r);

/* Start the thread that does steps 1 to 4 whenever they are due.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE replica_replacer_start(struct replica *r);
/* Stop it for good, after the replacement under way.  The parts no longer change then. */
void replica_replacer_stop(struct replica *r);

/* Without that thread: whether a replacement is due, and steps 1 and 2 for one that is. */
bool replica_replacement_due(struct replica *r);
enum vs_err VS_MUST_USE replica_replace_store(struct replica *r);
/* Step 3, which cluster_config.cancel ends without an error. */
enum vs_err VS_MUST_USE replica_catch_up(struct replica *r);

/*
 * What the threads do, once; for a stepped replica.  follow: sync what was
 * ordered, prepare a segment.  maintain: one round of store_maintain and of the
 * cluster's duties, true when there is more to do at once.
 */
void replica_step_follow(struct replica *r);
bool replica_step_maintain(struct replica *r);

/*
 * A read-only replica starts no change of its own, and asks for no rebuild.  A member still applies
 * the changes of the others, and as their leader collects the data that they removed.
 */
void replica_set_read_only(struct replica *r, bool read_only);

/* The parts.  The pointers are valid until the users are paused. */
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
/*
 * Call after access was withdrawn, which a restore of an earlier metadata backup would undo.
 * As tier_back_up, if there are backups.  The request outlasts an interruption and a restart.
 * VS_ERR_INVAL: the backups of a detached tier still grant it.
 */
enum vs_err VS_MUST_USE replica_back_up_access(struct replica *replica,
					       const struct vs_progress *progress);

#endif
