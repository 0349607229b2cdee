/* The chunks that could not be read from their packs, and the files that they belong to. */
#include "engine/tier/tier_int.h"

#include <stdlib.h>

#define DAMAGED_MAX 256u

struct tier_damage {
	struct mutex mutex;
	struct object_chunk chunk[DAMAGED_MAX];
	uint32_t count, logged;
};

struct tier_damage *tier_damage_new(void)
{
	struct tier_damage *d = calloc(1, sizeof *d);

	if (d)
		mutex_init(&d->mutex);
	return d;
}

void tier_damage_free(struct tier_damage *d)
{
	if (d)
		mutex_fini(&d->mutex);
	free(d);
}

void tier_damage_add(struct tier *t, struct chunk_id id)
{
	struct tier_damage *d = t->damage;
	bool known = false;

	mutex_lock(&d->mutex);
	for (uint32_t i = 0; i < d->count; i++)
		known |= d->chunk[i].index == id.index && d->chunk[i].data_off == id.data_off;
	if (!known && d->count < DAMAGED_MAX)
		d->chunk[d->count++] = (struct object_chunk){id.index, id.data_off};
	mutex_unlock(&d->mutex);
}

void tier_damage_replace(struct tier *t, const struct object_chunk *chunks, uint32_t count)
{
	struct tier_damage *d = t->damage;

	mutex_lock(&d->mutex);
	d->count = count < DAMAGED_MAX ? count : DAMAGED_MAX;
	d->logged = 0;
	memcpy(d->chunk, chunks, d->count * sizeof *chunks);
	mutex_unlock(&d->mutex);
}

uint32_t tier_damage_count(struct tier *t)
{
	struct tier_damage *d = t->damage;
	uint32_t count;

	mutex_lock(&d->mutex);
	count = d->count;
	mutex_unlock(&d->mutex);
	return count;
}

uint64_t tier_damage_index(struct tier *t)
{
	struct tier_damage *d = t->damage;
	uint64_t index;

	mutex_lock(&d->mutex);
	index = d->count ? d->chunk[0].index : 0;
	mutex_unlock(&d->mutex);
	return index;
}

static void log_path(void *t, const char *path)
{
	tier_log(t, TIER_EVENT_DAMAGE, "a missing or altered pack holds data of /%s", path);
}

enum vs_err tier_damage_log_files(struct tier *t)
{
	struct tier_damage *d = t->damage;
	struct object_chunk chunks[DAMAGED_MAX];
	uint32_t count;

	mutex_lock(&d->mutex);
	count = d->count - d->logged;
	memcpy(chunks, d->chunk + d->logged, count * sizeof *chunks);
	d->logged = d->count;
	mutex_unlock(&d->mutex);
	return count ? object_names(t->store, NULL, chunks, count, log_path, t) : VS_OK;
}
