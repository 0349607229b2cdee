/*
 * pending: files that are created but not committed, as other sessions meet them.
 *
 * What another session has pending is invisible until it is saved (aside.h) or an operation
 * collides with it.  So no call fails because of a name that cannot be seen.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_PENDING_H
#define VS_FS_PENDING_H

#include "fs/record/record.h"

/* Whether another session has the object pending: it is not to be seen, but its name is taken. */
bool pending_is_foreign(struct fs *fs, uint64_t id);
/* Make such a file visible.  With `settle` it also stops being pending. */
enum vs_err VS_MUST_USE pending_reveal(struct fs *fs, uint64_t id, bool settle);
/*
 * Return VS_ERR_EXIST for the name of object id, or VS_ERR_NOTEMPTY for dir, after making
 * the cause visible.  VS_ERR_COND: it is gone.
 */
enum vs_err VS_MUST_USE pending_refuse_existing(struct fs *fs, uint64_t id);
enum vs_err VS_MUST_USE pending_refuse_not_empty(struct fs *fs, uint64_t dir);
/*
 * err refuses a change because of the object that entry e (NULL: none) names.  A barrier may
 * lie between the two reads, so it stands only if the name is unchanged; otherwise VS_ERR_COND.
 */
enum vs_err VS_MUST_USE pending_confirm_refusal(struct fs *fs, uint64_t dir, struct bytes name,
						const struct object_entry *e, enum vs_err err);
/* Read the name again if another node may have changed it since *e was read. */
enum vs_err VS_MUST_USE pending_reread(struct fs *fs, uint64_t dir, struct bytes name,
				       struct object_entry *e);
/* Such a file is to be replaced: it becomes a real one.  VS_ERR_COND: now look again. */
enum vs_err VS_MUST_USE pending_make_way(struct fs *fs, uint64_t id);
/*
 * A file is to be opened, or made when there is none, but another session has the
 * name pending: make it visible.
 */
enum vs_err VS_MUST_USE vfs_reveal(struct fs *fs, uint64_t dir, struct bytes name);
/* t shows file id, with record o, to other nodes: add the change of its directory's times. */
void pending_txn_appear(struct fs *fs, struct txn *t, uint64_t id, const struct object *o);
/* Add to t, which saves an unfinished version of the file, what shows that to other nodes. */
void pending_txn_show(struct fs *fs, struct txn *t, uint64_t id, struct object *o,
		      const struct object_raw *raw);
/* Take back a pending file of this session, as if it had never been created. */
enum vs_err VS_MUST_USE pending_remove(struct fs *fs, uint64_t id);

#endif
