/*
 * deferred: creating a file in a cluster without a Raft round.
 *
 * A node that has announced a directory, and whose lease covers it, hears of every other change
 * of that directory beforehand.  So it can keep a create in memory, with the later changes of
 * attributes and xattrs, and send it with the file's commit.
 *
 * The create is stored by itself, as an ordinary pending file, before any other change of the
 * directory or the file, before a listing, and after 100 ms at the latest.  It is reserved, and
 * again with each change, so that a node which ends the lease stores all that was acknowledged.
 * Memory answers for it only while that lease lasts.
 *
 * Thread rule: thread-safe, but for start and stop.  No claim is taken, so callers may hold any.
 */
#ifndef VS_FS_DEFERRED_H
#define VS_FS_DEFERRED_H

#include "fs/record/record.h"

/* Called after an attempt to store a create in dir, in the thread that made it. */
typedef void (*deferred_stored_fn)(struct fs *fs, uint64_t dir);
/* Start the thread.  Creates outlive a stop; deferred_stop returns whether the thread ran. */
enum vs_err VS_MUST_USE deferred_start(struct fs *fs, deferred_stored_fn stored);
bool deferred_stop(struct fs *fs);
void deferred_free(struct fs *fs);
bool deferred_is_empty(const struct fs *fs);

/*
 * Keep t, which creates a pending file under the name.  epoch: the one in which dir was announced,
 * or 0.  False: propose t instead.  Else *err is as for a proposal.
 */
bool deferred_create(struct fs *fs, uint64_t epoch, uint64_t dir, struct bytes name,
		     const struct object_entry *e, const struct txn *t, enum vs_err *err);

/* These return false when the answer is in the store. */
bool deferred_record(struct fs *fs, uint64_t id, struct object_raw *raw);
bool deferred_entry(struct fs *fs, uint64_t dir, struct bytes name, struct object_entry *out);
bool deferred_xattr(struct fs *fs, uint64_t id, struct bytes name, void *buf, size_t cap,
		    size_t *len);
/* The time of the last create in dir, or INT64_MIN.  Call before reading its record. */
int64_t deferred_dir_time(struct fs *fs, uint64_t dir);

/*
 * A create that got no answer is gone from memory, but other nodes may see it.  So take a mark
 * before reading, and call deferred_recheck before reporting that something does not exist.
 * True: a barrier has updated the store, so read again.  If it fails, *err is its error.
 */
uint64_t deferred_mark(const struct fs *fs);
bool deferred_recheck(struct fs *fs, uint64_t *mark, enum vs_err *err);

/* replica_propose; a change of one deferred file is kept with its create, or carries it along. */
enum vs_err VS_MUST_USE deferred_propose(struct fs *fs, const struct txn *t,
					 struct txn_result *out);
/* Store the create of file id, or those in directory id.  A failure shows at the file's commit. */
void deferred_store(struct fs *fs, uint64_t id);
/* The same, or with id 0 for all, but only if memory may no longer answer for them. */
void deferred_store_outdated(struct fs *fs, uint64_t id);
/* Have the thread call deferred_store.  True: there is none. */
bool deferred_store_soon(struct fs *fs, uint64_t id);

#endif
