/*
 * delegation: changing objects in a cluster without waiting for the log.
 *
 * A mount that makes a burst of changes takes the delegations of their objects
 * (object_delegation.h) with a transaction that it has to wait for anyway, or ahead of the queue.
 * A transaction on those objects alone, and on new ones, then goes into the queue (queue.h), if
 * durability= allows that (queue_plan.h).  Any other is proposed after the queue.  fs->keys shows
 * the queue, and its proposals follow it.
 *
 *   V37  No mount reads an object that is delegated to another, and no transaction names one.
 *
 * A delegation goes back when it is recalled or unused.  What was recalled, or another mount has
 * changed, is not taken for DELEGATION_SHARED_MS.  Nothing is queued without a valid lease, or
 * when space is short.
 *
 * Thread rule: thread-safe, but for new, free, start and stop.  No inode lock is taken, so callers
 * may hold any, and a recall waits for none.  On a single node, nothing is ever delegated.
 */
#ifndef VS_FS_DELEGATION_H
#define VS_FS_DELEGATION_H

#include "fs/record/record.h"

#define DELEGATION_IDLE_MS 250u    /* without any change: the burst is over */
#define DELEGATION_UNUSED_MS 1000u /* within a burst */
#define DELEGATION_SHARED_MS 30000u

/* Sets fs->keys.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE delegations_new(struct fs *fs);
void delegations_free(struct fs *fs);
/* Store the last worker's queue, and give its delegations back.  Errors of a proposal. */
enum vs_err VS_MUST_USE delegations_resume(struct fs *fs);
/* Take delegations from now on.  It needs the read lease. */
enum vs_err VS_MUST_USE delegations_start(struct fs *fs);
/* The queue and the delegations outlast this.  False: it was not started. */
bool delegations_stop(struct fs *fs);

/* --- the holder --- */

/* Queue or propose t.  c and i: as for record_propose.  out->index is 0 if it is queued. */
enum vs_err VS_MUST_USE delegation_propose(struct fs *fs, const struct txn *t,
					   const struct vfs_call *c, const struct inode *i,
					   struct txn_result *out);
/* Whether the object is delegated to this mount, so that it has every change.  Does not block. */
bool delegation_is_held(struct fs *fs, uint64_t id);
/* Wait until all that is queued is durable.  VS_ERR_NO_QUORUM, VS_ERR_LOST. */
enum vs_err VS_MUST_USE delegation_flush(struct fs *fs);
/* The same for an fsync of object id, to which only the losses in its volume matter. */
enum vs_err VS_MUST_USE delegation_sync(struct fs *fs, uint64_t id);
/* As delegation_flush, and give all delegations back. */
enum vs_err VS_MUST_USE delegation_end_all(struct fs *fs);
/* Call after a barrier.  Store a queue that has outlasted its delegations: nobody can recall it. */
void delegation_catch_up(struct fs *fs);
/* Whether the queue has changes.  Does not block. */
bool delegation_has_queued(struct fs *fs);
/* Whether nothing is delegated or queued. */
bool delegation_is_idle(struct fs *fs);
/* As queue_refuses_changes. */
bool delegation_refuses_changes(struct fs *fs, uint64_t id);

/* Another mount recalls the object.  Does not block. */
void delegation_answer(struct fs *fs, uint64_t id);
/* Another mount has changed it.  Does not block. */
void delegation_note_shared(struct fs *fs, uint64_t id);

/* --- the others --- */

/* Whether a read of the object would have to recall it. */
bool delegation_is_foreign(struct fs *fs, uint64_t id);
/* Call before reading an object (V37).  VS_ERR_BUSY: its holder has outlasted a session's expiry.
 */
enum vs_err VS_MUST_USE delegation_recall(struct fs *fs, uint64_t id);
/* Recall it for a caller that has a directory's lock.  True: it is not back within half a second.
 */
bool delegation_is_withheld(struct fs *fs, uint64_t id);

#endif
