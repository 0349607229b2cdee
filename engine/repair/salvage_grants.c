/*
 * A lost page may have held the public access block of a bucket, or the attributes that keep
 * objects from an endpoint of release 0.4.0.  Nothing tells which, so no grant to the public stays.
 */
#include "engine/repair/salvage_int.h"

#include "engine/store/walk.h"

#include <inttypes.h>

struct search {
	struct salvage *s;
	struct store *store;
};

static enum vs_err drop_if_grant(void *arg, struct bytes key, struct bytes value)
{
	const struct search *search = arg;
	struct chunk_id chunk;
	struct key k;
	struct txn t;
	enum vs_err err;

	if (key_makes_public(key))
		salvage_report(search->s,
			       "bucket %" PRIu64
			       " has lost its %s, because an attribute that limited "
			       "public access may be lost",
			       key_id(key),
			       key_is_xattr(key, KEY_XATTR_POLICY) ? "policy" : "public ACL");
	else if (!key_is_xattr(key, KEY_XATTR_MARK))
		return VS_OK;
	key_set(&k, key);
	txn_init(&t);
	t.use_reserve = true;
	txn_del(&t, &k);
	if (key_references(key, value, &chunk)) { /* a long policy */
		key_chunk(&k, chunk.index, chunk.data_off);
		txn_ref(&t, &k, -1);
	}
	err = store_propose(search->store, &t, &(struct txn_result){0});
	txn_fini(&t);
	return err;
}

enum vs_err salvage_grants(struct salvage *s, struct store *store)
{
	return store_walk_kind(store, NULL, KEY_XATTR, drop_if_grant, &(struct search){s, store});
}
