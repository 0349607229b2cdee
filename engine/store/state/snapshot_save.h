/*
 * snapshot_save: saves old values for named snapshots while a transaction is applied.
 * snapshot_catalog.h describes the versions that it writes.
 *
 * Apply must not miss a page, so every search happens during evaluation, which plans each item for
 * the store's snapshots and for its volume's.  The plan depends only on the replicated state (F75).
 *
 * Thread rule: the store's lock, as annotated.  A plan is valid for one hold of the lock.
 */
#ifndef VS_ENGINE_STORE_SNAPSHOT_SAVE_H
#define VS_ENGINE_STORE_SNAPSHOT_SAVE_H

#include "engine/store/snapshot_catalog.h"
#include "engine/store/store_int.h"

struct snapshot_saver *snapshot_saver_new(void);

/* The tree was replaced: read the head of the catalog again when it is next needed. */
void snapshot_forget_head(struct store *s) REQUIRES(s->lock);
/* Call it for each pair that is put, so that the cached head follows its key. */
void snapshot_note_put(struct store *s, struct bytes key, struct bytes value) REQUIRES(s->lock);

/* Start an empty plan.  VS_ERR_MISS. */
enum vs_err VS_MUST_USE snapshot_plan_begin(struct store *s, struct tree_ref *miss)
	REQUIRES(s->lock);
/*
 * Decide what to save for item number `item`, touch the pages for it, and add to the changes to
 * reserve.  VS_ERR_MISS, _CORRUPT_*.
 */
enum vs_err VS_MUST_USE snapshot_plan(struct store *s, const struct txn_item *it, uint32_t item,
				      uint32_t *changes, struct tree_ref *miss) REQUIRES(s->lock);
/*
 * Carry out the plan, once before and once after the items.  Versions take their references
 * first, so that no item frees a chunk that a snapshot needs.
 */
void snapshot_apply(struct store *s, struct txn_reader r, bool before) REQUIRES(s->lock);

#endif
