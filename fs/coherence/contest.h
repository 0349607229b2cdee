/*
 * contest: letting buffered writes go before a conditional change of the whole file.
 *
 * A write that such a change overtakes fails its commit (dir_supersede), but shells ignore the
 * error of close.  So all other mounts are asked first.  One with a draft refuses the change.  The
 * others commit each write to that file at once for a while, so that the write itself wins or
 * fails.
 *
 * A mount that is silent or older is passed over: the failing commit remains the guarantee.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_CONTEST_H
#define VS_FS_CONTEST_H

#include "fs/record/types.h"

/* VS_ERR_BUSY: another mount has uncommitted changes of file id. */
enum vs_err VS_MUST_USE contest_announce(struct fs *fs, uint64_t id);
/* Whether this mount has some.  Does not block. */
bool contest_answer(struct fs *fs, uint64_t id);
/* Call when a write is in the draft.  True: commit it before it returns. */
bool contest_is_open(struct fs *fs, uint64_t id);

#endif
