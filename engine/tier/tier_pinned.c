/*
 * The packs of chunks that were evicted under a running backup.
 *
 * A backup reads a pinned state, which holds its segments on the disk.  When writers need that
 * space, the backup can read from the bucket instead.  But its index lacks the packs that came
 * after the pin, and the current index drops them with their files, so their ranges are kept here.
 * The packs themselves are not deleted while there is a pin.
 */
#include "engine/store/chunk/mover.h"
#include "engine/tier/tier_int.h"

#include <stdlib.h>

#define RANGES_MAX 1024u

struct tier_pinned {
	struct mutex mutex;
	struct pack_range *range[RANGES_MAX] GUARDED_BY(mutex);
	uint32_t count GUARDED_BY(mutex);
};

struct tier_pinned *tier_pinned_new(void)
{
	struct tier_pinned *p = calloc(1, sizeof *p);

	if (p)
		mutex_init(&p->mutex);
	return p;
}

void tier_pinned_clear(struct tier_pinned *p)
{
	mutex_lock(&p->mutex);
	while (p->count)
		free(p->range[--p->count]);
	mutex_unlock(&p->mutex);
}

void tier_pinned_free(struct tier_pinned *p)
{
	if (!p)
		return;
	tier_pinned_clear(p);
	mutex_fini(&p->mutex);
	free(p);
}

bool tier_pinned_find(struct tier *t, struct chunk_id id, struct pack_range *out)
{
	struct tier_pinned *p = t->pinned;
	bool found = false;
	uint32_t off;

	mutex_lock(&p->mutex);
	for (uint32_t i = p->count; i && !found; i--) {
		const struct pack_range *r = p->range[i - 1];

		found = chunk_id_cmp(r->entry[0].id, id) <= 0 &&
			chunk_id_cmp(id, r->entry[r->count - 1].id) <= 0 &&
			pack_range_find(r, id, &off);
		if (found)
			*out = *r;
	}
	mutex_unlock(&p->mutex);
	return found;
}

static bool add_chunk(struct tier *t, struct chunk_id id)
{
	struct tier_pinned *p = t->pinned;
	struct pack_range range, *kept;
	uint32_t off;

	if (tier_pinned_find(t, id, &range))
		return true;
	if (pack_range_from(t->store, NULL, id, RANGE_BYTES, &range) ||
	    !pack_range_find(&range, id, &off))
		return false;
	mutex_lock(&p->mutex);
	kept = p->count < RANGES_MAX ? malloc(sizeof *kept) : NULL;
	if (kept) {
		*kept = range;
		p->range[p->count++] = kept;
	}
	mutex_unlock(&p->mutex);
	return kept != NULL;
}

/* Deleted chunks count too, because a pin may still have them. */
bool tier_pinned_add(struct tier *t, uint64_t segment)
{
	struct move_batch batch = {.segment = segment};
	bool all = mover_list(t->store, &batch) == VS_OK;

	for (uint32_t i = 0; all && i < batch.count; i++)
		all = add_chunk(t,
				(struct chunk_id){batch.chunks[i].index, batch.chunks[i].data_off});
	free(batch.chunks);
	return all;
}
