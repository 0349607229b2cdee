/*
 * unreported: files that have lost writes, until a program has been told (P1).
 *
 * Nobody gets the result of the close at a writer's exit.  Another process may then sync or rename
 * the file, so that call reports the loss, as Linux does for a failed write-back (errseq_sample).
 * The processes of a database also build on each other's writes, and would damage it meanwhile.
 *
 * Thread rule: thread-safe.  Functions that take an inode need its claim.
 */
#ifndef VS_FS_UNREPORTED_H
#define VS_FS_UNREPORTED_H

#include "fs/record/record.h"

/* The unsaved writes of i are gone, and its handles have entered their loss states. */
void unreported_add(struct fs *fs, struct inode *i);
/* The write-back of a mapping of i has failed.  munmap reports nothing. */
void unreported_add_stores(struct fs *fs, const struct inode *i, enum vs_err cause);
/* The error that the caller has to report: VS_ERR_LOST, or a lack of space that has caused it. */
enum vs_err unreported_take(struct fs *fs, struct inode *i);
/* The same before the file gets a name, which an incomplete version never may. */
enum vs_err VS_MUST_USE unreported_check_whole(struct fs *fs, struct inode *i);
/* A write through h has failed. */
void unreported_note_write(struct fs *fs, struct vfs_handle *h);
/* A close of h, which may have lost data, has failed.  told: a program is known to see that. */
void unreported_note_close(struct fs *fs, struct vfs_handle *h, bool told);
/* Whether the file has lost updates through O_RDWR. */
bool unreported_has_updates(struct fs *fs, uint64_t id);
/* Whether h must not read or write for that reason, or because it may have read the lost bytes. */
bool unreported_blocks(struct fs *fs, const struct vfs_handle *h);

#endif
