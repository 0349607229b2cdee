#include "engine/store/store_trace.h"

#include "engine/store/read/read.h"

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

enum vs_err store_trace_read(struct store *s, const struct chunk_trace *t, uint8_t *buf)
{
	uint8_t table[CHUNK_VALUE_MAX];
	enum vs_err err =
		t->place.segment ? log_read(s->log, 0, t->place, 0, buf, t->len) : VS_ERR_STALE;

	if (err)
		return err;
	checksum_table(buf, t->len, table);
	return checksum_xxh3(table, (size_t)4 * checksum_blocks(t->len)) == t->hash ? VS_OK
										    : VS_ERR_STALE;
}
