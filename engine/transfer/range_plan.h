/*
 * range_plan: makes the index of a new backup (ranges.h) from that of the backup before.
 *
 * A range is kept if the tree has the same leaves there, which takes no read of a leaf, or else if
 * it has the same content.  So the first backup on another member reads all metadata once, and
 * still writes only what has changed.  Nothing depends on the history of the store, and the store
 * keeps nothing for it.  Changed ranges are divided anew.  File data is never read.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_RANGE_PLAN_H
#define VS_ENGINE_RANGE_PLAN_H

#include "engine/transfer/ranges.h"

/* A range ends with the pair or chunk that reaches this size. */
#define RANGE_PAIRS_BYTES (64u << 10)
#define RANGE_DATA_BYTES (4u << 20)

struct range_plan {
	struct store *store;
	const struct store_pin *pin;
	const struct ranges *base; /* complete; or empty, and then no range is kept */
	/* Check that a complete base has every chunk of the entries up to this index. */
	uint64_t base_index;
	const struct vs_progress *progress;
};

/*
 * Fill *out, which is empty; call ranges_fini after an error too.  The tier's records are left out.
 * VS_ERR_DIVERGED: the check has failed; VS_ERR_INTR; the errors of store_scan and ranges_append.
 */
enum vs_err VS_MUST_USE range_plan_make(const struct range_plan *plan, struct ranges *out);

#endif
