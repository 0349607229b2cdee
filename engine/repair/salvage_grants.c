/*
 * A bucket's ACL public-read covers every file that has no attribute against it.  Nothing tells
 * which files had one in a lost page, so no bucket keeps that ACL.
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
	struct key k;
	struct txn t;
	enum vs_err err;

	(void)value;
	if (key.len < 9 || bytes_cmp(key_name(key), bytes_text(KEY_XATTR_PUBLIC)) != 0)
		return VS_OK;
	salvage_say(search->s,
		    "bucket %" PRIu64 " is no longer public-read, because objects may have lost "
		    "the mark that keeps them private",
		    key_id(key));
	key_set(&k, key);
	txn_init(&t);
	t.use_reserve = true;
	txn_del(&t, &k);
	err = store_propose(search->store, &t, &(struct txn_result){0});
	txn_fini(&t);
	return err;
}

enum vs_err salvage_grants(struct salvage *s, struct store *store)
{
	return store_walk_kind(store, NULL, KEY_XATTR, drop_if_grant, &(struct search){s, store});
}
