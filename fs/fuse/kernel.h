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

/* Whether a signal is killing the thread. */
bool kernel_is_killing(uint32_t caller);

#endif
