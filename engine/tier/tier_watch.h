/*
 * tier_watch: how far a node has come in scrubbing the bucket (tier_scrub.c).
 *
 * Thread rule: owned by the watch step; any thread may read suspect_part.
 */
#ifndef VS_ENGINE_TIER_WATCH_H
#define VS_ENGINE_TIER_WATCH_H

#include "engine/manifest/manifest.h"
#include "engine/tier/pack/pack.h"

/* The next object of each kind.  Zeros: the first. */
struct scrub_cursor {
	uint64_t part; /* of the newest backup, modulo their number */
	struct chunk_id pack;
	struct key garbage;
};

struct scrub_pace {
	uint64_t due_ns; /* monotonic, as the other times */
	struct scrub_cursor at;
};

struct tier_watch {
	uint64_t listing_ns, recheck_ns; /* nothing before */
	struct scrub_pace samples, content;
	struct chunk_id seen_next; /* of the tier's state */
	uint64_t busy_ns;          /* when that last changed, or the bucket was last in doubt */
	bool is_idle;              /* at the last samples */
	uint64_t backup_sampled_ns;
	uint64_t survey_ns;            /* no survey of an idle bucket before */
	uint64_t verified_pack_ns;     /* when the last whole pack was downloaded */
	_Atomic uint64_t suspect_part; /* the nonce of the last that was missing or altered */
	uint64_t backup;               /* the nonce of the newest one, once its manifest was read */
	struct manifest manifest;      /* empty if this node cannot open it */
	struct key next_fault;         /* empty: a pass over the list begins */
	uint64_t repair_ns;            /* no failed repair is repeated before */
	uint32_t repair_passes;
	bool repairing, tried; /* this pass repeats them; it has tried a repair */
};

#endif
