/*
 * kernel: notifications to the kernel of a mount, and what /proc says about its callers.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_KERNEL_H
#define VS_FS_KERNEL_H

#include "fs/fuse/fuse_ops.h"

/* Let the file system notify the session's kernel; detach returns when no call is under way. */
void kernel_attach(struct fuse_glue *g);
void kernel_detach(struct fuse_glue *g);

/* This thread answers queued READs, so notifications must not wait for a page in it. */
void kernel_serves_queue(void);

/* Whether a signal is killing the thread. */
bool kernel_is_killing(uint32_t caller);
/* Whether the thread waits in lseek, or in a rename.  False when that is unknown. */
bool kernel_is_seeking(uint32_t caller);
bool kernel_is_renaming(uint32_t caller);
/*
 * Whether the thread acts as user uid with neither CAP_FOWNER nor CAP_CHOWN.  False when that is
 * unknown: the thread is in another PID namespace, or the kernel acts for it as another user.
 */
bool kernel_is_unprivileged(uint32_t caller, uint32_t uid);

#endif
