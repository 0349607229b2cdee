/*
 * ownership: how a mount becomes the owner of a file (owner.h), and ceases to be.
 *
 * It becomes the owner when it creates or truncates the file, and before it keeps a write in
 * memory.  A write that commits before it returns needs no owner.  Either way the rivals commit
 * first.  An appender gives up its own share before it waits for other appenders, so no two mounts
 * wait for each other.
 *
 * Thread rule: functions that take an inode or a handle need the inode's claim.
 */
#ifndef VS_FS_OWNERSHIP_H
#define VS_FS_OWNERSHIP_H

#include "fs/record/owner.h"
#include "fs/record/record.h"

/* Fill in the record of a pending file that is created with these flags. */
void ownership_init_record(struct fs *fs, uint32_t open_flags, struct object *o);
/* That file was just created, with that record. */
enum vs_err VS_MUST_USE ownership_created(struct fs *fs, struct inode *i, struct vfs_call *c,
					  uint32_t open_flags, const struct object *o);
/* O_TRUNC: become the owner, with an empty draft.  A silent owner is passed over. */
enum vs_err VS_MUST_USE ownership_replace(struct fs *fs, struct inode *i, struct vfs_call *c);

/*
 * Call first in any change of the data.  It releases the claim to wait for a silent owner.
 * VS_ERR_BUSY: that one has neither answered nor expired.
 */
enum vs_err VS_MUST_USE ownership_prepare_change(struct fs *fs, struct inode *i,
						 struct record_copy *r, bool appends);
/* Whether a write through h with these flags is to be committed before it returns. */
bool ownership_writes_through(const struct fs *fs, const struct vfs_call *c,
			      const struct vfs_handle *h, uint32_t flags);
/* Call before a write that stays in memory.  VS_ERR_BUSY as above. */
enum vs_err VS_MUST_USE ownership_acquire(struct fs *fs, struct inode *i, struct vfs_call *c,
					  struct record_copy *r, bool appends);
/* Commit, and cease to be the owner, because another mount asks. */
enum vs_err VS_MUST_USE ownership_yield(struct fs *fs, struct inode *i);

/* Whether another mount owns the file, and this one is not replacing it. */
bool ownership_has_rival(struct fs *fs, const struct inode *i);
/* Have such mounts commit.  waits: for a silent one too.  VS_ERR_BUSY. */
enum vs_err VS_MUST_USE ownership_catch_up(struct fs *fs, struct inode *i, bool waits);
/*
 * Wait until the other owners with these rights answer.  The claim is released meanwhile, so that
 * lookups and reads go on.  VS_ERR_BUSY as above.
 */
enum vs_err VS_MUST_USE ownership_await_answer(struct fs *fs, struct inode *i, uint32_t rights);

#endif
