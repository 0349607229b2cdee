/*
 * walk: reads that copy their results, so that the caller may use the store meanwhile.
 *
 * pin is as in store_scan: NULL for the working state, a checkpoint, or a view of a named
 * snapshot.  All functions also return the errors of store_scan.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_WALK_H
#define VS_ENGINE_WALK_H

#include "engine/store/store.h"

struct store_pair {
	struct key key;
	size_t len;
	uint8_t value[TREE_VALUE_MAX];
};

static inline struct bytes pair_value(const struct store_pair *p)
{
	return bytes_of(p->value, p->len);
}

/* The first pair with the prefix at or after `first`.  VS_ERR_END. */
enum vs_err VS_MUST_USE store_first(struct store *s, const struct store_pin *pin,
				    const struct key *prefix, const struct key *first,
				    struct store_pair *out);
/* The pair with exactly this key.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE store_find(struct store *s, const struct store_pin *pin,
				   const struct key *key, struct store_pair *out);

/*
 * As store_scan, but no lock is held while each runs.  It returns VS_ERR_END to stop early;
 * any other error is passed on.  VS_ERR_NOMEM.
 */
typedef enum vs_err (*store_walk_fn)(void *arg, struct bytes key, struct bytes value);
enum vs_err VS_MUST_USE store_walk(struct store *s, const struct store_pin *pin,
				   const struct key *prefix, const struct key *first,
				   store_walk_fn each, void *arg);
/* Walk all keys of a kind, or those of a kind that begin with id. */
enum vs_err VS_MUST_USE store_walk_kind(struct store *s, const struct store_pin *pin,
					enum key_kind kind, store_walk_fn each, void *arg);
enum vs_err VS_MUST_USE store_walk_id(struct store *s, const struct store_pin *pin,
				      enum key_kind kind, uint64_t id, store_walk_fn each,
				      void *arg);

#endif
