#include "fs/state/spans.h"

#include "engine/base/array.h"
#include "engine/base/assert.h"

#include <stdlib.h>
#include <string.h>

enum vs_err spans_reserve(struct spans *s, uint32_t count)
{
	return array_reserve(s->v, s->cap, count) ? VS_OK : VS_ERR_NOMEM;
}

enum vs_err spans_set(struct spans *s, uint64_t start, uint64_t end, bool in)
{
	struct span all = {start, end}, rest[2] = {{0, 0}, {0, 0}};
	uint32_t behind = s->count, first, count = 0, total;

	vs_assert(start < end);
	while (behind && s->v[behind - 1].start > end)
		behind--;
	for (first = behind; first && s->v[first - 1].end >= start;)
		first--;
	if (first < behind && s->v[first].start < start) {
		all.start = s->v[first].start;
		rest[count++] = (struct span){all.start, start};
	}
	if (first < behind && s->v[behind - 1].end > end) {
		all.end = s->v[behind - 1].end;
		rest[count++] = (struct span){end, all.end};
	}
	/* v[first..behind) give way to their union with the range, or to what it leaves of them. */
	count = in ? 1 : count;
	total = s->count - (behind - first) + count;
	if (spans_reserve(s, total))
		return VS_ERR_NOMEM;
	if (total) {
		memmove(s->v + first + count, s->v + behind, (s->count - behind) * sizeof *s->v);
		memcpy(s->v + first, in ? &all : rest, count * sizeof *s->v);
	}
	s->count = total;
	return VS_OK;
}

const struct span *spans_from(const struct spans *s, uint64_t off)
{
	uint32_t low = 0, high = s->count;

	while (low < high) {
		uint32_t middle = low + (high - low) / 2;

		if (s->v[middle].end > off)
			high = middle;
		else
			low = middle + 1;
	}
	return low < s->count ? &s->v[low] : NULL;
}

void spans_clear(struct spans *s)
{
	free(s->v);
	*s = (struct spans){0};
}
