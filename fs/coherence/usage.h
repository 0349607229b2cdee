/*
 * usage: keeping mappings and running programs apart from the writers on other nodes.
 *
 * Kernels do not share pages, so a file that is mapped through a writable handle belongs to
 * one node.  A file that a node executes cannot be written, as on one machine.  Both uses are
 * kept as locks (object_lock.h), and last until their handle is released.
 *
 * Thread rule: thread-safe; functions that take an inode need its claim.
 */
#ifndef VS_FS_USAGE_H
#define VS_FS_USAGE_H

#include "fs/coherence/lock.h"

#define USAGE_POLL_MS 5u

/*
 * Take the lock for a use that no handle has yet.  is_overdue: as in struct object_lock.
 * VS_ERR_BUSY: another node excludes it.  VS_ERR_STALE: stale locks do (object_lock.h).
 */
enum vs_err VS_MUST_USE usage_lock(struct fs *fs, struct inode *i, enum object_usage usage,
				   bool is_overdue);
/* Give it back before any use, and so without a commit. */
void usage_withdraw(struct fs *fs, struct inode *i, enum object_usage usage);
/* h is about to be released: end its use. */
void usage_end(struct fs *fs, struct inode *i, struct vfs_handle *h);

/*
 * munmap writes its pages back, but only the RELEASE commits them, which nobody waits for.  So an
 * open has the mapping's mount commit, and the second does it for the fstat of an open file.  Hold
 * no claim.  After an error, such as VS_ERR_BUSY, the caller must not go on with the old bytes.
 */
enum vs_err VS_MUST_USE usage_before_open(struct fs *fs, uint64_t id, uint32_t open_flags);
enum vs_err VS_MUST_USE usage_collect_stores(struct fs *fs, uint64_t id);

#endif
