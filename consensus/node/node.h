/*
 * node: one member of a group: the Raft core (raft.h) driven with the store as
 * its log and state machine (engine/store/replog.h).
 *
 * It is a monitor.  A thread that brings a message, a proposal, a finished write or a tick enters,
 * steps the core and takes its update: messages leave at once, and writes and committed entries
 * are queued.  That thread does short work itself, and the node's threads do the rest.
 *
 * It opens no connection and reads no file.  The clock and random bits come from an env, and the
 * network from a table of functions.
 *
 * A transaction takes effect once, even if it has to be sent again (node_slots.h).  The proposer
 * gets the outcome that its own node saw, so its next read includes the change.
 *
 * Time during which the process is suspended counts towards none of its timeouts.
 *
 * Calls wait at most timeout_ms, then answer VS_ERR_NO_QUORUM: the outcome of a
 * proposal is then unknown (F29).
 *
 * Thread rule: thread-safe, but for node_new, node_start and node_free.
 */
#ifndef VS_CONSENSUS_NODE_H
#define VS_CONSENSUS_NODE_H

#include "consensus/node/node_health.h"
#include "consensus/node/node_net.h"
#include "consensus/raft/raft.h"
#include "engine/store/replog.h"

#define NODE_TERM_GAP 1000000u   /* more than the elections in the life of a cluster */
#define NODE_VERSION_MAX 24u     /* bytes with the NUL */
#define NODE_PROPOSAL_SLOTS 256u /* proposals under way at once */

struct node;

/* What an operator may want to know. */
enum node_news {
	NODE_NEWS_LEADER,       /* somebody began to lead */
	NODE_NEWS_ALONE,        /* no leader: calls wait */
	NODE_NEWS_TIMEOUT,      /* a call gave up */
	NODE_NEWS_REFUSED,      /* this node may not take part */
	NODE_NEWS_DISK,         /* disk full, slow or hung */
	NODE_NEWS_MEMBERS,      /* the membership changed */
	NODE_NEWS_TRANSFER,     /* a state transfer is sent or received */
	NODE_NEWS_NO_SPACE,     /* the one that is received does not fit */
	NODE_NEWS_DIVERGED,     /* the state differs from that of the others */
	NODE_NEWS_PEER,         /* a connection to another node came, went or was refused */
	NODE_NEWS_RELOADED,     /* new TLS files are in use */
	NODE_NEWS_CERTIFICATE,  /* it expires soon, or new TLS files cannot be used */
	NODE_NEWS_SESSION_LOST, /* the others ended its session while it was away */
};

/* How far a standby is behind the committed log. */
struct node_lag {
	uint32_t id;
	bool is_dated;  /* false: it has yet to catch up, and may be further behind than `ms` */
	uint64_t index; /* it has the log up to here on its disk */
	uint64_t ms;    /* the age of the oldest entry that it lacks; 0: it lacks none */
	uint64_t bytes; /* of those entries */
};

/* The lag of all standbys, as the leader measured it age_ms ago. */
struct node_lags {
	uint64_t age_ms;
	uint32_t count;
	struct node_lag lag[MEMBERS_MAX];
};

/*
 * Without age_ms, little-endian: u8 count, and that many times
 *   u32 id | u8 is_dated | u64 index | u64 ms | u64 bytes
 * Decoding takes hostile input, and sets r->bad if it is malformed.
 */
#define NODE_LAGS_LEN_MAX (1u + 29u * MEMBERS_MAX)
void node_lags_encode(const struct node_lags *lags, struct writer *w);
void node_lags_decode(struct reader *r, struct node_lags *out);

struct node_config {
	uint32_t id;
	struct store *store; /* member = true; outlives the node */
	struct env *env;     /* clock and random bits; outlives the node */
	/*
	 * The first members, equal on all of them; a store that knows its group
	 * ignores it.  Empty: this node joins a group, whose id is cluster.
	 */
	struct membership members;
	uint64_t cluster;
	/* The members as of seeds_index, to talk to until the log reaches that entry. */
	struct membership seeds;
	uint64_t seeds_index;
	struct membership moved;  /* addresses that override those in the log */
	struct node_lags lags;    /* node_lags of the last run */
	bool restored, confirmed; /* see raft_boot */
	bool rebuilds; /* after a damaged page, keep the log until the rebuild; else fail */
	struct node_net net;
	uint32_t timeout_ms;   /* 0: 30 s */
	uint64_t window_bytes; /* of written entries kept in memory; 0, and at most: 64 MiB */
	uint64_t disk_share;   /* node_disk_share of the last run; 0: unknown */
	uint32_t absent_ms;    /* the log is kept so long for a silent node; 0: 10 minutes */
	uint32_t mark_ms;      /* states are compared so often; 0: 10 s */
	const char *version;   /* of the program, for status; static */
	/*
	 * A new store is complete beside the old one (engine/store/install.h), or the old one has
	 * to be recovered.  Have another thread close this node and its store and start again.
	 */
	void (*renew)(void *arg);
	/* A rebuild is about to stop the node: let proposals finish.  May block, and be NULL. */
	void (*drain)(void *arg);
	/* The node cannot go on; called once, from any thread. */
	void (*failed)(void *arg, enum vs_err err);
	/* One sentence; from any thread, must be quick and not call the node. */
	void (*news)(void *arg, enum node_news what, const char *text);
	/* Receives the requests about read leases, without the node's mutex.  May be NULL. */
	void (*lease_request)(void *arg, uint32_t from, uint16_t kind, uint64_t token,
			      struct bytes body);
	/* The same for NODE_CALL_REPLY to NODE_CALLBACK. */
	void (*call_request)(void *arg, uint32_t from, uint16_t kind, uint64_t token,
			     struct bytes body);
	/* The same for NODE_REBUILD_*. */
	void (*rebuild_request)(void *arg, uint32_t from, uint16_t kind, uint64_t token,
				struct bytes body);
	/* A transaction has had its turn.  In log order, without the node's mutex; may be NULL. */
	void (*applied)(void *arg, const struct log_record *rec, bool happened);
	void *arg; /* of the functions above */
};

/* The id of a group that begins with these members. */
uint64_t node_cluster_of(const struct membership *m);

/* Read back what the store knows.  VS_ERR_NOMEM, _CONFIG, _CORRUPT_*. */
enum vs_err VS_MUST_USE node_new(const struct node_config *config, struct node **out);
/* Take part from now on.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE node_start(struct node *n);
/* Give up leadership, end the threads; calls under way answer VS_ERR_NO_QUORUM. */
void node_stop(struct node *n);
void node_free(struct node *n);

/* --- news from outside -------------------------------------------------------- */

/* From the network; everything is borrowed for the call.  Hostile input is fine. */
void node_message(struct node *n, const struct raft_msg *m, struct bytes payload);
void node_request(struct node *n, uint32_t from, uint16_t kind, uint64_t token, struct bytes body);

/* Connections to peer came up or are all gone. */
void node_contact(struct node *n, uint32_t peer, bool up);

/* --- using the group ------------------------------------------------------------ */

/*
 * Have t ordered and wait until this node applied it.  table: checksums of
 * t->data's blocks.  VS_ERR_COND, _NOSPC, _NO_QUORUM, _STOPPED, _NOMEM.
 */
enum vs_err VS_MUST_USE node_propose(struct node *n, const struct txn *t, const uint8_t *table,
				     struct txn_result *out);

/*
 * The same for a decision that this node took as the leader of `term`; t has no data.  No later
 * leader is asked to append it.  VS_ERR_NO_QUORUM also when this node has ceased to lead.
 */
enum vs_err VS_MUST_USE node_propose_in_term(struct node *n, uint64_t term, const struct txn *t,
					     struct txn_result *out);

/*
 * Return when the store holds everything that was acknowledged anywhere before
 * the call.  Concurrent calls share a round trip.  VS_ERR_NO_QUORUM, _STOPPED.
 */
enum vs_err VS_MUST_USE node_barrier(struct node *n);

/* The same, but returns VS_ERR_INTR once cancel->wanted is true. */
enum vs_err VS_MUST_USE node_barrier_cancellable(struct node *n, const struct vs_cancel *cancel);

/* Calls since the node started. */
struct node_counts {
	uint64_t proposals, barriers;
};
void node_counts(struct node *n, struct node_counts *out);

/* Wait until this node applied index. */
enum vs_err VS_MUST_USE node_wait(struct node *n, uint64_t index);
/* Let ms milliseconds pass. */
void node_sleep(struct node *n, uint32_t ms);
/* The same while the node has nothing but heartbeats to handle.  False: it has more, so no wait. */
bool node_sleep_while_idle(struct node *n, uint32_t ms);

/*
 * Called for each transaction, whether or not it happened and whether this node proposed it,
 * in log order, from the thread that applies: it must be quick and call neither
 * the node nor the store's changes.  After setting another (or NULL) the old one
 * is not called any more.
 */
typedef void (*node_seen_fn)(void *arg, const struct log_record *rec, bool happened, bool own);
void node_set_observer(struct node *n, node_seen_fn seen, void *arg);

/* For store_set_fetch, arg is the node: data of a damaged chunk from another node. */
enum vs_err VS_MUST_USE node_fetch(void *arg, uint64_t index, uint32_t data_off, void *buf,
				   uint32_t len);

/* The session of proposal slot 0, which is new for each node_new; slot i has the i-th after it. */
uint64_t node_first_session(const struct node *n);

/*
 * Call about once a second: repair and trim the log, offer the last checkpoint for state transfers,
 * end idle transfers, and have the nodes compare their states.
 */
void node_maintain(struct node *n);

/* --- the group ------------------------------------------------------------------ */

/* Any node: it asks the leader.  VS_ERR_INVAL, _BUSY, _NOENT, _TIMEOUT, _STOPPED. */
enum vs_err VS_MUST_USE node_member_set(struct node *n, const struct member *m);
enum vs_err VS_MUST_USE node_member_remove(struct node *n, uint32_t id);
/*
 * Replace this node's state with that of the others, keeping its term and vote.  Returns at once,
 * and renew follows.  VS_ERR_NOTSUP: there is no other voter.
 */
enum vs_err VS_MUST_USE node_rebuild(struct node *n);
/* Why the node needs that, once another copy is verified (cluster_rebuild.c). */
enum node_rebuild_need {
	NODE_REBUILD_NOT_NEEDED,
	NODE_REBUILD_DAMAGED,  /* a damaged page keeps it from applying entries */
	NODE_REBUILD_DIVERGED, /* a majority agrees on another state */
	NODE_REBUILD_NO_SPACE, /* a state transfer does not fit beside the store */
};
enum node_rebuild_need node_rebuild_need(struct node *n);
/*
 * After renew.  True: the empty store did not fit beside the old one, so the owner creates it with
 * install_empty_closed once it has closed the old one.
 */
struct node_empty_store {
	struct store_config sizes;
	struct replog_hard hard;
};
bool node_rebuilds_in_place(struct node *n, struct node_empty_store *out);
/* Make node `to` the leader; 0: the most suitable other node. */
enum vs_err VS_MUST_USE node_transfer_leadership(struct node *n, uint32_t to);

/*
 * A scrub of all nodes.  Who wants it asks the others and does its own; they see
 * it in node_scrub_wanted (0: there is none) and say when it is done.  Figures of
 * node_status tell how far they are.  scrub: any number but 0 that no other has.
 */
void node_scrub(struct node *n, uint64_t scrub);
/* Ask one node, which may be this one.  Asking again does not repeat the scrub. */
void node_scrub_ask(struct node *n, uint32_t id, uint64_t scrub);
uint64_t node_scrub_wanted(struct node *n);
void node_scrub_done(struct node *n, uint64_t scrub, uint64_t errors, uint64_t repaired);

/* Whether id is a member, as far as this node knows; who knows no members takes all. */
bool node_knows(struct node *n, uint32_t id);
/* Talk to a node that may have joined while this one was away. */
void node_add_peer(struct node *n, uint32_t id, const char *addr);
/* The log has the addresses of node_config.moved now. */
void node_clear_moved(struct node *n);

/*
 * The configuration in force, and this node's standing in it.  node_view leaves out the standbys:
 * nothing is asked of them, and nobody is sent to them.
 */
struct node_view {
	struct membership members;
	uint64_t index;
	bool committed, restored;
};
void node_view(struct node *n, struct node_view *out);
void node_view_with_standbys(struct node *n, struct node_view *out);
void node_lags(struct node *n, struct node_lags *out);
bool node_leads(struct node *n);
/*
 * For how long the leader has had no sign of life from a member; 0 on other nodes.  A barrier that
 * the member has begun since then succeeds only with all that this node has applied by now.
 */
uint64_t node_silence_ms(struct node *n, uint32_t id);
/* Its disk is slow, its links lose messages or it lacks resources: do not depend on it. */
bool node_is_impaired(struct node *n);
/* It knows who leads, and nothing keeps it from writing and applying entries. */
bool node_keeps_up(struct node *n);
/* It has all that it ever acknowledged. */
bool node_is_whole(struct node *n);

struct node_peer {
	uint32_t id;
	char addr[MEMBER_ADDR_MAX];
	enum member_role member;
	bool is_standby;
	struct node_lag standby_lag; /* of a standby, as of now */
	enum raft_role role;
	bool known;    /* it was heard of lately; else the figures are old or 0 */
	bool reported; /* a report has arrived since this node started */
	struct node_health health;
	uint64_t match, applied, lag;
	uint64_t contact_ms;    /* since it was last heard of */
	uint64_t report_age_ms; /* since its last report */
	uint64_t free_bytes;
	uint32_t sync_p50_us, sync_p99_us;
	/* The last node_scrub it did, 0: none; see struct store_scrub_result. */
	uint64_t scrub, scrub_errors, scrub_repaired;
	struct store_damage damage;
	char version[NODE_VERSION_MAX];
};

struct node_status {
	uint32_t id, leader; /* 0: none known */
	uint64_t cluster, term, commit, applied, durable, last;
	uint64_t base; /* entries that can be sent begin behind it */
	enum raft_role role;
	/* The first `count` peers are the members that serve, and the standbys follow them. */
	uint32_t count, standby_count;
	struct node_peer peer[MEMBERS_MAX]; /* this node included */
	/* If no majority of the clocks agrees: the two members whose clocks differ most. */
	struct node_dispute {
		uint32_t ahead, behind;
		uint64_t skew_s; /* rounded; 0: there is no such difference */
	} dispute;
};

void node_status(struct node *n, struct node_status *out);

/* The end of st->peer with the standbys. */
static inline const struct node_peer *node_status_end(const struct node_status *st)
{
	return st->peer + st->count + st->standby_count;
}

/* The member or standby with that id, or NULL. */
static inline const struct node_peer *node_status_find(const struct node_status *st, uint32_t id)
{
	for (const struct node_peer *p = st->peer; p < node_status_end(st); p++)
		if (p->id == id)
			return p;
	return NULL;
}

#endif
