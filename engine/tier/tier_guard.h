/*
 * tier_guard: lets a higher layer read new files before this node evicts them.
 *
 * It only delays eviction, and not at all while writers are short of space.
 *
 * Thread rule: the owner sets the fields from any thread, and arg before prepare.
 */
#ifndef VS_ENGINE_TIER_GUARD_H
#define VS_ENGINE_TIER_GUARD_H

#include "engine/base/callback.h"

#include <stdatomic.h>

typedef enum vs_err (*tier_guard_fn)(void *arg, uint64_t file, const struct vs_progress *p);

struct tier_guard {
	_Atomic uint64_t index; /* the chunks of later log entries stay */
	/* tier_evict ignores the index, and calls this for each file first.  May be NULL. */
	_Atomic(tier_guard_fn) prepare;
	void *arg;
};

#endif
