#include "engine/log/log_int.h"

#include <stdlib.h>

#define RECENT_SEGMENTS 32u /* are searched for streamed ones */

enum vs_err segment_write_header(struct log *l, struct segment *s)
{
	struct record_segment h = {
		.kind = s->info.kind,
		.cluster_id = l->config.cluster_id,
		.id = s->info.id,
		.bytes = s->bytes,
	};
	uint8_t block[RECORD_BLOCK];
	enum vs_err err;

	record_segment_encode(&h, block);
	err = env_pwrite(l->env, s->file, block, sizeof block, 0);
	/* before any record comes here: a crash must not leave records under the old id (E23) */
	return err ? err : l->env->ops->sync(s->file);
}

/* The size first: a durable header says that the file is ready (F48). */
static enum vs_err finish_format(struct log *l, struct segment *s)
{
	const enum vs_err err = l->env->ops->sync(s->file);

	return err ? err : segment_write_header(l, s);
}

/* Give an empty file its size and its header. */
static enum vs_err format(struct log *l, struct segment *s)
{
	const enum vs_err err = l->env->ops->allocate(s->file, 0, s->bytes);

	return err ? err : finish_format(l, s);
}

/* Create the file of s, which nobody else knows yet; durable, name included. */
static enum vs_err create(struct log *l, struct segment *s)
{
	const struct env_ops *ops = l->env->ops;
	enum vs_err err;
	struct env_space disk;
	char name[16];

	if (!ops->space(l->env, &disk)) {
		if (l->keep_free && disk.free_bytes < l->keep_free + s->bytes)
			return VS_ERR_NOSPC;
		l->free_before_bytes = disk.free_bytes;
	}
	segment_name(s->info.slot, name);
	err = ops->open(l->env, name, ENV_WRITE | ENV_CREATE | ENV_EXCL, &s->file);
	if (err)
		return err;
	err = format(l, s);
	if (!err)
		err = ops->dir_sync(l->env, LOG_DIR); /* F47 */
	if (err) {
		ops->close(s->file);
		s->file = NULL;
		/* what cannot be removed is found as garbage at the next start */
		(void)!ops->unlink(l->env, name);
	}
	return err;
}

/* The file is empty.  Its writes will need new space, as they would have over its old extents. */
static enum vs_err format_as_hole(struct log *l, struct segment *s)
{
	enum vs_err err = l->env->ops->truncate(s->file, 0); /* what format has allocated */

	if (!err)
		err = l->env->ops->truncate(s->file, s->bytes);
	return err ? err : finish_format(l, s);
}

/* Make a free segment's file fit and give it its new header. */
static enum vs_err recycle(struct log *l, struct segment *s)
{
	const struct env_ops *ops = l->env->ops;
	enum vs_err err;
	uint64_t size;

	/* Overwriting would make the file take up to twice its size. */
	if (l->env->keeps_old_extents) {
		err = ops->truncate(s->file, 0);
		if (!err) {
			s->unwritten = 0;
			err = format(l, s);
			/* The disk may not give the space back, and deletes need the segment. */
			return err == VS_ERR_NOSPC && env_shortage(l->env) ? format_as_hole(l, s)
									   : err;
		}
		if (err != VS_ERR_NOSPC) /* at its quota, btrfs refuses even to truncate */
			return err;
	}
	err = ops->size(s->file, &size);
	if (!err && size < s->bytes)
		err = ops->allocate(s->file, 0, s->bytes);
	else if (!err && size > s->bytes)
		err = ops->truncate(s->file, s->bytes);
	return err ? err : segment_write_header(l, s);
}

static void announce(struct log *l, struct segment *s, enum vs_err err, bool fresh)
	REQUIRES(l->mutex)
{
	if (fresh && s->file)
		segment_opened(l, s);
	if (!fresh && s->pins)
		segment_unpin(l, s);
	if (!err) {
		s->info.state = LOG_SEG_SPARE;
		segment_insert(l, s);
	} else if (fresh) {
		segment_release(l, s);
	} else {
		segment_put_free(l, s);
	}
	/* bytes written since the last good sync are lost for good then (F54) */
	if (err == VS_ERR_IO_WRITE || err == VS_ERR_IO_SYNC)
		log_stop(l, err);
}

enum vs_err prepare_spare(struct log *l)
{
	struct segment *s;
	bool fresh;
	enum vs_err err;

	if (l->is_lent)
		return VS_ERR_NOSPC;
	/* One more may be out of the table while it becomes a value segment. */
	if (l->config.segments_max && l->table_count + 1 >= l->config.segments_max)
		return VS_ERR_NOSPC;
	/* A new file would take the space that was released for overwrites. */
	if (env_shortage(l->env) && l->active && !l->free &&
	    l->spare_count >= l->config.reserve_segments)
		return VS_ERR_NOSPC;
	err = segment_reserve(l);
	if (err)
		return err;
	while ((s = segment_take_free(l, false)) && segment_is_missing(l, s))
		segment_release(l, s);
	fresh = !s;
	if (fresh) {
		s = calloc(1, sizeof *s);
		if (!s)
			return VS_ERR_NOMEM;
		s->info.slot = l->next_slot++;
	} else {
		vs_assert(!s->pins && s->info.state == LOG_SEG_FREE); /* E26 */
		err = segment_pin(l, s);
	}
	s->unwritten = s->info.used_bytes; /* of its earlier life */
	s->info = (struct log_segment){
		.id = l->next_id++,
		.slot = s->info.slot,
		.kind = LOG_KIND_LOG,
		.state = LOG_SEG_FREE,
		.used_bytes = RECORD_BLOCK,
	};
	s->bytes = l->config.segment_bytes;
	s->cut = s->cold_bytes = 0;
	s->streamed = false;
	if (!err) {
		l->recycling = !fresh;
		mutex_unlock(&l->mutex);
		err = fresh ? create(l, s) : recycle(l, s);
		mutex_lock(&l->mutex);
		l->recycling = false;
		l->free_before_bytes = 0;
	}
	announce(l, s, err, fresh);
	return err;
}

/* Delete free segments until `keep` are left. */
static enum vs_err trim_to(struct log *l, uint32_t keep) REQUIRES(l->mutex)
{
	enum vs_err err = VS_OK;
	struct segment *s;
	char name[16];

	while (!err && l->free_count > keep && (s = segment_take_free(l, true))) {
		vs_assert(!s->pins && s->info.state == LOG_SEG_FREE); /* E26 */
		segment_name(s->info.slot, name);
		segment_release(l, s);
		mutex_unlock(&l->mutex);
		err = l->env->ops->unlink(l->env, name);
		if (err == VS_ERR_NOENT)
			err = VS_OK;
		mutex_lock(&l->mutex);
	}
	return err;
}

static enum vs_err trim(struct log *l) REQUIRES(l->mutex)
{
	return trim_to(l, l->config.keep_free);
}

/* Missing spares are made from free segments, so those stay. */
static enum vs_err trim_all(struct log *l) REQUIRES(l->mutex)
{
	uint32_t spares = l->config.reserve_segments + 1;

	return trim_to(l, spares > l->spare_count ? spares - l->spare_count : 0);
}

/*
 * One run at a time; the mutex is released in work.  Waiters share a failure, but not a success:
 * that run may have only deleted segments, or its spares may be used up already.
 */
static enum vs_err alone(struct log *l, enum vs_err (*work)(struct log *l)) REQUIRES(l->mutex)
{
	enum vs_err err;

	while (l->preparing) {
		uint64_t gen = l->prepare_gen;

		while (gen == l->prepare_gen)
			cond_wait(&l->changed, &l->mutex);
		if (l->prepare_err)
			return l->prepare_err;
	}
	l->preparing = true;
	err = l->stopped ? VS_ERR_STOPPED : work(l);
	l->preparing = false;
	l->prepare_err = err;
	l->prepare_gen++;
	cond_broadcast(&l->changed);
	return err;
}

/* A streamed segment that is synced and is not the newest; NULL. */
static struct segment *find_streamed(struct log *l) REQUIRES(l->mutex)
{
	const uint32_t first =
		l->table_count > RECENT_SEGMENTS ? l->table_count - RECENT_SEGMENTS : 0;
	struct segment *found = NULL;

	for (uint32_t i = first; i < l->table_count; i++) {
		if (found && l->table[i]->streamed)
			return found;
		if (l->table[i]->streamed && !l->table[i]->dirty)
			found = l->table[i];
	}
	return NULL;
}

/* A stream then reuses the same pages, instead of displacing all else from the page cache. */
static void uncache_stream(struct log *l) REQUIRES(l->mutex)
{
	struct segment *s;

	while ((s = find_streamed(l))) {
		s->streamed = false;
		s->cold_bytes = s->bytes;
		if (segment_pin(l, s))
			continue;
		mutex_unlock(&l->mutex);
		l->env->ops->drop_cache(s->file);
		mutex_lock(&l->mutex);
		segment_unpin(l, s);
	}
}

static enum vs_err prepare(struct log *l) REQUIRES(l->mutex)
{
	enum vs_err err = write_until(l, l->ordered);

	uncache_stream(l);
	while (!err && l->spare_count < l->config.reserve_segments + 1)
		err = prepare_spare(l);
	l->nospc = err == VS_ERR_NOSPC;
	return err ? err : trim(l);
}

enum vs_err log_prepare(struct log *l)
{
	enum vs_err err;

	mutex_lock(&l->mutex);
	err = alone(l, prepare);
	mutex_unlock(&l->mutex);
	return err;
}

/* Spares that are missing for so many bytes of records. */
static uint64_t missing_spares(struct log *l, uint64_t bytes, bool use_reserve) REQUIRES(l->mutex)
{
	uint64_t need = use_reserve ? 0 : l->config.reserve_segments;
	uint64_t room = l->leave ? 0 : l->active->bytes - RECORD_BLOCK - l->tail;

	/* half of a segment may be left unused, because the next record does not fit */
	if (bytes > room)
		need += 1 + (bytes - room) / (l->config.segment_bytes / 2 - RECORD_BLOCK);
	return need > l->spare_count ? need - l->spare_count : 0;
}

/* Whether so many spares could be made. */
static bool could_make(struct log *l, uint64_t spares) REQUIRES(l->mutex)
{
	struct env_space disk = {0};
	uint64_t have = l->free_count, kept = l->keep_free;

	if (spares > have) {
		mutex_unlock(&l->mutex);
		(void)!l->env->ops->space(l->env, &disk);
		mutex_lock(&l->mutex);
	}
	disk.free_bytes -= disk.free_bytes < kept ? disk.free_bytes : kept;
	return spares <= have + disk.free_bytes / l->config.segment_bytes;
}

enum vs_err log_room_for(struct log *l, uint64_t bytes)
{
	enum vs_err err = VS_OK;
	uint64_t missing;

	mutex_lock(&l->mutex);
	/* The reserve has to exist as files, because another program may take the free space. */
	missing = missing_spares(l, bytes, false);
	if (missing && (missing_spares(l, bytes, true) || could_make(l, missing)))
		err = alone(l, prepare);
	missing = missing_spares(l, bytes, true);
	if (err == VS_ERR_NOSPC && !missing)
		err = VS_OK;
	/* one more, for what else grows */
	if (!err && missing && !could_make(l, missing + 1))
		err = VS_ERR_NOSPC;
	mutex_unlock(&l->mutex);
	return err;
}

bool log_reserve_stays(struct log *l, uint64_t bytes)
{
	bool stays;

	mutex_lock(&l->mutex);
	stays = could_make(l, missing_spares(l, bytes, false));
	mutex_unlock(&l->mutex);
	return stays;
}

bool log_wants_prepare(struct log *l)
{
	bool wants;

	mutex_lock(&l->mutex);
	wants = !l->stopped && l->spare_count < l->config.reserve_segments + 1;
	mutex_unlock(&l->mutex);
	return wants;
}

enum vs_err log_free(struct log *l, uint64_t id)
{
	enum vs_err err = VS_OK;
	struct segment *s;

	mutex_lock(&l->mutex);
	s = segment_find(l, id);
	if (!s || s->info.state == LOG_SEG_SPARE)
		err = VS_ERR_NOENT;
	else if (s->info.state != LOG_SEG_ADOPTED || s->info.live_count || s->info.holds ||
		 s->dirty || l->is_lent)
		err = VS_ERR_BUSY;
	if (!err) {
		segment_remove(l, s);
		segment_put_free(l, s);
		l->nospc = false;
		/* a log_prepare under way deletes at its end */
		if (!l->preparing)
			err = alone(l, trim);
	}
	mutex_unlock(&l->mutex);
	return err;
}

void log_keep_free(struct log *l, uint64_t bytes)
{
	l->keep_free = bytes;
}

bool log_delete_free(struct log *l)
{
	uint32_t before;
	bool any;

	mutex_lock(&l->mutex);
	before = l->free_count;
	any = alone(l, trim_all) == VS_OK && l->free_count < before;
	mutex_unlock(&l->mutex);
	return any;
}
