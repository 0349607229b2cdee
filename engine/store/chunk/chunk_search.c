#include "engine/store/chunk/chunk_search.h"

#include "engine/store/chunk_record.h"
#include "engine/store/replog_int.h"
#include "engine/store/state/integrity.h"
#include "engine/store/state/state.h"
#include "engine/store/store_int.h"

#include <stdlib.h>

struct search {
	struct chunk_id id;
	struct log_place place; /* segment 0: not found */
	uint32_t len;
	uint8_t table[CHUNK_VALUE_MAX];
};

static void take(struct search *q, const struct log_record *rec, uint32_t off, uint32_t len)
{
	const size_t table_len = 4 * (size_t)checksum_blocks(len);

	if (off % CHECKSUM_BLOCK || (uint64_t)off + len > rec->data_len ||
	    table_len > sizeof q->table)
		return;
	q->place = (struct log_place){rec->data.segment, rec->data.off + off};
	q->len = len;
	memcpy(q->table, rec->table + 4 * (size_t)(off / CHECKSUM_BLOCK), table_len);
}

static enum vs_err look_at_record(void *arg, const struct log_record *rec)
{
	const uint8_t *meta = rec->meta.p;
	struct search *q = arg;
	struct txn_reader r;
	struct txn_item it;

	if (rec->type == LOG_VALUE && rec->meta.len == 12 && get_le64(meta) == q->id.index &&
	    get_le32(meta + 8) == q->id.data_off)
		take(q, rec, 0, rec->data_len);
	if (rec->type != LOG_TXN || rec->index != q->id.index || txn_reader_init(&r, rec->meta))
		return VS_OK;
	while (txn_reader_next(&r, &it) == VS_OK)
		if (it.kind == TXN_CHUNK && it.data_off == q->id.data_off)
			take(q, rec, it.data_off, it.len);
	return VS_OK;
}

static bool may_hold(const struct log_segment *segment, uint64_t index)
{
	if (segment->state == LOG_SEG_SPARE)
		return false;
	return segment->kind != LOG_KIND_LOG || segment->state == LOG_SEG_ACTIVE ||
	       (segment->first_index <= index && index <= segment->last_index);
}

/*
 * A moved copy counts before an entry, which it may have replaced because of damage.  Otherwise the
 * last record counts: an earlier one may be of an entry that was superseded.
 */
static enum vs_err search_log(struct store *s, struct search *q)
{
	static const uint8_t kinds[] = {LOG_KIND_VALUE, LOG_KIND_LOG};
	uint32_t count;
	struct log_segment *segments = store_segments(s, &count);
	enum vs_err doubt = VS_OK;

	if (!segments)
		return VS_ERR_NOMEM;
	for (size_t k = 0; k < sizeof kinds && !q->place.segment; k++) {
		for (const struct log_segment *g = segments; g < segments + count; g++) {
			enum vs_err err;

			if (g->kind != kinds[k] || g->id < q->place.segment ||
			    !may_hold(g, q->id.index))
				continue;
			err = log_walk_any(s->log, g->id, look_at_record, q);
			doubt = err ? err : doubt;
		}
	}
	free(segments);
	if (q->place.segment)
		return VS_OK;
	return doubt ? doubt : VS_ERR_CORRUPT_CHUNK;
}

static enum vs_err read_found(struct store *s, const struct search *q, uint32_t off, uint32_t len,
			      uint8_t **out)
{
	uint8_t *buf;
	enum vs_err err;

	if (!len || off % CHECKSUM_BLOCK || (uint64_t)off + len > q->len)
		return VS_ERR_RANGE;
	buf = malloc(len);
	err = buf ? log_read(s->log, 0, q->place, off, buf, len) : VS_ERR_NOMEM;
	if (!err && !chunk_matches(buf, len, q->table + 4 * (size_t)(off / CHECKSUM_BLOCK)))
		err = VS_ERR_CORRUPT_CHUNK;
	if (err)
		free(buf);
	else
		*out = buf;
	return err;
}

enum vs_err store_chunk_search(struct store *s, struct chunk_id id, uint32_t off, uint32_t *len,
			       uint8_t **out)
{
	struct search q = {.id = id};
	enum vs_err err = search_log(s, &q);

	if (!err && !*len)
		*len = q.len;
	if (!err)
		err = read_found(s, &q, off, *len, out);
	/* This lets the others see that they lose nothing when this replica is rebuilt. */
	if (err == VS_ERR_CORRUPT_CHUNK)
		integrity_set_damaged(s, id, true);
	return err;
}

static enum vs_err search_entry(struct store *s, const struct replog_slot *slot, struct search *q)
{
	const uint32_t head_len = record_head_len(slot->meta_len, slot->data_len);
	uint8_t *head = malloc(head_len);
	enum vs_err err = head ? log_read(s->log, 0, (struct log_place){slot->segment, slot->off},
					  0, head, head_len)
			       : VS_ERR_NOMEM;

	if (!err)
		err = look_at_record(
			q, &(struct log_record){.type = slot->type,
						.index = q->id.index,
						.meta = bytes_of(head + LOG_RECORD_HEADER,
								 slot->meta_len),
						.table = head + LOG_RECORD_HEADER + slot->meta_len,
						.data = {slot->segment, slot->off + head_len},
						.data_len = slot->data_len});
	free(head);
	return err || q->place.segment ? err : VS_ERR_NOENT;
}

static enum vs_err search_unapplied(struct store *s, struct search *q)
{
	struct replog_slot slot;

	return s->replog && replog_find(s->replog, q->id.index, &slot) ? search_entry(s, &slot, q)
								       : VS_ERR_NOENT;
}

enum vs_err store_chunk_get_unapplied(struct store *s, struct chunk_id id,
				      uint8_t table[CHUNK_VALUE_MAX], struct chunk_record *out)
{
	struct search q = {.id = id};
	const enum vs_err err = search_unapplied(s, &q);

	if (err)
		return err;
	memcpy(table, q.table, 4 * (size_t)checksum_blocks(q.len));
	*out = (struct chunk_record){.place = q.place, .len = q.len, .table = table};
	return VS_OK;
}

enum vs_err store_chunk_read_unapplied(struct store *s, struct chunk_id id, uint32_t off,
				       uint32_t *len, uint8_t **out)
{
	struct search q = {.id = id};
	const enum vs_err err = search_unapplied(s, &q);

	if (err)
		return err;
	if (!*len)
		*len = q.len;
	return read_found(s, &q, off, *len, out);
}
