/*
 * rewrite: what storing one window of a file again would gain, and doing so.
 *
 * A window is the extents that begin in one aligned, chunk-sized range.  An extent is *movable* if
 * its chunk is local and intact, and is freed once the window has let go of it.  So what a snapshot
 * or a copy shares stays shared.  The exception is a chunk that is wasteful even for all its files
 * together: each of them then moves its own part.
 *
 * A rewrite changes no byte, size or time of the file.  It counts as a change of the record, so
 * whoever has read the old extents starts over.
 *
 * Thread rule: one thread uses a window at a time.
 */
#ifndef VS_FS_REWRITE_H
#define VS_FS_REWRITE_H

#include "engine/store/chunk_status.h"
#include "fs/draft/data.h"

#define WINDOW_EXTENTS 1024u /* the largest chunk in single blocks; a window ends after so many */
#define SHARED_CHUNKS_SLOTS 8192u

/*
 * How much of a chunk is in use, if several files or windows refer to it.  No key leads from a
 * chunk to its extents.  So a pass over all files adds them up here, and the sum is known once as
 * many have been seen as the chunk has references.  Where chunks compete for a slot, the salt
 * decides, so that each gets its turn in some pass.
 */
struct shared_chunks {
	uint64_t salt;
	struct shared_chunk {
		struct chunk_id id; /* index 0: the slot is free */
		uint32_t unseen;    /* references */
		uint64_t used_bytes;
	} slot[SHARED_CHUNKS_SLOTS];
};

struct window {
	/* What to look at. */
	uint64_t content;
	uint64_t volume; /* not 0: the gain is for its quota, to which other users mean nothing */
	uint64_t snapshot_index;           /* see object_snapshot_index */
	const struct shared_chunks *known; /* from the last pass over all files */

	/* What window_survey has found. */
	uint64_t start, end;  /* file offsets */
	uint32_t seen;        /* extents, movable or not */
	uint32_t count, runs; /* movable extents, and their runs without a gap */
	uint64_t held_bytes;  /* the space that those keep in use */
	uint64_t dead_bytes;  /* the part of it that a rewrite frees */
	uint64_t joint_bytes; /* dead bytes of shared chunks, which the next pass can move */
	bool has_pinned;      /* more will be movable when a pin has ended */
	struct object_extent extent[WINDOW_EXTENTS];

	/* Private to rewrite.c. */
	uint16_t chunk_of[WINDOW_EXTENTS];
	struct chunk_status chunk[WINDOW_EXTENTS];
	struct chunk_use {
		uint32_t extents;
		uint64_t bytes;
	} use[WINDOW_EXTENTS];
};

/*
 * Examine the first window with data from off on, and add its shared chunks to `tally` unless that
 * is NULL.  Needs no inode lock.  VS_ERR_END: there is none.
 */
enum vs_err VS_MUST_USE window_survey(struct fs *fs, struct window *w, uint64_t off,
				      struct shared_chunks *tally);
/* The content of the locked inode that this mount may rewrite.  VS_ERR_END: there is none. */
enum vs_err VS_MUST_USE rewrite_content(struct fs *fs, struct inode *i, struct record_copy *r,
					uint64_t *content);
/*
 * Survey the window again, and store its movable extents.  The inode is locked.  It may use the
 * room for compaction.  VS_ERR_COND, _CHANGED, _STALE: another mount has changed the file.
 */
enum vs_err VS_MUST_USE window_rewrite(struct fs *fs, struct inode *i, struct window *w);

/* Whether the record has extents that are of any use, and the file is not another mount's to
 * change. */
bool rewrite_suits(const struct fs *fs, const struct object *o, bool is_written_here);

#endif
