#include "engine/log/log_check.h"
#include "engine/log/log_int.h"

_Static_assert(LOG_QUEUE_BYTES > LOG_META_MAX + LOG_RECORD_HEADER + RECORD_ROLL_LEN +
					 LOG_DATA_MAX / CHECKSUM_BLOCK * 4 + 16,
	       "the longest head fits an empty queue");

/* --- the queue */

static void queue_iov(struct queue *q, const void *p, uint32_t len)
{
	struct run *r = &q->run[q->run_count - 1];
	struct iovec *last = r->iov_count ? &q->iov[q->iov_count - 1] : NULL;

	if (!len)
		return;
	r->len += len;
	if (last && (const uint8_t *)last->iov_base + last->iov_len == p) {
		last->iov_len += len;
		return;
	}
	vs_assert(q->iov && q->iov_count < LOG_QUEUE_IOV);
	q->iov[q->iov_count++] = (struct iovec){(void *)(uintptr_t)p, len};
	r->iov_count++;
}

/* Complete the last block of the last run with zeros. */
static void queue_pad(struct queue *q)
{
	struct run *r = q->run_count ? &q->run[q->run_count - 1] : NULL;

	if (r)
		queue_iov(q, log_zeros, record_align(r->off + r->len) - (r->off + r->len));
}

/* The next bytes go to off in s. */
static void queue_seek(struct queue *q, struct segment *s, uint32_t off)
{
	struct run *r = q->run_count ? &q->run[q->run_count - 1] : NULL;

	vs_assert(off >= s->cut); /* E21 */
	if (r && r->seg == s) {
		vs_assert(off >= r->off + r->len && off - (r->off + r->len) < RECORD_BLOCK);
		queue_iov(q, log_zeros, off - (r->off + r->len));
		return;
	}
	queue_pad(q);
	vs_assert(q->run_count < LOG_QUEUE_RUNS);
	q->run[q->run_count++] = (struct run){.seg = s, .off = off, .iov_first = q->iov_count};
}

static bool queue_has_room(const struct queue *q, uint32_t head_len)
{
	return q->len + head_len + RECORD_ROLL_LEN + 16 <= LOG_QUEUE_BYTES &&
	       q->iov_count + LOG_ORDER_IOV <= LOG_QUEUE_IOV && q->run_count + 2 <= LOG_QUEUE_RUNS;
}

/* --- ordering */

/* Whether the active segment takes a record; E24: the last block is left for the ROLL. */
static bool fits(const struct log *l, uint32_t len) REQUIRES(l->mutex)
{
	return !l->leave && len <= l->active->bytes - RECORD_BLOCK - l->tail;
}

enum vs_err log_room(struct log *l, size_t meta_len, size_t data_len, enum log_claim claim)
{
	enum vs_err err = VS_OK;
	uint32_t len, keep, margin;
	bool short_of;

	if (meta_len > LOG_META_MAX || data_len > LOG_DATA_MAX)
		return VS_ERR_TOOBIG;
	len = record_len((uint32_t)meta_len, (uint32_t)data_len);
	if (len > l->config.segment_bytes - 2 * RECORD_BLOCK)
		return VS_ERR_TOOBIG;
	mutex_lock(&l->mutex);
	if (!fits(l, len))
		segment_drop_missing_spares(l, false);
	keep = claim == LOG_MAY_USE_RESERVE ? 0 : l->config.reserve_segments;
	keep -= claim == LOG_MAY_BORROW;
	margin = claim == LOG_MAY_USE_FREE ? l->config.margin_bytes : 0;
	/*
	 * A segment that deletes took from the reserve is theirs: filled with new
	 * data it would never come back, and in the end nothing could be deleted
	 * on a full disk (F84).
	 */
	short_of = l->spare_count < keep || (!fits(l, len + margin) && l->spare_count == keep);
	if (l->stopped) {
		err = VS_ERR_STOPPED;
	} else if (!queue_has_room(l->filling,
				   record_head_len((uint32_t)meta_len, (uint32_t)data_len))) {
		err = VS_ERR_BUSY;
	} else if (short_of) {
		/* said once for each log_prepare that failed: the next one tries again (P7) */
		err = l->nospc ? VS_ERR_NOSPC : VS_ERR_BUSY;
		l->nospc = false;
	}
	mutex_unlock(&l->mutex);
	return err;
}

/* Encode the record at the tail into the queue; returns where its data stands. */
static uint32_t put_record(struct log *l, const struct log_append *a, uint64_t index)
	REQUIRES(l->mutex)
{
	uint32_t meta_len = (uint32_t)a->meta.len, data_len = (uint32_t)a->data.len;
	uint32_t table_len = record_table_len(data_len);
	uint32_t head = record_head_len(meta_len, data_len), len = record_len(meta_len, data_len);
	struct queue *q = l->filling;
	uint8_t *to = q->buf + q->len;
	struct record r = {
		.type = a->type,
		.cluster_id = l->config.cluster_id,
		.segment = l->active->info.id,
		.term = a->term,
		.index = index,
		.synced = l->vouched,
		.meta_len = meta_len,
		.data_len = data_len,
		.prev_crc = l->prev_crc,
		.meta_crc = checksum_crc32c(a->meta.p, meta_len),
		.table_crc = checksum_crc32c(a->table, table_len),
	};

	vs_assert(l->tail % 8 == 0 && l->tail + len <= l->active->bytes); /* E24 */
	record_encode(&r, to);
	if (meta_len)
		memcpy(to + LOG_RECORD_HEADER, a->meta.p, meta_len);
	if (table_len)
		memcpy(to + LOG_RECORD_HEADER + meta_len, a->table, table_len);
	queue_seek(q, l->active, l->tail);
	q->run[q->run_count - 1].last =
		(struct record_trace){r.segment, l->tail, r.prev_crc, r.header_crc};
	queue_iov(q, to, head);
	q->len += head;
	queue_iov(q, a->data.p, data_len);
	memset(q->buf + q->len, 0, len - head - data_len);
	queue_iov(q, q->buf + q->len, len - head - data_len);
	q->len = (q->len + len - head - data_len + 7) & ~7u;
	l->tail += len;
	l->prev_crc = r.header_crc;
	l->end = record_place(l->active->info.id, l->tail);
	l->active->info.used_bytes = l->tail;
	return l->tail - len + head;
}

/* Seal the active segment and go on in the next one. */
static void roll(struct log *l) REQUIRES(l->mutex)
{
	struct segment *next = segment_spare(l, false);
	const uint64_t now_ns = l->env->ops->now_mono_ns(l->env);
	uint8_t id[8];

	vs_assert(next && next->info.id > l->active->info.id); /* E22 */
	put_le64(id, next->info.id);
	put_record(l,
		   &(struct log_append){.type = LOG_ROLL,
					.term = l->term,
					.meta = bytes_of(id, sizeof id)},
		   l->last);
	l->active->info.state = LOG_SEG_SEALED;
	l->active->streamed = l->large_bytes > l->active->bytes / 2 &&
			      now_ns - l->roll_ns < l->large_bytes * LOG_STREAM_NS_PER_BYTE;
	l->active = next;
	next->info.state = LOG_SEG_ACTIVE;
	l->spare_count--;
	l->tail = RECORD_BLOCK;
	l->leave = false;
	l->large_bytes = 0;
	l->roll_ns = now_ns;
}

enum vs_err log_order(struct log *l, const struct log_append *a, uint64_t *index,
		      struct log_place *data)
{
	uint32_t off;

	bool entry = record_is_entry(a->type);

	vs_assert(entry || a->type == LOG_HARD || a->type == LOG_CUT);
	vs_assert(a->meta.len <= LOG_META_MAX && a->data.len <= LOG_DATA_MAX);
	mutex_lock(&l->mutex);
	if (l->stopped) {
		mutex_unlock(&l->mutex);
		return VS_ERR_STOPPED; /* E29 */
	}
	vs_assert(a->type == LOG_CUT ? a->term <= l->term && *index <= l->last
				     : a->term >= l->term); /* E28 */
	vs_assert(queue_has_room(l->filling,
				 record_head_len((uint32_t)a->meta.len, (uint32_t)a->data.len)));
	if (!fits(l, record_len((uint32_t)a->meta.len, (uint32_t)a->data.len)))
		roll(l);
	l->term = a->term;
	l->last = a->type == LOG_CUT ? *index : l->last + entry;
	off = put_record(l, a, l->last);
	if (entry && !l->active->info.first_index)
		l->active->info.first_index = l->last;
	l->active->info.last_index = l->last;
	l->filling->last = ++l->ordered;
	l->large_bytes += a->data.len >= LOG_LARGE_BYTES ? a->data.len : 0;
	l->stats.records++;
	*index = l->last;
	*data = (struct log_place){l->active->info.id, off};
	mutex_unlock(&l->mutex);
	return VS_OK;
}

/* --- writing */

enum vs_err write_all(struct log *l, struct segment *s, const struct iovec *iov, uint32_t count,
		      uint64_t off)
{
	enum vs_err err = VS_OK;

	for (uint32_t n; !err && count; count -= n, iov += n) {
		uint64_t len = 0;

		for (n = 0; n < count && n < LOG_WRITE_IOV; n++)
			len += iov[n].iov_len;
		vs_assert(off >= RECORD_BLOCK && off + len <= s->bytes); /* E23, E24 */
		err = l->env->ops->pwritev(s->file, iov, (int)n, off);
		off += len;
	}
	return err == VS_ERR_NOSPC ? VS_ERR_IO_WRITE : err;
}

/*
 * A sync of blocks that were only allocated must also update the file's metadata.  While syncs
 * are small, zeros ahead of the end let many of them share one such update.  Releases the mutex.
 */
static enum vs_err zero_ahead(struct log *l, struct segment *s, uint32_t end) REQUIRES(l->mutex)
{
	struct iovec iov[LOG_ZERO_AHEAD];
	uint32_t count = 0;
	enum vs_err err;

	vs_assert(l->writing && end % RECORD_BLOCK == 0);
	if (end <= s->unwritten || s != l->active || l->small_streak < LOG_SMALL_STREAK)
		return VS_OK;
	for (s->unwritten = end; count < LOG_ZERO_AHEAD && s->unwritten < s->bytes;
	     s->unwritten += RECORD_BLOCK)
		iov[count++] = (struct iovec){(void *)(uintptr_t)log_zeros, RECORD_BLOCK};
	mutex_unlock(&l->mutex);
	err = write_all(l, s, iov, count, end);
	mutex_lock(&l->mutex);
	return err;
}

/* Whether no trace is left of a record in s, which is pinned.  Damage is found by other means. */
static bool has_vanished(const struct log *l, const struct segment *s, struct record_trace r,
			 enum log_layer layer)
{
	const struct env_ops *ops = l->env->ops;
	uint8_t header[LOG_RECORD_HEADER] = {0};
	size_t got;

	return r.segment && l->env->is_exposed &&
	       (layer == LOG_ON_DEVICE
			? ops->read_direct(s->file, header, sizeof header, r.off)
			: !ops->pread(s->file, header, sizeof header, r.off, &got)) &&
	       !record_resembles(header, r.prev_crc, r.header_crc);
}

/* A recycled file has none. */
static struct record_trace last_written(const struct segment *s)
{
	return s->last.segment == s->info.id ? s->last : (struct record_trace){0};
}

bool log_is_overwritten(struct log *l, uint64_t first_segment, enum log_layer layer)
{
	bool overwritten = false;

	mutex_lock(&l->mutex);
	for (uint64_t id = first_segment; id <= l->active->info.id && !overwritten; id++) {
		struct segment *s = segment_find(l, id);
		struct record_trace last;

		if (!s || !last_written(s).segment || segment_pin(l, s))
			continue;
		last = last_written(s);
		mutex_unlock(&l->mutex);
		overwritten = has_vanished(l, s, last, layer);
		mutex_lock(&l->mutex);
		segment_unpin(l, s);
	}
	mutex_unlock(&l->mutex);
	return overwritten;
}

static enum vs_err write_run(struct log *l, struct queue *q, const struct run *r) REQUIRES(l->mutex)
{
	const struct record_trace previous = last_written(r->seg);
	enum vs_err err = segment_pin(l, r->seg);

	if (err)
		return err;
	mutex_unlock(&l->mutex);
	err = write_all(l, r->seg, q->iov + r->iov_first, r->iov_count, r->off);
	/* No start would reach records behind a gap.  A check before the write could miss one. */
	if (!err && has_vanished(l, r->seg, previous, LOG_IN_CACHE))
		err = VS_ERR_IO_SYNC;
	mutex_lock(&l->mutex);
	r->seg->last = r->last;
	if (!err)
		err = zero_ahead(l, r->seg, r->off + r->len);
	/* after the write: a sync that began before it must not take the mark away (E25) */
	segment_dirty(l, &l->dirty, r->seg);
	segment_unpin(l, r->seg);
	l->stats.bytes_written += r->len;
	return err;
}

enum vs_err write_queue(struct log *l, bool cut)
{
	struct queue *q = l->filling;
	enum vs_err err = VS_OK;

	vs_assert(!l->writing && !l->stopped); /* E29 */
	/* the sync that follows makes the tail block durable: leave it alone from now on (E21) */
	if (cut)
		l->tail = l->active->cut = record_align(l->tail);
	if (!q->run_count)
		return VS_OK;
	queue_pad(q);
	l->filling = q == &l->queues[0] ? &l->queues[1] : &l->queues[0];
	vs_assert(!l->filling->run_count && !l->filling->len);
	l->writing = true;
	for (uint32_t i = 0; !err && i < q->run_count; i++)
		err = write_run(l, q, &q->run[i]);
	l->writing = false;
	if (err) {
		log_stop(l, err);
		return err;
	}
	vs_assert(q->last > l->written && q->last <= l->ordered); /* E20 */
	l->written = q->last;
	q->len = q->iov_count = q->run_count = 0;
	cond_broadcast(&l->wrote);
	return VS_OK;
}

enum vs_err write_until(struct log *l, uint64_t count)
{
	enum vs_err err = VS_OK;

	vs_assert(count <= l->ordered);
	while (!l->stopped && l->written < count) {
		if (l->writing)
			cond_wait(&l->wrote, &l->mutex);
		else
			err = write_queue(l, false);
	}
	/* data of the caller may still be on its way to the kernel */
	while (l->stopped && l->writing)
		cond_wait(&l->wrote, &l->mutex);
	if (err)
		return err;
	return l->stopped ? VS_ERR_STOPPED : VS_OK;
}

enum vs_err log_write(struct log *l, uint64_t index)
{
	enum vs_err err;

	mutex_lock(&l->mutex);
	err = write_until(l, log_count_of(l, index));
	mutex_unlock(&l->mutex);
	return err;
}
