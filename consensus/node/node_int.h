/*
 * node_int: the monitor in which all parts of a node run: the mutex, the condition variables,
 * the clock, and whether the node serves.  This header and those that include it are private to
 * this folder.
 *
 * Each part keeps its state in a struct that only its own file knows, and calls only the parts
 * that precede it in consensus/README.md.  The parts before node_step do not step the Raft core:
 * they return the event that it should get.
 *
 * Thread rule: one mutex guards the monitor and all parts.  It is released for the store's I/O,
 * except to read old entries that a peer lacks.  The network is called under it.
 */
#ifndef VS_CONSENSUS_NODE_INT_H
#define VS_CONSENSUS_NODE_INT_H

#include "consensus/node/node.h"
#include "engine/base/run_clock.h"
#include "engine/base/thread.h"

#define NODE_THREADS 5u
#define NODE_TICK_MS 25u
#define NODE_IDLE_TICK_MS (4 * NODE_TICK_MS) /* and so between the heartbeats of an idle leader */
#define NODE_ELECTION_MS 1000u               /* see raft_config */
#define NODE_LEADER_SILENCE_MS 300u /* a killed leader is noticed earlier, by its connections */
#define NODE_SILENT_MS 4000u        /* a peer that is silent for so long counts as unreachable */

/* They are kept together because the end of the node wakes every waiter. */
struct node_conds {
	struct cond write;                        /* the writer thread has work */
	struct cond apply;                        /* the apply thread has work */
	struct cond transfer;                     /* the transfer thread has work */
	struct cond report;                       /* this node's report is due */
	struct cond active;                       /* the node is no longer idle */
	struct cond progress;                     /* entries were applied, or a read round ended */
	struct cond slot_free;                    /* a proposal slot may be available */
	struct cond reply;                        /* a peer replied; also used for plain sleeps */
	struct cond outcome[NODE_PROPOSAL_SLOTS]; /* the slot's proposal was applied */
};

struct node {
	struct node_config cfg; /* constant, with the defaults filled in */
	struct store *store;

	struct mutex mutex;
	struct node_conds cond;
	struct run_clock clock;
	uint64_t now_ms, start_ms; /* the last reading of the clock, and that at node_start */
	uint64_t active_ms;        /* when it last had more to do than heartbeats */
	uint64_t heartbeat_ms;     /* when its leader's last one came */
	bool is_idle;              /* it ticks slowly */
	bool started, stop;
	enum vs_err failed;
	bool retired;         /* failed is set only because another store replaces this one */
	bool is_removed;      /* the leader has said so */
	bool suspect;         /* the state differs from the leader's, so the node does not serve */
	uint64_t handover_ms; /* when it last tried to give up leadership as unfit; 0: never */
	pthread_t thread[NODE_THREADS];
	uint32_t thread_count;

	/* Every part may read these; only node_step changes them. */
	struct raft *raft;
	struct raft_status st;

	struct node_rpc *rpc;
	struct node_members *members;
	struct node_log *log;
	struct node_reports *reports;
	struct node_links *links;
	struct node_space *space;
	struct node_standbys *standbys;
	struct node_queue *queue;
	struct node_slots *slots;
	struct node_reads *reads;
	struct node_apply *apply;
	struct node_writer *writer;
	struct node_repair *repair;
	struct node_scrubs *scrubs;
	struct node_health_state *health;
	struct node_transfer_out *transfer_out;
	struct node_stepper *stepper;
	struct node_transfer_in *transfer_in;
	struct node_compare *compare;
	struct node_retention *retention;
};

void node_monitor_init(struct node *n, const struct node_config *config);
void node_monitor_fini(struct node *n);

static inline bool node_has_ended(const struct node *n)
{
	return n->stop || n->failed;
}

/* Read the clock into now_ms.  It is at least 1, and leaves out suspensions (run_clock.h). */
uint64_t node_now(struct node *n) REQUIRES(n->mutex);
/* Wait once for cond, at most until until_ms.  False: that time has already come. */
bool node_pause(struct node *n, struct cond *cond, uint64_t until_ms) REQUIRES(n->mutex);
/* Return to the full rate of ticks at once. */
void node_note_activity(struct node *n) REQUIRES(n->mutex);
void node_wake_all(struct node *n) REQUIRES(n->mutex);

/* End the node and tell its owner.  Only the first error counts. */
void node_fail(struct node *n, enum vs_err err) REQUIRES(n->mutex);
/* Pass one sentence to node_config.news, with or without the mutex. */
void node_notify(struct node *n, enum node_news what, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

/* Stop serving because the state at index differs from the leader's (F75), and serve again. */
void node_suspend(struct node *n, uint64_t index) REQUIRES(n->mutex);
void node_resume(struct node *n) REQUIRES(n->mutex);

#endif
