#include "engine/object/object_sharing.h"

#include "engine/object/object.h"
#include "engine/store/chunk_record.h"
#include "engine/store/snapshot_catalog.h"
#include "engine/store/volume_record.h"

#define BATCH_EXTENTS 128u

static bool is_only_reference(struct store *s, const struct object_extent *e)
{
	struct chunk_record chunk;
	struct key_pair pair;
	struct key k;

	key_chunk(&k, e->index, e->data_off);
	return !keyspace_find(store_keyspace(s), &k, &pair) &&
	       !chunk_decode(pair_value(&pair), &chunk) && chunk.refs == 1 &&
	       !store_data_is_shared(s, &chunk.place);
}

static bool is_mostly_exclusive(struct store *s, const struct object *o)
{
	struct object_extent e[BATCH_EXTENTS];
	uint64_t at = 0, shared_bytes = 0;
	uint32_t count;

	for (bool more = true; more && shared_bytes <= o->alloc_bytes / 2;) {
		if (object_extents(store_keyspace(s), o->content, at, UINT64_MAX, e, BATCH_EXTENTS,
				   &count, &more))
			return false;
		for (uint32_t n = 0; n < count; n++) {
			shared_bytes += is_only_reference(s, &e[n]) ? 0 : e[n].end - e[n].start;
			at = e[n].end;
		}
	}
	return shared_bytes <= o->alloc_bytes / 2;
}

bool object_frees_space(struct store *s, uint64_t id)
{
	struct keyspace *ks = store_keyspace(s);
	struct object_raw raw;
	struct object o;
	uint64_t volume;

	if (store_data_is_pinned(s) || object_get(ks, id, &raw, &o) || o.nlink > 1 ||
	    volume_of(ks, id, &volume))
		return false;
	if (!o.alloc_bytes || (o.flags & OBJECT_INLINE))
		return id >= snapshot_ids_floor(s, volume);
	return o.content >= snapshot_ids_floor(s, volume) && is_mostly_exclusive(s, &o);
}
