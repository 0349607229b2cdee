/*
 * Depth first: of the operations that may be next, those with the earliest answer
 * are tried first, and those without an answer last.  What was tried once with the same
 * operations behind it and the same state is not tried again.
 */
#include "tests/sim/linear.h"

#include "engine/base/assert.h"
#include "engine/base/checksum.h"

#include <stdlib.h>
#include <string.h>

#define SLOTS_MIN (1u << 11) /* of the memory; a search that fills it begins again with more */
#define SLOTS_MAX (1u << 23)

struct step {
	struct gm before;
	uint32_t at; /* place in the order */
};

struct search {
	const struct linear_op *ops;
	uint32_t count;
	uint32_t *order;
	struct step *step;
	uint32_t depth, answered, left; /* left: operations with an answer still to come */
	struct {
		struct gm now;
		uint8_t done[]; /* by operation */
	} * s;
	size_t key_len;
	uint64_t *seen;
	uint32_t slots, tried;
};

static uint64_t first_answer(const struct search *s)
{
	uint64_t end = UINT64_MAX;

	for (uint32_t i = 0; i < s->count; i++)
		if (!s->s->done[i] && s->ops[i].end < end)
			end = s->ops[i].end;
	return end;
}

/* False: this was tried before. */
static bool is_new(struct search *s)
{
	uint64_t h = checksum_xxh3(s->s, s->key_len) | 1;
	uint32_t at = (uint32_t)(h >> 40) % s->slots;

	while (s->seen[at] && s->seen[at] != h)
		at = (at + 1) % s->slots;
	if (s->seen[at])
		return false;
	s->seen[at] = h;
	s->tried++;
	return true;
}

/* Go on with the first operation from place `at` on that may be next; false: there is none. */
static bool go_on(struct search *s, uint32_t at)
{
	uint64_t answer = first_answer(s);
	struct gm before = s->s->now;

	for (; at < s->count; at++) {
		uint32_t i = s->order[at];
		const struct linear_op *o = &s->ops[i];

		if (s->s->done[i] || o->begin > answer)
			continue;
		if (gm_step(&s->s->now, &o->op)) {
			s->s->done[i] = 1;
			if (is_new(s)) {
				s->step[s->depth].before = before;
				s->step[s->depth++].at = at;
				s->left -= o->op.known;
				return true;
			}
			s->s->done[i] = 0;
		}
		s->s->now = before;
	}
	return false;
}

static uint32_t go_back(struct search *s)
{
	const struct step *last = &s->step[--s->depth];
	uint32_t i = s->order[last->at];

	s->s->now = last->before;
	s->s->done[i] = 0;
	s->left += s->ops[i].op.known;
	/* An order that has this read later would also work with it here. */
	return gm_only_reads(&s->ops[i].op) ? s->count : last->at + 1;
}

/* The operation whose answer is the next one to be explained. */
static uint32_t next_answer(const struct search *s)
{
	uint64_t end = first_answer(s);
	uint32_t i = 0;

	while (s->ops[i].end != end || s->s->done[i])
		i++;
	return i;
}

static enum linear_verdict look(struct search *s, struct gm *end, uint32_t *stuck)
{
	uint32_t at = 0, least = UINT32_MAX;

	for (;;) {
		if (s->left < least) {
			least = s->left;
			*end = s->s->now;
			if (!least)
				return LINEAR_YES;
			*stuck = next_answer(s);
		}
		if (s->tried > s->slots / 2)
			return LINEAR_TOO_LONG;
		if (go_on(s, at))
			at = 0;
		else if (s->depth)
			at = go_back(s);
		else
			return LINEAR_NO;
	}
}

static const struct linear_op *sorted; /* for qsort */

static int by_answer(const void *a, const void *b)
{
	const struct linear_op *x = &sorted[*(const uint32_t *)a],
			       *y = &sorted[*(const uint32_t *)b];

	if (x->end != y->end)
		return x->end < y->end ? -1 : 1;
	return x->begin < y->begin ? -1 : x->begin > y->begin;
}

enum linear_verdict linear_check(const struct gm *start, const struct linear_op *ops,
				 uint32_t count, struct gm *end, uint32_t *stuck)
{
	struct search s = {.ops = ops, .count = count, .key_len = sizeof *s.s + count};
	enum linear_verdict verdict = LINEAR_TOO_LONG;

	s.order = calloc(count + 1, sizeof *s.order);
	s.step = calloc(count + 1, sizeof *s.step);
	s.s = calloc(1, s.key_len);
	vs_assert(s.order && s.step && s.s);
	for (uint32_t i = 0; i < count; i++) {
		s.order[i] = i;
		s.left += ops[i].op.known;
	}
	sorted = ops;
	qsort(s.order, count, sizeof *s.order, by_answer);
	s.s->now = *start;
	for (s.slots = SLOTS_MIN; verdict == LINEAR_TOO_LONG && s.slots <= SLOTS_MAX;
	     s.slots *= 16) {
		while (s.depth)
			(void)go_back(&s);
		s.tried = 0;
		s.seen = calloc(s.slots, sizeof *s.seen);
		vs_assert(s.seen);
		verdict = look(&s, end, stuck);
		free(s.seen);
	}
	free(s.order);
	free(s.step);
	free(s.s);
	return verdict;
}
