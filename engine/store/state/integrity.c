#include "engine/store/state/integrity.h"

#include <stdlib.h>

struct integrity {
	_Atomic uint64_t totals[INTEGRITY_EVENTS];
	struct mutex mutex; /* guards the rest */
	struct store_scrub_result last_scrub;
	struct superblock_cursor cursor;
	struct chunk_id damaged[STORE_DAMAGED_MAX];
	uint32_t damaged_count;
};

struct integrity *integrity_new(void)
{
	struct integrity *in = calloc(1, sizeof *in);

	if (in)
		mutex_init(&in->mutex);
	return in;
}

void integrity_free(struct integrity *in)
{
	if (in)
		mutex_fini(&in->mutex);
	free(in);
}

void integrity_restore(struct store *s, const struct superblock *sb)
{
	struct integrity *in = s->integrity;

	mutex_lock(&in->mutex);
	in->cursor = sb->scrub_cursor;
	in->last_scrub = (struct store_scrub_result){.pages = sb->scrub.pages,
						     .records = sb->scrub.records,
						     .chunks = sb->scrub.chunks,
						     .bytes = sb->scrub.bytes,
						     .errors = sb->scrub.errors,
						     .finished_real_ns = sb->scrub.finished_ns};
	mutex_unlock(&in->mutex);
}

void integrity_count(struct store *s, enum integrity_event event)
{
	atomic_fetch_add(&s->integrity->totals[event], 1);
}

uint64_t integrity_total(struct store *s, enum integrity_event event)
{
	return atomic_load(&s->integrity->totals[event]);
}

void integrity_set_damaged(struct store *s, struct chunk_id id, bool damaged)
{
	struct integrity *in = s->integrity;
	uint32_t i = 0;

	mutex_lock(&in->mutex);
	while (i < in->damaged_count &&
	       (in->damaged[i].index != id.index || in->damaged[i].data_off != id.data_off))
		i++;
	if (damaged && i == in->damaged_count && i < STORE_DAMAGED_MAX)
		in->damaged[in->damaged_count++] = id;
	else if (!damaged && i < in->damaged_count)
		in->damaged[i] = in->damaged[--in->damaged_count];
	mutex_unlock(&in->mutex);
}

uint32_t integrity_damaged(struct store *s, struct chunk_id out[STORE_DAMAGED_MAX])
{
	struct integrity *in = s->integrity;
	uint32_t count;

	mutex_lock(&in->mutex);
	count = in->damaged_count;
	memcpy(out, in->damaged, count * sizeof *out);
	mutex_unlock(&in->mutex);
	return count;
}

struct superblock_cursor integrity_scrub_cursor(struct store *s)
{
	struct superblock_cursor cursor;

	mutex_lock(&s->integrity->mutex);
	cursor = s->integrity->cursor;
	mutex_unlock(&s->integrity->mutex);
	return cursor;
}

void integrity_set_scrub_cursor(struct store *s, struct superblock_cursor cursor)
{
	mutex_lock(&s->integrity->mutex);
	s->integrity->cursor = cursor;
	mutex_unlock(&s->integrity->mutex);
}

void integrity_finish_scrub(struct store *s, const struct store_scrub_result *result)
{
	struct integrity *in = s->integrity;

	atomic_store(&in->totals[INTEGRITY_CORRUPT_CHUNK], 0);
	mutex_lock(&in->mutex);
	in->last_scrub = *result;
	in->cursor = (struct superblock_cursor){.phase = 0};
	mutex_unlock(&in->mutex);
}

struct store_scrub_result integrity_last_scrub(struct store *s)
{
	struct store_scrub_result result;

	mutex_lock(&s->integrity->mutex);
	result = s->integrity->last_scrub;
	mutex_unlock(&s->integrity->mutex);
	return result;
}
