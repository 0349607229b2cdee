#include "engine/store/state/replog_table.h"

#include "engine/store/replog_int.h"
#include "engine/store/state/state.h"

#include <stdlib.h>

#define TABLE_FIRST 1024u

enum vs_err replog_new(struct store *s, bool lossy)
{
	struct replog *r = calloc(1, sizeof *r);

	if (!r)
		return VS_ERR_NOMEM;
	mutex_init(&r->mutex);
	r->keep = UINT64_MAX;
	r->lossy = lossy;
	if (s->log)
		log_position_now(s->log, &r->base);
	s->replog = r;
	atomic_store(&s->follows, true);
	return VS_OK;
}

void replog_free(struct store *s)
{
	struct replog *r = s->replog;

	if (!r)
		return;
	mutex_fini(&r->mutex);
	free(r->slot);
	free(r->head);
	free(r);
	s->replog = NULL;
	atomic_store(&s->follows, false);
}

bool replog_find(struct replog *r, uint64_t index, struct replog_slot *out)
{
	bool found;

	mutex_lock(&r->mutex);
	found = index > r->base.index && index <= r->last;
	if (found)
		*out = r->slot[index & (r->cap - 1)];
	mutex_unlock(&r->mutex);
	return found;
}

uint64_t replog_term(struct replog *r, uint64_t index)
{
	struct replog_slot slot;

	if (replog_find(r, index, &slot))
		return slot.term;
	vs_assert(index == r->base.index);
	return r->base.term;
}

uint64_t replog_hard_term(struct replog *r)
{
	uint64_t term;

	mutex_lock(&r->mutex);
	term = r->state.hard.term;
	mutex_unlock(&r->mutex);
	return term;
}

enum vs_err replog_grow(struct replog *r, uint64_t last)
{
	uint64_t cap = r->cap ? r->cap * 2 : TABLE_FIRST;
	struct replog_slot *slot;

	vs_assert(last >= r->base.index);
	if (last - r->base.index < r->cap)
		return VS_OK;
	slot = malloc(cap * sizeof *slot);
	if (!slot)
		return VS_ERR_NOMEM;
	for (uint64_t i = r->base.index + 1; i <= last; i++)
		slot[i & (cap - 1)] = r->slot[i & (r->cap - 1)];
	free(r->slot);
	r->slot = slot;
	r->cap = cap;
	return VS_OK;
}

struct log_position replog_behind(const struct replog *r, uint64_t index)
{
	const struct replog_slot *e;

	vs_assert(index >= r->base.index && index <= r->last);
	if (index == r->base.index)
		return r->base;
	e = &r->slot[index & (r->cap - 1)];
	return (struct log_position){
		.segment = e->segment,
		.off = e->off + record_len(e->meta_len, e->data_len),
		.prev_crc = e->crc,
		.index = index,
		.term = e->term,
	};
}

void replog_state_encode(const struct replog_state *st, uint64_t nonce, uint8_t out[LOG_HARD_LEN])
{
	struct writer w = writer_of(out, LOG_HARD_LEN);

	writer_le64(&w, st->number);
	writer_le64(&w, st->hard.term);
	writer_le32(&w, st->hard.vote);
	writer_le32(&w, st->hard.era);
	writer_le64(&w, st->hard.damage_to);
	writer_le64(&w, st->hard.damage_term);
	writer_le64(&w, st->lost_from);
	writer_le64(&w, st->lost_to);
	writer_le64(&w, nonce);
	vs_assert(!w.bad && w.len == LOG_HARD_LEN);
}

void replog_state_decode(const uint8_t in[LOG_HARD_LEN], struct replog_state *out)
{
	struct reader r = reader_of(in, LOG_HARD_LEN);

	out->number = reader_le64(&r);
	out->hard.term = reader_le64(&r);
	out->hard.vote = reader_le32(&r);
	out->hard.era = reader_le32(&r);
	out->hard.damage_to = reader_le64(&r);
	out->hard.damage_term = reader_le64(&r);
	out->lost_from = reader_le64(&r);
	out->lost_to = reader_le64(&r);
}

void replog_freeze(struct store *s, struct superblock *sb)
{
	struct replog *r = s->replog;
	struct log_position now = sb->log;
	uint64_t applied = state_applied(s), first;

	mutex_lock(&r->mutex);
	first = r->keep < applied ? r->keep : applied;
	first = first < r->given_up ? r->given_up : first;
	sb->log = replog_behind(r, applied);
	sb->log.next_segment_id = now.next_segment_id;
	sb->term = sb->log.term;
	sb->group.base = first > r->base.index ? replog_behind(r, first) : r->base;
	sb->group.mark_index = r->mark_index;
	sb->group.mark_hash = r->mark_hash;
	replog_state_encode(&r->state, 0, sb->group.hard);
	mutex_unlock(&r->mutex);
}

void replog_frozen(struct store *s, const struct superblock *sb)
{
	mutex_lock(&s->replog->mutex);
	s->replog->base = sb->group.base;
	mutex_unlock(&s->replog->mutex);
}
