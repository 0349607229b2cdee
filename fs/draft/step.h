/*
 * step: one transaction of a draft.
 *
 * A step stores runs of dirty bytes as chunks, and puts extents for them into the draft's content.
 * For a draft in place, each step changes the record.  With a separate content only the final step
 * does: it puts that content into the record and drops the old one (P2, V2).
 *
 * All functions return VS_ERR_CHANGED if the draft must be rebased first, and those of
 * guard_outcome.
 *
 * Thread rule: the inode lock is held.
 */
#ifndef VS_FS_STEP_H
#define VS_FS_STEP_H

#include "fs/draft/data.h"

#define STEP_RUNS 512u
#define STEP_BYTES (4u << 20) /* that it carries; at least a chunk */
#define STEP_CLONES 256u

struct run {
	uint64_t off;
	uint32_t len; /* a multiple of WBUF_BLOCK but for a run that ends the file */
	const uint8_t *p;
	uint32_t skip;   /* its first bytes, which the file does not get from it (wbuf.h) */
	uint64_t staged; /* a content that the step removes (stage.h); or 0 */
	uint64_t index;  /* of that content's chunk, if it has the run's bytes; or 0 */
};

struct step {
	struct fs *fs;
	struct inode *i;
	struct draft *d;
	const struct run *run;
	uint32_t count;
	const struct object_extent *clone; /* extents of chunks that exist */
	uint32_t clones;
	bool final;    /* the commit: it has all that is dirty */
	bool settle;   /* and the file stops being pending */
	bool disowns;  /* and this mount stops being its owner (owner.h) */
	bool cut;      /* it also removes the extents past the end of the file */
	bool accepted; /* programs were told that the runs are written: it may use the reserve */
	/* Private to step.c. */
	bool overdraws;
	uint64_t fresh;         /* a new content id; 0: none was needed */
	uint64_t dropped_bytes; /* of the content that it replaces */
	uint64_t change;        /* the record's, after the step */
	uint64_t date;          /* its owner_date_of then */
	uint64_t marker;        /* see below; 0: it has none */
	int64_t delta;          /* of the allocated bytes */
	uint8_t *data;          /* a copy of the runs, if they are not adjacent */
};

/* VS_ERR_TOOBIG: take fewer runs. */
enum vs_err VS_MUST_USE step_run(struct step *s, struct vfs_call *c);
/* Add up to step_clones_max extents of existing chunks, where the content has holes. */
enum vs_err VS_MUST_USE step_clone(struct fs *fs, struct inode *i, struct draft *d,
				   struct vfs_call *c, const struct object_extent *e,
				   uint32_t count);
uint32_t step_clones_max(struct fs *fs);
/* Remove the extents in [from, to), in as many steps as it takes. */
enum vs_err VS_MUST_USE step_cut(struct fs *fs, struct inode *i, struct draft *d,
				 struct vfs_call *c, uint64_t from, uint64_t to);

/*
 * A *commit marker* is evidence in the store of whether a step has happened, for the next worker
 * (redo.h).
 *
 * The file cannot show that, because other mounts may have changed it since, or have written the
 * same bytes.  So a step of logged writes also puts a marker: the 'N' key (hold.h) of a content
 * that stays empty, whose value is the file's id and its new change count.  A mount uses a few such
 * keys in turn.  They go with the session, like any hold.  So each is put before its first step,
 * and one that is missing proves nothing.
 *
 * These functions (commit_marker.c) need no inode lock.
 */

/* A content id for one step of that file.  0: there is none, so its outcome would be unknown. */
uint64_t commit_marker_take(struct fs *fs, uint64_t file);
/* The step has ended.  If it may still arrive, its id is not used again. */
void commit_marker_give(uint64_t id, bool may_arrive);
/* Whether the sweep has to leave that content's key. */
bool commit_marker_is_in_use(uint64_t id);
/* The outcome of a step that cannot arrive any more.  VS_ERR_LOST: it is unknown. */
enum vs_err VS_MUST_USE commit_marker_find(struct fs *fs, uint64_t id, uint64_t file,
					   uint64_t change, bool *has_happened);

#endif
