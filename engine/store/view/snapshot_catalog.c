/* Reading the list of named snapshots, and opening a view of one. */
#include "engine/store/snapshot_catalog.h"
#include "engine/base/array.h"
#include "engine/store/state/pin.h"
#include "engine/store/volume_record.h"

#include <stdlib.h>

struct loading {
	struct snapshot_catalog *catalog;
	uint32_t cap;
};

static enum vs_err load_record(void *arg, struct bytes key, struct bytes value)
{
	struct loading *l = arg;
	struct snapshot_catalog *c = l->catalog;

	if (key_id(key) == snapshot_id(c->volume, 0))
		return snapshot_record_decode(value, &c->head);
	/* The head is read first.  Leave out what was taken since, and the next catalog. */
	if (key_id(key) > snapshot_last_id(&c->head))
		return VS_ERR_END;
	if (c->count == SNAPSHOTS_MAX)
		return VS_ERR_CORRUPT_VALUE;
	if (!array_reserve(c->snapshots, l->cap, c->count + 1))
		return VS_ERR_NOMEM;
	return snapshot_record_decode(value, &c->snapshots[c->count++]);
}

enum vs_err snapshot_catalog_load(struct store *s, const struct store_pin *pin, uint64_t volume,
				  struct snapshot_catalog *out)
{
	struct key prefix, first;

	*out = (struct snapshot_catalog){.volume = volume,
					 .head.created_ns = snapshot_id(volume, 0)};
	key_kind(&prefix, KEY_SNAPSHOT);
	snapshot_head_key(&first, volume);
	return store_walk(s, pin, &prefix, &first, load_record, &(struct loading){.catalog = out});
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

enum vs_err snapshot_head_get(struct keyspace *ks, uint64_t volume, struct snapshot_record *out)
{
	uint8_t value[SNAPSHOT_RECORD_MAX];
	struct key k;
	size_t len;
	enum vs_err err;

	snapshot_head_key(&k, volume);
	err = keyspace_get(ks, &k, value, sizeof value, &len);
	if (!err)
		err = len > sizeof value ? VS_ERR_CORRUPT_VALUE
					 : snapshot_record_decode(bytes_of(value, len), out);
	if (err)
		*out = (struct snapshot_record){.id = 0};
	return err == VS_ERR_NOENT ? VS_OK : err;
}

enum vs_err snapshot_head_of_owner(struct keyspace *ks, uint64_t id, struct snapshot_record *out)
{
	uint64_t volume;
	const enum vs_err err = volume_of(ks, id, &volume);

	if (!err && volume)
		return snapshot_head_get(ks, volume, out);
	*out = (struct snapshot_record){.id = 0};
	return err;
}

struct visit {
	snapshot_fn each;
	void *arg;
};

static enum vs_err visit_record(void *arg, struct bytes key, struct bytes value)
{
	const struct visit *v = arg;
	struct snapshot_record snapshot;
	enum vs_err err;

	if (!snapshot_number(key_id(key)))
		return VS_OK;
	err = snapshot_record_decode(value, &snapshot);
	return err ? err : v->each(v->arg, &snapshot);
}

enum vs_err snapshot_each(struct keyspace *ks, snapshot_fn each, void *arg)
{
	return keyspace_walk_kind(ks, KEY_SNAPSHOT, visit_record, &(struct visit){each, arg});
}

uint64_t snapshot_ids_floor(struct store *s, uint64_t volume)
{
	const uint64_t floor = snapshot_ids_end(s);
	struct snapshot_record head;
	struct store_view view;

	/* It only saves versions, so a head that cannot be read counts as none. */
	if (!volume || !snapshot_may_be_in_volumes(s) ||
	    snapshot_head_get(store_view(&view, s, NULL), volume, &head))
		return floor;
	return head.ids_end > floor ? head.ids_end : floor;
}

static uint32_t first_after(const struct snapshot_catalog *c, uint64_t id)
{
	uint32_t lo = 0, hi = c->count;

	while (lo < hi) {
		uint32_t mid = (lo + hi) / 2;

		if (c->snapshots[mid].id <= id)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

struct snapshot_readers snapshot_readers_of(const struct snapshot_catalog *c, struct key *previous,
					    struct bytes version)
{
	struct bytes key = version_key(version);
	struct snapshot_readers r = {0, key.len ? first_after(c, version_tag(version)) : 0};

	if (key.len && key_is_version_of(key_bytes(previous), key, c->volume))
		r.first = first_after(c, version_tag(key_bytes(previous)));
	while (r.first < r.end && !snapshot_covers(&c->snapshots[r.end - 1], key))
		r.end--;
	while (r.first < r.end && !snapshot_covers(&c->snapshots[r.first], key))
		r.first++;
	key_set(previous, version);
	return r;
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
