/*
 * store_files: whether the files of an open store would open again.  Reads and scrubs do not
 * miss a removed file while it is open.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_STORE_FILES_H
#define VS_ENGINE_STORE_FILES_H

#include "engine/store/store.h"

/*
 * Whether is_missing(dir, NAME) holds for a file that the next start needs.  Of a long log only the
 * oldest and the newest segments are tried.
 */
bool store_lacks_file(struct store *s, const char *dir,
		      bool (*is_missing)(const char *dir, const char *name));
/* Whether test(dir, NAME) holds for a spare or free segment, which a start opens if it is there. */
bool store_any_unused_segment(struct store *s, const char *dir,
			      bool (*test)(const char *dir, const char *name));
/*
 * Whether what a start reads first is damaged or outdated: the superblock, the segment table, the
 * tree's root and bitmap, and the start of each segment since the checkpoint.  It reads through
 * `env`, which is one of the store's directory.
 */
bool store_start_is_damaged(struct store *s, struct env *env);
/*
 * If the device has lost the last records of the log, record damage and request a checkpoint.  A
 * start would take them for a torn tail, and drop their commits in silence.
 */
void store_check_log_end(struct store *s);
/*
 * Stop the store with VS_ERR_IO_SYNC if an older copy was written over its files: no later write
 * would survive a restart.  Checkpoints do this too, and each write checks its segment of the log.
 */
void store_stop_if_overwritten(struct store *s);

#endif
