/*
 * delegation: changing the mode, owner and times of a new file without a Raft round.
 *
 * tar and cp -a set these between the create and the close.  After such a change, the mount's next
 * creates mark their records as delegated (object_delegation.h).  The creator, or *holder*, then
 * queues such changes in memory.  record_get lays them over the record and takes the mark off, so
 * the next transaction that writes the record stores them, and ends the delegation.  That is
 * usually the commit.  A recall, a snapshot or DELEGATION_MS ends it earlier.
 *
 *   V37  No other mount uses a delegated record before the holder has said that nothing is queued,
 *        or the file is abandoned.
 *
 * So a silent holder is waited for until it is absent.  If another mount changes the file then, and
 * the holder returns with a queue, the file stays abandoned, and its commit fails.
 *
 * The ledger has a copy of each queue for the next worker.
 *
 * Thread rule: thread-safe, but for new, free and delegation_set_recall.  No claim is taken.
 */
#ifndef VS_FS_DELEGATION_H
#define VS_FS_DELEGATION_H

#include "engine/object/object_delegation.h"
#include "fs/record/record.h"

#define DELEGATION_MS 500u

/* Takes over what the ledger has.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE delegations_new(struct fs *fs);
void delegations_free(struct fs *fs);

/* --- the holder --- */

/* Whether files are being created in quick succession.  Does not block. */
bool delegation_is_wanted(struct fs *fs);
/* Call then, before the create of pending file id.  True: its record gets the mark. */
bool delegation_begin(struct fs *fs, uint64_t id);
/*
 * t sets attributes of the claimed file, on the record that record_get gave.  True: they are
 * queued, so do not propose t.
 */
bool delegation_queue(struct fs *fs, const struct vfs_call *c, const struct inode *i,
		      const struct txn *t);
/* deferred_propose, after the queues that t does not carry.  i: as for record_propose. */
enum vs_err VS_MUST_USE delegation_propose(struct fs *fs, const struct txn *t,
					   const struct inode *i, struct txn_result *out);
/* End the delegations that are due.  Returns the milliseconds until the next call (worker_fn). */
uint32_t delegation_end_due(struct fs *fs);
/* End all of them.  Errors of a proposal. */
enum vs_err VS_MUST_USE delegation_end_all(struct fs *fs);

/* These numbers are sent. */
enum delegation_answer {
	DELEGATION_QUEUED = 1,
	DELEGATION_OVER, /* nothing is queued, and nothing will be */
};
/* Another mount recalls file id.  Does not block. */
enum delegation_answer delegation_answer(struct fs *fs, uint64_t id);

/* --- readers --- */

static inline bool delegation_is_foreign(const struct fs *fs, const struct object *o)
{
	return object_is_delegated(o) && o->session != fs->session && !object_is_abandoned(o);
}

/* Recall the delegation of record *o, and read that again (V37). */
typedef enum vs_err (*delegation_recall_fn)(struct fs *fs, uint64_t id, struct object_raw *raw,
					    struct object *o);
void delegation_set_recall(struct fs *fs, delegation_recall_fn recall);
/* object_get, with what any mount has queued.  *raw is the record as it is stored. */
enum vs_err VS_MUST_USE delegation_get(struct fs *fs, uint64_t id, struct object_raw *raw,
				       struct object *o);

#endif
