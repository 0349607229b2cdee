/*
 * restore_int: what the restore*.c files share.
 */
#ifndef VS_FS_RESTORE_INT_H
#define VS_FS_RESTORE_INT_H

#include "engine/snapshot/staging.h"
#include "fs/snapshot/restore.h"
#include "fs/snapshot/restore_room.h"

struct restore {
	struct fs *fs;
	const struct vs_progress *progress;
	struct staging staging;
	struct restore_result result;
	/* Where the copy goes: the deepest directory of the path that exists now. */
	uint64_t dir;
	struct bytes above; /* the path of dir */
	struct bytes name;  /* empty: all entries of the root */
	uint64_t source;    /* the same directory in the snapshot */
	struct bytes rest;  /* the path from name on */
	uint64_t mirror;    /* the directory of /.recovered that stands for dir; 0: none yet */
	struct snapshot_file file;
	struct restore_room *room;          /* only in a plan for a volume */
	const struct restore_copy *written; /* NULL: a snapshot is copied */
};

/* Put the finished copy in place (restore_exchange.c).  Durable on return. */
enum vs_err VS_MUST_USE restore_exchange(struct restore *r);

/* --- restore_attributes.c: for a live directory, and the copy whose entries it gets --- */

/* Leave the live one only the permissions that both give, while it has entries of both. */
enum vs_err VS_MUST_USE restore_narrow_access(struct fs *fs, uint64_t live, uint64_t copy);
/* Give it the owner, mode, flags and extended attributes of the copy. */
enum vs_err VS_MUST_USE restore_attributes(const struct restore *r, uint64_t live, uint64_t copy);

/*
 * Add the seal of a regular file that has one name, and nothing for any other object
 * (restore_seal.c).  t has object_txn_seal_begin.
 */
enum vs_err VS_MUST_USE restore_txn_seal_file(struct fs *fs, struct txn *t, uint64_t id);

#endif
