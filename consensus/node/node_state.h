/*
 * node_state: what a node keeps in memory, all under its mutex.  Private, as node_int.h is.
 */
#ifndef VS_CONSENSUS_NODE_STATE_H
#define VS_CONSENSUS_NODE_STATE_H

#include "consensus/node/node.h"
#include "consensus/node/window.h"
#include "engine/base/thread.h"

#define NODE_CONFIGS 8u
#define NODE_SILENT_MS 4000u /* not heard of for so long: something is wrong with it */
#define NODE_ROOM_ANY (UINT64_C(1) << 62)
#define NODE_FETCHES 16u             /* pieces of file data that others may wait for at once */
#define NODE_COPY_CHUNK (1u << 20)   /* bytes of a copy in one message */
#define NODE_QUEUE_HOLD (256u << 10) /* queued bytes that do not wait for the sync under way */
#define NODE_FLYING_MAX (64u << 20)  /* bytes of proposals under way on one node */

/* One write of the core's stream, with the bytes of its entries. */
struct write {
	struct write *next;
	uint64_t seq, last_index, last_term;
	bool hard_set;
	struct raft_hard hard;
	uint64_t truncate_from, first, repair_first;
	uint32_t count, repair_count;
	struct window_slot e[]; /* the repairs, then the entries */
};

/* A proposal under way; on the stack of who waits for it. */
struct call {
	struct payload *p;
	bool done;
	uint64_t sent_term, sent_ms; /* 0: not sent */
	enum vs_err err;
	struct txn_result result;
};

struct lane {
	uint64_t sequence;
	struct call *call; /* NULL: free */
	struct cond cond;
	uint32_t next_free;
};

/* A request to another node that wants an answer; on the stack of who waits for it. */
struct ask {
	struct ask *next;
	uint64_t token;
	bool done;
	enum vs_err err;
	void *into; /* NULL, or where the data goes that is asked for */
	uint32_t len;
};

/* File data that another node asks for. */
struct fetch {
	uint64_t token, index;
	uint32_t from, data_off;
};

/* What fits a disk. */
struct node_room {
	uint64_t bytes; /* once its garbage is cleaned */
	uint64_t end;   /* without that it is full when this node's `logged` gets here */
};

/* What a node last said of itself. */
struct node_info {
	uint64_t heard_ms; /* 0: never */
	uint64_t applied, free_bytes;
	struct node_room room;
	bool blocked;                   /* its disk has no room even for what frees some */
	uint64_t mark_index, mark_hash; /* of its state at the last mark */
	uint64_t scrub, scrub_errors, scrub_mended; /* the last that was asked for and is done */
	uint32_t id, sync_p50_us, sync_p99_us;
	enum raft_role role;
	struct node_health health;
	struct node_watch watch;
	char version[NODE_VERSION_MAX];
};

struct node_members {
	uint64_t index;
	struct membership m;
};

struct node {
	struct node_config cfg;
	struct store *store;
	uint64_t cluster;
	struct mutex mutex;
	bool started, stop;
	enum vs_err failed;
	bool retired; /* failed stands for that: a copy takes the store's place */

	/* The core. */
	struct raft *raft;
	struct raft_update up;
	struct raft_status st; /* after the last step */
	struct raft_entry table[MESSAGE_ENTRIES_MAX];
	struct iovec iov[MESSAGE_ENTRIES_MAX];
	uint64_t now_ms, random;
	bool members_changed, leader_changed;
	uint64_t scrub_wanted, scrub_done, scrub_errors, scrub_mended;

	/* Configurations of the log and one before them, the latest last. */
	struct node_members configs[NODE_CONFIGS];
	uint32_t config_count;

	/* The log. */
	struct window window;
	struct write *writes, **writes_end;
	bool writing;
	bool no_room;               /* the writer waits for space */
	uint64_t written;           /* entries up to here can be read back from the store */
	uint64_t marked, marked_ms; /* the last mark for comparing states, about */
	uint64_t checkpoint;        /* the last one that the core was told of */
	uint64_t cut_seq;           /* the last write that dropped entries */
	uint64_t damaged;           /* an entry that cannot be read, 0: none; the core hears soon */
	uint64_t damage_told;       /* the last one that it heard of, until it is whole again */
	bool close_hole;            /* a checkpoint has to take the place of damaged entries */
	struct cond write_cond;

	/* The state machine. */
	bool applying;
	bool at_mark; /* the entry just applied is one; the applying thread's */
	bool stuck;   /* no room for its tree, or a damaged entry: calls leave it to the thread */
	bool suspect; /* its state is not the leader's: it does not serve until it is known who is
			 wrong */
	uint64_t apply_to, applied;
	struct cond apply_cond, applied_cond;
	struct mutex seen_mutex; /* of the two below; held while seen is called */
	node_seen_fn seen;
	void *seen_arg;

	/* Proposals: own ones on lanes, and the leader's queue of everybody's. */
	uint64_t lane_base;                          /* session of lane 0 */
	uint64_t answered[NODE_PROPOSAL_SLOTS / 64]; /* lanes whose proposers are to be woken */
	struct lane lane[NODE_PROPOSAL_SLOTS];
	uint32_t lane_free; /* NODE_PROPOSAL_SLOTS: none */
	struct cond lane_cond;
	uint64_t flying_bytes;
	struct payload *queue, **queue_end;
	uint64_t queue_bytes;
	struct node_counts counts;

	/* Room. */
	uint64_t logged;             /* bytes that entries took in this life */
	struct node_room room, told; /* of this node; and as the others know it */
	uint64_t admitted;           /* what the proposals under way will take */
	uint32_t full;               /* a node whose disk is; 0: none */

	/* Reads: one round at a time; who comes meanwhile shares the next. */
	uint64_t read_asked, read_wanted, read_done, read_index;
	bool read_open, read_refused; /* the latter until the next tick or leader */

	/* Others. */
	struct ask *asks;
	uint64_t ask_token;
	struct fetch fetches[NODE_FETCHES];
	uint32_t fetch_count;
	struct cond ask_cond;
	struct node_info info[MEMBERS_MAX];
	uint64_t keep;    /* entries above it are wanted by others, as the leader said */
	uint64_t info_ms; /* when this node last told the others; 0: at once */
	uint64_t start_ms;
	struct node_monitor monitor;
	uint32_t peers[MEMBERS_MAX * 2], peer_count; /* that the network knows */

	struct node_copy *copy;
	struct cond copy_cond;

	uint32_t threads;
	pthread_t thread[4];
};

#endif
