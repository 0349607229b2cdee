/*
 * kernel: notifications to the kernel of a mount.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_KERNEL_H
#define VS_FS_KERNEL_H

#include "fs/fuse/fuse_ops.h"
#include "fs/state/spans.h"

/* Let the file system notify the session's kernel; detach returns when no call is under way. */
void kernel_attach(struct fuse_glue *g);
void kernel_detach(struct fuse_glue *g);

/* This thread answers queued READs, so notifications must not wait for a page in it. */
void kernel_serves_queue(void);

/*
 * A READ for that range of view `node` is about to be answered from another version of the
 * file, which has this size.  Drop the other pages, and raise the kernel's size.
 */
void kernel_change_version(struct fuse_glue *g, fuse_ino_t node, struct span read, uint64_t size,
			   uint8_t last_byte);

#endif
