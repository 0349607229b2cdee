/*
 * snapshot_int: how apply and scans use named snapshots.
 *
 * Thread rule: the store's lock, as annotated.
 */
#ifndef VS_ENGINE_SNAPSHOT_INT_H
#define VS_ENGINE_SNAPSHOT_INT_H

#include "engine/store/store_int.h"

/* Fill s->snapshots.head from the tree (VS_ERR_MISS), or from a new value of its key. */
enum vs_err VS_MUST_USE snapshot_load_head(struct store *s, struct tree_ref *miss)
	REQUIRES(s->lock);
void snapshot_set_head(struct store *s, struct bytes value) REQUIRES(s->lock);
/*
 * Evaluation: decide what to save for item number `item`, touch the pages for it, and add to the
 * changes to reserve.  VS_ERR_MISS, _CORRUPT_*.
 */
enum vs_err VS_MUST_USE snapshot_plan(struct store *s, const struct txn_item *it, uint32_t item,
				      uint32_t *changes, struct tree_ref *miss) REQUIRES(s->lock);
/*
 * Carry out the plan, once before and once after the items.  Versions take their references
 * first, so that no item frees a chunk that a snapshot needs.
 */
void snapshot_apply(struct store *s, struct txn_reader r, uint64_t tag, bool before)
	REQUIRES(s->lock);
/* Whether t deletes something that a snapshot keeps, and may be refused. */
bool snapshot_retains(struct store *s, const struct txn *t) REQUIRES_RD(s->lock);
/* One part of store_scan over a view; *next is where to continue.  VS_ERR_MISS, _STALE. */
enum vs_err VS_MUST_USE snapshot_scan_run(struct store *s, const struct store_pin *view,
					  struct bytes prefix, struct key *next,
					  keyspace_scan_fn each, void *arg, struct tree_ref *miss,
					  bool *done) REQUIRES_RD(s->lock);

#endif
