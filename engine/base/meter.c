#include "engine/base/meter.h"

#include "engine/base/assert.h"
#include "engine/base/bytes.h"

#define BLOCK_ITEM_LEN (METER_CELL_LEN + METER_COUNTS_LEN)

_Static_assert(METER_CELLS < METER_BLOCK_TAG, "a tag tells the two kinds of items apart");
_Static_assert((METER_SLOTS + 1) * BLOCK_ITEM_LEN + METER_CELLS * METER_CELL_LEN <
		       METER_REPORTS_MAX * (METER_REPORT_MAX - BLOCK_ITEM_LEN),
	       "so many reports hold everything");

void meter_counts_add(struct meter_counts *sum, const struct meter_counts *more)
{
	sum->operations += more->operations;
	sum->read_bytes += more->read_bytes;
	sum->written_bytes += more->written_bytes;
	sum->duration_ns += more->duration_ns;
}

void meter_counts_encode(struct writer *w, const struct meter_counts *c)
{
	writer_le64(w, c->operations);
	writer_le64(w, c->read_bytes);
	writer_le64(w, c->written_bytes);
	writer_le64(w, c->duration_ns);
}

struct meter_counts meter_counts_decode(struct reader *r)
{
	struct meter_counts c;

	c.operations = reader_le64(r);
	c.read_bytes = reader_le64(r);
	c.written_bytes = reader_le64(r);
	c.duration_ns = reader_le64(r);
	return c;
}

bool meter_next_item(struct reader *r, struct meter_item *out)
{
	if (r->off == r->len)
		return false;
	out->tag = reader_le16(r);
	out->number = reader_le64(r);
	out->counts =
		out->tag == METER_BLOCK_TAG ? meter_counts_decode(r) : (struct meter_counts){0};
	return !r->bad;
}

void meter_init(struct meter *m)
{
	mutex_init(&m->mutex);
}

void meter_fini(struct meter *m)
{
	hash_fini(&m->used);
	mutex_fini(&m->mutex);
}

static struct meter_slot *find_slot(struct meter *m, uint64_t first_id) REQUIRES(m->mutex)
{
	struct meter_slot *s = hash_find(&m->used, first_id);

	if (!s && m->used.count >= METER_SLOTS) {
		first_id = METER_UNKNOWN_ID;
		s = hash_find(&m->used, first_id);
	}
	if (!s) {
		s = &m->slot[m->used.count];
		hash_add(&m->used, &s->link, first_id);
	}
	return s;
}

void meter_add(struct meter *m, unsigned kind, uint64_t id, const struct meter_counts *c)
{
	const unsigned first = kind * METER_KIND_CELLS, bucket = hist_bucket_of(c->duration_ns);

	vs_assert(kind < METER_KINDS && c->operations <= 1);
	mutex_lock(&m->mutex);
	meter_counts_add(&find_slot(m, id - id % METER_ID_BLOCK)->counts, c);
	m->latency.cell[first + bucket] += c->operations;
	m->latency.cell[first + HIST_BUCKETS] += c->duration_ns;
	m->has_news = true;
	mutex_unlock(&m->mutex);
}

static bool has_room(const struct writer *w)
{
	return w->cap - w->len >= BLOCK_ITEM_LEN;
}

static void take_items(struct meter *m, struct writer *w) REQUIRES(m->mutex)
{
	for (uint16_t i = 0; i < METER_CELLS && has_room(w); i++) {
		if (!m->latency.cell[i])
			continue;
		writer_le16(w, i);
		writer_le64(w, m->latency.cell[i]);
		m->latency.cell[i] = 0;
	}
	while (m->used.count && has_room(w)) {
		struct meter_slot *s = &m->slot[m->used.count - 1];

		writer_le16(w, METER_BLOCK_TAG);
		writer_le64(w, s->link.key);
		meter_counts_encode(w, &s->counts);
		hash_remove(&m->used, &s->link);
		s->counts = (struct meter_counts){0};
	}
	m->has_news = !has_room(w);
}

size_t meter_take(struct meter *m, uint8_t report[METER_REPORT_MAX])
{
	struct writer w = writer_of(report, METER_REPORT_MAX);

	mutex_lock(&m->mutex);
	if (m->has_news)
		take_items(m, &w);
	mutex_unlock(&m->mutex);
	vs_assert(!w.bad);
	return w.len;
}
