/*
 * contest: letting buffered writes go before a change of the whole file.
 *
 * A write that a conditional change overtakes fails its commit (dir_supersede), but shells ignore
 * the error of close.  So all other mounts are asked first.  One with a draft, or perhaps with
 * mapped stores, refuses the change.  The others commit each write to that file at once for a
 * while, so that the write itself wins or fails.  contest_would_lose_stores covers later stores.
 *
 * A file that keeps another name, or any below feature level 4, cannot be closed to later writes.
 * For such a file, a descriptor that is open for writing refuses the change too.
 *
 * A mount that is older is passed over.  So is a silent one if its commit will fail.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_CONTEST_H
#define VS_FS_CONTEST_H

#include "fs/record/record.h"

/* What mounts do with a file.  All but the last three are bits of an answer. */
enum contest_finding {
	CONTEST_DRAFT = 1,
	CONTEST_WRITER = 2,      /* a descriptor is open for writing */
	CONTEST_REPLACEMENT = 4, /* the draft is a new version */
	CONTEST_MAPPING = 8,     /* mapping_may_have_stores */
	CONTEST_UNFLUSHED = 32,  /* it was passed over, and may have stores */
	CONTEST_OVERDUE = 64,    /* it is alive, but has not answered or committed in time */
	CONTEST_SILENT = 128,
};

/* The findings of this mount.  Does not block. */
uint8_t contest_own_writers(struct fs *fs, uint64_t id);
/* Those of all mounts.  Call this and the next without a claim. */
uint8_t contest_find_writers(struct fs *fs, uint64_t id);
/* Each mount that has a draft or a mapping calls contest_flush.  VS_ERR_TIMEOUT. */
enum vs_err VS_MUST_USE contest_collect_writes(struct fs *fs, uint64_t id);
/*
 * Call before the claimed file is opened so that it can be mapped.  A mapping of cached pages
 * causes no request and ends no digest, so a file with a digest gets a permanent mark.
 */
enum vs_err VS_MUST_USE contest_note_mappable(struct fs *fs, struct inode *i,
					      const struct object *opened);
/* A file that may be open already is about to get a digest. */
enum vs_err VS_MUST_USE contest_txn_new_digest(struct fs *fs, struct txn *t, uint64_t id);
/* Whether a mapping may have stores that the file's digest does not show.  Asks no other mount. */
bool contest_may_be_mapped(struct fs *fs, uint64_t id);
/*
 * Commit the stores and the writes in place to the claimed file, unless they have to wait for its
 * owner.  The claim may be released meanwhile.  VS_ERR_TIMEOUT: not yet, so call it again.
 */
enum vs_err VS_MUST_USE contest_flush(struct fs *fs, struct inode *i);

struct contest_file {
	uint64_t id;
	uint64_t change; /* of the record that the caller of contest_collect_many has read */
	bool is_written; /* out: a mount has uncommitted writes to it, or a silent one maps it */
	bool is_mapped;  /* out: a mapping may have stores */
	bool is_unheard; /* set if a mount does not answer */
};

/*
 * Ask all mounts, without a claim, and have them commit the stores to mappings.  One that writes no
 * file in the range of the ids gets a single question.  This overwrites the array of pointers.
 */
void contest_find_written(struct fs *fs, struct contest_file **files, uint32_t count);
/*
 * Ask likewise, and contest_collect_writes for those that are written or mapped.  VS_ERR_CHANGED:
 * read the files again.
 */
enum vs_err VS_MUST_USE contest_collect_many(struct fs *fs, struct contest_file **files,
					     uint32_t count);
/* The drafts and mappings here of the files with ids from first to last.  Does not block. */
uint8_t contest_own_range(struct fs *fs, uint64_t first, uint64_t last);

/* Call before a conditional change, without a claim: a single node writes its mappings back. */
void contest_prepare(struct fs *fs, uint64_t id);
/* i is claimed, and o is its record.  VS_ERR_BUSY: a mount refuses the change. */
enum vs_err VS_MUST_USE contest_announce(struct fs *fs, const struct inode *i,
					 const struct object *o);
/* Open the contest, and return contest_own_writers. */
uint8_t contest_answer(struct fs *fs, uint64_t id);
/* Call when a write is in the draft.  True: commit it before it returns. */
bool contest_is_open(struct fs *fs, uint64_t id);
/* After a write during a contest.  VS_ERR_LOST: the change may have gone first. */
enum vs_err VS_MUST_USE contest_check_write(struct fs *fs, uint64_t id);
/*
 * Whether a store to a page of h's file would vanish without an error: a conditional change has
 * superseded the file, and no close may be left to report that.  Call after mapping_fill.
 */
bool contest_would_lose_stores(struct fs *fs, struct vfs_handle *h);
/* A descriptor of h is being closed.  Drops the pages if stores would be lost from now on. */
void contest_note_close(struct fs *fs, struct vfs_handle *h);
/* Whether all members understand the marks of dir_supersede. */
bool contest_marks_record(struct fs *fs);

#endif
