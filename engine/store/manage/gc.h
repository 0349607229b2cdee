/*
 * gc: garbage collection on request (store_gc), with a mark and sweep of chunks.
 *
 * References to chunks are counted, so the transaction that drops the last one normally frees the
 * chunk.  Mark and sweep checks the counts against the references in a pinned checkpoint, and frees
 * chunks that have none (F85).
 *
 * Thread rule: thread-safe.  Call without any lock of the store.
 */
#ifndef VS_ENGINE_STORE_GC_H
#define VS_ENGINE_STORE_GC_H

#include "engine/base/tally.h"
#include "engine/store/store.h"

/* Call each for the chunks whose count is wrong: sum->count = references found - recorded. */
enum vs_err VS_MUST_USE
store_check_refs(struct store *s, const struct store_pin *pin, const struct vs_progress *p,
		 enum vs_err (*each)(void *arg, const struct tally_item *sum), void *arg);

#endif
