/*
 * coherence: all that is different when other nodes change the same file system.
 *
 * The other folders call into this one whether or not there are other nodes (fs->is_shared).
 *
 * Thread rule: thread-safe, but for the functions of the life cycle.
 */
#ifndef VS_FS_COHERENCE_H
#define VS_FS_COHERENCE_H

#include "fs/record/types.h"

/* VS_ERR_NOMEM.  Call coherence_free after an error, too. */
enum vs_err VS_MUST_USE coherence_new(struct fs *fs);
void coherence_free(struct fs *fs);
/* Start or stop watching the transactions of other nodes, and answering their callbacks. */
void coherence_watch(struct fs *fs, bool on);

/* Whether there are other nodes.  For the kernel's interface, which is set up differently then. */
bool vfs_shared(const struct fs *fs);
/* False if that session is certain to have ended. */
bool coherence_session_may_live(const struct fs *fs, uint64_t session);
/* Return when this node has all that was acknowledged on any (P4).  As replica_barrier. */
enum vs_err VS_MUST_USE vfs_fresh(struct fs *fs);

#endif
