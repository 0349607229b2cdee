#include "engine/log/log_int.h"
#include "engine/log/log_scan.h"

#define LARGE_READ_BYTES (256u << 10)

/*
 * The reader of a large file caches it itself, and filling a second cache doubles the work.  A
 * segment that is read over again does go into the page cache.
 */
static bool is_first_scan(struct segment *s, uint32_t len)
{
	if (len < LARGE_READ_BYTES || len > s->cold_bytes)
		return false;
	s->cold_bytes -= len;
	return true;
}

enum vs_err log_read(struct log *l, uint64_t index, struct log_place place, uint32_t off, void *buf,
		     uint32_t len)
{
	uint64_t at = (uint64_t)place.off + off;
	struct segment *s;
	enum vs_err err = VS_OK;
	size_t got = len;
	bool direct;

	mutex_lock(&l->mutex);
	if (index && log_count_of(l, index) > l->written)
		err = write_until(l, log_count_of(l, index));
	s = segment_find(l, place.segment);
	if (!err && (!s || s->info.state == LOG_SEG_SPARE))
		err = VS_ERR_STALE;
	if (!err && at + len > s->bytes)
		err = VS_ERR_IO_READ;
	if (!err)
		err = segment_pin(l, s); /* from here on it is not recycled (F81) */
	direct = !err && is_first_scan(s, len);
	mutex_unlock(&l->mutex);
	if (err)
		return err;
	if (!direct || !l->env->ops->read_direct(s->file, buf, len, at))
		err = l->env->ops->pread(s->file, buf, len, at, &got);
	mutex_lock(&l->mutex);
	segment_unpin(l, s);
	mutex_unlock(&l->mutex);
	return !err && got < len ? VS_ERR_IO_READ : err;
}

enum vs_err log_rewrite(struct log *l, struct log_place place, const struct iovec *iov,
			uint32_t count)
{
	struct segment *s;
	enum vs_err err;

	mutex_lock(&l->mutex);
	s = segment_find(l, place.segment);
	err = s && s->info.state != LOG_SEG_SPARE ? segment_pin(l, s) : VS_ERR_STALE;
	mutex_unlock(&l->mutex);
	if (err)
		return err;
	err = write_all(l, s, iov, count, place.off);
	if (!err)
		err = l->env->ops->sync(s->file);
	mutex_lock(&l->mutex);
	segment_unpin(l, s);
	if (err)
		log_stop(l, err);
	mutex_unlock(&l->mutex);
	return err;
}

/* Until end; *bad_off says where it broke off. */
static enum vs_err walk(struct log_scan *scan, uint32_t end, log_replay_fn each, void *arg,
			uint32_t *bad_off)
{
	struct log_record rec;
	struct record r;
	enum vs_err err = VS_OK;

	while (!err && scan->off < end) {
		err = log_scan_next(scan, &r, &rec);
		if (err) {
			*bad_off = scan->off;
			return err == VS_ERR_END ? VS_ERR_CORRUPT_RECORD : err;
		}
		if (r.type != LOG_ROLL)
			err = each(arg, &rec);
	}
	return err;
}

static enum vs_err walk_segment(struct log *l, uint64_t segment, bool active_too,
				log_replay_fn each, void *arg, uint32_t *bad_off)
{
	struct log_segment info;
	struct log_scan scan = {.buf = NULL};
	enum vs_err err = VS_OK;
	struct segment *s;
	uint32_t bytes;

	mutex_lock(&l->mutex);
	s = segment_find(l, segment);
	if (!s || s->info.state == LOG_SEG_SPARE)
		err = VS_ERR_STALE;
	else if (s->info.state == LOG_SEG_ACTIVE && s->info.kind == LOG_KIND_LOG && !active_too)
		err = VS_ERR_BUSY;
	if (!err)
		err = segment_pin(l, s);
	if (err) {
		mutex_unlock(&l->mutex);
		return err;
	}
	info = s->info;
	bytes = s->bytes;
	/* it is sealed when its last record is ordered, and written later */
	if (info.state == LOG_SEG_SEALED ||
	    (info.state == LOG_SEG_ACTIVE && info.kind == LOG_KIND_LOG))
		err = write_until(l, l->ordered);
	mutex_unlock(&l->mutex);
	if (!err)
		err = log_scan_init(&scan, l->env, l->config.cluster_id);
	if (!err) {
		log_scan_seek(&scan, s->file, info.id, info.kind, bytes, RECORD_BLOCK);
		scan.chain.any = true;
		err = walk(&scan, info.used_bytes, each, arg, bad_off);
	}
	log_scan_fini(&scan);
	mutex_lock(&l->mutex);
	segment_unpin(l, s);
	mutex_unlock(&l->mutex);
	return err;
}

enum vs_err log_walk(struct log *l, uint64_t segment, log_replay_fn each, void *arg,
		     uint32_t *bad_off)
{
	return walk_segment(l, segment, false, each, arg, bad_off);
}

enum vs_err log_walk_any(struct log *l, uint64_t id, log_replay_fn each, void *arg)
{
	uint32_t bad_off;

	return walk_segment(l, id, true, each, arg, &bad_off);
}

enum vs_err log_reread(struct log *l, uint64_t segment)
{
	uint8_t block[RECORD_BLOCK] = {0};
	struct record_segment header;
	struct segment *s;
	enum vs_err err;
	size_t got;

	mutex_lock(&l->mutex);
	s = segment_find(l, segment);
	err = s ? segment_pin(l, s) : VS_ERR_STALE;
	/* A scrub follows.  Direct reads would get no read-ahead, and repeat those of its walk. */
	if (!err)
		s->cold_bytes = 0;
	mutex_unlock(&l->mutex);
	if (err)
		return err;
	l->env->ops->drop_cache(s->file);
	err = l->env->ops->pread(s->file, block, sizeof block, 0, &got);
	if (!err && (record_segment_decode(block, &header) || header.id != segment ||
		     header.cluster_id != l->config.cluster_id))
		err = VS_ERR_CORRUPT_SEGMENT;
	mutex_lock(&l->mutex);
	segment_unpin(l, s);
	mutex_unlock(&l->mutex);
	return err;
}

static struct segment *oldest_live(struct log *l) REQUIRES(l->mutex)
{
	for (uint32_t i = 0; i < l->table_count; i++)
		if (l->table[i]->info.live_bytes)
			return l->table[i];
	return NULL;
}

bool log_is_shared(struct log *l, struct log_place place)
{
	struct segment *s;
	enum vs_err err;
	bool is_shared;

	if (!l->env->copies_on_write || !l->env->ops->is_shared)
		return false;
	mutex_lock(&l->mutex);
	s = place.segment ? segment_find(l, place.segment) : oldest_live(l);
	err = s ? segment_pin(l, s) : VS_ERR_STALE;
	mutex_unlock(&l->mutex);
	if (err)
		return false;
	is_shared = l->env->ops->is_shared(s->file, place.off);
	mutex_lock(&l->mutex);
	segment_unpin(l, s);
	mutex_unlock(&l->mutex);
	return is_shared;
}
