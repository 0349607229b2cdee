/*
 * queue: transactions that have been acknowledged, but are not in the log yet.
 *
 * They are folded into a batch (state/batch.h), which readers see over the replica's keys.  One
 * batch is in flight while the next one fills.  Whoever waits for a batch sends it.
 *
 *   V38  Batches take effect in order, and each at most once.
 *
 * Each stores its number (object_delegation.h) on the condition of the one before, so a batch
 * without an answer is simply sent again.  The handle table keeps both batches for the next worker.
 *
 * Delegations make a batch's conditions hold.  They can fail only after an absence, in which
 * another mount has changed the same keys.  Then the queue is *lost*.  Its changes are all in one
 * volume, so that no other is concerned.
 *
 * Thread rule: thread-safe, but queue_add needs one caller at a time.  No inode lock is taken.
 */
#ifndef VS_FS_QUEUE_H
#define VS_FS_QUEUE_H

#include "fs/record/record.h"
#include "fs/state/handle_table.h"

#define QUEUE_TXN_DATA_MAX (HANDLE_TABLE_BATCH_DATA / 2)

struct queue;

/* A place in the queue. */
struct queue_ticket {
	uint64_t batch, losses;
};

/* NULL: out of memory. */
struct queue *queue_new(struct fs *fs);
void queue_free(struct queue *q);
/* Store what the last worker has left.  Call first.  A loss is no error. */
enum vs_err VS_MUST_USE queue_resume(struct queue *q);

/* As keyspace_get and keyspace_scan.  An extent of queued data is waited for. */
enum vs_err VS_MUST_USE queue_get(struct queue *q, const struct key *k, void *buf, size_t cap,
				  size_t *len);
enum vs_err VS_MUST_USE queue_scan(struct queue *q, const struct key *prefix,
				   const struct key *first, keyspace_scan_fn each, void *arg);
/* Whether the key has a queued change. */
bool queue_has_key(struct queue *q, const struct key *k);

/* An object that t names, other than by its delegation; or 0. */
uint64_t queue_subject(const struct txn *t);
/*
 * Add t, whose keys nobody else changes.  outcome may be NULL.  VS_ERR_COND, and the errors of a
 * read.  VS_ERR_BUSY: there is no room, or another volume's changes, before *ticket is stored.
 */
enum vs_err VS_MUST_USE queue_add(struct queue *q, const struct txn *t, struct outcome *outcome,
				  struct queue_ticket *ticket);
/* The place behind all that is queued. */
struct queue_ticket queue_end(struct queue *q);
/*
 * Wait until all before the ticket is stored.  VS_ERR_LOST.  VS_ERR_NO_QUORUM, VS_ERR_NOSPC: it
 * stays queued.
 */
enum vs_err VS_MUST_USE queue_await(struct queue *q, struct queue_ticket ticket);
/* When the oldest transaction was added (fs_now_ms).  0: the queue is empty. */
uint64_t queue_since(struct queue *q);
/* Whether it has more than the ends of delegations. */
bool queue_has_changes(struct queue *q);

/* --- after a loss --- */

/* How often the queue was lost. */
uint64_t queue_losses(struct queue *q);
/*
 * Whether programs may change nothing in the volume of object id, or with 0 in some volume.  A lost
 * new file may have been a lock, so that lasts until all of them are closed.  After lost changes
 * that no close has to report, it lasts for good.
 */
bool queue_refuses_changes(struct queue *q, uint64_t id);
/* Whether the file is one of those. */
bool queue_has_lost(struct queue *q, uint64_t id);

#endif
