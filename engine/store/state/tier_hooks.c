#include "engine/store/state/tier_hooks.h"

#include "engine/store/state/state.h"

#include <stdlib.h>

struct tier_hooks {
	const struct store_tier_ops *ops; /* NULL: no tier is attached */
	void *arg;
};

struct tier_hooks *tier_hooks_new(void)
{
	return calloc(1, sizeof(struct tier_hooks));
}

enum vs_err store_set_tier(struct store *s, const struct store_tier_ops *ops, void *arg)
{
	uint32_t count = 0;
	struct log_segment *segs = ops ? store_segments(s, &count) : NULL;
	uint64_t local = 0;

	if (ops && !segs)
		return VS_ERR_NOMEM;
	for (uint32_t i = 0; i < count; i++)
		local += segs[i].live_bytes;
	free(segs);
	rwlock_wrlock(&s->lock);
	state_set_local_bytes(s, local);
	rwlock_unlock(&s->lock);
	*s->tier = (struct tier_hooks){ops, arg};
	return VS_OK;
}

bool store_tier_attached(struct store *s)
{
	return s->tier->ops != NULL;
}

uint64_t store_local_bytes(struct store *s)
{
	return state_counters(s).live_bytes - (s->tier->ops ? state_absent_bytes(s) : 0);
}

struct store_data_bytes store_data_bytes(struct store *s)
{
	struct store_data_bytes bytes;

	rwlock_rdlock(&s->lock);
	bytes.local = store_local_bytes(s);
	bytes.absent = state_absent_bytes(s);
	bytes.freed = state_freed_bytes(s);
	rwlock_unlock(&s->lock);
	return bytes;
}

enum vs_err store_tier_find(struct store *s, const struct store_pin *pin, struct chunk_id id)
{
	return s->tier->ops ? s->tier->ops->find(s->tier->arg, pin, id) : VS_ERR_NOENT;
}

bool store_tier_has(struct store *s, const struct store_pin *pin, struct chunk_id id)
{
	return store_tier_find(s, pin, id) == VS_OK;
}

bool store_tier_active(struct store *s, const struct store_pin *pin)
{
	return s->tier->ops && s->tier->ops->active(s->tier->arg, pin);
}

enum vs_err store_tier_read(struct store *s, const struct chunk_request *r)
{
	return s->tier->ops ? s->tier->ops->read(s->tier->arg, r) : VS_ERR_NOENT;
}

bool store_tier_is_down(struct store *s)
{
	return s->tier->ops && s->tier->ops->is_down(s->tier->arg);
}

void store_tier_used(struct store *s, uint64_t segment)
{
	if (s->tier->ops)
		s->tier->ops->used(s->tier->arg, segment);
}

bool store_tier_wait(struct store *s, bool for_data)
{
	return s->tier->ops && s->tier->ops->wait(s->tier->arg, for_data);
}
