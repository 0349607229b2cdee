/*
 * node_space: space admission: a proposal is sent only if it fits the disks of the cluster.
 *
 * Each node reports its free space and where its log ended at that time.  Every later entry uses
 * some of that space, and all nodes see all entries, so each can tell what the others have left
 * between two reports.  Garbage counts once it is cleaned; a proposal that needs it waits.
 *
 * The fullest disk decides.  As long as the others are a majority (P6), a node is left out if it
 * is silent or cannot write at all, if its disk is full and it is still catching up, or if another
 * program has filled its disk to within node_low_bytes.  That takes two seconds to establish, for
 * which proposals wait.
 *
 * A node whose own store has filled the disk while it was behind is overfull: the entries that free
 * space come after some that it cannot store.  The leader stops keeping the log for it, so that it
 * gets the present state instead (P7).  So does a node that another program has filled, once
 * deletes have made that state fit.
 *
 * Thread rule: the node's mutex; node_space_reserve releases it while it waits.
 */
#ifndef VS_CONSENSUS_NODE_SPACE_H
#define VS_CONSENSUS_NODE_SPACE_H

#include "consensus/node/node_free_space.h"
#include "consensus/node/node_reports.h"

/* NULL: no memory.  Release it with free. */
struct node_space *node_space_new(void);
/* Look at the disk before catching up can fill it.  Takes the mutex. */
void node_space_begin(struct node *n);

/*
 * Reserve cost bytes (node_log_cost) for a proposal.  Waits some seconds, at most until until_ms,
 * for nodes that have to clean first.  False: it does not fit.
 */
bool node_space_reserve(struct node *n, uint64_t cost, uint64_t until_ms) REQUIRES(n->mutex);
/* The same for a transaction that moves data, within the room that is kept for compaction. */
bool node_space_reserve_room(struct node *n, uint64_t cost, uint64_t until_ms) REQUIRES(n->mutex);
void node_space_release(struct node *n, uint64_t cost) REQUIRES(n->mutex);
uint64_t node_space_reserved(const struct node *n) REQUIRES(n->mutex);

/* The bytes that fit the fullest disk without cleaning. */
uint64_t node_space_ready(const struct node *n) REQUIRES(n->mutex);
/* Whether this node's own disk is the full one. */
bool node_space_is_full(const struct node *n) REQUIRES(n->mutex);
/* Whether another program has filled this node's disk, and has not given any of it back. */
bool node_space_is_squeezed(const struct node *n) REQUIRES(n->mutex);
/* The same without waiting for it to last, so a segment that is being created may cause it. */
bool node_space_has_shrunk(const struct node *n) REQUIRES(n->mutex);
bool node_space_is_shared(const struct node *n) REQUIRES(n->mutex); /* see store_has_shared_data */
bool node_space_is_withheld(const struct node *n) REQUIRES(n->mutex); /* see store_space */

/* The writer waits for space, or no longer does. */
void node_space_set_blocked(struct node *n, bool blocked) REQUIRES(n->mutex);
bool node_space_is_blocked(const struct node *n) REQUIRES(n->mutex);
/* A state transfer to this node has run out of space. */
void node_space_note_failed_transfer(struct node *n) REQUIRES(n->mutex);
/* Whether that has happened, and the node has not caught up since. */
bool node_space_awaits_transfer(const struct node *n) REQUIRES(n->mutex);
/* The standing of this node's disk, for its report. */
enum node_disk node_space_disk(const struct node *n) REQUIRES(n->mutex);
/* The writer has waited so long as overfull that the leader must have heard of it. */
bool node_space_wait_is_futile(const struct node *n) REQUIRES(n->mutex);

/* Free space as a report carries it. */
struct node_space_report {
	uint64_t bytes, ready_bytes; /* with and without cleaning */
	uint64_t room_bytes;         /* see store_space */
	uint64_t last_index;         /* of the sender's log at that time */
};

/* This node's, which the others are taken to know from now on. */
struct node_space_report node_space_publish(struct node *n) REQUIRES(n->mutex);
/* A node's report, related to this node's log. */
struct node_capacity node_space_capacity(const struct node *n, struct node_space_report report)
	REQUIRES(n->mutex);

#endif
