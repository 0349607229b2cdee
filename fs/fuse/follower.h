/*
 * follower: moves the kernel's name of a directory that another node has moved (reference.h).
 *
 * No notification does that.  So it looks up the new name, through the mount like any program.
 *
 * Thread rule: one thread starts and stops it; thread-safe in between.
 */
#ifndef VS_FS_FOLLOWER_H
#define VS_FS_FOLLOWER_H

#include "fs/fuse/fuse_ops.h"

/* Sets g->follower.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE follower_start(struct fuse_glue *g);
/* Does not wait for a lookup that nobody answers any more.  f may be NULL. */
void follower_stop(struct follower *f);
/* Does not block.  With too many waiting, the oldest is left to other lookups. */
void follower_add(struct follower *f, uint64_t id, uint64_t dir, struct bytes name);
/*
 * Whether a request comes from such a lookup.  It must fail only with ENOMEM: after another error
 * the kernel drops the directory's name, even one that it has got meanwhile, and detaches the
 * mounts below it (fuse_dentry_revalidate, d_invalidate).
 */
bool follower_is_caller(uint32_t thread);

#endif
