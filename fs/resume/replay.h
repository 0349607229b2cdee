/*
 * replay: builds a draft from its redo log (redo.h), without what is stored already.
 *
 * Thread rule: nobody else uses the file system yet.
 */
#ifndef VS_FS_REPLAY_H
#define VS_FS_REPLAY_H

#include "fs/draft/draft.h"

/*
 * End the step that was under way, and take what it has stored off the log.  *own_change: the
 * record's change count after either, or 0.  VS_ERR_LOST: it is unknown which writes are stored.
 */
enum vs_err VS_MUST_USE replay_settle(struct fs *fs, struct ledger_entry *log,
				      uint64_t *own_change);
/* The log is settled.  After an error the caller ends the draft. */
enum vs_err VS_MUST_USE replay_log(struct fs *fs, struct inode *i, const struct ledger_entry *log);

#endif
