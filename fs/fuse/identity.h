/*
 * identity: the node id and generation by which the kernel knows an inode.
 *
 * Thread rule: pure.
 */
#ifndef VS_FS_IDENTITY_H
#define VS_FS_IDENTITY_H

#include "fs/fuse/fuse_ops.h"

/* An entry for view a->view, without attributes and timeouts. */
struct fuse_entry_param fuse_identity_of(const struct fuse_glue *g, const struct vfs_attr *a);

#endif
