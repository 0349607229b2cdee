/*
 * tier_watch: how far a node has come in sampling the bucket (tier_scrub.c).
 *
 * Thread rule: owned by the watch step; any thread may read missed_part.
 */
#ifndef VS_ENGINE_TIER_WATCH_H
#define VS_ENGINE_TIER_WATCH_H

#include "engine/manifest/manifest.h"
#include "engine/pack/pack.h"

#define PATROL_SUSPECTS 1000u /* a page of a listing */

/* See tier_patrol.c. */
struct tier_patrol {
	uint64_t list_ns, verify_ns, routine_ns, part_ns; /* monotonic: nothing before */
	uint64_t tier;                                    /* its id */
	uint32_t folder;                                  /* that is being listed */
	struct objstore_listing listing;
	uint32_t pages;     /* of that folder, so far */
	uint32_t owed;      /* pages until the listing has passed the one that failed */
	uint64_t began_s;   /* the server's time at the start of this pass; 0: none is under way */
	uint64_t checked_s; /* as tier_checked_until_s, which a read-only node cannot advance */
	bool metadata;      /* an object of a backup is suspect */
	bool incomplete;    /* a suspect was left out, so the next pass must find it again */
	uint32_t count;
	struct pack_id suspect[PATROL_SUSPECTS];
	struct chunk_id next; /* where the routine checks go on */
	uint64_t next_part;
};

struct tier_watch {
	uint64_t recheck_ns, sample_ns; /* monotonic: nothing before */
	uint64_t survey_ns;             /* the same for tier_survey */
	struct chunk_id next;           /* where the samples go on */
	struct key next_garbage;        /* empty: at the first */
	uint64_t next_part;
	_Atomic uint64_t missed_part; /* the nonce of the last that a read did not find */
	uint64_t backup;              /* the nonce of the newest one, once its manifest was read */
	uint64_t backup_number;
	struct manifest manifest; /* empty if this node cannot open it */
	struct key next_fault;    /* empty: a pass over the list begins */
	uint64_t mend_ns;         /* no failed repair is repeated before */
	uint32_t mend_passes;
	bool mending, tried; /* this pass repeats them; it has tried a repair */
	struct tier_patrol patrol;
};

#endif
