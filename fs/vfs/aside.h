/*
 * aside: durable copies of what a crash would otherwise discard (object_recover.h).
 *
 * The data of a pending or replacing file that stays open is saved every commit_ms, and other
 * nodes read that version from then on.  The version before a truncation is kept until the
 * truncating handle is released.  Neither changes what the name shows after a crash (P2).
 *
 * Thread rule: functions that take an inode or a handle need its claim.
 */
#ifndef VS_FS_ASIDE_H
#define VS_FS_ASIDE_H

#include "engine/object/object_recover.h"
#include "fs/vfs/fs_int.h"

/* File id has a name in dir.  Records do not say that, and a recovery needs the path. */
void aside_note_dir(struct fs *fs, uint64_t id, uint64_t dir);

/*
 * Save the files that are due; called several times per commit_ms, with no claim held.
 * When the mount ends, all are due.
 */
void aside_run(struct fs *fs);
/* The saved version is obsolete.  With `recover` it moves to /.recovered. */
enum vs_err VS_MUST_USE aside_end(struct fs *fs, struct inode *i, bool recover);
/* Change the record of file id to what readers see: the saved version, if there is one. */
enum vs_err VS_MUST_USE aside_view(struct fs *fs, uint64_t id, struct object_raw *raw,
				   struct object *o);

/* t replaces version o.  True: the truncating handle keeps it, and t notes that. */
bool aside_txn_previous(struct fs *fs, struct txn *t, struct inode *i, const struct object *o);
/* Stop keeping that version; needs no claim. */
enum vs_err aside_drop_previous(struct fs *fs, uint64_t version);

/* --- recovered.c; these take no claim --- */

/* Whether the name, which has no entry, leads to /.recovered. */
bool recovered_is_named(struct fs *fs, uint64_t dir, struct bytes name);
/* Delete what has expired. */
void recovered_expire(struct fs *fs);
/* Space is short: delete the oldest recovered file or kept version.  False: there is none. */
bool recovered_evict(struct fs *fs);

#endif
