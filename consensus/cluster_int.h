/*
 * cluster_int: what cluster.c, cluster_tcp.c and cluster_maintenance.c share.
 */
#ifndef VS_CONSENSUS_CLUSTER_INT_H
#define VS_CONSENSUS_CLUSTER_INT_H

#include "consensus/cluster.h"
#include "consensus/identity.h"
#include "engine/base/thread.h"

#include <stdatomic.h>

struct transport;

struct cluster {
	struct cluster_config cfg;
	struct cluster_owner owner;
	struct identity identity;
	struct store *store;
	struct node_net net;
	struct transport *transport; /* NULL: the network is the caller's */
	struct node *_Atomic node;   /* NULL while joining */
	uint64_t session;
	atomic_bool entered; /* this life is in the node's record */
	atomic_bool foreign; /* the others know this id with another data directory */

	struct mutex mutex;
	struct cond cond;
	bool welcome GUARDED_BY(mutex); /* this node was taken in; the group is: */
	uint64_t cluster GUARDED_BY(mutex);
	struct membership members GUARDED_BY(mutex);
	/* Data directories of the nodes met last, a ring; id 0: free. */
	struct met {
		uint32_t id;
		uint64_t store_id;
	} met[MEMBERS_MAX] GUARDED_BY(mutex);
	uint32_t met_next GUARDED_BY(mutex);
};

/* What the group remembers of a node; see cluster.h. */
struct node_record {
	uint64_t store_id, session, lanes, old_session, old_lanes;
};

void cluster_say(const struct cluster *c, enum node_news what, const char *text);
/* Why a node that the others know with another data directory may not take part. */
void cluster_say_foreign(const struct cluster *c);
/*
 * cluster_tcp.c: listen, and join when this store knows no group; sets net and
 * the cluster's id.  Errors as cluster_open.
 */
enum vs_err VS_MUST_USE cluster_connect(struct cluster *c);
void cluster_disconnect(struct cluster *c);

/* This life is entered, and the others have not ended its session; needs no lock. */
bool cluster_in_session(struct cluster *c);
/* VS_ERR_NOENT: it never took part. */
enum vs_err VS_MUST_USE cluster_record(struct cluster *c, uint32_t id, struct node_record *out);

/* The system key of this name. */
void cluster_key(struct key *k, const char *name);
/* Propose t, using the space reserve if necessary, and finalize it. */
enum vs_err VS_MUST_USE cluster_propose(struct cluster *c, struct txn *t);

/* --- cluster_feature.c --- */

/* VS_ERR_CONFIG, logged: the cluster's level is above this node's. */
enum vs_err VS_MUST_USE cluster_feature_check(struct cluster *c);
/* Add the level that this node supports to t. */
void cluster_feature_declare(const struct cluster *c, struct txn *t);
/* Raise the level if every member allows it; stop this node if the level is too high. */
enum vs_err VS_MUST_USE cluster_feature_tend(struct cluster *c);

#endif
