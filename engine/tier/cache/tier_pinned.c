/*
 * The packs of chunks that were evicted under a running backup, and those that readers hold.
 *
 * A backup reads a pinned state, which holds its segments on the disk.  When writers need that
 * space, the backup can read from the bucket instead.  But its index lacks the packs that came
 * after the pin, and the current index drops them with their files, so their ranges are kept here.
 * The packs themselves are not deleted while there is a pin.
 */
#include "engine/base/clock.h"
#include "engine/store/chunk/mover.h"
#include "engine/tier/tier_int.h"
#include "engine/tier/tier_readers.h"

#include <stdlib.h>

#define RANGES_MAX 1024u
#define READER_SLOTS 16384u

struct tier_pinned {
	struct mutex mutex;
	struct pack_range *range[RANGES_MAX] GUARDED_BY(mutex);
	uint32_t count GUARDED_BY(mutex);
	/* The holds of readers, by nonce.  A collision only delays a deletion. */
	_Atomic uint32_t readers[READER_SLOTS], reader_count;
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

/* --- tier_readers.h --- */

static _Atomic uint32_t *count_of(struct tier *t, const struct pack_id *id)
{
	return &t->pinned->readers[id->nonce % READER_SLOTS];
}

enum vs_err tier_find_pack(struct tier *t, struct chunk_id id, struct tier_pack *pack,
			   uint32_t *off)
{
	struct pack_range range;
	const enum vs_err err = pack_range_from(t->store, NULL, id, RANGE_BYTES, &range);

	if (err || !pack_range_find(&range, id, off))
		return err ? err : VS_ERR_NOENT;
	*off += range.off;
	*pack = (struct tier_pack){range.pack, range.layout};
	return VS_OK;
}

bool tier_has_damaged_pack(struct tier *t, struct chunk_id id)
{
	struct tier_pack pack;

	return !tier_find_pack(t, id, &pack, &(uint32_t){0}) &&
	       tier_fault_of(t, &pack.id) >= FAULT_DAMAGED;
}

void tier_hold_pack(struct tier *t, const struct tier_pack *pack)
{
	atomic_fetch_add(count_of(t, &pack->id), 1);
	atomic_fetch_add(&t->pinned->reader_count, 1);
}

void tier_release_pack(struct tier *t, const struct tier_pack *pack)
{
	atomic_fetch_sub(count_of(t, &pack->id), 1);
	atomic_fetch_sub(&t->pinned->reader_count, 1);
}

enum vs_err tier_read_held(struct tier *t, const struct tier_pack *pack, uint32_t off, void *buf,
			   uint32_t len)
{
	const uint64_t give_up_ms = clock_mono_ms() + t->config.timeout_ms;
	enum vs_err err;

	do
		err = tier_read_pack(t, &pack->id, &pack->layout, off, buf, len);
	while (err == VS_ERR_TIER_DOWN && clock_mono_ms() < give_up_ms &&
	       tier_sleep(t, TIER_POLL_MS));
	return err;
}

bool tier_has_readers(struct tier *t, const struct pack_id *id)
{
	return atomic_load(count_of(t, id)) > 0;
}

static enum vs_err refuse_held(void *tier, struct bytes key, struct bytes value)
{
	struct pack_id id;

	(void)value;
	return pack_dead_parse(key, &id) && tier_has_readers(tier, &id) ? VS_ERR_BUSY : VS_OK;
}

bool tier_readers_need_hold(struct tier *t)
{
	struct key dead;

	tier_key(&dead, TIER_DEAD);
	return t->pinned->reader_count && t->store->follows &&
	       store_walk(t->store, NULL, &dead, &dead, refuse_held, t) == VS_ERR_BUSY;
}
