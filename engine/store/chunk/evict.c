/* Adding and dropping the local copies of chunks that the tier holds (store_tier.h). */
#include "engine/store/chunk/mover.h"
#include "engine/store/read/read.h"
#include "engine/store/store_tier.h"

#include <stdlib.h>

/* No sync is needed: the checkpoint that makes the new place durable syncs the copy first. */
enum vs_err store_cache_chunk(struct store *s, struct chunk_id id, struct bytes data)
{
	uint8_t value[CHUNK_VALUE_MAX];
	struct chunk_move m = {.index = id.index, .data_off = id.data_off};
	struct chunk_record c;
	enum vs_err err = store_chunk_get(s, id.index, id.data_off, value, &c);

	if (err || c.place.segment)
		return err;
	if (data.len != c.len || !chunk_matches(data.p, c.len, c.table))
		return VS_ERR_CORRUPT_CHUNK;
	mover_begin(s);
	err = mover_copy(s, &m, &c, data.p);
	if (!err)
		err = mover_switch(s, &(struct move_batch){.chunks = &m, .count = 1});
	mover_end(s);
	return store_stop_if_fatal(s, err);
}

bool store_chunk_is_evicted(struct store *s, struct chunk_id id)
{
	uint8_t value[CHUNK_VALUE_MAX];
	struct chunk_record c;

	return store_tier_attached(s) && !store_chunk_get(s, id.index, id.data_off, value, &c) &&
	       !c.place.segment && store_tier_has(s, NULL, id);
}

/* segment 0: wherever the chunk is. */
static enum vs_err evict_from(struct store *s, struct chunk_id id, uint64_t segment,
			      uint64_t *bytes)
{
	uint8_t value[CHUNK_VALUE_MAX];
	struct chunk_move m = {.index = id.index, .data_off = id.data_off};
	struct chunk_record c;
	enum vs_err err = store_chunk_get(s, id.index, id.data_off, value, &c);

	if (err || !c.place.segment || (segment && c.place.segment != segment) ||
	    !store_tier_has(s, NULL, id))
		return err == VS_ERR_NOENT ? VS_OK : err;
	m.len = c.len;
	*bytes += c.len;
	return mover_switch(s, &(struct move_batch){.segment = c.place.segment,
						    .chunks = &m,
						    .count = 1});
}

enum vs_err store_evict_chunk(struct store *s, struct chunk_id id, uint64_t *bytes)
{
	uint64_t len = 0, found;
	enum vs_err err;

	/* A switch does nothing if the cleaner has just moved the chunk, so look again. */
	do {
		found = 0;
		err = evict_from(s, id, 0, &found);
		len = found ? found : len;
	} while (!err && found);
	*bytes += len;
	return err;
}

enum vs_err store_evict_segment(struct store *s, uint64_t segment,
				bool (*may_evict)(void *arg, struct chunk_id id), void *arg,
				uint64_t *bytes)
{
	struct move_batch batch = {.segment = segment};
	enum vs_err err = mover_list(s, &batch);

	for (uint32_t i = 0; i < batch.count && !err; i++) {
		const struct chunk_id id = {batch.chunks[i].index, batch.chunks[i].data_off};

		if (!may_evict(arg, id))
			break;
		err = evict_from(s, id, segment, bytes);
	}
	free(batch.chunks);
	return err;
}
