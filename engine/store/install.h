/*
 * install: a whole new store that takes the place of the one in a directory.
 *
 * What it is: a place beside the store, reached through an env of its own, in
 * which another store is made while the first goes on working; and the switch
 * from one to the other, which the next store_open carries out.
 *
 * What it is not: it does not know where the new store comes from.
 *
 * Layout: the files of the new store are in "incoming/", its segments in
 * "incoming.log/".  Its file INSTALL_MARK says that it is complete and durable.
 * INSTALL_REUSING says the same of a store that also has segments in "log/" (store_reuse.h).  The
 * switch then leaves all files there, and the new store frees those that it does not need.
 *
 * Crash story: before the mark is durable the old store counts, afterwards the
 * new one.  store_open, under the lock, then removes the old one's files, turns
 * the mark into INSTALL_MOVING, moves the new files up and removes the mark.
 * Each step may be done again after a crash, and a tree without superblock is
 * never taken for a damaged store while a mark is there.
 *
 * Thread rule: as env.h; install_begin and the switch need the caller to be
 * alone.
 */
#ifndef VS_ENGINE_INSTALL_H
#define VS_ENGINE_INSTALL_H

#include "engine/base/env.h"

#define INSTALL_MARK "complete"
#define INSTALL_REUSING "complete-reusing"
#define INSTALL_MOVING "moving"
#define INSTALL_DIR "incoming"
#define INSTALL_LOG "incoming.log"

/*
 * The place for a new store beside the one in top, which stays as it is;
 * it has the remains of an earlier attempt.  The caller owns *out and closes it
 * after every file it opened; top outlives it.  Its lock is that of top.
 * VS_ERR_NOMEM, _IO_*.
 */
enum vs_err VS_MUST_USE install_begin(struct env *top, struct env **out);
void install_close(struct env *e);
/* Empty that place, in which no file is open.  VS_ERR_IO_*. */
enum vs_err VS_MUST_USE install_discard(struct env *top);

/* The store made in e is closed and complete: from now on it counts.  VS_ERR_NOSPC, _IO_*. */
enum vs_err VS_MUST_USE install_complete(struct env *e);
/* The same after store_reuse_finish. */
enum vs_err VS_MUST_USE install_complete_reusing(struct env *e);

/*
 * Make an empty member store with this hard state take the place of the one in top.  Only the
 * chunk and segment sizes of `sizes` are used.  VS_ERR_NOSPC, _NOMEM, _IO_*.
 */
struct store_config;
struct replog_hard;
enum vs_err VS_MUST_USE install_empty(struct env *top, const struct store_config *sizes,
				      const struct replog_hard *hard);
/*
 * The same for a store that is closed and locked by the caller.  If both do not fit, the old one is
 * deleted first.  A crash then leaves a store without a superblock, which counts as damaged.
 */
enum vs_err VS_MUST_USE install_empty_closed(struct env *top, const struct store_config *sizes,
					     const struct replog_hard *hard);
/* That deletion.  VS_ERR_IO_*. */
enum vs_err VS_MUST_USE install_delete_old(struct env *top);

/* --- for store_open --- */

/* Whether a complete store waits to take this one's place. */
bool install_pending(struct env *top);
/* Let it do so, or go on with it.  Without one nothing happens.  VS_ERR_IO_*. */
enum vs_err VS_MUST_USE install_switch(struct env *top);

#endif
