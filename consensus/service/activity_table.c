#include "consensus/service/activity_table.h"

#include "engine/base/array.h"
#include "engine/base/assert.h"

#include <stdlib.h>

#define HEADER_LEN 12u
#define ROW_LEN_MAX (2u + ACTIVITY_NAME_MAX + METER_COUNTS_LEN)

const char *activity_group_name(enum activity_group group)
{
	static const char *const names[] = {"volume", "client", "key"};

	vs_assert(group < ACTIVITY_GROUPS);
	return names[group];
}

void activity_table_clear(struct activity_table *t)
{
	for (enum activity_group g = 0; g < ACTIVITY_GROUPS; g++)
		free(t->group[g].row);
	memset(t, 0, sizeof *t);
}

/* Of the first row whose name is not below this one. */
static uint32_t position_of(const struct activity_rows *rows, const char *name)
{
	uint32_t low = 0, high = rows->count;

	while (low < high) {
		const uint32_t middle = low + (high - low) / 2;

		if (strcmp(rows->row[middle].name, name) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

struct activity_row *activity_rows_find(const struct activity_rows *rows, const char *name)
{
	const uint32_t at = position_of(rows, name);

	return at < rows->count && !strcmp(rows->row[at].name, name) ? &rows->row[at] : NULL;
}

struct activity_row *activity_rows_get(struct activity_rows *rows, const char *name)
{
	struct activity_row *row = activity_rows_find(rows, name);
	const size_t len = strlen(name);
	uint32_t at;

	vs_assert(len <= ACTIVITY_NAME_MAX);
	if (row)
		return row;
	if (!array_reserve(rows->row, rows->cap, rows->count + 1))
		return NULL;
	at = position_of(rows, name);
	row = &rows->row[at];
	memmove(row + 1, row, (rows->count++ - at) * sizeof *row);
	memset(row, 0, sizeof *row);
	memcpy(row->name, name, len + 1);
	return row;
}

uint8_t *activity_table_encode(const struct activity_table *t, size_t *len)
{
	uint32_t count = 0;
	struct writer w;
	uint8_t *buf;
	size_t cap;

	for (enum activity_group g = 0; g < ACTIVITY_GROUPS; g++)
		count += t->group[g].count;
	cap = HEADER_LEN + (size_t)count * ROW_LEN_MAX + (size_t)METER_CELLS * METER_CELL_LEN;
	buf = malloc(cap);
	if (!buf)
		return NULL;
	w = writer_of(buf, cap);
	writer_le64(&w, t->epoch);
	writer_le32(&w, count);
	for (enum activity_group g = 0; g < ACTIVITY_GROUPS; g++) {
		for (uint32_t i = 0; i < t->group[g].count; i++) {
			const struct activity_row *row = &t->group[g].row[i];

			writer_u8(&w, (uint8_t)g);
			writer_u8(&w, (uint8_t)strlen(row->name));
			writer_bytes(&w, row->name, strlen(row->name));
			meter_counts_encode(&w, &row->counts);
		}
	}
	for (uint32_t i = 0; i < METER_CELLS; i++) {
		if (t->latency.cell[i]) {
			writer_le16(&w, (uint16_t)i);
			writer_le64(&w, t->latency.cell[i]);
		}
	}
	vs_assert(!w.bad);
	*len = w.len;
	return buf;
}

/* A group that this release does not know is skipped. */
static enum vs_err VS_MUST_USE decode_row(struct reader *r, struct activity_table *out)
{
	const uint8_t group = reader_u8(r);
	const uint8_t len = reader_u8(r);
	const void *text = reader_take(r, len);
	const struct meter_counts counts = meter_counts_decode(r);
	char name[ACTIVITY_NAME_MAX + 1] = "";
	struct activity_row *row;

	if (r->bad || len > ACTIVITY_NAME_MAX)
		return VS_ERR_BAD_FRAME;
	if (group >= ACTIVITY_GROUPS)
		return VS_OK;
	if (out->group[group].count > ACTIVITY_ROWS_MAX)
		return VS_ERR_BAD_FRAME;
	memcpy(name, text, len);
	row = activity_rows_get(&out->group[group], name);
	if (!row)
		return VS_ERR_NOMEM;
	row->counts = counts;
	return VS_OK;
}

enum vs_err activity_table_decode(struct bytes encoded, struct activity_table *out)
{
	struct reader r = reader_of(encoded.p, encoded.len);
	struct meter_item item;

	out->epoch = reader_le64(&r);
	for (uint32_t count = reader_le32(&r); count; count--) {
		const enum vs_err err = decode_row(&r, out);

		if (err)
			return err;
	}
	while (meter_next_item(&r, &item))
		if (item.tag < METER_CELLS)
			out->latency.cell[item.tag] = item.number;
	return r.bad ? VS_ERR_BAD_FRAME : VS_OK;
}

/* A row that was forgotten in between has begun at zero. */
static struct meter_counts change_of(const struct activity_rows *before,
				     const struct activity_row *now)
{
	const struct activity_row *old = activity_rows_find(before, now->name);
	struct meter_counts c = now->counts;

	if (old && old->counts.operations <= c.operations) {
		c.operations -= old->counts.operations;
		c.read_bytes -= old->counts.read_bytes;
		c.written_bytes -= old->counts.written_bytes;
		c.duration_ns -= old->counts.duration_ns;
	}
	return c;
}

enum vs_err activity_table_add_change(struct activity_table *sum,
				      const struct activity_table *before,
				      const struct activity_table *now)
{
	vs_assert(before->epoch == now->epoch);
	for (uint32_t i = 0; i < METER_CELLS; i++)
		sum->latency.cell[i] += now->latency.cell[i] - before->latency.cell[i];
	for (enum activity_group g = 0; g < ACTIVITY_GROUPS; g++) {
		for (uint32_t i = 0; i < now->group[g].count; i++) {
			const struct activity_row *from = &now->group[g].row[i];
			const struct meter_counts c = change_of(&before->group[g], from);
			struct activity_row *row;

			if (!c.operations && !c.read_bytes && !c.written_bytes)
				continue;
			row = activity_rows_get(&sum->group[g], from->name);
			if (!row)
				return VS_ERR_NOMEM;
			meter_counts_add(&row->counts, &c);
		}
	}
	return VS_OK;
}
