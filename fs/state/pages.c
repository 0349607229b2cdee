#include "fs/state/pages.h"

void pages_fini(struct pages *p)
{
	spans_clear(&p->current);
	spans_clear(&p->bypassed);
}

/* Needs no memory, so it is also the safe answer to a lack of it. */
static void outdate_all(struct pages *p)
{
	pages_fini(p);
	p->outdated = true;
	p->now.misses++;
}

void pages_fill(struct pages *p, uint64_t start, uint64_t end)
{
	p->now.fills++;
	if (spans_set(&p->bypassed, start, end, false) ||
	    (p->unsized.end && spans_set(&p->bypassed, p->unsized.start, p->unsized.end, true)) ||
	    (p->outdated && spans_set(&p->current, start, end, true)))
		outdate_all(p);
}

void pages_outdate(struct pages *p, uint64_t start)
{
	p->now.misses++;
	if (!start || (p->outdated ? spans_set(&p->current, start, UINT64_MAX, false)
				   : spans_set(&p->current, 0, start, true)))
		outdate_all(p);
	p->outdated = true;
}

void pages_bypass(struct pages *p, uint64_t start, uint64_t end, bool extends)
{
	if (extends)
		p->unsized = (struct span){start, end};
	p->now.misses++;
	if (spans_set(&p->bypassed, start, end, true))
		outdate_all(p);
}

void pages_resized(struct pages *p)
{
	p->unsized = (struct span){0, 0};
}

/* Unless memory is short the ranges stay, because an earlier write-back may still be queued. */
void pages_dropped(struct pages *p, struct pages_clock began)
{
	if (began.fills > p->dropped_fills)
		p->dropped_fills = began.fills;
	if (pages_are_fragmented(p) && began.misses == p->now.misses) {
		pages_fini(p);
		p->outdated = false;
	}
}

bool pages_are_cached(const struct pages *p)
{
	return p->now.fills != p->dropped_fills;
}

bool pages_are_fragmented(const struct pages *p)
{
	return p->current.count + p->bypassed.count > PAGES_SPANS_MAX;
}

bool pages_are_current(const struct pages *p, uint64_t start, uint64_t end)
{
	const struct span *s = spans_from(&p->current, start);

	return !p->outdated || (s && s->start <= start && end <= s->end);
}

struct span pages_next_part(const struct pages *p, uint64_t start, uint64_t end)
{
	const struct span *skip = spans_from(&p->bypassed, start);

	if (skip && skip->start <= start) {
		start = skip->end < end ? skip->end : end;
		skip = spans_from(&p->bypassed, skip->end);
	}
	return (struct span){start, skip && skip->start < end ? skip->start : end};
}
