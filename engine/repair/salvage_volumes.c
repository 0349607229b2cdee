/*
 * A volume that has lost its record would refuse every write.  One that has lost a block of ids
 * would share files with the root, so that deleting it would leave them with holes.
 */
#include "engine/repair/salvage_int.h"

#include "engine/store/volume_record.h"
#include "engine/store/walk.h"
#include "engine/store/write/load.h"

struct dropping {
	struct store *store;
	uint64_t count;
};

static enum vs_err drop_if_of_volume(void *arg, struct bytes key, struct bytes value)
{
	struct dropping *d = arg;

	(void)value;
	if (*(const uint8_t *)key.p == KEY_SYSTEM &&
	    !bytes_starts(key, bytes_text(VOLUME_NAME_KEYS)))
		return VS_OK;
	d->count++;
	return store_load(d->store, key, NULL, false);
}

bool salvage_has_lost_volumes(const struct salvage *s)
{
	return s->lost_kind[KEY_ID_OWNER] || s->lost_kind[KEY_VOLUME];
}

enum vs_err salvage_volumes(struct salvage *s, struct store *store)
{
	static const enum key_kind kinds[] = {KEY_ID_OWNER, KEY_VOLUME, KEY_USAGE, KEY_SYSTEM};
	struct dropping d = {.store = store};
	enum vs_err err = VS_OK;

	if (!salvage_has_lost_volumes(s))
		return VS_OK;
	for (size_t i = 0; i < sizeof kinds / sizeof *kinds && !err; i++)
		err = store_walk_kind(store, NULL, kinds[i], drop_if_of_volume, &d);
	if (d.count)
		salvage_report(
			s, "volumes are plain directories now, because some of their metadata is "
			   "lost; see veristore-admin volume create --from");
	return err;
}
