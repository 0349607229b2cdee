/*
 * metadata: the extended attributes that belong to one version of a file's content.  They hold the
 * headers of an S3 object, and who could read the version.
 *
 * Each header is the attribute METADATA_PREFIX + name.  Programs can get and set these by name, but
 * listxattr omits them, so editors and backup tools do not copy them to another content.
 *
 * The user metadata and the encoding belong to one version of the content.  They can hold what is
 * needed to decrypt it, so they are removed by the transaction that commits the next version, and
 * they outlast a write that is never committed.  If that transaction cannot remove them all, it
 * sets METADATA_OUTDATED, which hides the rest until the next one of them is set.
 *
 *   user.s3.outdated   "1" (the version)
 *
 * Thread rule: functions that take an inode need the inode lock; the others are thread-safe.
 */
#ifndef VS_FS_METADATA_H
#define VS_FS_METADATA_H

#include "fs/api/files.h"
#include "fs/draft/data.h"

#define METADATA_PREFIX VFS_XATTR_HEADER
#define METADATA_ENCODING METADATA_PREFIX "content-encoding"
#define METADATA_OUTDATED METADATA_PREFIX "outdated"

/* Whether the attribute is a header, or the stamp that release 0.4.0 stored beside the headers. */
bool metadata_is_header(struct bytes name);
/* For an attribute that object id has.  VS_ERR_NODATA: it is left from an earlier version. */
enum vs_err VS_MUST_USE metadata_check_current(struct keyspace *keys, uint64_t id,
					       struct bytes name);

/* Add the removal to a transaction that stores the draft of i, if that makes a new version. */
enum vs_err VS_MUST_USE metadata_txn_store(struct fs *fs, struct txn *t, const struct inode *i,
					   const struct object *o);
/*
 * Whether the draft has to be committed before this attribute is set: one that belongs to a version
 * describes the content that the caller sees.  That commit ends i->old_metadata.
 */
bool metadata_needs_commit(const struct inode *i, struct bytes name);
/* Call after that, and before the attribute is set. */
enum vs_err VS_MUST_USE metadata_before_set(struct fs *fs, struct vfs_call *c, struct inode *i,
					    struct bytes name);

/*
 * Permissions change at once (P3), and the content at its commit (P2).  So when a program changes
 * them while its mount is changing the file, as cp -p does, or while another mount replaces it, the
 * earlier ones go to VFS_XATTR_FORMER.  Readers of the committed content must pass both.  That ends
 * with the next commit, or with a change of permissions at any other time.
 *
 * Format: u8 version (1) | u32 uid | u32 gid | u32 mode, which for a POSIX ACL admits only the
 * owner
 */

/* Call last in a transaction that sets permissions, and so changes the record `was` into *o. */
enum vs_err VS_MUST_USE former_access_txn_change(struct fs *fs, struct txn *t,
						 const struct inode *i, const struct object *was,
						 struct object *o, bool changes_acl);
/* Attributes for vfs_access; keys may be a snapshot.  VS_ERR_NODATA: the file's own decide alone.
 */
enum vs_err VS_MUST_USE former_access_load(struct keyspace *keys, uint64_t id,
					   struct vfs_attr *out);

#endif
