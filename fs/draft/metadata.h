/*
 * metadata: the user metadata of an S3 object, which ends with the content that it describes.
 *
 * Clients keep times and checksums there, but also what they need to decrypt the content.  So it
 * goes in the transaction that changes the content, and survives a write that is never committed.
 *
 * Thread rule: the inode is claimed.
 */
#ifndef VS_FS_METADATA_H
#define VS_FS_METADATA_H

#include "fs/draft/data.h"

#define METADATA_XATTR_ENCODING "user.s3.content-encoding"

/* Whether an older release has written the file since it last got metadata. */
bool metadata_is_outdated(const struct object *o);
/* Such an encoding is checked against the content.  Any other goes with the user metadata. */
bool metadata_encoding_has_magic(struct bytes encoding);
/*
 * Add its removal to the transaction that stores a draft, if that outdates it.  What does not fit
 * stays, and so does the stamp, which then outdates it.
 */
enum vs_err VS_MUST_USE metadata_txn_store(struct fs *fs, struct txn *t, const struct inode *i,
					   const struct object *o);
/* Before a change of the draft that leaves the content as it is. */
void metadata_keep(struct inode *i);
/* o has got a new mtime.  A stamp that matched the file follows. */
enum vs_err VS_MUST_USE metadata_txn_touch(struct fs *fs, struct txn *t, const struct inode *i,
					   const struct object *o, int64_t old_mtime_ns);
/*
 * Call around the change of an xattr; value.p is NULL for a removal.  A program's metadata for the
 * draft replaces that of the old content, which keeps a copy (metadata_early.h).  Any other change
 * applies to that copy too.
 */
enum vs_err VS_MUST_USE metadata_before_change(struct fs *fs, struct vfs_call *c, struct inode *i,
					       struct bytes name, struct bytes value);
enum vs_err VS_MUST_USE metadata_after_change(struct fs *fs, struct vfs_call *c, struct inode *i,
					      struct bytes name, struct bytes value);

#endif
