/*
 * raft_int: the state of the core, shared by raft.c, raft_elect.c,
 * raft_repl.c, raft_member.c, raft_snap.c and raft_read.c.  Nobody else
 * includes it but tests of the core.
 *
 * Each function acts on one step: `up` is that step's update.  Function prefix
 * = file: elect_, repl_, member_, snap_, read_; raft_ is raft.c.
 *
 * Thread rule: pure.
 */
#ifndef VS_CONSENSUS_RAFT_INT_H
#define VS_CONSENSUS_RAFT_INT_H

#include "consensus/raft/progress.h"
#include "consensus/raft/raft.h"
#include "consensus/raft/trail.h"

#define RAFT_PEERS_MAX (MEMBERS_MAX + 1u) /* the members and one just removed */

struct raft_read_wait {
	uint32_t from;     /* the node that asked, 0: this one */
	uint64_t token;    /* local: of the caller; remote: request number of the asker */
	uint64_t round;    /* heartbeat round that will confirm it, 0: none yet */
	uint64_t since_ms; /* when it arrived */
};

enum raft_rejoin { REJOIN_NONE, REJOIN_ISOLATED, REJOIN_CATCHING_UP };

struct raft {
	struct raft_config cfg;
	enum raft_role role;
	uint32_t leader; /* 0: unknown */
	uint64_t now_ms, random;

	struct raft_hard hard; /* as of the last write handed out */
	struct trail trail;
	uint64_t commit, applied, apply_sent;
	/* Highest index at which the log is known to equal that of this term's leader. */
	uint64_t verified;
	uint64_t leader_durable;  /* what this term's leader has acknowledged to this node (C16) */
	uint64_t maybe_committed; /* before its restart it may have committed up to here (C16) */

	/* The stream of writes. */
	uint64_t write_seq, durable_seq;
	uint64_t hard_seq;  /* the write that holds `hard` */
	uint64_t trunc_seq; /* the last write that dropped entries (F20) */
	uint64_t durable;   /* entries up to here are on disk, as the trail has them */
	uint64_t disk_ms;   /* since when the oldest outstanding write waits, at least */

	/* Damage: entries hole_from..hole_to have lost their bytes (0: none). */
	uint64_t hole_from, hole_to;
	uint64_t repair_to, repair_seq; /* rewritten up to here, by that write (0: none) */

	/* A restored disk (raft_rejoin.c). */
	enum raft_rejoin rejoin;
	uint64_t rejoin_request;   /* number of the READ whose answer proves a leader current */
	uint64_t rejoin_vote_term; /* last term in which it voted since the restore */
	uint64_t rejoin_index;     /* it has caught up once it holds this entry */

	/* Configuration in force, and the one before it; only the former can be rolled back. */
	struct membership members, members_prev;
	uint64_t members_index, members_prev_index;

	/* Elections. */
	uint64_t election_due_ms, heard_ms;
	uint64_t raised_ms, raised_until_ms; /* replaces silence_ms until then */
	uint64_t support_ms;         /* when it last led, or accepted a message from a leader */
	uint64_t earlier_support_ms; /* support_ms when this term began */
	uint64_t resigned_until_ms;  /* it does not campaign before then */
	bool torn;
	bool confirmed;      /* from raft_boot */
	uint64_t abstain_ms; /* until then it has no part in elections (raft.h, "Restored disks") */
	uint64_t doubt_ms;   /* until then its vote needs unanimity (raft.h, "Damage") */
	uint64_t retry_term; /* the last term that followed a split vote early */
	uint32_t vote_reply; /* whom a vote is owed to once it is durable */
	bool vote_asked;     /* CANDIDATE: own vote is durable, requests are out */
	bool by_transfer;
	uint32_t vote_count;
	struct {
		uint32_t id;
		bool yes, restored;
	} votes[MEMBERS_MAX];

	/* Leader. */
	struct progress peers[RAFT_PEERS_MAX];
	uint32_t peer_count;
	uint64_t term_first;  /* index of this term's NOOP */
	uint64_t standby_due; /* standbys are sent the entries up to here */
	uint64_t uncommitted_bytes;
	uint64_t wanted; /* others wait for the commit of entries up to here */
	struct raft_batch {
		uint32_t origin; /* only this peer has got the entries from `first` on; 0: none */
		uint64_t first, bytes;
	} batch;
	uint64_t heartbeat_due_ms, quorum_due_ms;
	uint32_t transfer_to;
	uint64_t transfer_due_ms;
	bool transfer_sent;

	/* Reads. */
	struct raft_read_wait reads[RAFT_READS_MAX];
	uint32_t read_count;
	uint64_t read_round, read_round_index; /* the last round, its read index */
	bool read_open;                        /* that round is not confirmed yet */
	uint64_t nonce, read_seq;
	uint64_t read_sent_ms; /* follower: when the last request left, 0: none is out */

	/* Snapshots: own, and the one coming in. */
	struct raft_snapshot snapshot;
	struct raft_snapshot incoming;
	uint64_t incoming_offset;
	bool storing, storing_last, installing;

	/* Entry of the core's own making in this step's write. */
	struct raft_entry own_entry;
	uint8_t own_payload[MEMBERSHIP_ENCODED_MAX];
};

/* raft.c */
struct raft_msg *raft_send(struct raft *r, struct raft_update *up, uint32_t to,
			   enum message_type type);
void raft_write_open(struct raft *r, struct raft_update *up);
void raft_write_hard(struct raft *r, struct raft_update *up);
bool raft_hard_durable(const struct raft *r);
bool raft_damaged(const struct raft *r);
/* Last index below the hole: what this node can vouch for. */
uint64_t raft_sound(const struct raft *r);
/* A write waits longer than that; always false when none is outstanding. */
bool raft_disk_waits(const struct raft *r, uint64_t ms);
/* Whether a log that ends with this entry is as up to date as the mark, if there is one. */
bool raft_covers_mark(const struct raft *r, uint64_t index, uint64_t term);
/* The entries up to index are no longer part of the hole. */
void raft_hole_cut(struct raft *r, uint64_t index);
/* Damage is over when the log says so. */
void raft_clear_damage(struct raft *r, struct raft_update *up);
void raft_stop(struct raft *r, struct raft_update *up, enum raft_evidence_type type, uint64_t index,
	       uint32_t other);
struct progress *raft_peer(struct raft *r, uint32_t id);

/* raft_elect.c */
void elect_timer(struct raft *r);
void elect_skip_terms(struct raft *r, struct raft_update *up);
void elect_follow(struct raft *r, struct raft_update *up, uint64_t term, uint32_t leader);
/* The connections of a peer ended. */
void elect_lost(struct raft *r, uint32_t peer);
/* A message from this term's leader has arrived. */
void elect_hear_leader(struct raft *r, struct raft_update *up, uint32_t leader);
void elect_resign(struct raft *r, struct raft_update *up);
void elect_tick(struct raft *r, struct raft_update *up, bool busy);
void elect_hard_durable(struct raft *r, struct raft_update *up);
bool elect_heard(const struct raft *r);
void elect_on_prevote(struct raft *r, struct raft_update *up, const struct raft_msg *m);
void elect_on_vote(struct raft *r, struct raft_update *up, const struct raft_msg *m);
void elect_on_answer(struct raft *r, struct raft_update *up, const struct raft_msg *m);
void elect_on_timeout_now(struct raft *r, struct raft_update *up, const struct raft_msg *m);

/* raft_repl.c */
void repl_lead(struct raft *r, struct raft_update *up);
void repl_append_own(struct raft *r, struct raft_update *up, enum raft_entry_type type,
		     uint32_t len);
void repl_propose(struct raft *r, struct raft_update *up, const struct raft_event *ev);
/* Advance the commit index by the acknowledgements received, as leader or as follower. */
void repl_commit(struct raft *r);
/* Leader: the highest index that a node other than `except` may have committed. */
uint64_t repl_commit_bound(const struct raft *r, uint32_t except);
/* Whether this node and peer are a majority of the voters. */
bool repl_majority_with(const struct raft *r, uint32_t peer);
void repl_advance(struct raft *r, uint64_t commit);
void repl_heartbeat(struct raft *r, struct raft_update *up);
void repl_flush(struct raft *r, struct raft_update *up);
/* Let repl_flush send all entries to all peers. */
void repl_end_batch(struct raft *r);
void repl_ack(struct raft *r, struct raft_update *up);
uint64_t repl_ackable(const struct raft *r);
/* Takes the sender as this term's leader; false when the message is to be ignored. */
bool repl_accept_leader(struct raft *r, struct raft_update *up, const struct raft_msg *m);
void repl_on_append(struct raft *r, struct raft_update *up, const struct raft_msg *m);
void repl_on_append_resp(struct raft *r, struct raft_update *up, const struct raft_msg *m);
void repl_on_heartbeat(struct raft *r, struct raft_update *up, const struct raft_msg *m);
void repl_on_heartbeat_resp(struct raft *r, struct raft_update *up, const struct raft_msg *m);
/* Answer of a peer: liveness, and its era.  NULL when it is to be ignored. */
struct progress *repl_heard_from(struct raft *r, const struct raft_msg *m);

/* raft_member.c */
void member_set(struct raft *r, uint64_t index, const struct membership *m);
/* False when that would undo a committed configuration. */
bool member_rollback(struct raft *r, uint64_t from);
void member_sync_peers(struct raft *r);
void member_committed(struct raft *r, struct raft_update *up);
void member_change(struct raft *r, struct raft_update *up, const struct raft_event *ev);
void member_promote(struct raft *r, struct raft_update *up);
void member_transfer(struct raft *r, struct raft_update *up, const struct raft_event *ev);
void member_transfer_step(struct raft *r, struct raft_update *up);
/* The voter best able to take over, 0: none. */
uint32_t member_heir(const struct raft *r);

/* raft_snap.c */
void snap_start_sending(struct raft *r, struct progress *p);
void snap_send(struct raft *r, struct raft_update *up, struct progress *p);
void snap_on_chunk(struct raft *r, struct raft_update *up, const struct raft_msg *m);
void snap_on_resp(struct raft *r, struct raft_update *up, const struct raft_msg *m);
void snap_taken(struct raft *r, const struct raft_snapshot *s);
void snap_compact(struct raft *r, struct raft_update *up, uint64_t index);
void snap_stored(struct raft *r, struct raft_update *up, const struct raft_event *ev);
void snap_aborted(struct raft *r, uint32_t target);

/* raft_rejoin.c */
void rejoin_begin(struct raft *r);
/* Whether the node may act on this message from a leader. */
bool rejoin_accepts(struct raft *r, struct raft_update *up, const struct raft_msg *m);
void rejoin_on_read_resp(struct raft *r, struct raft_update *up, const struct raft_msg *m);
void rejoin_advance(struct raft *r);

/* raft_read.c */
void read_request(struct raft *r, struct raft_update *up, uint64_t token);
void read_on_request(struct raft *r, struct raft_update *up, const struct raft_msg *m);
void read_on_resp(struct raft *r, struct raft_update *up, const struct raft_msg *m);
void read_advance(struct raft *r, struct raft_update *up);
void read_role_changed(struct raft *r);
void read_tick(struct raft *r, struct raft_update *up);

#endif
