/*
 * tier_watch: how far a node has come in sampling the bucket (tier_scrub.c).
 *
 * Thread rule: owned by the watch step.
 */
#ifndef VS_ENGINE_TIER_WATCH_H
#define VS_ENGINE_TIER_WATCH_H

#include "engine/manifest/manifest.h"
#include "engine/pack/pack.h"

struct tier_watch {
	uint64_t recheck_ns, sample_ns; /* monotonic: nothing before */
	struct chunk_id next;           /* where the samples go on */
	struct key next_garbage;        /* empty: at the first */
	uint64_t next_part;
	uint64_t backup;          /* the nonce of the newest one, once its manifest was read */
	struct manifest manifest; /* empty if this node cannot open it */
	struct key next_fault;    /* empty: a pass over the list begins */
	uint64_t mend_ns;         /* no failed repair is repeated before */
	uint32_t mend_passes;
	bool mending, tried; /* this pass repeats them; it has tried a repair */
};

#endif
