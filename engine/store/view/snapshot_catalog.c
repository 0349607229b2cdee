/* Reading the list of named snapshots, and opening a view of one. */
#include "engine/store/snapshot_catalog.h"
#include "engine/store/state/pin.h"

#include <stdlib.h>

static enum vs_err load_record(void *arg, struct bytes key, struct bytes value)
{
	struct snapshot_catalog *c = arg;

	if (key.len == 1)
		return snapshot_record_decode(value, &c->head);
	/* The head is read first.  Leave out what was taken since. */
	if (key_id(key) > snapshot_last_id(&c->head))
		return VS_ERR_END;
	if (c->count == SNAPSHOTS_MAX)
		return VS_ERR_CORRUPT_VALUE;
	if (!(c->count & (c->count + 1))) {
		struct snapshot_record *more =
			realloc(c->snapshots, (2 * c->count + 1) * sizeof *more);

		if (!more)
			return VS_ERR_NOMEM;
		c->snapshots = more;
	}
	return snapshot_record_decode(value, &c->snapshots[c->count++]);
}

enum vs_err snapshot_catalog_load(struct store *s, const struct store_pin *pin,
				  struct snapshot_catalog *out)
{
	*out = (struct snapshot_catalog){.count = 0};
	return store_walk_kind(s, pin, KEY_SNAPSHOT, load_record, out);
}

void snapshot_catalog_free(struct snapshot_catalog *c)
{
	free(c->snapshots);
	c->snapshots = NULL;
	c->count = 0;
}

const struct snapshot_record *snapshot_catalog_find(const struct snapshot_catalog *c,
						    struct bytes name)
{
	for (uint32_t i = 0; i < c->count; i++)
		if (!bytes_cmp(name, bytes_of(c->snapshots[i].name, strlen(c->snapshots[i].name))))
			return &c->snapshots[i];
	return NULL;
}

enum vs_err snapshot_view_open(struct store *s, const struct store_pin *base, uint64_t id,
			       struct store_pin **out)
{
	struct store_pin *view = calloc(1, sizeof *view);
	struct key_pair record;
	struct key k;
	enum vs_err err;

	if (!view)
		return VS_ERR_NOMEM;
	key_u64(&k, KEY_SNAPSHOT, id);
	err = store_find(s, base, &k, &record);
	if (!err)
		err = snapshot_record_decode(pair_value(&record), &view->snapshot);
	if (!err && (!id || view->snapshot.id != id))
		err = VS_ERR_CORRUPT_VALUE;
	if (err) {
		free(view);
		return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
	}
	view->pin = base ? base->pin : NULL;
	view->state.index = view->snapshot.index;
	*out = view;
	return VS_OK;
}

void snapshot_view_close(struct store_pin *view)
{
	vs_assert(!view || view->snapshot.id);
	free(view);
}
