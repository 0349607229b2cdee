/*
 * owner: a mount that has created or truncated a file owns it until it commits (object_owner.h).
 *
 * Nobody changes a file in place while another mount owns it (V16); fs/coherence/handover.h has the
 * owner commit first.  Several mounts can own a file at once.  Of those that write it from its
 * start, the last to commit wins as a whole.  The others change it in place as soon as they meet a
 * rival, so that the ranks of a parallel job merge.  A creator that writes in place has an owner
 * record while its file is pending, but stays in OWNER_NONE.
 *
 * Thread rule: functions that take an inode need its claim.
 */
#ifndef VS_FS_OWNER_H
#define VS_FS_OWNER_H

#include "engine/object/object_owner.h"
#include "fs/record/name.h"

enum owner_state {
	OWNER_NONE,
	OWNER_TRUNCATING, /* it has changed nothing, and was opened over a rival in OWNER_WHOLE */
	OWNER_PARTIAL,   /* it has not written byte 0, and wrote the rest before any rival's open */
	OWNER_WHOLE,     /* it has written byte 0 */
	OWNER_OVERTAKEN, /* the same, and nothing since a rival's open: a recall need not keep it */
	OWNER_STATES,
};

/* Each open with O_TRUNC begins again from OWNER_NONE. */
static const uint8_t owner_transitions[OWNER_STATES] = {
	[OWNER_NONE] = TO(OWNER_NONE) | TO(OWNER_TRUNCATING) | TO(OWNER_PARTIAL),
	[OWNER_TRUNCATING] = TO(OWNER_NONE) | TO(OWNER_PARTIAL) | TO(OWNER_WHOLE),
	[OWNER_PARTIAL] = TO(OWNER_NONE) | TO(OWNER_PARTIAL) | TO(OWNER_WHOLE),
	[OWNER_WHOLE] = TO(OWNER_NONE) | TO(OWNER_OVERTAKEN),
	[OWNER_OVERTAKEN] = TO(OWNER_NONE) | TO(OWNER_PARTIAL) | TO(OWNER_WHOLE),
};

void owner_move(struct inode *i, enum owner_state to);
/* A rival opens the file.  Needs no claim.  True: this mount has written it from its start. */
bool owner_overtake(struct inode *i);
/* Add this session's owner record to t.  *content: for i->owned_content, once t has committed. */
enum vs_err VS_MUST_USE owner_txn_record(struct fs *fs, struct txn *t, uint64_t id,
					 uint64_t *content);
/* Remove the owner record of a committed file in OWNER_NONE, if there is one. */
enum vs_err VS_MUST_USE owner_sweep(struct fs *fs, const struct inode *i);
/* *rival = another session that is replacing file id, whose record is o; 0: there is none. */
enum vs_err VS_MUST_USE owner_find_rival(struct fs *fs, uint64_t id, const struct object *o,
					 uint64_t *rival);
/*
 * Whether the file's replacement may take the place of record o.  VS_ERR_CHANGED: a later
 * truncation has superseded it.  VS_ERR_LOST: it would discard the data of a mount that did not see
 * this owner, because that mount is older or this session had ended.
 */
enum vs_err VS_MUST_USE owner_check(const struct inode *i, const struct object *o);
/*
 * Whether record o shows that another mount has replaced the pending file under its draft.  That
 * mount got no answer, so the draft's bytes may be older than the replacement.
 */
bool owner_creation_is_replaced(const struct inode *i, const struct object *o);
/* t commits the replacement: add the end of its owner record, and set o->saver. */
enum vs_err VS_MUST_USE owner_txn_commit(struct fs *fs, struct txn *t, const struct inode *i,
					 struct object *o);
/* The same if t commits a pending file that was written in place. */
void owner_txn_settle(struct fs *fs, struct txn *t, const struct inode *i, struct object *o);

#endif
