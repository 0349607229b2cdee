#include "engine/store/store_int.h"

#include <stdlib.h>

#define EMPTY_STORE_SEGMENTS 5u /* its tree, first segment and spares */

enum vs_err store_set_tier(struct store *s, const struct store_tier_ops *ops, void *arg)
{
	uint32_t count = 0;
	struct log_segment *segs = ops ? store_segments(s, &count) : NULL;

	if (ops && !segs)
		return VS_ERR_NOMEM;
	rwlock_wrlock(&s->lock);
	s->absent_bytes = s->counters.live_bytes;
	for (uint32_t i = 0; i < count; i++)
		s->absent_bytes -= segs[i].live_bytes;
	rwlock_unlock(&s->lock);
	s->tier = ops;
	s->tier_arg = arg;
	free(segs);
	return VS_OK;
}

void store_keep_rebuild_space(struct store *s, bool keep)
{
	s->keep_free = keep && s->replog ? (uint64_t)EMPTY_STORE_SEGMENTS * s->segment_bytes : 0;
	log_keep_free(s->log, s->keep_free);
}

void store_count_place(struct store *s, uint64_t segment, int64_t bytes)
{
	if (segment)
		log_segment_live(s->log, segment, bytes, bytes < 0 ? -1 : 1);
	else
		s->absent_bytes += (uint64_t)bytes;
}

uint64_t store_local_bytes(struct store *s)
{
	return s->counters.live_bytes - (s->tier ? s->absent_bytes : 0);
}

bool store_tier_has(struct store *s, const struct store_pin *pin, struct chunk_id id)
{
	return s->tier && s->tier->find(s->tier_arg, pin, id) == VS_OK;
}

bool store_tier_active(struct store *s, const struct store_pin *pin)
{
	return s->tier && s->tier->active(s->tier_arg, pin);
}

enum vs_err store_tier_read(struct store *s, const struct chunk_request *r)
{
	return s->tier ? s->tier->read(s->tier_arg, r) : VS_ERR_NOENT;
}

bool store_tier_wait(struct store *s)
{
	return s->tier && s->tier->wait(s->tier_arg);
}
