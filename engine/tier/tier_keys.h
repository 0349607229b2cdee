/*
 * tier_keys: recognize a key that was added to the key file in the wrong place.
 *
 * Once a key encrypts, the leader gives each other key in its file a TIER_SOLE_KEY record.  The
 * record of id 0, which no key has, holds the id of the key for which that was done.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TIER_KEYS_H
#define VS_TIER_KEYS_H

#include "engine/crypt/keyring.h"

struct store;

/* Whether a key was added below the first since the last rotation.  It encrypts nothing. */
bool tier_has_appended_key(struct store *s, const struct keyring *keys);

#endif
