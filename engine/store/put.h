/*
 * put: storing one small record that the system needs even on a full disk.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_PUT_H
#define VS_ENGINE_PUT_H

#include "engine/store/keyspace.h"

/* As keyspace_propose, for a transaction with only this put. */
enum vs_err VS_MUST_USE keyspace_put_from_reserve(struct keyspace *ks, const struct key *k,
						  struct bytes value);

#endif
