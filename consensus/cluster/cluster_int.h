/*
 * cluster_int: what the cluster*.c files share.
 */
#ifndef VS_CONSENSUS_CLUSTER_INT_H
#define VS_CONSENSUS_CLUSTER_INT_H

#include "consensus/cluster/cluster.h"
#include "consensus/cluster/cluster_refusal.h"
#include "consensus/cluster/identity.h"
#include "consensus/net/frame.h"
#include "engine/base/thread.h"

#include <stdatomic.h>

_Static_assert(FRAME_INCARNATIONS == IDENTITY_INCARNATIONS, "a hello carries them all");

struct transport;
struct revocation_set;
struct witness;

struct rebuild_result {
	uint32_t node;
	uint64_t errors; /* of its scrub */
	bool damaged;    /* it reported damage when its scrub ended */
};

/* The leader's check of the other copies, on behalf of one damaged node. */
struct rebuild_check {
	uint32_t node;
	uint64_t token;         /* of its request */
	uint64_t scrub, commit; /* a copy counts if it has applied commit and passes this scrub */
	uint64_t retry_ms;      /* when to begin again after a scrub found damage; 0: none did */
	uint32_t attempt, done_count;
	struct rebuild_result done[MEMBERS_MAX];
};

/* State of cluster_rebuild.c. */
struct rebuild {
	/* Under the cluster's mutex: the request being served, and the answers to this node's. */
	uint32_t asker;
	uint64_t asker_token, asked_ms;
	bool asker_runs;
	bool hopeful;        /* the request being served may still be granted */
	bool lacks_majority; /* too few other voters are reachable for it */
	uint64_t token;
	uint64_t unanswered_ms; /* counted in waits, so that a suspension adds nothing */
	bool granted;
	struct replog_hard hard; /* for the empty store */
	struct store_config sizes;
	/* The maintenance thread's. */
	struct rebuild_check check;
	bool wanted;
	bool held; /* it would be wanted, but the node is read-only */
};

/* Since when a leader has seen a member stalled while a majority was not. */
struct stall {
	uint32_t id; /* 0: it is not */
	uint64_t term, since_ns;
};

struct cluster {
	struct cluster_config cfg;
	struct cluster_owner owner;
	struct store *store;
	struct node_net net;
	struct transport *transport;    /* NULL: the network is the caller's */
	struct revocation_set *revoked; /* NULL without TLS; lives as long as the transport */
	struct witness *witness;        /* NULL without a transport, a store or cfg.disk */
	struct node *_Atomic node;      /* NULL while joining */
	struct lease *lease;            /* this and the next four are set before node */
	struct calls calls;
	struct callbacks callbacks;
	struct service *service;
	uint64_t session;
	uint64_t declared_ns; /* see cluster_feature_begin; 0: not yet */
	atomic_bool entered;  /* this life is in the node's record */
	atomic_bool expelled; /* a peer refused this node for good; the reason is logged */
	struct key own_mark;  /* see cluster_absence.c */
	_Atomic uint64_t absence_phase; /* see cluster_absence_phase */
	bool must_join, is_standby;
	uint32_t segment_bytes;          /* as in its hello */
	uint64_t saved_term;             /* that a checkpoint is known to have applied */
	uint64_t saved_share;            /* in DISK_SHARE_FILE */
	struct stall stall[MEMBERS_MAX]; /* used by cluster_tend only */

	/* Guards these once the transport runs; held while the file is written. */
	struct mutex identity_mutex;
	struct identity identity;
	bool identity_dirty;
	uint64_t lags_saved_ms;    /* the time of the measurement in LAG_FILE, by store_mono_ns */
	uint32_t lags_saved_shape; /* changes when a standby comes, goes, catches up or stalls */
	atomic_bool rolled_back;   /* a peer said so; the node is about to restart */

	struct mutex mutex;
	struct cond cond;
	bool welcome GUARDED_BY(mutex); /* this node was taken in; the group is: */
	uint64_t cluster GUARDED_BY(mutex);
	struct membership members GUARDED_BY(mutex);
	uint64_t members_index GUARDED_BY(mutex);
	struct rebuild rebuild;
	struct lockout *lockouts GUARDED_BY(mutex);
	_Atomic uint32_t locked_out;
};

/* What the group remembers of a node; see cluster.h. */
struct node_record {
	uint64_t store_id, session, slots, old_session, old_slots;
};

/* cluster_lockout.c; call begin before all clients are disconnected. */
void cluster_lockout_begin(struct cluster *c);
void cluster_lockout_tend(struct cluster *c);
void cluster_lockout_free(struct cluster *c);

static inline void cluster_log(const struct cluster *c, enum node_news what, const char *text)
{
	if (c->cfg.news)
		c->cfg.news(c->cfg.arg, what, text);
}

/* Log why this node may not take part. */
static inline enum vs_err cluster_refuse(const struct cluster *c, const char *text)
{
	cluster_log(c, NODE_NEWS_REFUSED, text);
	return VS_ERR_CONFIG;
}

/* Write node_disk_share if it has changed.  After an error, the next call tries again. */
void cluster_save_disk_share(struct cluster *c);
/* A cluster without a network or a node, for cluster_close.  NULL: out of memory. */
struct cluster *cluster_new(const struct cluster_config *config, const struct cluster_owner *owner);
/*
 * cluster_tcp.c: listen, and join when this store knows no group; sets net and
 * the cluster's id.  Errors as cluster_open.
 */
enum vs_err VS_MUST_USE cluster_connect(struct cluster *c);
/* Begin to talk to peers, once the node that checks them exists. */
enum vs_err VS_MUST_USE cluster_accept(struct cluster *c);
void cluster_disconnect(struct cluster *c);
/* Call for each transaction that has taken effect.  Does not block. */
void cluster_revocation_applied(struct cluster *c, const struct log_record *rec);
/* Bring the file of revoked keys up to date.  Calls must not overlap. */
void cluster_revocations_save(struct cluster *c);
/* Record this node's key; as the leader, end the sessions of revoked keys. */
void cluster_revocation_tend(struct cluster *c);

/* VS_ERR_NOENT: it never took part. */
enum vs_err VS_MUST_USE cluster_record(struct cluster *c, uint32_t id, struct node_record *out);

/* Begin t on the condition that node id has this record; NULL: none. */
void cluster_txn_if_record(struct txn *t, uint32_t id, const struct node_record *r);
void cluster_txn_put_record(struct txn *t, uint32_t id, const struct node_record *r);
/* The node id with which k continues the prefix. */
uint32_t cluster_id_after(const struct key *prefix, const struct key *k);

/* The system key of this name. */
void cluster_key(struct key *k, const char *name);
/* Propose t, using the space reserve if necessary, and finalize it. */
enum vs_err VS_MUST_USE cluster_propose(struct cluster *c, struct txn *t);

/* How many nodes have ever taken part, according to this store. */
uint32_t cluster_record_count(struct store *s);

/* --- cluster_absence.c --- */

/* The mark of a member's session. */
void cluster_absence_key(struct key *k, uint64_t session);
/* Whether the session has that mark, in any state. */
bool cluster_has_ended(struct cluster *c, uint64_t session);
/* Call the first before the node applies, and the second for each transaction that takes effect. */
void cluster_absence_begin(struct cluster *c);
void cluster_absence_applied(struct cluster *c, const struct log_record *rec);
/* This member's session has the mark: take back what can be, and remove it. */
enum vs_err VS_MUST_USE cluster_return(struct cluster *c);
/* The leader's duty: suspend and release the sessions of absent members and clients. */
void cluster_tend_absences(struct cluster *c);

/* --- cluster_identity.c --- */

/* Read the identity and check it against the options.  VS_ERR_NOENT, _CONFIG (logged), _IO_*. */
enum vs_err VS_MUST_USE cluster_identity_load(struct cluster *c);
/* Load or create it, and begin a new incarnation. */
enum vs_err VS_MUST_USE cluster_identity_begin(struct cluster *c);
/* Put the addresses from datadir_readdress into the log, one a call. */
enum vs_err VS_MUST_USE cluster_publish_addresses(struct cluster *c);
/*
 * Compare a peer's data directory with the one seen before; *met: there was one.  recorded: the
 * replicated record names this directory, which outweighs what this node saw.
 */
enum frame_verdict cluster_check_peer(struct cluster *c, const struct frame_hello *h, bool recorded,
				      bool *met);
/* Record what a peer found.  A node that was rolled back restarts. */
void cluster_mark_rolled_back(struct cluster *c);
void cluster_mark_fenced(struct cluster *c);

/* --- takeover.c --- */

/* Before the first start after force-new-cluster.  VS_ERR_CONFIG, logged: the old majority runs. */
enum vs_err VS_MUST_USE cluster_check_takeover(struct cluster *c);
/* Whether this node belongs to a majority that runs, which no other node may stop.  Blocks. */
bool cluster_outlives_takeover(struct cluster *c);

/* --- cluster_witness.c --- */

/* VS_ERR_NOMEM.  Without this call, the others do nothing. */
enum vs_err VS_MUST_USE cluster_witness_open(struct cluster *c);
void cluster_witness_close(struct cluster *c);
/* Send NODE_SEEN.  Does not block, and does not call the node. */
void cluster_witness_tell(struct cluster *c, uint32_t to);
void cluster_witness_on_request(struct cluster *c, uint32_t from, struct bytes body);
/* Call about once a second, from one thread. */
void cluster_witness_report(struct cluster *c);
/* Call for each transaction that has taken effect. */
void cluster_witness_applied(struct cluster *c, const struct log_record *rec);
/* Call from that one thread after a barrier.  The next call repeats what fails. */
void cluster_witness_check_log(struct cluster *c);

/* --- cluster_standby.c --- */

/* Set is_standby from the identity, or at the first start from the options.  VS_ERR_CONFIG, logged.
 */
enum vs_err VS_MUST_USE cluster_standby_begin(struct cluster *c);
/* Write LAG_FILE if that is due.  Call under identity_mutex. */
void cluster_standby_save_lags(struct cluster *c);

/* --- cluster_rebuild.c --- */

/* Handle NODE_REBUILD_*; arg is the cluster. */
void cluster_rebuild_request(void *arg, uint32_t from, uint16_t kind, uint64_t token,
			     struct bytes body);
/* Ask for a rebuild if this store needs one, and begin it once it is granted.  Never waits. */
enum vs_err VS_MUST_USE cluster_rebuild_ask(struct cluster *c);
/* As the leader, answer those who ask; release the key after a rebuild. */
enum vs_err VS_MUST_USE cluster_rebuild_tend(struct cluster *c);

/* --- cluster_feature.c --- */

/* VS_ERR_CONFIG, logged: the cluster's level is above this node's. */
enum vs_err VS_MUST_USE cluster_feature_check(struct cluster *c);
/* Add the level that this node supports to t. */
void cluster_feature_declare(const struct cluster *c, struct txn *t);
/* Raise the level if every member allows it; stop this node if the level is too high. */
enum vs_err VS_MUST_USE cluster_feature_tend(struct cluster *c);
/*
 * Call before the node serves, so that a new cluster has the guarantees of its level from the
 * start, and one of an old release has CLUSTER_FEATURE_OLDEST.  VS_ERR_BUSY: a running founder is
 * about to declare its level; and the errors of store_propose.
 */
enum vs_err VS_MUST_USE cluster_feature_begin(struct cluster *c);

#endif
