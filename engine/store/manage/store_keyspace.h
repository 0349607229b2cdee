/*
 * store_keyspace: the operations behind store_keyspace().  Their `self` is the store.
 *
 * Thread rule: as keyspace.h.
 */
#ifndef VS_ENGINE_STORE_STORE_KEYSPACE_H
#define VS_ENGINE_STORE_STORE_KEYSPACE_H

#include "engine/store/keyspace.h"

extern const struct keyspace_ops store_keyspace_ops;

#endif
