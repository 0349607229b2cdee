/*
 * collect: deletes garbage by transactions: the versions of deleted snapshots, and whatever the
 * collector of the layer above finds (store_set_collector).
 *
 * Thread rule: thread-safe.  Call without any lock of the store.
 */
#ifndef VS_ENGINE_STORE_COLLECT_H
#define VS_ENGINE_STORE_COLLECT_H

#include "engine/store/store_int.h"

struct collector *collector_new(void);
/* One bounded step, which adds to *contents and *bytes.  *more: call again. */
enum vs_err VS_MUST_USE collect_step(struct store *s, bool *more, uint64_t *contents,
				     uint64_t *bytes);
/* Collect until no garbage is left, or no space to delete it. */
enum vs_err VS_MUST_USE collect_all(struct store *s);

#endif
