#include "engine/store/store_reuse.h"

#include "engine/log/log_share.h"
#include "engine/log/log_value.h"
#include "engine/store/chunk/chunk_search.h"
#include "engine/store/chunk/mover.h"
#include "engine/store/manage/recover.h"
#include "engine/store/read/read.h"
#include "engine/store/replog_int.h"
#include "engine/store/space/cleaner.h"
#include "engine/store/space/reclaim.h"
#include "engine/store/space/space.h"
#include "engine/store/state/integrity.h"
#include "engine/store/store_tier.h"
#include "engine/store/walk.h"
#include "engine/store/write/load.h"

/* The place of a chunk in the new store until its segment is taken over. */
static const struct log_place in_old_store = {0, 1};

bool store_reuse_is_possible(struct store *old, uint32_t chunk_bytes)
{
	return store_reuse_last_index(old) && chunk_bytes <= old->segment_bytes / 2;
}

uint64_t store_reuse_last_index(struct store *old)
{
	return log_last_index(old->log);
}

/* --- noting chunks --- */

/*
 * Set c->place to that of the old store's copy.  The checksums tell the chunk from one of an entry
 * that was never committed.  VS_ERR_NOENT, also if the old store is damaged; shortages.
 */
static enum vs_err locate(struct store *old, struct chunk_id id, struct chunk_record *c)
{
	uint8_t value[CHUNK_VALUE_MAX];
	struct chunk_record found;
	enum vs_err err = store_chunk_get(old, id.index, id.data_off, value, &found);

	if (err == VS_ERR_NOENT)
		err = store_chunk_get_unapplied(old, id, value, &found);
	if (err)
		return vs_err_is_shortage(err) ? err : VS_ERR_NOENT;
	if (!found.place.segment || found.len != c->len ||
	    memcmp(found.table, c->table, 4u * checksum_blocks(c->len)) != 0)
		return VS_ERR_NOENT;
	c->place = found.place;
	return VS_OK;
}

static enum vs_err put_record(struct store *s, struct chunk_id id, const struct chunk_record *c)
{
	uint8_t buf[CHUNK_VALUE_MAX];
	const struct bytes value = chunk_encode(c, buf);
	struct key k;

	key_chunk(&k, id.index, id.data_off);
	return store_stop_if_fatal(s, store_load(s, key_bytes(&k), &value, true));
}

static bool reads_intact(struct store *old, const struct chunk_record *c, void *buf)
{
	return !log_read(old->log, 0, c->place, 0, buf, c->len) &&
	       chunk_matches(buf, c->len, c->table);
}

bool store_reuse_rescue(struct store *old, const struct store_chunk *c, void *buf)
{
	struct chunk_record record = {.len = c->len, .table = c->table};
	const struct replog *r = old->replog;

	return r->hole_segment_from &&
	       !locate(old, (struct chunk_id){c->index, c->data_off}, &record) &&
	       record.place.segment >= r->hole_segment_from &&
	       record.place.segment <= r->hole_segment_to && reads_intact(old, &record, buf);
}

enum vs_err store_reuse_chunk(struct store *s, struct store *old, const struct store_chunk *c,
			      void *buf)
{
	const struct chunk_id id = {c->index, c->data_off};
	struct chunk_record record = {.len = c->len, .refs = c->refs, .table = c->table};
	const enum vs_err err = locate(old, id, &record);

	if (err)
		return err;
	if (buf && !reads_intact(old, &record, buf))
		return VS_ERR_NOENT;
	record.place = in_old_store;
	return put_record(s, id, &record);
}

static enum vs_err decode_pair(struct bytes key, struct bytes value, struct chunk_id *id,
			       struct chunk_record *c)
{
	if (key.len != 13)
		return VS_ERR_CORRUPT_VALUE;
	*id = (struct chunk_id){key_id(key), get_be32((const uint8_t *)key.p + 9)};
	return chunk_decode(value, c);
}

/* --- making room --- */

struct dropping {
	struct store *s, *old;
	struct store_reuse_range *range;
	bool has_dropped;
};

static enum vs_err drop_copy(struct store *old, struct chunk_id id, const struct chunk_record *c)
{
	struct chunk_move move = {.index = id.index, .data_off = id.data_off, .len = c->len};
	const struct move_batch batch = {.segment = c->place.segment, .chunks = &move, .count = 1};
	enum vs_err err = mover_switch(old, &batch);

	/* A checkpoint frees the pages that the earlier ones have replaced. */
	if (err == VS_ERR_NOSPC && !(err = store_checkpoint(old, NULL)))
		err = mover_switch(old, &batch);
	return err;
}

static enum vs_err drop_if_deleted(void *arg, struct bytes key, struct bytes value)
{
	struct dropping *d = arg;
	struct chunk_record c;
	struct chunk_id id;
	uint32_t len;
	enum vs_err err = decode_pair(key, value, &id, &c);

	if (err || bytes_cmp(key, key_bytes(d->range->until)) > 0 || id.index > d->range->index)
		return err ? err : VS_ERR_END;
	key_set(&d->range->next, key);
	if (!c.place.segment)
		return VS_OK;
	err = store_chunk_len(d->s, id.index, id.data_off, &len);
	if (err != VS_ERR_NOENT)
		return err;
	err = drop_copy(d->old, id, &c);
	d->has_dropped |= !err;
	return err;
}

/* Returns whether any data was dropped. */
static bool drop_deleted(struct store *s, struct store *old, struct store_reuse_range *range)
{
	struct dropping d = {s, old, range, false};
	struct key chunks, first;

	key_kind(&chunks, KEY_CHUNK);
	first = range->next.len ? range->next : chunks;
	mover_lock(old);
	(void)!store_walk(old, NULL, &chunks, &first, drop_if_deleted, &d);
	mover_unlock(old);
	return d.has_dropped;
}

static bool has_room(struct store *s, struct store *old, uint32_t bytes)
{
	/* A chunk may have begun to arrive earlier, and one spare is never used for data. */
	const uint64_t wanted = 2 + ((uint64_t)bytes + old->chunk_bytes) / old->segment_bytes;
	uint64_t segments = RESERVE_SEGMENTS + 1;
	struct env_space disk;
	struct log_stats log;

	if (s) {
		log_stats(s->log, &log);
		segments = wanted > log.spare_segments ? wanted - log.spare_segments : 0;
	}
	return old->env->ops->space(old->env, &disk) ||
	       disk.free_bytes >= segments * old->segment_bytes + recover_tree_step_bytes(old) +
					  2 * (uint64_t)bytes;
}

void store_reuse_make_room(struct store *s, struct store *old, uint32_t bytes,
			   struct store_reuse_range *deleted)
{
	bool has_gained = true;

	while (has_gained && !has_room(s, old, bytes)) {
		replog_keep(old, UINT64_MAX); /* a member that is this far behind serves no peer */
		has_gained = log_delete_free(old->log) ||
			     !store_stop_if_fatal(old, reclaim_space(old, true)) ||
			     (s && deleted && drop_deleted(s, old, deleted)) ||
			     !store_stop_if_fatal(old, cleaner_scrape(old));
	}
}

/* --- taking over the segments --- */

struct taking {
	struct store *s, *old;
	struct chunk_id damaged[STORE_DAMAGED_MAX];
	uint32_t damaged_count;
};

static enum vs_err take_chunk(void *arg, struct bytes key, struct bytes value)
{
	const struct taking *t = arg;
	struct chunk_record c;
	struct chunk_id id;
	enum vs_err err = decode_pair(key, value, &id, &c);

	if (err || !chunk_is_at(&c, in_old_store))
		return err;
	err = locate(t->old, id, &c);
	/* The old store has evicted it meanwhile. */
	if (err == VS_ERR_NOENT && store_chunk_is_evicted(t->old, id)) {
		c.place = (struct log_place){0, 0};
		return put_record(t->s, id, &c);
	}
	if (!err)
		err = log_borrow(t->s->log, t->old->log, c.place.segment);
	if (err)
		return err;
	for (uint32_t i = 0; i < t->damaged_count; i++)
		if (t->damaged[i].index == id.index && t->damaged[i].data_off == id.data_off)
			integrity_set_damaged(t->s, id, true);
	return put_record(t->s, id, &c);
}

enum vs_err store_reuse_finish(struct store *s, struct store *old)
{
	struct taking t = {.s = s, .old = old};
	enum vs_err err;

	t.damaged_count = store_damaged_chunks(old, t.damaged);
	mover_lock(old);
	log_lend(old->log);
	/* The new store's checkpoint must not refer to data that is not durable (F83). */
	err = log_is_after(s->log, old->log) ? replog_sync(old) : VS_ERR_NOENT;
	if (!err)
		err = log_value_sync(old->log);
	if (!err)
		err = store_walk_kind(s, NULL, KEY_CHUNK, take_chunk, &t);
	mover_unlock(old);
	return err;
}
