/*
 * tier_hooks: the store's calls into an attached tier.  store_tier.h declares them.
 *
 * Thread rule: the hooks change only while no other thread uses the store.
 */
#ifndef VS_ENGINE_STORE_TIER_HOOKS_H
#define VS_ENGINE_STORE_TIER_HOOKS_H

#include "engine/store/store_int.h"
#include "engine/store/store_tier.h"

struct tier_hooks *tier_hooks_new(void);
/* The live data that takes space in this store's segments. */
uint64_t store_local_bytes(struct store *s) REQUIRES_RD(s->lock);

#endif
