/*
 * replace: the transitions of a file's owner (owner.h), from its open to its commit.
 *
 * Thread rule: functions that take an inode need its claim.
 */
#ifndef VS_FS_REPLACE_H
#define VS_FS_REPLACE_H

#include "fs/record/record.h"

/* Fill in the record of a pending file that is created with these flags. */
void replace_init_record(struct fs *fs, uint32_t open_flags, struct object *o);
/* That file was just created, with that record. */
enum vs_err VS_MUST_USE replace_created(struct fs *fs, struct inode *i, struct vfs_call *c,
					uint32_t open_flags, const struct object *o);
/* draft_replace, which this node's readers follow as on one machine. */
enum vs_err VS_MUST_USE replace_with_empty(struct fs *fs, struct inode *i, struct vfs_call *c);
/* O_TRUNC: become an owner, with an empty draft. */
enum vs_err VS_MUST_USE replace_begin(struct fs *fs, struct inode *i, struct vfs_call *c);
/*
 * Call first in a write or a resize through that view.  It releases the claim to wait for a silent
 * owner, and for the stores of mappings in other views.
 */
enum vs_err VS_MUST_USE replace_prepare_change(struct fs *fs, struct inode *i, uint32_t view);
/* Wait for the owner in a close or an fsync.  If the owner stays silent, a truncation is given up.
 */
void replace_prepare_commit(struct fs *fs, struct inode *i);
/* Call before a change of the data, which may end the draft.  from_start: it writes byte 0. */
enum vs_err VS_MUST_USE replace_before_change(struct fs *fs, struct inode *i, bool from_start);
/* Call before a commit. */
enum vs_err VS_MUST_USE replace_before_commit(struct fs *fs, struct inode *i);
/* Commit a replacement or a new file, so that all mounts can change it in place. */
enum vs_err VS_MUST_USE replace_end(struct fs *fs, struct inode *i);
/* A writer depends on the file's present size or content.  waits: for a silent owner too. */
enum vs_err VS_MUST_USE replace_catch_up(struct fs *fs, struct inode *i, bool waits);
/* Whether replace_catch_up would have another mount commit. */
bool replace_awaits_owner(struct fs *fs, const struct inode *i);

#endif
