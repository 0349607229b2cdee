/*
 * key_cache: the keys that a client knows, grouped by their id, and its grants for those ids.
 *
 * It knows ranges of keys, so it also knows which keys are absent.  It may forget anything at any
 * time, and does so when memory is short or its limit is reached, least recently used id first.
 *
 * Thread rule: one owner.
 */
#ifndef VS_CONSENSUS_KEY_CACHE_H
#define VS_CONSENSUS_KEY_CACHE_H

#include "consensus/wire/protocol.h"
#include "engine/store/keyspace.h"

struct key_cache;

/* NULL: no memory. */
struct key_cache *key_cache_new(uint64_t limit_bytes);
void key_cache_free(struct key_cache *c);
void key_cache_clear(struct key_cache *c);
uint64_t key_cache_bytes(const struct key_cache *c);

/*
 * As keyspace_scan, for a prefix that is cached (wire_cached_prefix) and that *from has.  False:
 * the keys from the new *from on are unknown.
 */
bool key_cache_scan(struct key_cache *c, const struct key *prefix, struct key *from,
		    keyspace_scan_fn each, void *arg);

/* Learn a cacheable range, or that no key has this id. */
void key_cache_add_range(struct key_cache *c, struct wire_range range);
void key_cache_add_unused(struct key_cache *c, uint64_t id);
/* Apply the changes of log entry `index` to what is known, or forget the keys with their ids. */
void key_cache_apply(struct key_cache *c, uint64_t index, struct bytes changes);
void key_cache_invalidate(struct key_cache *c, struct bytes changes);

/* What the member has granted for an object.  It starts as all zero. */
struct object_grant {
	uint64_t lease;
	uint8_t cover; /* enum wire_cover */
};
/* Valid until the next call.  NULL: there is none, and `add` is false or memory is short. */
struct object_grant *key_cache_grant(struct key_cache *c, uint64_t id, bool add);

#endif
