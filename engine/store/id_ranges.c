#include "engine/store/id_ranges.h"

/* r->count if there is none. */
static uint32_t find(const struct id_ranges *r, uint64_t volume)
{
	uint32_t i = 0;

	while (i < r->count && r->range[i].volume != volume)
		i++;
	return i;
}

struct id_range id_ranges_get(const struct id_ranges *r, uint64_t volume)
{
	const uint32_t i = find(r, volume);

	return i < r->count ? r->range[i] : (struct id_range){.volume = volume};
}

void id_ranges_set(struct id_ranges *r, struct id_range range)
{
	uint32_t at = find(r, range.volume);

	if (at == ID_RANGES_MAX) {
		at = 0;
		for (uint32_t i = 1; i < r->count; i++)
			if (r->range[i].end < r->range[at].end)
				at = i;
	}
	r->count += at == r->count;
	r->range[at] = range;
}

bool id_ranges_take(struct id_ranges *r, uint64_t volume, uint64_t floor, uint32_t count,
		    uint64_t *first)
{
	const uint32_t i = find(r, volume);

	if (i == r->count || r->range[i].next < floor || r->range[i].end - r->range[i].next < count)
		return false;
	*first = r->range[i].next;
	r->range[i].next += count;
	return true;
}
