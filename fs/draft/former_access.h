/*
 * former_access: who could read a committed content, while the file has the permissions of the
 * next.
 *
 * Permissions change at once (P3), and the content at its commit (P2).  So when a program changes
 * them while its mount is changing the file, as cp -p does, or while another mount replaces it, the
 * earlier ones go to VFS_XATTR_FORMER.  Readers of the committed content must pass both.  That ends
 * with the next commit, or with a change of permissions at any other time.
 *
 * Format: u8 version (1) | u32 uid | u32 gid | u32 mode, which for a POSIX ACL admits only the
 * owner
 *
 * Thread rule: thread-safe.  Functions that take an inode need its claim.
 */
#ifndef VS_FS_FORMER_ACCESS_H
#define VS_FS_FORMER_ACCESS_H

#include "fs/draft/data.h"

/* Call last in a transaction that sets permissions, and so changes the record `was` into *o. */
enum vs_err VS_MUST_USE former_access_txn_change(struct fs *fs, struct txn *t,
						 const struct inode *i, const struct object *was,
						 struct object *o, bool changes_acl);
/* Attributes for vfs_access; keys may be a snapshot.  VS_ERR_NODATA: the file's own decide alone.
 */
enum vs_err VS_MUST_USE former_access_load(struct keyspace *keys, uint64_t id,
					   struct vfs_attr *out);

#endif
