/*
 * park: storing the bytes of a step ahead of it, so that the step can refer to more than it could
 * carry.
 *
 * That lets a single node commit a large update in place in one transaction, at a cost that does
 * not depend on the size of the file.  The runs become the chunks of a content that the session
 * holds (hold.h), and the step removes that content as it does a staged one (stage.h).  A crash
 * removes it too.  Unlike staging, this happens within one commit, so nothing is left for a sweep.
 *
 * Thread rule: the inode is claimed.
 */
#ifndef VS_FS_PARK_H
#define VS_FS_PARK_H

#include "fs/draft/step.h"

/* How many bytes an update in place may buffer, so that one step can commit them. */
uint64_t park_limit(const struct fs *fs);
/*
 * step_run for a final step, whose runs are `runs`.  It first parks as many as it takes for the
 * rest to fit.  After an error nothing stays parked, but the runs are of no further use.
 */
enum vs_err VS_MUST_USE park_and_run(struct step *s, struct run *runs, struct vfs_call *c);

#endif
