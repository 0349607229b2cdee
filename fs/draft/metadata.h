/*
 * metadata: the extended attributes that hold the headers of an S3 object.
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
 * Thread rule: functions that take an inode need its claim; the others are thread-safe.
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

#endif
