/*
 * node_log: the node's view of its Raft log: the recent entries in memory (window.h), how far the
 * store has them, and which entry cannot be read.  It sends entries to peers; node_writer writes
 * them.
 *
 * The core is told of a damaged entry.  The node then stops leading, and gets the entry from a
 * peer (node_repair.h) or from the next leader (raft.h, "Damage").
 *
 * Thread rule: the node's mutex, which node_log_send holds even while it reads from the disk.
 * That would hold up writers, so it leaves such reads for a standby to the transfer thread (C22).
 */
#ifndef VS_CONSENSUS_NODE_LOG_H
#define VS_CONSENSUS_NODE_LOG_H

#include "consensus/node/node_int.h"
#include "consensus/node/window.h"

/* The payloads of the entries that an event brings, from index first on. */
struct node_entries {
	struct payload *const *payload;
	uint64_t first;
	uint32_t count;
};

/* The store has the entries up to last_index.  NULL: no memory. */
struct node_log *node_log_new(uint64_t last_index, uint64_t window_bytes);
void node_log_free(struct node_log *log);

/* --- entries in memory --- */

/* Whether count more entries fit beside those that are not written yet. */
bool node_log_can_append(const struct node *n, uint32_t count) REQUIRES(n->mutex);
/* Takes a reference. */
void node_log_append(struct node *n, uint64_t term, struct payload *p) REQUIRES(n->mutex);
/* The core's write number seq drops the entries from index on. */
void node_log_truncate(struct node *n, uint64_t index, uint64_t seq) REQUIRES(n->mutex);
/* Drop the oldest written entries from memory until the limits hold. */
void node_log_trim(struct node *n) REQUIRES(n->mutex);
/* Change the limit on bytes.  Tests lower it so that entries are read from the disk. */
void node_log_set_memory_limit(struct node *n, uint64_t bytes) REQUIRES(n->mutex);
/* Add its entries to an APPEND and send it.  If one cannot be read, the message is lost. */
void node_log_send(struct node *n, struct raft_msg *m) REQUIRES(n->mutex);
/* For the transfer thread.  It releases the mutex.  False: there was nothing to send. */
bool node_log_send_deferred(struct node *n) REQUIRES(n->mutex);

/* --- entries in the store --- */

/* The store can read back the entries up to this index, which need not be durable yet. */
uint64_t node_log_written(const struct node *n) REQUIRES(n->mutex);
/* The store has taken write number seq, after which the log ended at last_index. */
void node_log_note_written(struct node *n, uint64_t seq, uint64_t last_index) REQUIRES(n->mutex);

/* The most disk space that an entry with a payload of len bytes takes.  Pure. */
uint64_t node_log_cost(uint64_t len);
/* The cost of all entries appended since node_new; the same without those after index. */
uint64_t node_log_position(const struct node *n) REQUIRES(n->mutex);
uint64_t node_log_position_at(const struct node *n, uint64_t index) REQUIRES(n->mutex);

/* A hard state as the store keeps it.  Pure. */
struct replog_hard node_log_hard_state(const struct raft_hard *h);

/* --- damage --- */

/* Entry index cannot be read.  The next node_settle tells the core. */
void node_log_note_damage(struct node *n, uint64_t index) REQUIRES(n->mutex);
/* It can be read again. */
void node_log_note_repair(struct node *n, uint64_t index) REQUIRES(n->mutex);
/* True: step the core with *ev, which reports newly found damage. */
bool node_log_damage_event(struct node *n, struct raft_event *ev) REQUIRES(n->mutex);
/* Whether a checkpoint has to replace damaged entries that are already applied. */
bool node_log_has_hole(const struct node *n) REQUIRES(n->mutex);
void node_log_set_hole(struct node *n, bool hole) REQUIRES(n->mutex);

#endif
