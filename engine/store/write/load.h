/*
 * load: changes a pair without a transaction, in a store that is being built or repaired offline.
 * Nothing is logged, so the change becomes durable with the next checkpoint.
 *
 * Thread rule: thread-safe.  Call without any lock of the store.
 */
#ifndef VS_ENGINE_STORE_LOAD_H
#define VS_ENGINE_STORE_LOAD_H

#include "engine/store/store_int.h"

/*
 * Put a pair, which may be a chunk record with its place; value NULL deletes it.
 * VS_ERR_EXIST: the key exists and replace is false; the errors of paging_resolve.
 */
enum vs_err VS_MUST_USE store_load(struct store *s, struct bytes key, const struct bytes *value,
				   bool replace);

#endif
