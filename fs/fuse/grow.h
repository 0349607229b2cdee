/*
 * grow: gives the kernel the larger size of a file that can be mapped for writing (V33).
 *
 * Behind its size, the kernel raises SIGBUS, or leaves the stores out of a write-back.  A
 * notification raises that size only together with a byte, which could replace a store, and the
 * kernel ignores a reply that any notification has overtaken.  So the daemon calls statx on the
 * inode (own_call.h) until the kernel shows the size.
 *
 * Thread rule: thread-safe; no claim may be held.
 */
#ifndef VS_FS_GROW_H
#define VS_FS_GROW_H

#include "fs/fuse/fuse_ops.h"

/* Whether the kernel has at least the size in *a for view a->view. */
bool grow_kernel_size(const struct fuse_glue *g, const struct vfs_attr *a);
/*
 * Call before a request extends the file.  The kernel sets the size, and only then clears the pages
 * behind it (truncate_pagecache), which would erase what has been added meanwhile.
 */
void grow_await(uint64_t id);
/* Whether a request comes from such a call, and so needs no barrier. */
bool grow_has_sent(const struct rawreq *raw);
/* The answer to its GETATTR. */
enum vs_err VS_MUST_USE grow_getattr(fuse_req_t req, uint64_t id, struct vfs_attr *a);

#endif
