#include "engine/log/log_share.h"

#include "engine/log/log_int.h"

#include <stdlib.h>

/* The ids and names that are left to the old log: for its restarts, and for its cleaner. */
#define GAP_MIN 4096u
#define GAP_PER_SEGMENT 4u

enum vs_err log_create_after(const struct log_config *config, struct log *old, struct log **out)
{
	uint64_t gap, id, slot;

	mutex_lock(&old->mutex);
	gap = GAP_MIN + GAP_PER_SEGMENT * (uint64_t)old->table_count;
	id = old->next_id + gap;
	slot = old->next_slot + gap;
	mutex_unlock(&old->mutex);
	vs_assert(config->cluster_id == old->config.cluster_id);
	if (slot >= UINT32_MAX - LOG_SEGMENTS_MAX)
		return VS_ERR_NOSPC;
	return log_create_from(config, id, (uint32_t)slot, out);
}

bool log_is_after(struct log *l, struct log *old)
{
	struct log_segment first;
	bool is_after;

	mutex_lock(&l->mutex);
	first = l->active->info;
	mutex_unlock(&l->mutex);
	if (!old)
		return first.id == 1;
	mutex_lock(&old->mutex);
	/* A lent log can still give new ids to its spares. */
	is_after = old->next_id + LOG_ID_GAP <= first.id && old->next_slot <= first.slot;
	mutex_unlock(&old->mutex);
	return is_after && l->config.cluster_id == old->config.cluster_id;
}

void log_lend(struct log *old)
{
	mutex_lock(&old->mutex);
	old->is_lent = true;
	mutex_unlock(&old->mutex);
}

static enum vs_err add_borrowed(struct log *l, struct log_segment info) REQUIRES(l->mutex)
{
	struct segment *s = segment_reserve(l) ? NULL : calloc(1, sizeof *s);

	if (!s)
		return VS_ERR_NOMEM;
	vs_assert(info.id < l->active->info.id && info.slot < l->active->info.slot);
	s->info = (struct log_segment){.id = info.id,
				       .slot = info.slot,
				       .kind = info.kind,
				       .state = LOG_SEG_ADOPTED,
				       .first_index = info.first_index,
				       .last_index = info.last_index,
				       .used_bytes = info.used_bytes,
				       .holds = 1}; /* its file is not this log's to reuse yet */
	segment_insert(l, s);
	return VS_OK;
}

enum vs_err log_borrow(struct log *l, struct log *old, uint64_t id)
{
	struct log_segment info;
	enum vs_err err = log_segment_get(old, id, &info);

	if (err || info.state == LOG_SEG_SPARE)
		return VS_ERR_NOENT;
	mutex_lock(&l->mutex);
	err = segment_find(l, id) ? VS_OK : add_borrowed(l, info);
	mutex_unlock(&l->mutex);
	return err;
}
