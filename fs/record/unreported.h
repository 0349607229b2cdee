/*
 * unreported: files that have lost writes in place, until an fsync has reported that (P1).
 *
 * A database writes through one descriptor, and syncs through another, which it may open later.
 * Linux reports a failed write-back to that one too (errseq_sample).
 *
 * Thread rule: thread-safe.  Functions that take an inode or a handle need its claim.
 */
#ifndef VS_FS_UNREPORTED_H
#define VS_FS_UNREPORTED_H

#include "fs/record/record.h"

/* The unsaved writes of i are gone, and its handles have entered their loss states. */
void unreported_add(struct fs *fs, const struct inode *i);
bool unreported_has(struct fs *fs, uint64_t id);
/* True: the caller has to report the loss. */
bool unreported_take(struct fs *fs, uint64_t id);
/* Whether h must not read or write, because it may depend on what another open handle has lost. */
bool unreported_blocks(struct fs *fs, const struct vfs_handle *h);

#endif
