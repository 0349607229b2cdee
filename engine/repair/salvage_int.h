/*
 * salvage_int: what the files of salvage share.
 *
 *   salvage.c             the order of things
 *   salvage_report.c      losses and progress
 *   salvage_find.c        where things are: checkpoints, roots, segments
 *   salvage_copies.c      the stores of other members, and what is borrowed from them
 *   salvage_tree.c        what the tree has, into the new store
 *   salvage_references.c  lost chunks and incomplete snapshots
 *   salvage_log.c         the entries behind the checkpoint
 *   salvage_gaps.c        files that lost places of their data
 *   salvage_ids.c         the counter of ids, if it was lost
 *   salvage_grants.c      public buckets, if attributes were lost
 */
#ifndef VS_ENGINE_SALVAGE_INT_H
#define VS_ENGINE_SALVAGE_INT_H

#include "engine/repair/salvage.h"
#include "engine/store/chunk_record.h"
#include "engine/store/store_build.h"

#define SALVAGE_HEIGHT_MAX 24u /* of a tree */

/* A file of the log, by the segment it holds. */
struct salvage_segment {
	uint64_t id;
	uint32_t slot;
};

/* An extent that was taken from that copy. */
struct salvage_loan {
	uint64_t content, end;
	struct salvage *copy;
};

struct salvage {
	const struct salvage_config *config;
	struct env *from;
	bool is_quiet;       /* its losses are not reported, because it is not the base */
	uint64_t last_index; /* that it can reach; set only if there are several stores */
	struct salvage *copy[SALVAGE_OTHERS_MAX + 1]; /* the other stores, the latest first */
	uint32_t copy_count;
	struct salvage_loan *loan; /* by rising content */
	size_t loan_count, loan_cap;
	struct key last_key; /* of the last leaf that was taken; empty: none */
	struct salvage_result r;
	struct superblock sb;   /* the checkpoint that is used; found: made up */
	bool found;             /* without a superblock: there is no place in the log */
	uint64_t damaged_pages; /* of that checkpoint, without those below a damaged one */
	struct env_file *tree;
	uint64_t tree_pages;
	struct log_segment *listed; /* the checkpoint's segment table; NULL: it is lost */
	struct salvage_segment *segment;
	uint32_t segments, segment_cap;
	struct env_file *log; /* the file of log_id, open */
	uint64_t log_id;
	struct store_build *build;
	uint8_t *data; /* FRAME_DATA_MAX and more */
	uint64_t done, total;
	enum vs_err shortage;   /* met in the old store: nothing more is reported or taken */
	uint64_t absent_chunks; /* counted as lost because they have no place */
	uint8_t gap_kind; /* pages are lost from this kind of key up to the next leaf; 0: none */
	bool lacks_keys;  /* damaged branches alone need not cost any */
	bool lost_kind[UINT8_MAX + 1]; /* a lost page may have held such keys */
	bool has_tier;                 /* it has keys of one */
};

/* --- salvage_report.c --- */

void salvage_report(struct salvage *s, const char *format, ...)
	__attribute__((format(printf, 2, 3)));
/* Some bytes more are done.  VS_ERR_INTR, or the shortage. */
enum vs_err VS_MUST_USE salvage_step(struct salvage *s, uint64_t bytes);

/* --- salvage_find.c --- */

/* Sets sb, found, tree and the segments.  VS_ERR_CORRUPT_SUPER; _NOMEM. */
enum vs_err VS_MUST_USE salvage_find(struct salvage *s);
/* Release what salvage_find has opened. */
void salvage_close_files(struct salvage *s);
/* NULL: no file holds it. */
const struct salvage_segment *salvage_segment_of(const struct salvage *s, uint64_t id);
/* Read len bytes of a segment, with zeros for what cannot be read.  Nothing is verified. */
void salvage_read(struct salvage *s, struct log_place place, uint8_t *buf, uint32_t len);
/* Read page ref (of that level) and verify it. */
bool salvage_page(struct salvage *s, struct tree_ref ref, uint32_t level, uint8_t *page);
/*
 * Call each for the leaves that the checkpoint's bitmap has, in the order of the file.  No checksum
 * is verified, not even the bitmap's.  VS_ERR_CORRUPT_PAGE: the bitmap cannot be read.
 * VS_ERR_NOMEM.
 */
enum vs_err VS_MUST_USE salvage_each_leaf(struct salvage *s,
					  enum vs_err (*each)(void *arg, const uint8_t *page),
					  void *arg);
/* Whether the checkpoint's bitmap is intact and has the page.  scratch takes one page. */
bool salvage_page_is_used(struct salvage *s, uint64_t id, uint8_t *scratch);

/* --- salvage_copies.c --- */

/* The keys between two others, which are not included.  An empty one is no limit. */
struct salvage_range {
	struct bytes after, before;
};

/* Takes a pair of the checkpoint of `copy`. */
typedef enum vs_err (*salvage_pair_fn)(void *arg, struct salvage *copy, struct bytes key,
				       struct bytes value);

/* Make s->from the store with the latest state, and s->copy the others.  _NOMEM, _MFILE. */
enum vs_err VS_MUST_USE salvage_copies_open(struct salvage *s);
void salvage_copies_close(struct salvage *s);
/* Call take for the pairs in the range, each part of it from the first copy that has it intact. */
enum vs_err VS_MUST_USE salvage_borrow(struct salvage *s, struct salvage_range range,
				       salvage_pair_fn take);
/* Replace the damaged blocks of s->data, which is the chunk of that key, where a copy has them. */
enum vs_err VS_MUST_USE salvage_borrow_blocks(struct salvage *s, struct bytes key,
					      const struct chunk_record *chunk);
/* Remove borrowed extents that may be those of another version of their file. */
enum vs_err VS_MUST_USE salvage_drop_doubtful_extents(struct salvage *s, struct store *store);

/* --- salvage_tree.c --- */

/* Count pages that fail below ref; stops at max. */
enum vs_err VS_MUST_USE salvage_count(struct salvage *s, struct tree_ref ref, uint32_t height,
				      uint64_t max, uint64_t *bad);
enum vs_err VS_MUST_USE salvage_tree(struct salvage *s);

/* --- salvage_references.c --- */

/* Drop snapshots that may be incomplete, and give each lost chunk a record without a place. */
enum vs_err VS_MUST_USE salvage_references(struct salvage *s, struct store *store);

/* --- salvage_gaps.c --- */

/*
 * Have lost extents read as errors, not as zeros.  It follows the log, whose changes would remove
 * its marks, and precedes salvage_references.
 */
enum vs_err VS_MUST_USE salvage_gaps(struct salvage *s, struct store *store);

/* --- salvage_log.c --- */

/* Apply what is behind the checkpoint to the new store, which is complete by
 * itself. */
enum vs_err VS_MUST_USE salvage_log(struct salvage *s);
/* Set s->last_index to the entry up to which that would get, and change nothing. */
enum vs_err VS_MUST_USE salvage_log_measure(struct salvage *s);

/* --- salvage_ids.c --- */

/* Make the finished store give out only ids above those that it holds. */
enum vs_err VS_MUST_USE salvage_ids(struct store *store);

/* --- salvage_grants.c --- */

/* End the public access that a lost attribute may have limited. */
enum vs_err VS_MUST_USE salvage_grants(struct salvage *s, struct store *store);

/* Turn all volumes into plain directories, if keys that describe them are lost. */
enum vs_err VS_MUST_USE salvage_volumes(struct salvage *s, struct store *store);
bool salvage_has_lost_volumes(const struct salvage *s);

#endif
