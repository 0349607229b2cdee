/*
 * own_name: gives a thread of own_call.h a path to its inode, which needs no capability.
 *
 * The root has a hidden directory whose name is too long for a real entry.  In it such a thread
 * finds its file, like a hard link.  The kernel keeps that directory cached, so these lookups
 * seldom need the root's lock.
 *
 * The reply to a lookup has a size, which could erase a cached write, or wait for the page of the
 * READ that needs the call.  Then the kernel is made to ignore it, and with it the attributes in
 * other replies under way.
 *
 * Thread rule: thread-safe; no claim may be held.
 */
#ifndef VS_FS_OWN_NAME_H
#define VS_FS_OWN_NAME_H

#include "fs/fuse/fuse_ops.h"

/* No object gets this id. */
#define OWN_NAME_DIR ((UINT64_C(1) << RAWREQ_VIEW_SHIFT) - 1)

/* Answer a LOOKUP if it is of that directory, or in it. */
bool own_name_lookup(struct fuse_request *r, uint64_t parent, const char *name);
/* Answer a GETATTR of that directory. */
void own_name_getattr(struct fuse_request *r);

#endif
