#include "engine/bucket/refusals.h"

#include <stdio.h>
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

void refusals_add(struct refusals *r, const char *name, const char *why)
{
	const uint32_t i = position(r, name);

	if (i >= REFUSALS_MAX)
		return;
	snprintf(r->of[i].name, sizeof r->of[i].name, "%s", name);
	snprintf(r->of[i].why, sizeof r->of[i].why, "%s", why);
	r->count += i == r->count;
}

void refusals_remove(struct refusals *r, const char *name)
{
	const uint32_t i = position(r, name);

	if (i < r->count)
		r->of[i] = r->of[--r->count];
}

bool refusals_next(struct refusals *r, struct refusal *out)
{
	if (!r->count)
		return false;
	*out = r->of[r->turn++ % r->count];
	return true;
}
