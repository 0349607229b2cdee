#include "engine/store/store_trace.h"

#include "engine/log/log_hold.h"
#include "engine/store/read/read.h"
#include "engine/store/state/pin.h"

enum vs_err store_trace_take(struct store *s, uint64_t index, uint32_t data_off,
			     struct chunk_trace *out)
{
	uint8_t value[CHUNK_VALUE_MAX];
	struct chunk_record c;
	enum vs_err err = store_chunk_get(s, index, data_off, value, &c);

	if (!err)
		*out = (struct chunk_trace){c.place, c.len,
					    checksum_xxh3(c.table,
							  (size_t)4 * checksum_blocks(c.len))};
	return err;
}

bool store_trace_hold(struct store *s, const struct chunk_trace *t)
{
	return log_segment_hold(s->log, t->place.segment);
}

void store_trace_release(struct store *s, const struct chunk_trace *t)
{
	if (log_segment_release(s->log, t->place.segment))
		pins_count_release(s);
}

uint64_t store_trace_epoch(const struct store *s)
{
	return s->started_ns;
}

enum vs_err store_trace_read(struct store *s, const struct chunk_trace *t, uint8_t *buf)
{
	const enum vs_err err =
		t->place.segment ? log_read(s->log, 0, t->place, 0, buf, t->len) : VS_ERR_STALE;

	return err || store_trace_matches(t, buf) ? err : VS_ERR_STALE;
}

bool store_trace_matches(const struct chunk_trace *t, const uint8_t *buf)
{
	uint8_t table[CHUNK_VALUE_MAX];

	checksum_table(buf, t->len, table);
	return checksum_xxh3(table, (size_t)4 * checksum_blocks(t->len)) == t->hash;
}
