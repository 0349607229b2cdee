/*
 * snapshot_scan: reads a named snapshot by merging the live keys with their saved versions (E30).
 *
 * Thread rule: the store's lock is held, at least shared.
 */
#ifndef VS_ENGINE_STORE_SNAPSHOT_SCAN_H
#define VS_ENGINE_STORE_SNAPSHOT_SCAN_H

#include "engine/store/store_int.h"

/* One part of store_scan over a view; *next is where to continue.  VS_ERR_MISS, _STALE. */
enum vs_err VS_MUST_USE snapshot_scan_run(struct store *s, const struct store_pin *view,
					  struct bytes prefix, struct key *next,
					  keyspace_scan_fn each, void *arg, struct tree_ref *miss,
					  bool *done) REQUIRES_RD(s->lock);

#endif
