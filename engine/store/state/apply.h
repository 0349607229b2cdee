/*
 * apply: what a transaction does to the state.  The same entries in the same order give the same
 * replicated state and counters on every replica (F75).
 *
 * Evaluation may fail and changes no pair.  Application cannot fail.
 *
 * Thread rule: both happen under one exclusive hold of the store's lock.
 */
#ifndef VS_ENGINE_STORE_APPLY_H
#define VS_ENGINE_STORE_APPLY_H

#include "engine/store/store_int.h"

/* These stand in place of the item that has failed. */
#define STORE_DONE UINT32_MAX
#define STORE_OVER_QUOTA (UINT32_MAX - 1)
#define STORE_MISCOUNTED (UINT32_MAX - 2) /* references.h */

/* The outcome of a transaction, from what its session remembers. */
static inline enum vs_err apply_outcome(uint32_t failed)
{
	return failed == STORE_DONE         ? VS_OK
	       : failed == STORE_OVER_QUOTA ? VS_ERR_DQUOT
					    : VS_ERR_COND;
}

/* Zero before the first attempt at a transaction. */
struct apply_misses {
	struct tree_ref last;
	uint32_t count; /* since the cache last proved too full */
	bool has_asked_for_checkpoint;
};

/*
 * Check the conditions of a transaction that would become entry index, and bring all its keys
 * into the cache, which grows if it cannot hold them (E9).  VS_ERR_COND (*failed is the item),
 * _DQUOT, _MISS (misses->last), _BUSY, _NOSPC, _NOMEM, _CORRUPT_VALUE.
 * VS_ERR_EXIST: this session and sequence were applied as entry *first_index, and *failed is
 * for apply_outcome.  VS_ERR_STALE: a later sequence was applied.
 */
enum vs_err VS_MUST_USE apply_evaluate(struct store *s, struct bytes meta, uint64_t index,
				       uint32_t data_len, bool use_reserve, uint32_t *failed,
				       struct apply_misses *misses, uint64_t *first_index)
	REQUIRES(s->lock);
/* Carry out a transaction that passed evaluation.  The caller advances the applied index. */
void apply_commit(struct store *s, const struct log_record *rec) REQUIRES(s->lock);
/* Record in its session that a transaction failed evaluation.  VS_ERR_BUSY, _NOSPC. */
enum vs_err VS_MUST_USE apply_refuse(struct store *s, const struct log_record *rec, uint32_t failed)
	REQUIRES(s->lock);

#endif
