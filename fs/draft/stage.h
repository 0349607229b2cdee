/*
 * stage: sending the full windows of a write buffer ahead of the step that stores them.
 *
 * In a cluster a step takes a round trip, and the steps of a file follow each other.  So a thread
 * proposes each full window as the only chunk of a content of its own, which the session holds
 * (hold.h), while the writer goes on.  Such transactions have no conditions and change no file, so
 * several can be in flight.  One later step moves many of these chunks into the draft's content.
 * A window also counts as in flight while it waits for the pace (pace.h) to allow it.
 *
 * The bytes stay in the buffer until that step.  If a window did not arrive, or has changed since,
 * the step carries the bytes as usual.  The sweep removes what no buffer refers to (V15).
 * A single node *parks* runs in the same way, within one commit, so that a step can refer to more
 * than it could carry.  That commits a large update in place in one transaction, at a cost that
 * does not depend on the size of the file.
 *
 * Thread rule: the inode lock is held.  Nothing else runs during new, stop and free.
 */
#ifndef VS_FS_STAGE_H
#define VS_FS_STAGE_H

#include "fs/draft/data.h"
#include "fs/draft/step.h"

/* VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE stage_new(struct fs *fs);
/* Wait for the windows in flight, and end the threads.  They start again when they are needed. */
void stage_stop(struct fs *fs);
void stage_free(struct fs *fs);

/* How many bytes the draft may buffer before a step stores them; 0: it should stage nothing. */
uint64_t stage_limit(struct fs *fs, const struct draft *d);
/*
 * Stage the full window at off.  Waits while too many are in flight.  VS_ERR_NO_QUORUM: an earlier
 * one of this file got no answer meanwhile.  VS_ERR_BUSY: one of another file did; the caller
 * stores the window itself, because writers that take turns here would wait for one timeout each.
 * It does the same if no thread can be started.
 */
enum vs_err VS_MUST_USE stage_window(struct fs *fs, struct inode *i, struct draft *d, uint64_t off);

bool stage_is_in_flight(struct fs *fs, uint64_t content);
/* Wait for a staged content, and find its chunk; *index is 0 if it has none.  VS_ERR_NO_QUORUM. */
enum vs_err VS_MUST_USE stage_find(struct fs *fs, uint64_t content, uint64_t *index);
/* A step with staged windows is about to be proposed; those in flight need not yield to it. */
void stage_note_step(struct fs *fs);
/* Add the removal of a content that stage_find has found.  VS_ERR_CHANGED: it is gone. */
enum vs_err VS_MUST_USE stage_txn_remove(struct fs *fs, struct txn *t, uint64_t content);
/*
 * step_run for a final step, whose runs are `runs`.  It first parks as many as it takes for the
 * rest to fit.  After an error nothing stays parked, but the runs are of no further use.
 */
enum vs_err VS_MUST_USE park_and_run(struct step *s, struct run *runs, struct vfs_call *c);

#endif
