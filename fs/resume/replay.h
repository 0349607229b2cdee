/*
 * replay: builds a draft from its redo log (redo.h), without what is stored already.
 *
 * Thread rule: nobody else uses the file system yet.
 */
#ifndef VS_FS_REPLAY_H
#define VS_FS_REPLAY_H

#include "fs/draft/draft.h"

/* VS_ERR_LOST: it is unknown which writes are stored.  After an error the caller ends the draft. */
enum vs_err VS_MUST_USE replay_log(struct fs *fs, struct inode *i, struct ledger_entry *log);

#endif
