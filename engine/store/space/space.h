/*
 * space: accounts for used, free and reclaimable space, and decides which deletes are admitted when
 * little is left (P7).  store.h declares store_space.
 *
 * Thread rule: thread-safe.  Functions that take a writable store are called without its lock.
 */
#ifndef VS_ENGINE_STORE_SPACE_H
#define VS_ENGINE_STORE_SPACE_H

#include "engine/store/store_int.h"

#define RESERVE_SEGMENTS 3u /* the log alternates between two, and the cleaner borrows one */

struct space *space_new(void);

/* --- the tree file --- */

struct tree_stats space_tree(struct store *s);
/* As they will be after the next checkpoint. */
struct tree_stats space_tree_settled(struct store *s);
/* The pages that shrinking would return to the disk.  Pinned pages cannot be moved. */
uint64_t space_surplus_pages(const struct tree_stats *tree);
/* Whether this many pages are free, or the file can grow to have them. */
bool space_has_pages(struct store *s, uint64_t pages);
/* Whether the pages that are kept for deletes are short, and the disk has space for them. */
bool space_tree_should_grow(struct store *s);
/* See store_set_group_full. */
bool space_group_is_full(struct store *s);
/* Whether the tree is so near its largest size that only deletes are accepted. */
bool space_tree_at_limit(const struct store *s, uint64_t used_pages);
/*
 * Deleting what a snapshot keeps takes tree pages instead of freeing them.  VS_ERR_NOSPC if t
 * would use those that deleting the snapshot needs.  It may take a checkpoint.
 */
enum vs_err VS_MUST_USE space_admit_delete(struct store *s, const struct txn *t);

/* --- the log --- */

struct reclaimable {
	uint64_t cleanable_bytes; /* whole segments that cleaning can free */
	uint64_t costly_bytes;    /* of those, from segments that are more than half live */
	uint64_t tail_bytes;      /* ends of full segments, which the next record did not fit */
	uint64_t pinned_bytes;    /* garbage in segments that a pin holds */
	bool is_scrapable;        /* see space_worth_scraping */
	bool awaits_pin;          /* a segment that a pin holds is worth cleaning */
};

/* Whether cleaning g frees half of it, or an eighth with force. */
bool space_worth_cleaning(const struct log_segment *g, bool force);
/* Whether cleaning it gains anything for certain, however much that copies. */
bool space_worth_scraping(const struct store *s, const struct log_segment *g);
/* With many segments the result may be slightly out of date. */
struct reclaimable space_reclaimable(struct store *s);
/* The bytes of used segments that are neither live nor still to be written. */
uint64_t space_garbage(const struct store *s, const struct log_stats *log, uint64_t live);

/* What new data leaves of the last segment before the reserve, for the overdraft. */
uint32_t space_margin_bytes(const struct store *s);
/*
 * Data that a mount has already accepted may take a quarter of a segment beyond what is offered,
 * until other data fits again, and any amount in a shortage.  False: t would exceed that.
 * Otherwise report its outcome.
 */
bool space_overdraft_begin(struct store *s, const struct txn *t);
void space_overdraft_end(struct store *s, const struct txn *t, enum vs_err err);
/* Cleaning has freed a segment, which pays back the overdraft. */
void space_overdraft_renew(struct store *s);
/*
 * Cleaning gives space back in whole segments, so compaction may have to fill one before it gains.
 * That room is not for writers.  A member keeps it beside its reserve.  A store of its own lends a
 * segment of the reserve, because its cleaner can do without (mover_borrow).
 *
 * Whether compaction has gone into that segment since other data last fitted.  The overdraft is
 * then there too.
 */
bool space_is_lent(struct store *s);

/* Whether the file system below has space for a change inside the store's files (env_retry.h). */
bool space_allows_overwrite(struct store *s, bool use_reserve);

#endif
