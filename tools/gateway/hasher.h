/*
 * hasher: stores the MD5s that sync tools will ask for (inspect.h) while the files are still
 * local, so that a HEAD does not depend on the tier.
 *
 * A pass visits every file, and then lets the tier evict what was written some seconds before. Each
 * node with an endpoint makes its own passes, and begins anew after a restart.  A file is skipped
 * if a part of it is evicted.  One that has old data or holes must first stay unchanged for a time
 * in proportion to them, which bounds the work for a file that keeps growing.
 *
 * Thread rule: hasher_step by one thread; hasher_prepare by any.
 */
#ifndef VS_TOOLS_HASHER_H
#define VS_TOOLS_HASHER_H

#include "engine/tier/tier_guard.h"
#include "tools/gateway/inspect.h"

/* The owner sets the pointers, and zeroes the rest.  The times are those of opstats_now_ns. */
struct hasher {
	struct fs *fs;
	const struct actor_gate *gate;
	struct md5_cache *md5s;
	struct tier_guard *guard;
	uint64_t seen_index, due_ns;  /* the next pass waits for a later log entry, or that time */
	uint64_t held_index, held_ns; /* the guard's next index, and when it was the last one */
};

/* A worker_fn for a struct hasher. */
uint32_t hasher_step(void *hasher, bool timed_out);
/* A tier_guard_fn for the same.  Eviction frees space, so it goes on after any error but _INTR. */
enum vs_err VS_MUST_USE hasher_prepare(void *hasher, uint64_t file, const struct vs_progress *p);

#endif
