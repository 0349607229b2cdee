/*
 * tier_deferred_int: the chunks that are in no pack because the bucket refuses their content,
 * or because they are damaged.  No release evicts such a chunk.  A TIER_DEFERRED record names its
 * log entry.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_TIER_DEFERRED_INT_H
#define VS_ENGINE_TIER_DEFERRED_INT_H

#include "engine/tier/tier_int.h"

enum { RETRY_ASKED, RETRY_ANSWERED }; /* the records of TIER_RETRY */

/* The offset in the name of a control upload, which has only zeros.  No chunk has it. */
#define CONTROL_OFF UINT32_MAX

bool tier_is_deferred(struct tier *t, struct chunk_id id);
enum vs_err VS_MUST_USE tier_walk_deferred(struct tier *t, struct chunk_id from,
					   struct chunk_id end, tier_chunk_fn *each, void *arg);
/* VS_ERR_TIER_REFUSED: a live chunk in [from, end) is deferred. */
enum vs_err VS_MUST_USE tier_check_deferred(struct tier *t, struct chunk_id from,
					    struct chunk_id end);
/* The data that is deferred, or that the uploader has not reached. */
uint64_t tier_pending_bytes(struct tier *t, const struct tier_state *st);
/* Remove the records whose chunks are deleted or uploaded. */
enum vs_err VS_MUST_USE tier_prune_deferred(struct tier *t, const struct tier_state *st);

#endif
