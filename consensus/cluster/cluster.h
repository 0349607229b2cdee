/*
 * cluster: what makes a node (node.h) one of several processes: its identity,
 * the TCP transport, joining, and the duties that keep the group in order.
 *
 * Duties, done by cluster_tend in the thread that calls it:
 *   - the first leader forms the group: root directory, key "cluster";
 *   - each node enters its record: key 'S' "node/ID", {u64 store id, u64
 *     session, u64 first proposal slot, the latter two of the life before}: it tells an emptied
 *     data directory, and whose leftovers may be swept;
 *   - the leader ends the session of a node that was silent for its lease or is
 *     no member any more: key 'S' "ended/SESSION".  While that key is there what
 *     the session holds is swept; a node that comes back takes it away;
 *   - key 'S' "removed/ID" keeps the id of a removed node from being used again;
 *   - the log is kept as far back as others need it, within limits;
 *   - key 'S' "rebuild" names the node that takes a new copy; it removes the key.
 *
 * Thread rule: thread-safe, but for open and close.
 */
#ifndef VS_CONSENSUS_CLUSTER_H
#define VS_CONSENSUS_CLUSTER_H

#include "consensus/lease/callback.h"
#include "consensus/lease/lease.h"
#include "consensus/net/tls.h"
#include "consensus/service/service.h"

#define CLUSTER_STORE_LOCK "lock" /* the file that an open store holds (store.h) */

struct cluster;

/* A feature level names the replicated formats that may be written (docs/upgrade.md). */
enum cluster_feature {
	CLUSTER_FEATURE_OLDEST = 5, /* of the last release; a lower level rises at the start */
	CLUSTER_FEATURE_LATEST = 6,
};

typedef void cluster_receive_fn(void *receiver, uint32_t from, uint16_t kind, uint64_t token,
				struct bytes body);

/* A record outside the data directory that this machine has been a member. */
struct cluster_marker {
	/* Why an empty store may not found a cluster here; or NULL. */
	const char *(*obstacle)(void);
	/* Make the record durable.  From any thread. */
	bool (*set)(void);
};

struct cluster_config {
	uint32_t id;
	char addr[MEMBER_ADDR_MAX]; /* where others reach this node */
	struct membership members;  /* the founders; used on the first start only */
	const char *join;           /* likewise: address of any member, or NULL */
	struct membership contacts; /* with join: all members that may be asked, or empty */
	bool standby;               /* with join: as a standby; later starts keep that role */
	bool serves_files;          /* by a mount or over S3, which a standby refuses to do */
	bool must_exist;            /* refuse a first start */
	bool needs_all_founders;    /* for the first election on empty stores */
	const struct cluster_marker *marker; /* may be NULL */
	const char *cert, *key, *ca;         /* TLS; NULL: plain, on loopback only */
	bool insecure;                       /* plain anywhere */
	uint32_t timeout_ms;                 /* of a call without a majority; 0: 30 s */
	uint32_t lease_ms;           /* the session of a silent node ends after this; 0: 30 s */
	uint64_t buffer_bytes;       /* see service_config */
	uint32_t absent_ms, mark_ms; /* see node_config */
	uint32_t feature_level;      /* the highest this node agrees to; 0: the latest */
	uint32_t recovered_s;        /* declared in LIFETIMES_RECOVERED; 0: nothing is */
	uint32_t upload_expiry_s;    /* the same for LIFETIMES_UPLOAD */
	uint64_t session;            /* to go on with after a renewal; 0: a new one */
	const char *version;         /* of the program; static */
	/* The data directory without env_retry, for cluster_witness.h; may be NULL. */
	struct env *disk;
	struct activity *activity; /* outlives the cluster; may be NULL */
	/* One sentence for the log; from any thread, must be quick. */
	void (*news)(void *arg, enum node_news what, const char *text);
	/* As in transport_config; may be NULL. */
	bool (*admin)(void *arg, int fd, const struct tls_identity *peer, const char *address);
	void *arg;
	const struct vs_cancel *cancel; /* ends the wait of a joining node; may be NULL */
	/* A network of the caller's (tests); NULL: TCP. */
	const struct node_net *net;
	/* With net: cluster_heal has no node, so pass requests to `receive`, until that is NULL. */
	void (*listen)(void *arg, cluster_receive_fn *receive, void *receiver);
};

struct cluster_owner {
	struct store *store;
	struct env *env; /* of the data directory */
	uint32_t uid, gid;
	void (*failed)(void *arg, enum vs_err err);
	void (*kick)(void *arg); /* cluster_tend has something to do */
	struct service_space space;
	struct history_mark *mark; /* may be NULL */
	_Atomic uint64_t *returns; /* counts the attempts to go on with an ended session */
	/* See node_config. */
	bool rebuilds;
	void (*renew)(void *arg);
	void (*drain)(void *arg);
	/* tier_secure_poll for a node that is to be rebuilt; may be NULL. */
	enum vs_err (*secure)(void *arg, uint32_t node, bool runs, uint64_t request);
	void *arg;
};

/*
 * Take part.  A node that joins waits for its admission.  VS_ERR_CONFIG (the
 * data directory is another node's, addresses, certificates), _TIMEOUT, and
 * those of node_new and transport_new; news has the sentence.
 */
enum vs_err VS_MUST_USE cluster_open(const struct cluster_config *config,
				     const struct cluster_owner *owner, struct cluster **out);
void cluster_close(struct cluster *c);

/*
 * What a store remembers of a group goes: nobody has it open as a member.  It can
 * be used alone, or be the first node of another group.
 */
enum vs_err VS_MUST_USE cluster_forget(struct store *s);

/*
 * A number that the stores of all members share, and those of other clusters do not.  It outlasts
 * a rebuild.  VS_ERR_NOENT: the store belongs to no cluster.
 */
enum vs_err VS_MUST_USE cluster_history_id(struct store *s, uint64_t *out);

/* The state of this node's certificate; all zero without TLS.  Does no I/O. */
void cluster_tls_status(struct cluster *c, struct tls_status *out);
/* How many clients have not returned since new TLS files of this node disconnected them. */
uint32_t cluster_locked_out_clients(const struct cluster *c);
/* What shows it after a restart: the cluster has had clients, and TLS fails with every caller. */
bool cluster_refuses_all_clients(struct cluster *c);
/* As tls_trusts; false without TLS. */
bool cluster_trusts(struct cluster *c, struct bytes pem);
/* As transport_probe. */
bool cluster_probe(struct cluster *c, uint32_t peer, char why[TLS_WHY_MAX]);
/* Whether TLS or a certificate keeps this node from connecting to a peer, and why. */
bool cluster_tls_failure(struct cluster *c, uint32_t peer, char why[TLS_WHY_MAX]);
bool cluster_has_other_history(struct cluster *c, uint32_t peer);
/* Whether that peer has replaced this cluster with force-new-cluster. */
bool cluster_has_taken_over(struct cluster *c, uint32_t peer);

/* node_member_remove, and retire the id for good.  Also the errors of store_propose. */
enum vs_err VS_MUST_USE cluster_remove_member(struct cluster *c, uint32_t id);
/* Whether a node with this id was a member and is none any more. */
bool cluster_was_removed(struct cluster *c, uint32_t id);

/* Whether this node is a standby: it receives the log, and takes no other part (C22). */
bool cluster_is_standby(const struct cluster *c);

struct node *cluster_node(struct cluster *c);
struct lease *cluster_lease(struct cluster *c);
struct callbacks *cluster_callbacks(struct cluster *c);
/* As replica_each_mount, for the mount with session `except`. */
enum vs_err VS_MUST_USE cluster_each_mount(struct cluster *c, uint64_t except,
					   replica_mount_fn each, void *arg);
/* NULL while the node is joining. */
struct service *cluster_service(struct cluster *c);
uint64_t cluster_session(const struct cluster *c);
/* Whether that session is in the record of this node. */
bool cluster_has_entered(const struct cluster *c);
/* This life is entered, and its session is not absent (object_absence.h).  Does not block. */
bool cluster_in_session(struct cluster *c);
/* It rises when that absence begins and ends, and is odd in between.  Does not block. */
uint64_t cluster_absence_phase(struct cluster *c);
/* Add a condition that fails during the absence. */
void cluster_txn_require_presence(const struct cluster *c, struct txn *t);
/* As replica_expiries. */
uint64_t cluster_expiries(struct cluster *c);

/* node_barrier; waits for the group to be formed and this node to be entered, too. */
enum vs_err VS_MUST_USE cluster_barrier(struct cluster *c);

/*
 * node_rebuild, when no other node is at it: two at once would leave no
 * majority that remembers.  VS_ERR_BUSY, and those of store_propose.
 */
enum vs_err VS_MUST_USE cluster_rebuild(struct cluster *c);
/*
 * The rule for giving up a node's store, by a rebuild or by removing the node: another voter has
 * scrubbed its copy, which fetches what it lacks, and found no damage but the chunks that are
 * damaged on the leaving node too.
 */
bool cluster_copy_suffices(const struct node_peer *copy, uint64_t scrub_errors,
			   const struct node_peer *leaving);

/*
 * For a member whose store is closed and too damaged to run: wait until the leader has verified
 * that a majority of the other voters hold good copies, then replace the store by an empty one,
 * which the next cluster_open fills.  On error the store is untouched.  VS_ERR_NO_QUORUM: no
 * such majority within timeout_ms; _NOTSUP: fewer than three voters; _INTR; as cluster_open.
 */
enum vs_err VS_MUST_USE cluster_heal(const struct cluster_config *config, struct env *env,
				     const struct vs_cancel *cancel);

/*
 * Call before writing a format of this level.  VS_ERR_NOTSUP: the level cannot rise yet, and `why`
 * names the member or client that holds it back; and the errors of store_propose.  May block.
 */
#define CLUSTER_FEATURE_WHY_MAX 192u
enum vs_err VS_MUST_USE cluster_require_feature(struct cluster *c, uint32_t level,
						char why[CLUSTER_FEATURE_WHY_MAX]);
/* The level in force according to a member's store.  It never falls. */
uint32_t cluster_feature_level(struct store *s);

/* Whether every member and client that still has a session follows the log without delay. */
bool cluster_sessions_keep_up(struct cluster *c);

/* Do what is due; every second, and when kicked. */
void cluster_tend(struct cluster *c);
/*
 * Write the identity file if the node's standing or the membership has changed.  cluster_tend does
 * this too, but may first wait for a majority; this never does.
 */
void cluster_identity_save(struct cluster *c);
/* Whether the next start would take the data directory for a copy, unlike this one. */
bool cluster_identity_looks_copied(struct cluster *c);

#endif
