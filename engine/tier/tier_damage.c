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

struct suspicion {
	struct store *store;
	const struct pack_id *pack;
};

static bool holds_entry(const struct suspicion *s, uint64_t index)
{
	struct pack_range range;

	if (index <= s->pack->first.index)
		return index == s->pack->first.index;
	return !pack_range_from(s->store, NULL, (struct chunk_id){index, 0}, 0, &range) &&
	       range.pack.nonce == s->pack->nonce;
}

static enum vs_err match_suspect(void *arg, struct bytes key, struct bytes value)
{
	(void)key;
	return value.len == 8 && holds_entry(arg, get_le64(value.p)) ? VS_ERR_EXIST : VS_OK;
}

bool tier_pack_is_suspect(struct tier *t, const struct pack_id *id)
{
	struct suspicion s = {t->store, id};
	struct object_chunk chunks[DAMAGED_MAX];
	struct key prefix;
	uint32_t count;

	mutex_lock(&t->damage->mutex);
	count = t->damage->count;
	memcpy(chunks, t->damage->chunk, count * sizeof *chunks);
	mutex_unlock(&t->damage->mutex);
	for (uint32_t i = 0; i < count; i++)
		if (holds_entry(&s, chunks[i].index))
			return true;
	tier_key(&prefix, TIER_SUSPECT);
	return store_walk(t->store, NULL, &prefix, &prefix, match_suspect, &s) != VS_OK;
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
