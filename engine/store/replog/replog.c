/* Entries in and out. */
#include "engine/store/replog_int.h"
#include "engine/store/space/reclaim.h"
#include "engine/store/space/space.h"
#include "engine/store/state/pin.h"

#define VOTES_BYTES (16u * RECORD_BLOCK) /* entries leave it for votes and starts (P7) */

_Static_assert(LOG_RECORD_HEADER >= REPLOG_HEADER, "a payload is read over a record's header");

/* --- the table --- */

enum vs_err replog_info(struct store *s, uint64_t index, uint64_t *term, uint8_t *type,
			uint32_t *payload_len)
{
	struct replog_slot slot;

	if (!replog_find(s->replog, index, &slot))
		return VS_ERR_NOENT;
	if (term)
		*term = slot.term;
	if (type)
		*type = (uint8_t)slot.type;
	if (payload_len)
		*payload_len = replog_payload_len(slot.meta_len, slot.data_len);
	return VS_OK;
}

void replog_keep(struct store *s, uint64_t index)
{
	mutex_lock(&s->replog->mutex);
	if (index != s->replog->keep)
		pins_count_release(s);
	s->replog->keep = index;
	mutex_unlock(&s->replog->mutex);
}

uint64_t replog_base(struct store *s)
{
	uint64_t index;

	mutex_lock(&s->replog->mutex);
	index = s->replog->base.index;
	mutex_unlock(&s->replog->mutex);
	return index;
}

void replog_members_key(struct key *k)
{
	static const char name[] = "members";

	key_text(k, KEY_SYSTEM, bytes_of(name, sizeof name - 1));
}

/* --- payloads --- */

uint32_t replog_payload_len(uint32_t meta_len, uint32_t data_len)
{
	return REPLOG_HEADER + meta_len + record_table_len(data_len) + data_len;
}

enum vs_err replog_decode(struct bytes payload, uint8_t type, uint64_t index, uint64_t term,
			  struct replog_entry *out)
{
	const uint8_t *p = payload.p;
	uint32_t meta_len, data_len, other;
	struct replog_entry e = {.index = index, .term = term, .type = type};

	if (payload.len < REPLOG_HEADER)
		return VS_ERR_BAD_FRAME;
	meta_len = get_le32(p);
	data_len = get_le32(p + 4);
	other = get_le32(p + 12);
	if (meta_len > LOG_META_MAX || data_len > LOG_DATA_MAX ||
	    payload.len != replog_payload_len(meta_len, data_len))
		return VS_ERR_BAD_FRAME;
	if (other && (other > UINT8_MAX || !record_is_entry((uint8_t)other) ||
		      (type != LOG_TXN && other != type)))
		return VS_ERR_BAD_FRAME;
	if (other)
		e.type = (uint8_t)other;
	e.meta = bytes_of(p + REPLOG_HEADER, meta_len);
	e.table = p + REPLOG_HEADER + meta_len;
	e.data = bytes_of(e.table + record_table_len(data_len), data_len);
	if (checksum_crc32c(e.meta.p, meta_len) != get_le32(p + 8) ||
	    !chunk_matches(e.data.p, data_len, e.table))
		return VS_ERR_BAD_FRAME;
	*out = e;
	return VS_OK;
}

enum vs_err replog_read(struct store *s, uint64_t index, void *buf, uint32_t cap, uint32_t *len)
{
	/* a record is its header, then just what a payload has behind its own */
	const uint32_t skip = LOG_RECORD_HEADER - REPLOG_HEADER;
	struct replog_entry e;
	struct replog_slot slot;
	uint8_t *p = buf;
	uint32_t meta_crc, header_crc;
	enum vs_err err;

	if (!replog_find(s->replog, index, &slot))
		return VS_ERR_NOENT;
	*len = replog_payload_len(slot.meta_len, slot.data_len);
	if (*len > cap)
		return VS_ERR_RANGE;
	err = log_read(s->log, 0, (struct log_place){slot.segment, slot.off}, skip, buf, *len);
	if (err)
		return err == VS_ERR_STALE ? VS_ERR_NOENT : err;
	meta_crc = get_le32(p + 60 - skip);
	header_crc = get_le32(p + 68 - skip);
	put_le32(p, slot.meta_len);
	put_le32(p + 4, slot.data_len);
	put_le32(p + 8, meta_crc);
	put_le32(p + 12, slot.type == LOG_TXN ? 0 : slot.type);
	err = replog_decode(bytes_of(buf, *len), (uint8_t)slot.type, index, slot.term, &e);
	/* a read that went astray may bring another sound record of this length */
	return err || header_crc != slot.crc ? VS_ERR_CORRUPT_RECORD : VS_OK;
}

enum vs_err replog_read_unverified(struct store *s, uint64_t index, uint8_t *buf, uint32_t len)
{
	struct replog_slot slot;
	uint32_t part;

	if (!replog_find(s->replog, index, &slot) ||
	    len != replog_payload_len(slot.meta_len, slot.data_len))
		return VS_ERR_NOENT;
	memset(buf, 0, REPLOG_HEADER);
	for (uint32_t at = REPLOG_HEADER; at < len; at += part) {
		const uint32_t off = slot.off + LOG_RECORD_HEADER + (at - REPLOG_HEADER);
		enum vs_err err;

		part = RECORD_BLOCK - off % RECORD_BLOCK;
		part = part < len - at ? part : len - at;
		err = log_read(s->log, 0, (struct log_place){slot.segment, off}, 0, buf + at, part);
		if (err == VS_ERR_IO_READ)
			memset(buf + at, 0, part);
		else if (err)
			return VS_ERR_NOENT;
	}
	return VS_OK;
}

/* --- writing --- */

enum vs_err replog_put_state(struct store *s, const struct replog_state *st)
{
	struct replog *r = s->replog;
	uint8_t meta[LOG_HARD_LEN] = {0};
	struct replog_state next = *st;
	struct log_append a = {.type = LOG_HARD, .meta = bytes_of(meta, sizeof meta)};
	struct log_position now;
	struct log_place place;
	uint64_t nonce, index;
	enum vs_err err;

	s->env->ops->random(s->env, &nonce, sizeof nonce);
	mutex_lock(&r->mutex);
	next.number = r->state.number + 1;
	mutex_unlock(&r->mutex);
	log_position_now(s->log, &now);
	a.term = now.term;
	replog_state_encode(&next, nonce, meta);
	err = store_append(s, &a, &index, &place);
	if (err)
		return err;
	mutex_lock(&r->mutex);
	vs_assert(next.hard.term >= r->state.hard.term); /* F11 */
	r->state = next;
	mutex_unlock(&r->mutex);
	return VS_OK;
}

/* Drop the entries behind index. */
static enum vs_err cut(struct store *s, uint64_t index)
{
	struct replog *r = s->replog;
	struct log_append a = {.type = LOG_CUT, .term = replog_term(r, index)};
	struct log_place place;

	mutex_lock(&r->mutex);
	r->last = index;
	mutex_unlock(&r->mutex);
	return store_append(s, &a, &index, &place);
}

/* Order e, which follows entry last, and note where it stands. */
static enum vs_err append(struct store *s, const struct replog_entry *e, uint64_t last)
{
	struct log_append a = {e->type, e->term, e->meta, e->data, e->table};
	struct replog *r = s->replog;
	struct log_position now;
	struct log_place place;
	uint64_t index;
	enum vs_err err;

	vs_assert(e->index == last + 1 && record_is_entry(e->type));
	mutex_lock(&r->mutex);
	err = replog_grow(r, last);
	mutex_unlock(&r->mutex);
	if (!err)
		err = store_append(s, &a, &index, &place);
	if (err)
		return err;
	vs_assert(index == e->index);
	log_position_now(s->log, &now);
	mutex_lock(&r->mutex);
	r->slot[index & (r->cap - 1)] = (struct replog_slot){
		.segment = place.segment,
		.term = e->term,
		.off = place.off - record_head_len((uint32_t)e->meta.len, (uint32_t)e->data.len),
		.crc = now.prev_crc,
		.data_len = (uint32_t)e->data.len,
		.meta_len = (uint32_t)e->meta.len,
		.type = e->type,
	};
	mutex_unlock(&r->mutex);
	return VS_OK;
}

/* Read the header of an entry into *h, and correct it on disk if need be. */
static enum vs_err repair_header(struct store *s, const struct replog_slot *slot, struct record *h)
{
	const struct log_place place = {slot->segment, slot->off};
	uint8_t head[LOG_RECORD_HEADER];
	enum vs_err err = log_read(s->log, 0, place, 0, head, sizeof head);
	bool intact;

	if (err)
		return err;
	intact = record_decode(head, h);
	if (!record_correct(head, h) || h->header_crc != slot->crc)
		return VS_ERR_CORRUPT_RECORD;
	return intact ? VS_OK : log_rewrite(s->log, place, &(struct iovec){head, sizeof head}, 1);
}

/* Put e back where it was; the header that is there says what belongs behind it. */
static enum vs_err repair_body(struct store *s, const struct replog_slot *slot,
			       const struct record *h, const struct replog_entry *e)
{
	uint32_t meta_len = (uint32_t)e->meta.len, data_len = (uint32_t)e->data.len;
	struct iovec iov[3] = {{(void *)(uintptr_t)e->meta.p, meta_len},
			       {(void *)(uintptr_t)e->table, record_table_len(data_len)},
			       {(void *)(uintptr_t)e->data.p, data_len}};

	if (h->term != e->term || h->meta_len != meta_len || h->data_len != data_len ||
	    h->meta_crc != checksum_crc32c(e->meta.p, meta_len) ||
	    h->table_crc != checksum_crc32c(e->table, record_table_len(data_len)))
		return VS_ERR_CORRUPT_RECORD;
	return log_rewrite(s->log, (struct log_place){slot->segment, slot->off + LOG_RECORD_HEADER},
			   iov, 3);
}

/*
 * The next start cannot read past that entry, so a checkpoint saves what is applied.  If that
 * includes the entry, the log begins after it.  Otherwise `cause` is returned.
 */
static enum vs_err give_up(struct store *s, uint64_t index, enum vs_err cause)
{
	const bool is_applied = index <= store_last_index(s);
	struct replog *r = s->replog;

	mutex_lock(&r->mutex);
	if (is_applied && index > r->given_up)
		r->given_up = index;
	mutex_unlock(&r->mutex);
	return !store_checkpoint(s, NULL) && is_applied ? VS_OK : cause;
}

enum vs_err replog_repair(struct store *s, uint64_t index, const struct replog_entry *e)
{
	struct replog_slot slot;
	struct record h;
	enum vs_err err;

	if (!replog_find(s->replog, index, &slot))
		return VS_OK; /* nobody needs it any more */
	err = repair_header(s, &slot, &h);
	if (!err && e)
		err = repair_body(s, &slot, &h, e);
	else if (e && (err == VS_ERR_CORRUPT_RECORD || err == VS_ERR_IO_READ))
		err = give_up(s, index, err);
	return err == VS_ERR_STALE ? VS_OK : store_stop_if_fatal(s, err);
}

struct copies {
	uint32_t count;
	size_t stride; /* from a byte of one copy to the same byte of the next */
};

/* The value that most copies have at first, if there is one (Boyer and Moore's vote). */
static uint8_t majority_byte(struct copies c, const uint8_t *first)
{
	uint32_t lead = 0;
	uint8_t value = 0;

	for (uint32_t i = 0; i < c.count; i++) {
		if (!lead)
			value = first[i * c.stride];
		lead = first[i * c.stride] == value ? lead + 1 : lead - 1;
	}
	return value;
}

/* Make a part of the first copy match crc: take it from an intact copy, or else vote on each byte.
 */
static bool merge_part(struct copies c, uint8_t *first, uint32_t len, uint32_t crc)
{
	for (uint32_t i = 0; i < c.count; i++) {
		if (checksum_crc32c(first + i * c.stride, len) == crc) {
			memmove(first, first + i * c.stride, len);
			return true;
		}
	}
	for (uint32_t at = 0; at < len; at++)
		first[at] = majority_byte(c, first + at);
	return checksum_crc32c(first, len) == crc;
}

/* *e points into the first copy. */
static bool merge_body(struct copies c, uint8_t *meta, const struct record *h,
		       struct replog_entry *e)
{
	uint8_t *table = meta + h->meta_len, *data = table + record_table_len(h->data_len);
	bool whole = merge_part(c, meta, h->meta_len, h->meta_crc) &&
		     merge_part(c, table, record_table_len(h->data_len), h->table_crc);

	for (uint32_t off = 0; whole && off < h->data_len; off += CHECKSUM_BLOCK) {
		const uint32_t left = h->data_len - off;

		whole = merge_part(c, data + off, left < CHECKSUM_BLOCK ? left : CHECKSUM_BLOCK,
				   get_le32(table + record_table_len(off)));
	}
	*e = (struct replog_entry){.index = h->index,
				   .term = h->term,
				   .type = h->type,
				   .meta = bytes_of(meta, h->meta_len),
				   .data = bytes_of(data, h->data_len),
				   .table = table};
	return whole;
}

enum vs_err replog_merge(struct store *s, uint64_t index, uint8_t *copies, uint32_t count,
			 uint32_t len)
{
	struct replog_slot slot;
	struct replog_entry e;
	struct record h;
	enum vs_err err;

	vs_assert(count > 0);
	if (!replog_find(s->replog, index, &slot))
		return VS_ERR_NOENT;
	err = repair_header(s, &slot, &h);
	if (err)
		return err == VS_ERR_STALE ? VS_ERR_NOENT : store_stop_if_fatal(s, err);
	if (len != replog_payload_len(h.meta_len, h.data_len) ||
	    !merge_body((struct copies){count, len}, copies + REPLOG_HEADER, &h, &e))
		return VS_ERR_CORRUPT_RECORD;
	return replog_repair(s, index, &e);
}

enum vs_err replog_write(struct store *s, const struct replog_write *w)
{
	struct replog *r = s->replog;
	struct replog_state st = {.hard = w->hard};
	enum vs_err err = atomic_load(&s->stopped), written;
	uint64_t last = log_last_index(s->log);

	if (err)
		return VS_ERR_STOPPED;
	if (w->hard_set)
		err = replog_put_state(s, &st);
	if (!err && w->truncate_from && w->truncate_from <= last) {
		last = w->truncate_from - 1;
		err = cut(s, last);
	}
	for (uint32_t i = 0; !err && i < w->count; i++, last++)
		err = append(s, &w->entries[i], last);
	for (uint32_t i = 0; !err && i < w->repair_count; i++)
		err = replog_repair(s, w->repair[i].index, &w->repair[i]);
	/* in any case: the queue refers to the entries' bytes */
	written = log_write(s->log, log_last_index(s->log));
	err = err ? err : written;
	if (err)
		return store_stop(s, err);
	mutex_lock(&r->mutex);
	r->last = last;
	mutex_unlock(&r->mutex);
	return VS_OK;
}

enum vs_err replog_sync(struct store *s)
{
	enum vs_err err = log_sync(s->log, log_last_index(s->log));

	if (err)
		return store_stop(s, err);
	return atomic_load(&s->stopped) ? VS_ERR_STOPPED : VS_OK;
}

bool replog_has_room(struct store *s, uint64_t bytes)
{
	return log_reserve_stays(s->log, bytes);
}

/* Whether replog_keep holds back a whole segment of applied entries. */
static bool keeps_segments(struct store *s)
{
	const uint64_t applied = store_last_index(s);
	struct replog *r = s->replog;
	uint64_t first;
	bool keeps;

	mutex_lock(&r->mutex);
	first = r->keep > r->base.index ? r->keep : r->base.index;
	keeps = first < applied &&
		replog_behind(r, first).segment != replog_behind(r, applied).segment;
	mutex_unlock(&r->mutex);
	return keeps;
}

/* Whether the cleaner can gain space later without any further entry (F84). */
static bool can_clean_later(struct store *s)
{
	return keeps_segments(s) && space_reclaimable(s).cleanable_bytes;
}

enum vs_err replog_room(struct store *s, uint64_t bytes, uint32_t entries, bool use_reserve)
{
	uint64_t all = bytes + (uint64_t)entries * (LOG_RECORD_HEADER + 8);
	/* cleaning comes first: once the reserve is used up it has nowhere to write (F84) */
	enum vs_err err = reclaim_log_space(s, all);

	if (!err || (err == VS_ERR_NOSPC && (use_reserve || !can_clean_later(s))))
		err = log_room_for(s->log, all + VOTES_BYTES);
	return store_stop_if_fatal(s, err);
}
