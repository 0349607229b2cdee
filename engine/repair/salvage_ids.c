/* If the counter of ids was in a lost page, new files would get the ids of surviving ones. */
#include "engine/repair/salvage_int.h"

#include "engine/object/object.h"
#include "engine/store/walk.h"
#include "engine/store/write/ids.h"

static void raise_to(uint64_t *highest, uint64_t id)
{
	if (id > *highest)
		*highest = id;
}

/* A value may name an object or a content whose own keys are lost. */
static enum vs_err see_ids(void *highest, struct bytes key, struct bytes value)
{
	const uint8_t kind = *(const uint8_t *)key.p;
	struct object_entry e;
	struct object o;

	raise_to(highest, key_id(key) + (kind == KEY_ID_OWNER ? VOLUME_ID_BLOCK - 1 : 0));
	if (kind == KEY_OBJECT && !object_decode(value, &o))
		raise_to(highest, o.content);
	if (kind == KEY_ENTRY && !object_entry_decode(value, &e)) {
		raise_to(highest, e.object);
		raise_to(highest, e.cookie);
	}
	if (kind == KEY_DIRENT && key.len == 17)
		raise_to(highest, get_be64((const uint8_t *)key.p + 9));
	return VS_OK;
}

enum vs_err salvage_ids(struct store *store)
{
	static const enum key_kind kinds[] = {KEY_OBJECT, KEY_ENTRY,   KEY_DIRENT,  KEY_EXTENT,
					      KEY_XATTR,  KEY_GARBAGE, KEY_STAGING, KEY_ID_OWNER};
	uint64_t highest = 0, end = 0;
	uint8_t value[8];
	struct key k;
	enum vs_err err = store_ids_end(store, &end);

	for (size_t i = 0; i < sizeof kinds / sizeof *kinds && !err; i++)
		err = store_walk_kind(store, NULL, kinds[i], see_ids, &highest);
	if (err || highest < end)
		return err;
	store_ids_key(&k);
	put_le64(value, highest + 1);
	return keyspace_put_from_reserve(store_keyspace(store), &k, bytes_of(value, sizeof value));
}
