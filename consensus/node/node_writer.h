/*
 * node_writer: queues the core's writes, and carries them out in order with one sync for each
 * batch.  One thread at a time writes, whichever comes first (node_work.h).
 *
 * Thread rule: the node's mutex; node_writer_flush releases it for the I/O.
 */
#ifndef VS_CONSENSUS_NODE_WRITER_H
#define VS_CONSENSUS_NODE_WRITER_H

#include "consensus/node/node_log.h"

#define NODE_DISK_FULL_WAIT_MS 100u /* between attempts on a full disk */

/* NULL: no memory. */
struct node_writer *node_writer_new(void);
void node_writer_free(struct node_writer *w);

/*
 * Queue a write, and enter it in node_log and node_members at once.  entries is NULL if the core
 * made them itself.  Without memory the node fails.
 */
void node_writer_submit(struct node *n, const struct raft_write *w,
			const struct node_entries *entries) REQUIRES(n->mutex);

/* The writes that no thread has taken yet. */
uint32_t node_writer_queued(const struct node *n) REQUIRES(n->mutex);
/* A thread is in node_writer_flush. */
bool node_writer_is_busy(const struct node *n) REQUIRES(n->mutex);
/* For how long it has been; 0: none is. */
uint64_t node_writer_busy_ms(const struct node *n) REQUIRES(n->mutex);
/* Writes are queued, and no thread is writing. */
bool node_writer_is_due(const struct node *n) REQUIRES(n->mutex);

/* How long batches take, without an allowance for their size.  The one under way is included. */
struct node_writer_pace {
	uint32_t write_ms; /* the mean of the current run of slow batches, or else the last one */
	uint64_t slow_for_ms; /* the sum of that run; 0: there is none */
};
struct node_writer_pace node_writer_pace(const struct node *n) REQUIRES(n->mutex);

/*
 * Write and sync all queued writes, which must be due.  On success, step the core with *durable.
 * Waits while the disk is full.  VS_ERR_STOPPED, and the errors of replog_write and replog_sync.
 */
enum vs_err VS_MUST_USE node_writer_flush(struct node *n, struct raft_event *durable)
	REQUIRES(n->mutex);

#endif
