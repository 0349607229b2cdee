/*
 * pending: files that are created but not committed, as other sessions meet them.
 *
 * Every mount finds such a file once its open has returned (P4).  It goes with its session,
 * unless another one has begun to depend on it.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_PENDING_H
#define VS_FS_PENDING_H

#include "fs/record/record.h"

/* End the pending state of another session's file. */
enum vs_err VS_MUST_USE pending_settle(struct fs *fs, struct vfs_call *c, uint64_t id);
/*
 * err refuses a change because of the object that entry e (NULL: none) names.  A barrier may
 * lie between the two reads, so it stands only if the name is unchanged; otherwise VS_ERR_COND.
 */
enum vs_err VS_MUST_USE pending_confirm_refusal(struct fs *fs, uint64_t dir, struct bytes name,
						const struct object_entry *e, enum vs_err err);
/* Take back a pending file of this session, as if it had never been created. */
enum vs_err VS_MUST_USE pending_remove(struct fs *fs, uint64_t id);

#endif
