/*
 * tier_recall_int: freeing a full bucket whose packs all have some live data.
 *
 * Rewriting a pack needs space before it frees any, so the live data goes back to the nodes:
 *
 *   1. The leader commits a request that names sparse packs.
 *   2. Each member stops evicting their chunks, downloads them, takes a checkpoint and
 * acknowledges.
 *   3. When all have, the leader defers those chunks and makes the packs garbage (E49).
 *   4. The packs are deleted as usual, and the deferred chunks are uploaded again.
 *
 * Thread rule: the leader's part belongs to the bucket step, and a member's to the cache step.
 */
#ifndef VS_ENGINE_TIER_RECALL_INT_H
#define VS_ENGINE_TIER_RECALL_INT_H

#include "engine/tier/pack/pack.h"

#define RECALL_PACKS 32u

struct tier;

struct recalled_pack {
	struct chunk_id first, end;
	uint32_t bytes, live_bytes; /* not stored */
};

struct tier_recall {
	uint64_t request; /* 0: none */
	uint32_t count;
	struct recalled_pack pack[RECALL_PACKS];
};

/* All zero without a request.  VS_ERR_NEWER_FORMAT, _CORRUPT_VALUE. */
enum vs_err VS_MUST_USE tier_recall_get(struct store *s, struct tier_recall *out);
bool tier_recall_has(const struct tier_recall *r, struct chunk_id id);

/* Keep the sparsest packs of a scan in *plan, and at its end make them the request. */
void tier_recall_consider(struct tier *t, struct tier_recall *plan, const struct pack *p,
			  uint32_t live_bytes);
enum vs_err VS_MUST_USE tier_recall_request(struct tier *t, const struct tier_state *st,
					    struct tier_recall *plan);
/* Step 2.  Eviction must already obey r. */
enum vs_err VS_MUST_USE tier_recall_answer(struct tier *t, const struct tier_recall *r);
/* Step 3, if it is due.  *done: it was. */
enum vs_err VS_MUST_USE tier_recall_finish(struct tier *t, const struct tier_state *st, bool *done);

/* A detach: the part of every node, and that of the leader. */
enum vs_err VS_MUST_USE tier_detach_local(struct tier *t, const struct tier_state *st);
enum vs_err VS_MUST_USE tier_detach_finish(struct tier *t, const struct tier_state *st);

struct tier_refill {
	atomic_bool is_lacking; /* a pass has found something, and none has succeeded since */
	uint64_t due_ns;        /* monotonic; owned by the cache step */
};

/* Whether this member has no copy of some data that no pack keeps. */
bool tier_lacks_data(struct tier *t, const struct tier_state *st);
/* The part of the cache step that fetches that data from the other members. */
enum vs_err VS_MUST_USE tier_refill_step(struct tier *t, const struct tier_state *st);

#endif
