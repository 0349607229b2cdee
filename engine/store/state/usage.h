/*
 * usage: what each volume uses, and the refusal of a transaction that exceeds a limit.
 *
 * The usage follows from the old and the new value of each key, so no proposer's figure is
 * trusted, and it is exact after any crash.  A volume is charged for its pairs (volume_pair_cost)
 * and for the whole length of each chunk that one of them refers to, once (E60).  The versions of
 * snapshots are free.
 *
 * A transaction is refused if it raises the bytes or the files of a volume, and leaves that figure
 * above its limit (E61).  So one that frees space always passes.  So does one that may use the
 * reserve and has no data (txn_stamp_quota): a deletion, a sweep or a recovery can add a few
 * records, and must not get stuck.  A confined client can claim that for anything, so it gets only
 * a small margin.
 *
 * Thread rule: both functions run under the hold of the lock in which apply.h's do.
 */
#ifndef VS_ENGINE_STORE_USAGE_H
#define VS_ENGINE_STORE_USAGE_H

#include "engine/store/store_int.h"

#define USAGE_MARGIN_BYTES (256u << 10)
#define USAGE_MARGIN_FILES 64u

struct usage_plan *usage_plan_new(void);
void usage_plan_free(struct usage_plan *p);

/*
 * Work out the changes of the 'F' keys for a transaction that has passed its conditions and would
 * become entry index, and bring those keys into the cache.  *inserts and *deletes grow by their
 * number.  VS_ERR_DQUOT, VS_ERR_NOMEM, and the errors of references_check.
 */
enum vs_err VS_MUST_USE usage_evaluate(struct store *s, struct bytes meta, uint64_t index,
				       uint32_t *inserts, uint32_t *deletes, struct tree_ref *miss)
	REQUIRES(s->lock);
/* Make the changes of the last evaluation. */
void usage_apply(struct store *s) REQUIRES(s->lock);

#endif
