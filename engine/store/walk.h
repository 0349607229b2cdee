/*
 * walk: keyspace_first, keyspace_find and keyspace_walk for those who hold a store and a pin.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_WALK_H
#define VS_ENGINE_WALK_H

#include "engine/store/store.h"

static inline enum vs_err VS_MUST_USE store_first(struct store *s, const struct store_pin *pin,
						  const struct key *prefix, const struct key *first,
						  struct key_pair *out)
{
	struct store_view view;

	return keyspace_first(store_view(&view, s, pin), prefix, first, out);
}

static inline enum vs_err VS_MUST_USE store_find(struct store *s, const struct store_pin *pin,
						 const struct key *key, struct key_pair *out)
{
	struct store_view view;

	return keyspace_find(store_view(&view, s, pin), key, out);
}

static inline enum vs_err VS_MUST_USE store_walk(struct store *s, const struct store_pin *pin,
						 const struct key *prefix, const struct key *first,
						 keyspace_walk_fn each, void *arg)
{
	struct store_view view;

	return keyspace_walk(store_view(&view, s, pin), prefix, first, each, arg);
}

static inline enum vs_err VS_MUST_USE store_walk_kind(struct store *s, const struct store_pin *pin,
						      enum key_kind kind, keyspace_walk_fn each,
						      void *arg)
{
	struct store_view view;

	return keyspace_walk_kind(store_view(&view, s, pin), kind, each, arg);
}

static inline enum vs_err VS_MUST_USE store_walk_id(struct store *s, const struct store_pin *pin,
						    enum key_kind kind, uint64_t id,
						    keyspace_walk_fn each, void *arg)
{
	struct store_view view;

	return keyspace_walk_id(store_view(&view, s, pin), kind, id, each, arg);
}

#endif
