/*
 * contest: letting buffered writes go before a conditional change of the whole file.
 *
 * A write that such a change overtakes fails its commit (dir_supersede), but shells ignore the
 * error of close.  So all other mounts are asked first.  One with a draft refuses the change.  The
 * others commit each write to that file at once for a while, so that the write itself wins or
 * fails.
 *
 * A file that keeps another name, or any below feature level 4, cannot be closed to later writes.
 * For such a file, a descriptor that is open for writing refuses the change too.
 *
 * A mount that is silent or older is passed over: the failing commit remains the guarantee.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_CONTEST_H
#define VS_FS_CONTEST_H

#include "fs/record/record.h"

/* i is claimed, and o is its record.  VS_ERR_BUSY: a mount refuses the change. */
enum vs_err VS_MUST_USE contest_announce(struct fs *fs, const struct inode *i,
					 const struct object *o);
/* Whether this mount has a draft (1) or a writable descriptor (2).  Does not block. */
uint8_t contest_answer(struct fs *fs, uint64_t id);
/* Call when a write is in the draft.  True: commit it before it returns. */
bool contest_is_open(struct fs *fs, uint64_t id);
/* After a write during a contest.  VS_ERR_LOST: the change may have gone first. */
enum vs_err VS_MUST_USE contest_check_write(struct fs *fs, uint64_t id);
/* Whether all members understand the marks of dir_supersede. */
bool contest_marks_record(struct fs *fs);

#endif
