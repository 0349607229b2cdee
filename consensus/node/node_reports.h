/*
 * node_reports: the latest report of each member, this node included, and when this node's next
 * one is due.  node_gossip sends and receives them.
 *
 * Thread rule: the node's mutex.  A returned report is valid while the mutex is held.
 */
#ifndef VS_CONSENSUS_NODE_REPORTS_H
#define VS_CONSENSUS_NODE_REPORTS_H

#include "consensus/net/peer_clock.h"
#include "consensus/node/node_int.h"

#define NODE_REPORT_MS 1000u /* between two reports of a node */

/* The free space of a disk. */
struct node_capacity {
	uint64_t bytes;    /* after its garbage is cleaned */
	uint64_t end;      /* without cleaning, it is full when node_log_position reaches this */
	uint64_t room_end; /* likewise for compaction, which may go on up to the reserve */
};

/* Whether a node's disk limits the cluster.  These values are sent over the network. */
enum node_disk {
	NODE_DISK_COUNTS,
	NODE_DISK_LEFT_OUT, /* it is full, and the others go on without it */
	NODE_DISK_OVERFULL, /* likewise, and only a transfer of the present state can help it */
};

/* The last cluster-wide scrub that a node finished. */
struct node_scrub_result {
	uint64_t id; /* 0: none */
	uint64_t errors, repaired;
};

/* What the receiver observes about a member across its reports. */
struct node_watch {
	uint64_t target, target_ms; /* an index that was committed at that time */
	uint64_t led_ms;            /* when it last had a leader, or the receiver had none */
	bool disconnected;          /* its connections closed after its last report */
};

/* The members from which a node has lately received no large message (node_links.h). */
struct node_missed {
	bool known; /* false: its version neither sends probes nor reports this */
	uint8_t count;
	uint32_t id[MEMBERS_MAX];
};

struct node_report {
	uint32_t id;
	enum raft_role role;
	uint64_t applied, free_bytes;
	uint64_t live_bytes; /* of file data in its state; UINT64_MAX: not reported */
	struct node_capacity capacity;
	enum node_disk disk;
	uint64_t mark_index, mark_hash; /* of its state at the last mark */
	struct node_scrub_result scrub;
	struct store_damage damage;
	uint32_t sync_p50_us, sync_p99_us;
	struct node_health health;
	char version[NODE_VERSION_MAX];
	uint32_t write_ms;           /* see node_writer_pace */
	uint64_t term;               /* 0: not reported */
	uint64_t earlier_support_ms; /* see raft_status; on the receiver's clock, and never too
					early */
	struct node_missed missed;
	uint64_t clock_ns;        /* its wall clock minus the monotonic one here; 0: not reported */
	uint64_t agreed_ns;       /* likewise the time on which it knows a majority to agree */
	struct peer_clock bounds; /* of which clock_ns is the estimate */
	uint64_t mono_ns;         /* its monotonic clock minus the one here is at least this; 0: not
				     reported */
	/* Set by node_reports_store. */
	uint64_t heard_ms; /* 0: this place is unused */
	struct node_watch watch;
};

/* NULL: no memory.  Release it with free. */
struct node_reports *node_reports_new(void);

/* Replace the sender's report.  False: the sender is not a member. */
bool node_reports_store(struct node *n, const struct node_report *report) REQUIRES(n->mutex);
void node_reports_note_disconnect(struct node *n, uint32_t id) REQUIRES(n->mutex);

/* NULL: that node has not reported. */
const struct node_report *node_reports_find(const struct node *n, uint32_t id) REQUIRES(n->mutex);
/* All MEMBERS_MAX places, with the unused ones and those of former members. */
const struct node_report *node_reports_all(const struct node *n) REQUIRES(n->mutex);
/* Whether the report is a recent one of another voter. */
bool node_reports_is_live_voter(const struct node *n, const struct node_report *r)
	REQUIRES(n->mutex);
/* The voter best fit to lead instead of this node.  0: none, or the others are no majority. */
uint32_t node_reports_successor(const struct node *n) REQUIRES(n->mutex);
/* The same for a leader that only lacks resources, which the successor must have. */
uint32_t node_reports_successor_with_resources(const struct node *n) REQUIRES(n->mutex);
/* A time after which no barrier began that a leader of an earlier term confirmed. */
uint64_t node_reports_earlier_terms_end(const struct node *n) REQUIRES(n->mutex);
/* The latest time that the clocks of a majority have reached, in the form of clock_ns.
 * *disputed_ns: 0, or if no majority agrees on that time, the latest that the median can be. */
uint64_t node_reports_majority_clock(const struct node *n, uint64_t *disputed_ns)
	REQUIRES(n->mutex);
/* The highest index known to be committed.  A stuck follower still receives reports. */
uint64_t node_reports_highest_commit(const struct node *n) REQUIRES(n->mutex);

/* Have this node report at the next tick, because something has changed. */
void node_reports_send_soon(struct node *n) REQUIRES(n->mutex);
bool node_reports_is_due(struct node *n) REQUIRES(n->mutex);
void node_reports_note_sent(struct node *n) REQUIRES(n->mutex);

#endif
