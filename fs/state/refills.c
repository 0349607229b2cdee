#include "fs/state/refills.h"

#include "engine/base/assert.h"

void refills_clear(struct refills *r)
{
	spans_clear(&r->read);
	*r = (struct refills){0};
}

void refills_add(struct refills *r, uint32_t thread, uint64_t start, uint64_t end)
{
	const bool is_first = !r->read.count && !r->is_anywhere;

	vs_assert(start < end);
	r->thread = is_first || r->thread == thread ? thread : 0;
	if (r->is_anywhere || r->read.count >= REFILLS_SPANS_MAX ||
	    spans_set(&r->read, start, end, true)) {
		spans_clear(&r->read);
		r->is_anywhere = true;
	}
}

bool refills_overlap(const struct refills *r, uint64_t start, uint64_t end)
{
	const struct span *next = spans_from(&r->read, start);

	return r->is_anywhere || (next && next->start < end);
}

bool refills_end(struct refills *r, uint32_t thread, uint64_t start, uint64_t end)
{
	const bool is_overtaken =
		refills_overlap(r, start, end) && (!thread || r->thread != thread);

	refills_clear(r);
	return is_overtaken;
}
