#include "engine/tier/bucket/refusals.h"

#include <string.h>

static uint32_t position(const struct refusals *r, const char *name)
{
	uint32_t i = 0;

	while (i < r->count && strcmp(r->of[i].name, name) != 0)
		i++;
	return i;
}

bool refusals_has(const struct refusals *r, const char *name)
{
	return position(r, name) < r->count;
}

void refusals_add(struct refusals *r, const struct refusal *failed)
{
	const uint32_t i = position(r, failed->name);

	if (i >= REFUSALS_MAX)
		return;
	r->of[i] = *failed;
	r->count += i == r->count;
}

void refusals_clear(struct refusals *r, const char *name, uint32_t off, uint32_t len)
{
	const uint32_t i = position(r, name);

	if (i < r->count && off <= r->of[i].off &&
	    (uint64_t)r->of[i].off + r->of[i].len <= (uint64_t)off + len)
		r->of[i] = r->of[--r->count];
}

void refusals_remove(struct refusals *r, const char *name)
{
	refusals_clear(r, name, 0, UINT32_MAX);
}

bool refusals_next(struct refusals *r, struct refusal *out)
{
	if (!r->count)
		return false;
	*out = r->of[r->turn++ % r->count];
	return true;
}
