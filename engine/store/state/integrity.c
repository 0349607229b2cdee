#include "engine/store/state/integrity.h"

#include "engine/store/state/checkpoint.h"

#include <stdio.h>
#include <stdlib.h>

struct integrity {
	_Atomic uint64_t totals[INTEGRITY_EVENTS];
	struct mutex mutex; /* guards the rest */
	struct store_scrub_result last_scrub;
	struct superblock_cursor cursor;
	struct damage_list damage;
	bool is_loaded, is_outdated, is_saving;
	struct cond saved;
};

struct integrity *integrity_new(void)
{
	struct integrity *in = calloc(1, sizeof *in);

	if (in) {
		mutex_init(&in->mutex);
		cond_init(&in->saved);
	}
	return in;
}

void integrity_free(struct integrity *in)
{
	if (in) {
		cond_fini(&in->saved);
		mutex_fini(&in->mutex);
	}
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

static enum vs_err read_list(struct env *env, struct damage_list *out)
{
	uint8_t file[DAMAGE_LIST_BYTES_MAX];
	size_t len = 0;
	const enum vs_err err = env_read_file(env, INTEGRITY_FILE, file, sizeof file, 0, &len);

	return err ? err : damage_list_decode(bytes_of(file, len), out);
}

enum vs_err integrity_load(struct store *s, const struct superblock *sb)
{
	struct integrity *in = s->integrity;
	struct damage_list found = {.count = 0};
	enum vs_err err = read_list(s->env, &found);

	if (vs_err_is_shortage(err))
		return err;
	if (!err && found.store_made_ns != sb->made_ns)
		err = VS_ERR_NOENT; /* it describes the store that this one has replaced */
	if (err)
		found = (struct damage_list){.store_made_ns = sb->made_ns};
	mutex_lock(&in->mutex);
	in->damage = found;
	/* Releases up to 0.3.0 kept only the number of a scrub's errors. */
	if (err && (err != VS_ERR_NOENT || sb->scrub.errors || sb->scrub_cursor.found.errors))
		(void)damage_list_flag(&in->damage, DAMAGE_UNLISTED);
	in->is_outdated = integrity_total(s, INTEGRITY_CORRUPT_PAGE) &&
			  damage_list_flag(&in->damage, DAMAGE_OTHER);
	in->is_loaded = true;
	mutex_unlock(&in->mutex);
	return VS_OK;
}

void integrity_keep(struct store *s, const struct superblock *sb)
{
	mutex_lock(&s->integrity->mutex);
	s->integrity->damage.store_made_ns = sb->made_ns;
	s->integrity->is_loaded = true;
	mutex_unlock(&s->integrity->mutex);
}

void integrity_save(struct store *s)
{
	struct integrity *in = s->integrity;
	uint8_t file[DAMAGE_LIST_BYTES_MAX];
	size_t len = 0;
	enum vs_err err;

	mutex_lock(&in->mutex);
	while (in->is_saving)
		cond_wait(&in->saved, &in->mutex);
	if (in->is_loaded && in->is_outdated) {
		len = damage_list_encode(&in->damage, file);
		in->is_saving = true;
		in->is_outdated = false;
	}
	mutex_unlock(&in->mutex);
	if (!len)
		return;
	err = env_replace_file(s->env, INTEGRITY_FILE, &(struct iovec){file, len}, 1);
	mutex_lock(&in->mutex);
	in->is_saving = false;
	in->is_outdated |= err != VS_OK;
	cond_broadcast(&in->saved);
	mutex_unlock(&in->mutex);
}

void integrity_count(struct store *s, enum integrity_event event)
{
	atomic_fetch_add(&s->integrity->totals[event], 1);
	if (event == INTEGRITY_CORRUPT_PAGE)
		integrity_flag(s, DAMAGE_OTHER);
}

uint64_t integrity_total(struct store *s, enum integrity_event event)
{
	return atomic_load(&s->integrity->totals[event]);
}

/*
 * A repair is durable only with the next checkpoint, so a removal is not written before.  That
 * checkpoint also spares the next start the damaged part of the log.
 */
void integrity_set_damaged(struct store *s, struct chunk_id id, bool damaged)
{
	struct integrity *in = s->integrity;
	bool changed;

	mutex_lock(&in->mutex);
	changed = damaged ? damage_list_add(&in->damage, id) : damage_list_remove(&in->damage, id);
	in->is_outdated |= changed;
	mutex_unlock(&in->mutex);
	if (changed)
		checkpoint_request(s);
	if (damaged)
		integrity_save(s);
}

void integrity_flag(struct store *s, enum damage_flag flag)
{
	struct integrity *in = s->integrity;

	mutex_lock(&in->mutex);
	in->is_outdated |= damage_list_flag(&in->damage, flag);
	mutex_unlock(&in->mutex);
	integrity_save(s);
}

uint32_t integrity_damaged(struct store *s, struct chunk_id out[STORE_DAMAGED_MAX])
{
	struct integrity *in = s->integrity;
	uint32_t count;

	mutex_lock(&in->mutex);
	count = in->damage.count;
	memcpy(out, in->damage.chunk, count * sizeof *out);
	mutex_unlock(&in->mutex);
	return count;
}

bool integrity_has(struct store *s, enum damage_flag flag)
{
	bool has;

	mutex_lock(&s->integrity->mutex);
	has = s->integrity->damage.flags & flag;
	mutex_unlock(&s->integrity->mutex);
	return has;
}

static uint32_t item_count(const struct damage_list *l)
{
	return l->count + !!(l->flags & DAMAGE_OTHER) + !!(l->flags & DAMAGE_UNLISTED);
}

uint32_t integrity_known(struct store *s)
{
	uint32_t count;

	mutex_lock(&s->integrity->mutex);
	count = item_count(&s->integrity->damage);
	mutex_unlock(&s->integrity->mutex);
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

void integrity_begin_scrub(struct store *s)
{
	struct integrity *in = s->integrity;

	mutex_lock(&in->mutex);
	in->is_outdated |= in->damage.recent_flags != 0;
	in->damage.recent_flags = 0;
	mutex_unlock(&in->mutex);
}

void integrity_finish_scrub(struct store *s, struct store_scrub_result *result)
{
	struct integrity *in = s->integrity;
	struct damage_list *known = &in->damage;

	atomic_store(&in->totals[INTEGRITY_CORRUPT_CHUNK], 0);
	mutex_lock(&in->mutex);
	in->is_outdated |= known->flags != known->recent_flags;
	known->flags = known->recent_flags;
	if (!(known->flags & DAMAGE_OTHER))
		atomic_store(&in->totals[INTEGRITY_CORRUPT_PAGE], 0);
	if (!result->errors && item_count(known))
		snprintf(result->first_error, sizeof result->first_error,
			 "found by a read during the scrub; run it again for the location");
	if (result->errors < item_count(known))
		result->errors = item_count(known);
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
