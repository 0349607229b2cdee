/*
 * background: the work that no request waits for.
 *
 * The committer sends queued notifications, commits and saves dirty files, and expires /.recovered.
 * The sweeper runs only where holds have a grace period (hold.h).  Compaction is in compact.h.
 *
 * Thread rule: one thread calls each function, and holds no inode lock.
 */
#ifndef VS_FS_BACKGROUND_H
#define VS_FS_BACKGROUND_H

#include "fs/record/record.h"

#define COMMITTER_TICKS 8u /* in one commit_ms */

struct background {
	uint64_t tick_ms; /* of the committer's last tick */
	uint64_t ticks;   /* since the last periodic commit */
	bool is_behind;   /* that tick has left files out */
	uint64_t swept_ms;
	uint64_t next_locked;    /* the file with which the sweep of locks goes on */
	uint32_t swept_failures; /* lock_failures when all locks were last swept */
};

/*
 * The work of one tick.  commits: also that which is due once in commit_ms.
 * False: it has left out files that it would have to wait for, so it should be repeated soon.
 */
bool committer_tick(struct fs *fs, bool commits);
/* Save or commit the files that other nodes have asked for (callback.h).  True: some are left. */
bool committer_serve_recalls(struct fs *fs);
/* Save the unfinished versions that are due (saved.h), or all at the end.  False: as above. */
bool save_run(struct fs *fs);
/*
 * Store all that a reader on this mount sees: commit what is written in place, also through
 * mappings, and save the rest.  Only in `volume`, unless that is 0.  From any thread.
 * VS_ERR_NO_QUORUM, VS_ERR_TIMEOUT.
 */
enum vs_err VS_MUST_USE save_all(struct fs *fs, uint64_t volume);

/* The step of the sweeper's worker. */
uint32_t sweeper_step(void *arg, bool timed_out);

#endif
