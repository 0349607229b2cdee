/*
 * saved: durable copies of what a crash would otherwise discard (object_recover.h).
 *
 * The data of a pending or replacing file that stays open is saved every commit_ms, and other
 * nodes read that version from then on.  The version before a truncation is kept until the
 * truncating handle is released.  Neither changes what the name shows after a crash (P2).
 *
 * Thread rule: functions that take an inode or a handle need the inode lock.
 */
#ifndef VS_FS_SAVED_H
#define VS_FS_SAVED_H

#include "engine/object/object_recover.h"
#include "fs/record/record.h"

/* File id has a name in dir.  Records do not say that, and a recovery needs the path. */
void saved_note_dir(struct fs *fs, uint64_t id, uint64_t dir);

/* The description of a version of the file, with its directory if that is known. */
struct object_saved saved_of(struct fs *fs, enum saved_kind kind, uint64_t file);
/* The saved version is obsolete.  With `recover` it moves to /.recovered. */
enum vs_err VS_MUST_USE saved_end(struct fs *fs, struct inode *i, bool recover);
/* Give the saved version this mtime.  t must require that this session is its saver. */
enum vs_err VS_MUST_USE saved_txn_touch(struct fs *fs, struct txn *t, const struct inode *i,
					int64_t mtime_ns);

/* t replaces version o.  True: the truncating handle keeps it, and t notes that. */
bool saved_txn_previous(struct fs *fs, struct txn *t, struct inode *i, const struct object *o);
/* Stop keeping that version; needs no inode lock. */
enum vs_err saved_drop_previous(struct fs *fs, uint64_t version);

/* --- committed_copy.c --- */

/*
 * t replaces or removes file id, which has a locked inode and record o.  If that shows another
 * mount's unfinished version, t also adds a copy of the committed one to /.recovered (P2).  The
 * file does not change, because it may be open.  A disk that is too full gets no copy (P7).
 * dir: that of the file's name, or 0.  VS_ERR_COND: read the record again.
 */
enum vs_err VS_MUST_USE saved_txn_recover_committed(struct fs *fs, struct txn *t, uint64_t id,
						    uint64_t dir, const struct object *o);
/* Whether this content is such a copy, for which t may still be repeated. */
bool saved_keeps_copy(struct fs *fs, uint64_t file, uint64_t content);

/* --- recovered.c; these take no inode lock --- */

/* With a volume, they free its quota.  With 0, they free the disk, in any volume. */

/* Delete what has expired. */
void recovered_expire(struct fs *fs);
/* Space is short: delete the oldest recovered file or kept version.  False: there is none. */
bool recovered_evict(struct fs *fs, uint64_t volume);
/* Give up one version that a truncating handle keeps.  False: there is none. */
bool recovered_drop_previous(struct fs *fs, uint64_t volume);
/* Whether the files that it would delete have that much space. */
bool recovered_can_free(struct fs *fs, uint64_t volume, int64_t bytes);

#endif
