/*
 * compact: gets back the dead bytes of partly overwritten chunks, by storing windows again
 * (rewrite.h).
 *
 * A *pass* goes through all files in the order of their ids, and rewrites each window whose share
 * of dead bytes reaches a threshold.  Nothing is queued or stored, so a restart forgets nothing:
 * the first pass finds what there is.  Later ones are due when bytes have died
 * (replica_dead_counter).
 *
 * The threshold follows the free space, so that dead bytes and free space stay about equal; the
 * average window is half as dead as the threshold.  It is at most a third for a file that is being
 * changed and a quarter for any other, and at least an eighth.  Only when a write does not fit does
 * it fall to 1/32.  While space is plentiful, a window in very small pieces is rewritten too.
 *
 * A writer that finds space short takes steps itself (space.h), so no write is refused while a
 * window has more dead bytes than that least share.
 *
 * A chunk that a snapshot or a clone keeps is left alone, except in a *crowded* volume: one that
 * has reached half of its ceiling (engine/store/state/usage.h).
 *
 * Every mount with a store passes over all files, but leaves one that is being changed to its
 * writer's mount as long as space allows.  A client has only the files that it has open for
 * writing, and the more they are, the more bytes have to die before it passes over them.
 *
 * Thread rule: thread-safe.  One thread takes a step at a time, and waits briefly for inode locks.
 */
#ifndef VS_FS_COMPACT_H
#define VS_FS_COMPACT_H

#include "fs/record/record.h"

/* VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE compactor_new(struct fs *fs);
void compactor_free(struct fs *fs);

/* One bounded step in the background.  Returns the milliseconds until the next. */
uint32_t compact_step(struct fs *fs);
/*
 * One step for a write; free_bytes is 0 if it does not fit.  *first_pass is 0 for a write's first
 * step.  False: there is nothing more to gain.
 */
bool compact_for_writer(struct fs *fs, uint64_t free_bytes, uint64_t *first_pass);
/* The rest of the pass that is under way or due, for a file system without threads. */
void compact_pass(struct fs *fs);
/* Rewrite all that reaches the least threshold.  Adds the gain to *freed_bytes.  VS_ERR_INTR. */
enum vs_err VS_MUST_USE compact_all(struct fs *fs, const struct vs_progress *progress,
				    uint64_t *freed_bytes);

#endif
