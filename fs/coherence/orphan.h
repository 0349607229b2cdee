/*
 * orphan: holding what another node removes or replaces while this one uses it.
 *
 * That node holds the object for the grace period (hold.h).  Meanwhile this one sees the
 * transaction arrive, and adds its own hold: a 'U' key, and a count in the record's parent.
 *
 * Thread rule: thread-safe; functions that take an inode need the inode lock.
 */
#ifndef VS_FS_ORPHAN_H
#define VS_FS_ORPHAN_H

#include "fs/record/record.h"

/* Another node holds object id, of a file that is in use here.  Wakes the sweeper. */
void orphan_found(struct fs *fs, uint64_t id, uint64_t file);
void orphan_forget_found(struct fs *fs);
/* Hold the orphans that were found.  No inode lock is held.  A failure shows at a later read. */
void orphan_hold_found(struct fs *fs);
/* Hold object id if it has no name.  It is i's file, or an old version of that. */
enum vs_err VS_MUST_USE orphan_hold(struct fs *fs, struct inode *i, uint64_t id);
/* Whether i needs object or content id: its file, an old version, or the next one. */
bool orphan_is_needed(struct inode *i, uint64_t id);

/* Changes of other nodes went unobserved: have orphan_hold_found look at every open file. */
void orphan_missed(struct fs *fs);

#endif
