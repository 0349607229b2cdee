/*
 * receipt: evidence in the store of whether a step has happened, for the next worker (redo.h).
 *
 * The file cannot show that, because other mounts may have changed it since, or have written the
 * same bytes.  So a step of logged writes also puts a receipt: the 'N' key (hold.h) of a content
 * that stays empty, whose value is the file's id and its new change count.  A mount uses a few such
 * keys in turn.  They go with the session, like any hold.  So each is put before its first step,
 * and one that is missing proves nothing.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_RECEIPT_H
#define VS_FS_RECEIPT_H

#include "fs/record/record.h"

/* A content id for one step of that file.  0: there is none, so its outcome would be unknown. */
uint64_t receipt_take(struct fs *fs, uint64_t file);
/* The step has ended.  If it may still arrive, its id is not used again. */
void receipt_give(uint64_t id, bool may_arrive);
/* Whether the sweep has to leave that content's key. */
bool receipt_is_in_use(uint64_t id);

/* The outcome of a step that cannot arrive any more.  VS_ERR_LOST: it is unknown. */
enum vs_err VS_MUST_USE receipt_find(struct fs *fs, uint64_t id, uint64_t file, uint64_t change,
				     bool *has_happened);

#endif
