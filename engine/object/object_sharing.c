#include "engine/object/object_sharing.h"

#include "engine/object/object_recover.h"
#include "engine/store/chunk_record.h"
#include "engine/store/snapshot_catalog.h"
#include "engine/store/volume_record.h"

#include <stdlib.h>

#define BATCH_EXTENTS 128u
#define SAMPLE_EXTENTS 1024u

/* The place and length of e's chunk, if dropping so many references frees it; otherwise zeros. */
static struct chunk_record freed_chunk(struct store *s, const struct object_extent *e,
				       uint32_t refs)
{
	struct chunk_record chunk;
	struct key_pair pair;
	struct key k;

	key_chunk(&k, e->index, e->data_off);
	if (keyspace_find(store_keyspace(s), &k, &pair) ||
	    chunk_decode(pair_value(&pair), &chunk) || chunk.refs != refs ||
	    store_data_is_shared(s, &chunk.place))
		return (struct chunk_record){.len = 0};
	return (struct chunk_record){.place = chunk.place, .len = chunk.len};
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
			shared_bytes += freed_chunk(s, &e[n], 1).len ? 0 : e[n].end - e[n].start;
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

static int by_chunk(const void *a, const void *b)
{
	const struct object_extent *x = a, *y = b;

	if (x->index != y->index)
		return x->index > y->index ? 1 : -1;
	return (x->data_off > y->data_off) - (x->data_off < y->data_off);
}

/* The local chunks to which only these extents refer.  It reorders them. */
static uint64_t exclusive_bytes(struct store *s, struct object_extent *e, uint32_t count)
{
	uint64_t bytes = 0;

	qsort(e, count, sizeof *e, by_chunk);
	for (uint32_t first = 0, end; first < count; first = end) {
		struct chunk_record chunk;

		for (end = first + 1; end < count && !by_chunk(&e[first], &e[end]);)
			end++;
		chunk = freed_chunk(s, &e[first], end - first);
		bytes += chunk.place.segment ? chunk.len : 0;
	}
	return bytes;
}

uint64_t object_exclusive_bytes(struct store *s, uint64_t content)
{
	struct keyspace *ks = store_keyspace(s);
	struct object_extent e[SAMPLE_EXTENTS];
	uint64_t volume, bytes, sampled = 0, all;
	uint32_t count;
	bool more;

	if (volume_of(ks, content, &volume) || content < snapshot_ids_floor(s, volume) ||
	    object_extents(ks, content, 0, UINT64_MAX, e, SAMPLE_EXTENTS, &count, &more))
		return 0;
	for (uint32_t n = 0; n < count; n++)
		sampled += e[n].end - e[n].start;
	bytes = exclusive_bytes(s, e, count);
	if (!more || !sampled || object_count_allocated(ks, content, &all))
		return bytes;
	return (uint64_t)((double)all * (double)bytes / (double)sampled);
}
