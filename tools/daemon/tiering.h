/*
 * tiering: from the daemon's options to the configuration of its object store tier.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_TIERING_H
#define VS_TOOLS_TIERING_H

#include "tools/config/config.h"

void tiering_config(const struct config *c, const struct keyring *keys, struct tier_config *out);

/* Whether the store has a tier, or the options will attach one. */
bool tiering_is_used(const struct config *c, struct store *s);

/* For a new worker: whether the mount's tier was detached, so that it needs no key. */
bool tiering_is_detached(struct store *s);

/*
 * Whether tier= and the keys fit the store, and the server accepts them; an unreachable server is
 * no obstacle.  If not, why (CONFIG_WHY_MAX bytes) has the reason.
 */
bool tiering_check(const struct config *c, const struct keyring *keys, struct store *s, char *why);
/* Only the keys.  VS_ERR_CONFIG. */
enum vs_err VS_MUST_USE tiering_check_keys(const struct config *c, const struct keyring *keys,
					   struct store *s, char *why);

#endif
